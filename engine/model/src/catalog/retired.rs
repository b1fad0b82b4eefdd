//! Machine types that providers no longer sell, each with its successor.

use super::{normalize_name, rows};
use quorate_manifest::manifest::ProviderKind;
use std::sync::LazyLock;

/// A row of `retired.csv`.
struct RetiredMachine {
    kind: ProviderKind,
    name: &'static str,
    /// The regions where the type is no longer sold; empty means all regions.
    regions: Vec<&'static str>,
    successor: &'static str,
}

static RETIRED: LazyLock<Vec<RetiredMachine>> = LazyLock::new(|| {
    let file = include_str!("../../data/retired.csv");
    let row = |[
        provider,
        name,
        regions,
        successor,
        _last_day,
        _source,
        _evidence,
    ]: [&'static str; 7]| {
        let regions = regions.split(';').filter(|region| !region.is_empty());
        RetiredMachine {
            kind: rows::provider(provider),
            name,
            regions: regions.collect(),
            successor,
        }
    };
    rows::parse(file).map(row).collect()
});

/// Returns the successor of a machine type that is no longer sold in a region. `None` if the type is still sold or is
/// unknown.
#[must_use]
pub fn successor(kind: ProviderKind, name: &str, region: &str) -> Option<&'static str> {
    let region = normalize_name(region);
    let is_match = |row: &&RetiredMachine| {
        let in_region = row.regions.is_empty() || row.regions.iter().any(|it| *it == region);
        row.kind == kind && row.name.eq_ignore_ascii_case(name) && in_region
    };
    RETIRED.iter().find(is_match).map(|row| row.successor)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::machine;

    #[test]
    fn successor_depends_on_the_region() {
        let of = |name, region| successor(ProviderKind::Hetzner, name, region);
        assert_eq!(of("cx21", "fsn1"), Some("cx23"));
        assert_eq!(of("CX32", "hel1"), Some("cx33"));
        assert_eq!(of("ccx12", "ash"), Some("ccx13"));
        assert_eq!(of("cpx21", "NBG1"), Some("cpx22"));
        assert_eq!(of("cpx21", "ash"), None);
        assert_eq!(of("cx33", "fsn1"), None);
        assert_eq!(successor(ProviderKind::Aws, "cx21", "fsn1"), None);
    }

    #[test]
    fn successors_are_sold_and_of_the_same_family() {
        let family = |name: &'static str| name.trim_end_matches(|c: char| c.is_ascii_digit());
        for row in RETIRED.iter() {
            let (kind, next) = (row.kind, row.successor);
            assert_eq!(family(row.name), family(next), "{next}");
            assert!(!RETIRED.iter().any(|other| other.name == next), "{next}");
            let memory = |name| machine(kind, name).map(|resources| resources.memory);
            assert!(
                memory(row.name).is_some() && memory(row.name) <= memory(next),
                "{next}"
            );
        }
    }
}
