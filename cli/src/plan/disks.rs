//! Warnings about additional disks that machines lack, or that have outlived their machines.

use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_manifest::text::list_names;
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::observation::Observation;
use std::collections::BTreeSet;

/// Returns the warnings that `plan` and `status` share. No step resolves them.
pub(crate) fn warnings(manifest: &Manifest, seen: &Observation) -> Vec<String> {
    let kept = seen.listed().filter_map(|(provider, network)| {
        let names = network.fields.get(ProviderResource::KEPT_DISKS)?;
        Some(format!(
            "provider {provider} bills you for volumes that no machine of the cluster uses: \
             {names}. Quorate keeps them because they may hold data. Delete them at the provider \
             if you do not need them."
        ))
    });
    let pools = manifest.spec.node_pools.iter();
    kept.chain(pools.filter_map(|pool| missing(pool, seen)))
        .collect()
}

fn missing(pool: &NodePool, seen: &Observation) -> Option<String> {
    let machines: BTreeSet<String> = seen
        .listed()
        .filter(|(provider, it)| *provider == pool.provider && it.id.pool() == pool.name)
        .filter(|(_, it)| matches!(it.state, MachineState::Running | MachineState::Stopped))
        .filter(|(_, it)| lacks_disks(pool, it) == Some(true))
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
fn lacks_disks(pool: &NodePool, machine: &ProviderResource) -> Option<bool> {
    let shown = machine.fields.get(ProviderResource::DISKS)?;
    let mut found: Vec<u64> = serde_json::from_str(shown).ok()?;
    let mut wanted: Vec<u64> = pool
        .disks
        .iter()
        .map(|it| it.size.0.div_ceil(1 << 30))
        .collect();
    found.sort_unstable();
    wanted.sort_unstable();
    let mut pairs = found.iter().rev().zip(wanted.iter().rev());
    Some(found.len() < wanted.len() || pairs.any(|(has, needs)| has < needs))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fixtures::with_data;
    use serde_json::json;

    /// The pool `w` declares one disk of 200 GiB.
    fn warned(id: &str, kind: &str, field: &str, value: &str) -> String {
        let list = json!([{"id": id, "kind": kind, "external": "1", "fingerprint": 1,
            "state": "running", "fields": {field: value}}]);
        let mut seen = Observation::default();
        let list = serde_json::from_value(list).unwrap();
        seen.providers.insert("a".to_owned(), Ok(list));
        warnings(&with_data(None, &[("w", 1)]), &seen).concat()
    }

    #[test]
    fn a_machine_with_fewer_or_smaller_disks_is_named() {
        for (sizes, lacks) in [
            ("[]", true),
            ("[199]", true),
            ("[200]", false),
            ("[300,10]", false),
        ] {
            let text = warned("shop/w/1", "machine", ProviderResource::DISKS, sizes);
            assert_eq!(text.contains("shop/w/1"), lacks, "{sizes}");
        }
        assert_eq!(warned("shop/w/1", "machine", "region", "fsn1"), "");
    }

    #[test]
    fn a_kept_volume_is_named() {
        let field = ProviderResource::KEPT_DISKS;
        let text = warned("shop/network.a/fsn1", "network", field, "old (50 GiB)");
        assert!(text.contains("old (50 GiB)"), "{text}");
    }
}
