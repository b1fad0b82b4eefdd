//! Validates machine types: whether they are known and still sold, and whether their capacity is known.
//!
//! A type that is not in the catalogue may still exist, so it gives a warning and never an error.

use super::view::{KEEP_IF_NEWER, ManifestView, join_with_and, suggest_name, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{NodePool, ProviderKind, Role};
use quorate_model::catalog;

/// The catalog lists too few machine types of these providers to recognize a typo.
const PARTLY_LISTED: [ProviderKind; 4] = [
    ProviderKind::Cloudrift,
    ProviderKind::Exoscale,
    ProviderKind::Oci,
    ProviderKind::Verda,
];

/// The capacity that simulations and reports assume for a node of unknown size.
pub const ASSUMED_CAPACITY: &str = "2 CPUs and 4Gi of memory";

/// Hetzner's machine families with limited availability, and the only regions in which they are sold.
const HETZNER_EUROPE: ([&str; 2], [&str; 3]) = (["cax", "cx"], ["fsn1", "hel1", "nbg1"]);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        let Some(kind) = view.kind(pool).filter(|kind| kind.has_machines()) else {
            continue;
        };
        if let Some(name) = &pool.machine_type {
            check_name(&path.field("machineType"), pool, kind, name, found);
        }
        for (path, name) in with_paths(path.field("machineTypes"), &pool.machine_types) {
            check_name(&path, pool, kind, name, found);
        }
        check_capacity(view, &path, pool, kind, found);
    }
}

fn check_name(
    path: &Path,
    pool: &NodePool,
    kind: ProviderKind,
    name: &str,
    found: &mut Vec<Finding>,
) {
    let region = pool.region.as_deref().unwrap_or_default();
    if let Some(successor) = catalog::successor(kind, name, region) {
        let message = format!("`{}` no longer sells `{name}`", pool.provider);
        found.push(
            Finding::warning("machine-type-retired", path, message)
                .why("existing machines are kept, but new ones cannot be created")
                .fix(format!("write `{successor}`, its successor")),
        );
        return;
    }
    if let Some(canonical) = catalog::machines(kind).find(|known| known.eq_ignore_ascii_case(name))
    {
        // Only Azure's API ignores the case of names.
        if canonical != name && kind != ProviderKind::Azure {
            let message = format!("the machine type `{name}` is called `{canonical}`");
            found.push(
                Finding::warning("machine-type-in-capitals", path, message)
                    .why("creating machines may fail")
                    .fix(format!("write `{canonical}`")),
            );
        }
        found.extend(not_sold_in_region(path, kind, canonical, region));
        return;
    }
    if kind == ProviderKind::Oci && name.contains(".Flex") && catalog::machine(kind, name).is_none()
    {
        let shape = name.split(' ').next().unwrap_or(name);
        let message = format!("the flexible shape `{name}` has no valid size");
        found.push(
            Finding::warning("unknown-machine-type", path, message)
                .why("machines cannot be created without one")
                .fix(format!("write `{shape} 4/16` for 4 vCPUs and 16 GiB")),
        );
    }
    let is_sold = |other: &&str| catalog::successor(kind, other, region).is_none();
    let known: Vec<&str> = catalog::machines(kind).filter(is_sold).collect();
    if known.is_empty() || PARTLY_LISTED.contains(&kind) {
        return;
    }
    let same_family = known.iter().copied();
    let same_family: Vec<&str> = same_family.filter(|o| family(o) == family(name)).collect();
    let suggestions = if same_family.is_empty() {
        known
    } else {
        same_family
    };
    let message = format!(
        "`{name}` is not a known machine type of `{}`",
        pool.provider
    );
    found.push(
        Finding::warning("unknown-machine-type", path, message)
            .why("creating machines may fail")
            .fix(suggest_name(name, suggestions, KEEP_IF_NEWER)),
    );
}

fn not_sold_in_region(
    path: &Path,
    kind: ProviderKind,
    name: &str,
    region: &str,
) -> Option<Finding> {
    let (families, regions) = HETZNER_EUROPE;
    let region = catalog::region(kind, region)?.name;
    let is_limited = kind == ProviderKind::Hetzner && families.contains(&family(name));
    (is_limited && !regions.contains(&region)).then(|| {
        let regions = join_with_and(regions);
        let message = format!("`{name}` is sold in {regions}, but not in {region}");
        Finding::warning("machine-type-not-in-region", path, message)
            .why("creating machines may fail")
            .fix("use one of these regions, or a type of the family `cpx` or `ccx`")
    })
}

