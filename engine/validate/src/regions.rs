//! Validates regions and zones: whether they are known, and whether each region is spelled consistently.
//!
//! A name that is not in the catalogue may still exist, so it gives a warning and never an error.

use super::view::{KEEP_IF_NEWER, ManifestView, join_with_and, suggest_name, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{NodePool, ProviderKind};
use quorate_model::catalog;
use std::collections::BTreeMap;

/// The spellings of one region, each with the path of its first use.
type Spellings<'a> = BTreeMap<&'a str, Path>;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut regions = BTreeMap::<(&str, ProviderKind, String), Spellings<'_>>::new();
    for (path, pool) in view.pools() {
        let kind = view.kind(pool).filter(|kind| kind.has_machines());
        if let (Some(kind), Some(name)) = (kind, pool.region.as_deref()) {
            check_known(&path, pool, kind, name, found);
            let mut canonical = catalog::normalize_name(name);
            if kind == ProviderKind::Verda {
                canonical.make_ascii_uppercase();
            }
            let region = (pool.provider.as_str(), kind, canonical);
            let spellings = regions.entry(region).or_default();
            spellings.entry(name).or_insert(path.field("region"));
        }
    }
    for ((provider, kind, canonical), spellings) in &regions {
        check_spellings(provider, canonical, spellings, found);
        if spellings.len() == 1 {
            check_api_spelling(provider, *kind, canonical, spellings, found);
        }
    }
}

/// Warns of a known region that is consistently spelled differently than in the provider's API.
fn check_api_spelling(
    provider: &str,
    kind: ProviderKind,
    canonical: &str,
    spellings: &Spellings<'_>,
    found: &mut Vec<Finding>,
) {
    // Skip Azure, which also accepts display names, and OVHcloud, whose region names are in capitals.
    let is_strict = !matches!(kind, ProviderKind::Azure | ProviderKind::Ovh);
    if !is_strict || catalog::region(kind, canonical).is_none() {
        return;
    }
    for (name, path) in spellings.iter().filter(|(name, _)| **name != canonical) {
        let message = format!("the region `{name}` of `{provider}` is called `{canonical}`");
        found.push(
            Finding::warning("region-in-capitals", path, message)
                .why("creating machines may fail")
                .fix(format!("write `{canonical}`")),
        );
    }
}

/// Warns of several spellings of one region. Names are compared literally, so `NBG1` and `nbg1` count as two.
fn check_spellings(
    provider: &str,
    canonical: &str,
    spellings: &Spellings<'_>,
    found: &mut Vec<Finding>,
) {
    if spellings.len() < 2 {
        return;
    }
    let names = join_with_and(spellings.keys().map(|name| format!("`{name}`")));
    for (_, path) in spellings.iter().filter(|(name, _)| **name != canonical) {
        let message = format!("{names} count as different regions of `{provider}`");
        found.push(
            Finding::warning("region-spelled-twice", path, message)
                .why(
                    "if they are the same region, its loss affects more nodes than Quorate expects",
                )
                .fix(format!(
                    "write `{canonical}` everywhere if you mean one region; otherwise choose names \
                     that differ in more than case and spaces"
                )),
        );
    }
}

fn check_known(
    path: &Path,
    pool: &NodePool,
    kind: ProviderKind,
    name: &str,
    found: &mut Vec<Finding>,
) {
    let known_regions = catalog::regions(kind);
    match catalog::region(kind, name) {
        None if known_regions.is_empty() => {}
        None => {
            let message = format!("`{name}` is not a known region of `{}`", pool.provider);
            let names = known_regions.iter().map(|r| r.name);
            found.push(
                Finding::warning("unknown-region", &path.field("region"), message)
                    .why(
                        "its round-trip time to other regions is unknown, and creating machines \
                         may fail",
                    )
                    .fix(suggest_name(name, names, KEEP_IF_NEWER)),
            );
        }
        Some(region) => {
            // At Azure, using the region's name as the zone requests machines without a zone.
            let is_zone = |zone: &&String| kind != ProviderKind::Azure || *zone != name;
            let pool_zones = pool
                .zone
                .iter()
                .filter(is_zone)
                .map(|zone| (path.field("zone"), zone));
            let pool_zones = pool_zones.chain(with_paths(path.field("zones"), &pool.zones));
            let unknown_zones = pool_zones.filter(|(_, zone)| {
                !region.zones.is_empty() && !region.zones.contains(&zone.as_str())
            });
            for (path, zone) in unknown_zones {
                let message = format!("`{zone}` is not a known zone of `{name}`");
                let zones = region.zones.iter().copied();
                found.push(
                    Finding::warning("unknown-zone", &path, message)
                        .why("creating machines there may fail")
                        .fix(suggest_name(zone, zones, KEEP_IF_NEWER)),
                );
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("unknown-region", "nodePools/6/region", "fns1"),
            case("unknown-zone", "nodePools/1/zone", "eu-central-1f"),
            case(
                "unknown-zone",
                "nodePools/1/zones",
                json!(["eu-central-1a", "eu-central-1f"]),
            ),
            case("region-spelled-twice", "nodePools/6/region", "FSN1").with_warning(),
            case("region-in-capitals", "nodePools/6/region", "NBG1").with_warning(),
        ]
    }

    #[test]
    fn azure_s_advice_for_restricted_zones_has_no_finding() {
        let provider = json!({"name": "az", "type": "azure", "credentials": {"env": "AZURE"},
            "networkCidr": "10.40.0.0/16"});
        let pool = json!({"name": "control-az", "provider": "az", "region": "westeurope",
            "zone": "westeurope", "machineType": "Standard_D2s_v5", "count": 1,
            "image": "Debian:debian-12:12-gen2:latest", "roles": ["control-plane"]});
        let azure = RuleCase::clean("providers/-", provider);
        assert_codes(vec![azure.and_set("nodePools/2", pool)]);
    }

    #[test]
    fn region_rules_report_their_codes() {
        assert_codes(cases());
    }
}
