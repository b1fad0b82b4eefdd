//! Compares a manifest with an earlier version on the figures that a reviewer wants first: how many etcd members may
//! fail, and the monthly cost.

use crate::data::{Currency, PlanningData};
use crate::design::Design;
use crate::price::{
    MonthPrice, PriceOptions, missing_in_either, missing_sentence, price, price_cell,
};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_manifest::quorum::quorum;
use quorate_model::domains::DomainKind;
use quorate_model::topology::MeshFull;
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};
use std::sync::Arc;

/// The figures of one version of the manifest.
struct ReviewedDesign {
    machines: usize,
    /// The number of etcd members.
    members: usize,
    /// How many members may fail. If negative, that many are missing for a quorum.
    tolerance: i64,
    /// The tolerance after the loss of the provider that has the most members.
    after_provider_loss: i64,
    month: MonthPrice,
}

/// Builds the review section for a valid manifest. `index` is the manifest's position on the page.
///
/// # Errors
/// If a mesh has fewer addresses than there are nodes.
pub fn section(
    index: usize,
    previous: Option<&Arc<Manifest>>,
    current: &Arc<Manifest>,
    data: &PlanningData,
) -> Result<PageSection, MeshFull> {
    let options = PriceOptions::of(data);
    let current = ReviewedDesign::of(current, data, &options)?;
    let previous = previous.map(|previous| ReviewedDesign::of(previous, data, &options));
    let previous = previous.transpose()?;
    let months = [&previous.as_ref().unwrap_or(&current).month, &current.month];
    let change = previous
        .as_ref()
        .map(|_| cost_change_text(months, options.currency));
    let lead = change.unwrap_or_default() + &missing_sentence(missing_in_either(months).as_deref());
    let lead = lead.trim_start().to_owned();
    let mut columns = vec![TableColumn::words("figure")];
    columns.extend(previous.iter().map(|_| TableColumn::figures("before")));
    columns.push(TableColumn::figures("now"));
    let caption = "Failure tolerance is the number of further etcd members that can fail before the quorum \
         is lost";
    let mut table = PageTable::new(format!("design-{index}"), caption, columns);
    let designs: Vec<&ReviewedDesign> = previous.iter().chain([&current]).collect();
    let mut row = |what: &str, cell: &dyn Fn(&ReviewedDesign) -> TableCell| {
        let cells = designs.iter().map(|design| cell(design));
        table.push(
            std::iter::once(TableCell::text(what))
                .chain(cells)
                .collect(),
        );
    };
    row("machines", &|one| count_cell(one.machines));
    row("etcd members", &|one| count_cell(one.members));
    row("failure tolerance", &|one| {
        one.tolerance_cell(one.tolerance)
    });
    row("failure tolerance after the loss of a provider", &|one| {
        one.tolerance_cell(one.after_provider_loss)
    });
    row("monthly cost", &|one| {
        let incomplete = !one.month.unknown.is_empty();
        price_cell(one.month.total, options.currency).at_least_if(incomplete)
    });
    let blocks = vec![PageBlock::Table(table)];
    Ok(PageSection::new(
        format!("design-{index}"),
        "Quorum and price",
        lead,
        blocks,
    ))
}

/// Describes how the monthly cost changes from the first month to the second.
fn cost_change_text([previous, current]: [&MonthPrice; 2], currency: Currency) -> String {
    let Some(increase) = current.max_extra_cost(previous) else {
        return "The effect on the monthly cost is unknown.".to_owned();
    };
    let change = match increase {
        -0.005..0.005 => "The monthly cost is unchanged".to_owned(),
        ..0.0 => format!("The monthly cost falls by {:.2} {currency}", -increase),
        _ => format!("The monthly cost rises by {increase:.2} {currency}"),
    };
    match current.missing_in_difference(previous) {
        Some(names) => format!("{change}, not counting the savings on {names}."),
        None => format!("{change}."),
    }
}

impl ReviewedDesign {
    fn of(
        manifest: &Arc<Manifest>,
        data: &PlanningData,
        options: &PriceOptions,
    ) -> Result<Self, MeshFull> {
        let design = Design::of(manifest)?;
        let members: Vec<usize> = design.nodes_with_role(Role::ControlPlane).collect();
        let spare_members = members.len() as i64 - quorum(members.len()) as i64;
        let tolerance = |lost: usize| spare_members - lost as i64;
        let providers = design.domains.iter();
        let providers = providers.filter(|domain| domain.kind == DomainKind::Provider);
        let lost = providers.map(|domain| {
            let lost = members
                .iter()
                .filter(|member| domain.nodes.contains(*member));
            lost.count()
        });
        Ok(Self {
            machines: design.nodes().len(),
            members: members.len(),
            tolerance: tolerance(0),
            after_provider_loss: tolerance(lost.max().unwrap_or_default()),
            month: price(&design, data, options).normal,
        })
    }

    fn tolerance_cell(&self, tolerance: i64) -> TableCell {
        if self.members == 0 {
            return TableCell::text("no etcd");
        }
        let tone = match tolerance {
            ..0 => Tone::Bad,
            0 => Tone::Warn,
            1.. => Tone::Good,
        };
        TableCell::figure(tolerance as f64, tolerance.to_string()).toned(tone)
    }
}

fn count_cell(count: usize) -> TableCell {
    TableCell::figure(count as f64, count.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;
    use quorate_pages::terminal::cell_text;

    const TWO: &str = include_str!("../../../scenarios/manifests/two-providers.yaml");
    const THREE: &str = include_str!("../../../scenarios/manifests/three-clouds.yaml");

    fn manifest(text: &str) -> Arc<Manifest> {
        Arc::new(load(text.as_bytes(), None).manifest.expect("a manifest"))
    }

    #[test]
    fn review_compares_quorum_and_price() {
        let (two, three) = (manifest(TWO), manifest(THREE));
        let data = PlanningData::built_in();
        let changed = section(0, Some(&two), &three, &data).unwrap();
        let table = changed.tables().next().expect("a table");
        let row = |what: &str| -> Vec<String> {
            let mut rows = table.rows.iter();
            let row = rows.find(|row| row[0].text == what).expect("the figure");
            row[1..].iter().map(cell_text).collect()
        };
        assert_eq!(row("etcd members"), ["3", "3"]);
        assert_eq!(row("failure tolerance"), ["✓ 1", "✓ 1"]);
        // Before the change, two of the three members were at one provider.
        let lost = row("failure tolerance after the loss of a provider");
        assert_eq!(lost, ["✗ -1", "! 0"]);
        assert_ne!(row("monthly cost")[0], row("monthly cost")[1]);
        let back = section(0, Some(&three), &two, &data).unwrap();
        let lead = &changed.lead;
        assert!(lead.starts_with("The monthly cost rises by"), "{lead}");
        assert!(
            lead.contains(" EUR. No price is known for the machines of rack"),
            "{lead}"
        );
        assert_eq!(back.lead, lead.replace("rises", "falls"));
        let same = section(0, Some(&two), &two, &data).unwrap();
        assert!(same.lead.starts_with("The monthly cost is unchanged."));
        let alone = section(0, None, &two, &data).unwrap();
        let columns = alone.tables().map(|table| table.columns.len());
        assert_eq!(columns.collect::<Vec<_>>(), [2]);
    }
}