/// The leading letters of a name, which identify its family: `cx23` and `cax21` have different processors.
fn family(name: &str) -> &str {
    let end = name.find(|c: char| c.is_ascii_digit());
    &name[..end.unwrap_or(name.len())]
}

fn check_capacity(
    view: ManifestView<'_>,
    path: &Path,
    pool: &NodePool,
    kind: ProviderKind,
    found: &mut Vec<Finding>,
) {
    let has_type = pool.machine_type.is_some() || kind == ProviderKind::Static;
    let is_worker = pool.roles.contains(&Role::Worker);
    if is_worker && has_type && view.node_capacity(pool).is_none() {
        let message = format!(
            "CPU and memory of the nodes of `{}` are not known",
            pool.name
        );
        found.push(
            Finding::note("capacity-unknown", path, message)
                .why(format!("`check` cannot tell whether workloads fit, and simulations and reports assume {ASSUMED_CAPACITY}"))
                .fix("add `capacity: { cpu: 4, memory: 8Gi }`"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let control = "nodePools/0/machineType";
        vec![
            case("unknown-machine-type", control, "cx34"),
            case(
                "unknown-machine-type",
                "nodePools/4/machineType",
                "t3.large",
            )
            .with("capacity-unknown"),
            case("machine-type-in-capitals", control, "CX33").with_warning(),
            case("machine-type-retired", control, "cx21").with_warning(),
            case("machine-type-retired", control, "cpx31").with_warning(),
            case("machine-type-not-in-region", "nodePools/6/region", "hil").with_warning(),
            case("capacity-unknown", "nodePools/3/capacity", Value::Null),
        ]
    }

    #[test]
    fn machine_type_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn assumed_capacity_is_that_of_the_scheduler() {
        use quorate_model::scheduling::allocatable;
        let manifest = shipped_manifest("three-clouds.yaml");
        let words: Vec<&str> = super::ASSUMED_CAPACITY.split(' ').collect();
        let stated = serde_json::from_value(json!({"cpu": words[0], "memory": words[3]})).unwrap();
        assert_eq!(
            allocatable(&manifest, None),
            allocatable(&manifest, Some(stated))
        );
    }

    #[test]
    fn oci_needs_the_size_of_a_flexible_shape_and_a_boot_volume_of_50_gib() {
        let fixes = |name: &str, disk: &str| {
            let mut manifest = shipped_manifest("three-clouds.yaml");
            manifest.spec.providers[0].kind = super::ProviderKind::Oci;
            let pool = &mut manifest.spec.node_pools[0];
            pool.machine_type = Some(name.to_owned());
            pool.system_disk = serde_json::from_value(json!(disk)).unwrap();
            let mut found = crate::validate(&manifest);
            found.retain(|it| ["unknown-machine-type", "system-disk-too-small"].contains(&it.code));
            String::from_iter(found.into_iter().map(|it| it.fix))
        };
        assert!(fixes("VM.Standard3.Flex", "50Gi").contains("`VM.Standard3.Flex 4/16`"));
        assert!(fixes("VM.GPU.A10.1", "49Gi").contains("`50Gi`"));
        assert_eq!(fixes("VM.Standard3.Flex 4/16", "50Gi"), "");
        assert_eq!(fixes("VM.GPU.A10.1", "50Gi"), "");
    }

    #[test]
    fn fixes_keep_the_kind_of_processor() {
        for (name, fix) in [
            ("cx21", "write `cx23`, its successor"),
            ("cx32", "write `cx33`, its successor"),
            ("ccx12", "write `ccx13`, its successor"),
            ("cx24", "write `cx23` if you mean that one"),
        ] {
            let mut manifest = shipped_manifest("three-clouds.yaml");
            manifest.spec.node_pools[0].machine_type = Some(name.to_owned());
            let found = crate::validate(&manifest);
            assert!(found[0].fix.starts_with(fix), "{name}: {found:#?}");
        }
    }
}
