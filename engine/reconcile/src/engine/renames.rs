//! A cluster, a pool or a DNS provider that has another name in the manifest than in the world. Such a manifest is refused: it
//! would replace machines that nobody has meant to replace.

use super::fixed_settings::FixedSetting;
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_model::graph::{Desired, record_ids};
use quorate_model::observation::{HostAddresses, Observation};
use quorate_model::resource::ResourceId;
use quorate_model::topology::{Topology, TopologyInputs};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The refusal if a manifest has another name than the living cluster.
pub(super) fn renamed_cluster(living: &str, wanted: &Manifest) -> Option<FixedSetting> {
    let wanted = &wanted.metadata.name;
    (living != wanted).then(|| FixedSetting {
        field: "metadata.name",
        living: living.to_owned(),
        wanted: wanted.clone(),
        way_out: Some(format!(
            "to keep the cluster, write `previousName: {living}` under `metadata`; for a second cluster, use \
             another state"
        )),
    })
}

/// Pools without machines that describe the very machines of a pool which the manifest no longer has.
pub(super) fn renamed_pools(observed: &Observation, wanted: &Manifest) -> Vec<FixedSetting> {
    let pools = &wanted.spec.node_pools;
    let living: BTreeSet<&str> = observed
        .history
        .prepared
        .iter()
        .map(ResourceId::pool)
        .collect();
    let is_gone = |name: &&str| pools.iter().all(|pool| pool.name != *name);
    if !living.iter().any(is_gone) {
        return Vec::new();
    }
    let Ok(topology) = Topology::resolve(&Arc::new(wanted.clone()), &TopologyInputs::default())
    else {
        return Vec::new();
    };
    let desired = Desired::of(Arc::new(topology));
    let hosts = HostAddresses::of(&observed.history);
    let mut renamed: BTreeMap<&str, &NodePool> = BTreeMap::new();
    for node in &desired.topology.nodes {
        let pool = &pools[node.pool];
        if living.contains(pool.name.as_str()) {
            continue;
        }
        let spec = desired.with_fingerprint(&node.id).map(|(_, spec)| spec);
        let listed = observed.listed();
        let equal = listed.filter(|(at, it)| *at == pool.provider && Some(it.fingerprint) == spec);
        let host = node
            .existing
            .as_ref()
            .and_then(|it| hosts.other_at(&node.id, it));
        let same = equal.map(|(_, machine)| &machine.id).chain(host);
        if let Some(previous) = same.map(ResourceId::pool).find(is_gone) {
            renamed.entry(previous).or_insert(pool);
        }
    }
    renamed.into_iter().map(renamed_pool).collect()
}

fn renamed_pool((previous, pool): (&str, &NodePool)) -> FixedSetting {
    let name = &pool.name;
    let otherwise = match pool.hosts.is_empty() {
        true => {
            format!("to replace them, keep the pool {previous} with `count: 0` until they are gone")
        }
        false => "to reset them, first apply the manifest without them".to_owned(),
    };
    FixedSetting {
        field: "the name of a pool",
        living: previous.to_owned(),
        wanted: name.clone(),
        way_out: Some(format!(
            "to keep its machines, write `previousName: {previous}` in the pool {name}; {otherwise}"
        )),
    }
}

/// Providers of names that the manifest no longer has, while it gives these names to another one. Their records
/// could be neither changed nor deleted.
pub(super) fn renamed_name_providers(
    observed: &Observation,
    wanted: &Manifest,
) -> Vec<FixedSetting> {
    let created = &observed.history.created;
    let is_gone = |name: &str| wanted.spec.providers.iter().all(|it| it.name != name);
    let mut renamed = BTreeMap::new();
    for record in record_ids(wanted).filter(|id| !created.contains(id)) {
        let Some((provider, name)) = record_parts(&record) else {
            continue;
        };
        let mut old = created.iter().filter_map(record_parts);
        let previous = old.find(|(at, old)| *old == name && is_gone(at));
        renamed.extend(previous.map(|(previous, _)| (previous, provider.to_owned())));
    }
    let refusal = |(previous, name): (&str, String)| FixedSetting {
        field: "the name of a DNS provider",
        living: previous.to_owned(),
        way_out: Some(format!(
            "if it is the same provider, give {name} `previousName: {previous}`; otherwise keep \
             {previous} under `providers` until its records are deleted"
        )),
        wanted: name,
    };
    renamed.into_iter().map(refusal).collect()
}

/// The provider and the name of a record set.
fn record_parts(id: &ResourceId) -> Option<(&str, &str)> {
    id.as_str().split_once("/dns.")?.1.split_once('/')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::Preview;
    use crate::plan::Step;
    use quorate_model::topology::tests::manifest;

    fn preview(living: &Manifest, change: impl FnOnce(&mut Manifest)) -> Preview {
        let topology = Topology::resolve(&Arc::new(living.clone()), &TopologyInputs::default());
        let observed = Observation::as_desired(&Desired::of(Arc::new(topology.unwrap())));
        let mut wanted = living.clone();
        change(&mut wanted);
        Preview::of(&Arc::new(wanted), &observed).unwrap()
    }

    fn cluster() -> Manifest {
        Manifest::clone(&manifest(&[
            ("cp", "a", 1, &["control-plane"]),
            ("w", "a", 2, &["worker"]),
            ("x", "b", 1, &["worker"]),
        ]))
    }

    #[test]
    fn renamed_cluster_and_pools_are_refused_with_their_previous_name() {
        let mut own = cluster();
        own.spec.node_pools[1].count = None;
        let hosts = serde_json::json!([{"address": "192.0.2.17"}]);
        own.spec.node_pools[1].hosts = serde_json::from_value(hosts).unwrap();
        let rename = |it: &mut Manifest| it.spec.node_pools[1].name = "web".to_owned();
        for (refused, previous) in [
            (preview(&cluster(), rename), "w"),
            (preview(&own, rename), "w"),
            (
                preview(&cluster(), |it| it.metadata.name = "store".to_owned()),
                "shop",
            ),
        ] {
            assert_eq!(refused.plan.steps, []);
            let fix = refused.refused[0].fix();
            assert!(
                fix.contains(&format!("`previousName: {previous}`")),
                "{fix}"
            );
        }
    }

    #[test]
    fn pool_is_replaced_if_the_manifest_says_so() {
        let changes: [fn(&mut Vec<NodePool>); 3] = [
            |pools| {
                pools.push(NodePool {
                    name: "web".to_owned(),
                    ..pools[1].clone()
                });
                pools[1].count = Some(0);
            },
            |pools| (pools[1].name, pools[1].image) = ("web".to_owned(), Some("newer".to_owned())),
            |pools| pools[1].provider = "b".to_owned(),
        ];
        for change in changes {
            let plan = preview(&cluster(), |it| change(&mut it.spec.node_pools)).plan;
            let titles: Vec<_> = plan.steps.iter().map(Step::title).collect();
            assert!(
                titles.contains(&"delete shop/w/2".to_owned()),
                "{titles:#?}"
            );
        }
    }
}
