//! The names of losses in reports.

use super::NamedDomain;
use quorate_pages::TableCell;

/// Returns the display form of a name. JSON and CSV keep `DNS service`, which programs rely on.
pub(crate) fn display_name(name: &str) -> String {
    name.replace("DNS service", "DNS provider")
}

/// A cell with the name of one or more failure domains.
pub(crate) fn name_cell(name: &str) -> TableCell {
    TableCell::text(name).shown_as(display_name(name))
}

/// Names a loss: `provider aws`, `any of 20 nodes shop/a/1 to shop/a/20`, or `provider aws + provider gcp`.
pub(crate) fn loss_name(domains: &[NamedDomain]) -> String {
    let parts = domains.iter().map(|named| match named.alike.as_slice() {
        [] | [_] => {
            let aliases = named.same.iter().map(|(kind, name)| {
                let short = name.rsplit('/').next().unwrap_or(name);
                format!(" = {} {short}", kind.word())
            });
            format!(
                "{} {}{}",
                named.kind.word(),
                named.name,
                aliases.collect::<String>()
            )
        }
        names => group_name(names),
    });
    parts.collect::<Vec<_>>().join(" + ")
}

/// Names a group of two or more nodes of a pool.
fn group_name(names: &[String]) -> String {
    let ordinal = |name: &str| {
        let last = name.rsplit('/').next();
        last.and_then(|last| last.parse().ok()).unwrap_or(0)
    };
    let mut nodes: Vec<(u64, &String)> = names.iter().map(|name| (ordinal(name), name)).collect();
    // Sort by number, because as text `workers/10` sorts before `workers/2`.
    nodes.sort_unstable();
    let ((lowest, first), (highest, last)) = (nodes[0], nodes[nodes.len() - 1]);
    let count = nodes.len();
    if highest - lowest + 1 == count as u64 {
        format!("any of {count} nodes {first} to {last}")
    } else {
        format!("any of {count} nodes between {first} and {last}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::domains::DomainKind;

    #[test]
    fn loss_name_has_the_first_and_the_last_node_by_number() {
        let name = |numbers: &[u32]| {
            let mut alike: Vec<String> = numbers.iter().map(|at| format!("shop/w/{at}")).collect();
            alike.sort_unstable();
            loss_name(&[NamedDomain {
                kind: DomainKind::Node,
                name: alike[0].clone(),
                alike,
                same: Vec::new(),
            }])
        };
        let all: Vec<u32> = (1..=12).collect();
        assert_eq!(name(&all), "any of 12 nodes shop/w/1 to shop/w/12");
        assert_eq!(
            name(&[10, 2]),
            "any of 2 nodes between shop/w/2 and shop/w/10"
        );
        assert_eq!(name(&[7]), "node shop/w/7");
    }
}
