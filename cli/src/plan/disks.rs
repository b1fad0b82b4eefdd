//! Warnings about additional disks that are missing from machines, or that have outlived their machines.

use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_manifest::text::list_names;
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::observation::Observation;
use std::collections::BTreeSet;

/// Returns the warnings that `plan` and `status` share. No step resolves them.
pub(crate) fn warnings(manifest: &Manifest, observed: &Observation) -> Vec<String> {
    let kept_disks = observed.listed().filter_map(|(provider, network)| {
        let names = network.fields.get(ProviderResource::KEPT_DISKS)?;
        Some(format!(
            "provider {provider} bills you for volumes that no machine of the cluster uses: \
             {names}. Quorate keeps them because they may hold data. Delete them at the provider \
             if you do not need them."
        ))
    });
    let pools = manifest.spec.node_pools.iter();
    kept_disks
        .chain(pools.filter_map(|pool| missing_disks_warning(pool, observed)))
        .collect()
}

fn missing_disks_warning(pool: &NodePool, observed: &Observation) -> Option<String> {
    let machines: BTreeSet<String> = observed
        .listed()
        .filter(|(provider, it)| *provider == pool.provider && it.id.pool() == pool.name)
        .filter(|(_, it)| matches!(it.state, MachineState::Running | MachineState::Stopped))
        .filter(|(_, it)| is_missing_disks(pool, it) == Some(true))
        .map(|(_, it)| it.id.to_string())
        .collect();
    (!machines.is_empty()).then(|| {
        format!(
            "these machines have fewer or smaller `disks` than node pool {} declares: {}. Checks \
             and reports count storage that they lack. Only new machines get the disks: move to a \
             new node pool, or correct `disks`.",
            pool.name,
            list_names(&machines)
        )
    })
}

/// Returns `None` if the provider does not show the machine's disks.
fn is_missing_disks(pool: &NodePool, machine: &ProviderResource) -> Option<bool> {
    let reported = machine.fields.get(ProviderResource::DISKS)?;
    let mut actual: Vec<u64> = serde_json::from_str(reported).ok()?;
    let mut desired: Vec<u64> = pool
        .disks
        .iter()
        .map(|it| it.size.0.div_ceil(1 << 30))
        .collect();
    actual.sort_unstable();
    desired.sort_unstable();
    let mut pairs = actual.iter().rev().zip(desired.iter().rev());
    Some(actual.len() < desired.len() || pairs.any(|(size, declared)| size < declared))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fixtures::with_data;
    use serde_json::json;

    /// Returns the warnings for one listed resource. The pool `w` declares one disk of 200 GiB.
    fn warnings_for(id: &str, kind: &str, field: &str, value: &str) -> String {
        let list = json!([{"id": id, "kind": kind, "external": "1", "fingerprint": 1,
            "state": "running", "fields": {field: value}}]);
        let mut observed = Observation::default();
        let list = serde_json::from_value(list).unwrap();
        observed.providers.insert("a".to_owned(), Ok(list));
        warnings(&with_data(None, &[("w", 1)]), &observed).concat()
    }

    #[test]
    fn a_machine_with_fewer_or_smaller_disks_is_named() {
        for (sizes, is_missing) in [
            ("[]", true),
            ("[199]", true),
            ("[200]", false),
            ("[300,10]", false),
        ] {
            let text = warnings_for("shop/w/1", "machine", ProviderResource::DISKS, sizes);
            assert_eq!(text.contains("shop/w/1"), is_missing, "{sizes}");
        }
        assert_eq!(warnings_for("shop/w/1", "machine", "region", "fsn1"), "");
    }

    #[test]
    fn a_kept_volume_is_named() {
        let field = ProviderResource::KEPT_DISKS;
        let text = warnings_for("shop/network.a/fsn1", "network", field, "old (50 GiB)");
        assert!(text.contains("old (50 GiB)"), "{text}");
    }
}
