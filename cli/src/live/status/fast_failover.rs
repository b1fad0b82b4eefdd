//! Databases that can lose writes because they have opted in to fast failover.

use super::notes::Notes;
use quorate_model::call::{ClusterView, DatabaseView, FAST_FAILOVER};
use quorate_model::topology::Topology;

/// Adds a note for each database at risk. Adds nothing unless `failover.endpoints` is enabled, because the fast
/// failover label has no effect otherwise.
pub(super) fn add_notes(notes: &mut Notes, topology: &Topology, cluster: &ClusterView) {
    if !topology
        .manifest
        .spec
        .failover
        .is_some_and(|it| it.endpoints)
    {
        return;
    }
    for name in &cluster.pod_risks.fast_failover {
        match cluster.data.databases.iter().find(|it| it.name == *name) {
            Some(database) => notes.warnings.extend(warning(database, topology)),
            None => notes.details.push(format!(
                "It is unknown whether a fast failover of {name} can lose writes, because Quorate reads the \
                 replication settings only of databases on local volumes."
            )),
        }
    }
}

fn warning(database: &DatabaseView, topology: &Topology) -> Option<String> {
    let cause = if database.needed <= 1 {
        "its primary acknowledges them on its own. Require synchronous replication".to_owned()
    } else {
        let replicas = database.replicas.iter();
        let nodes = replicas.filter_map(|it| topology.node(&it.machine));
        let providers: Vec<_> = nodes.map(|node| &node.provider).collect();
        // If one provider has all replicas, no replica is promoted while that provider is cut off.
        let risky_counts = database.needed as usize..providers.len();
        let count = |provider| providers.iter().filter(|it| *it == provider).count();
        let provider = providers
            .iter()
            .find(|it| risky_counts.contains(&count(*it)))?;
        format!(
            "its replicas at {provider} can acknowledge them on their own. Run each replica at a different provider"
        )
    };
    Some(format!(
        "a short network partition can make the database {} lose writes, because {cause}, or remove the label \
         `{FAST_FAILOVER}`.",
        database.name
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;
    use quorate_model::topology::TopologyInputs;
    use serde_json::json;
    use std::sync::Arc;

    const SPREAD: [&str; 3] = ["workers-htz/1", "workers-aws/1", "rack/1"];

    fn notes(labeled: &str, needed: u32, machines: [&str; 3]) -> Notes {
        let text = include_str!("../../../../scenarios/manifests/three-clouds.yaml");
        let mut manifest = load(text.as_bytes(), None).manifest.unwrap();
        manifest.spec.failover = serde_json::from_value(json!({})).unwrap();
        let topology = Topology::resolve(&Arc::new(manifest), &TopologyInputs::default()).unwrap();
        let replica =
            |it| json!({"name": it, "machine": topology.id(it), "volumes": [], "state": "current"});
        let database = json!({"name": "shop/db", "wanted": 3, "needed": needed, "replicas": machines.map(replica)});
        let mut cluster = ClusterView::default();
        cluster.data.databases = vec![serde_json::from_value(database).unwrap()];
        cluster.pod_risks.fast_failover.insert(labeled.to_owned());
        let mut notes = Notes::default();
        add_notes(&mut notes, &topology, &cluster);
        notes
    }

    #[test]
    fn fast_failover_needs_a_synchronous_replica_at_another_provider() {
        assert!(notes("shop/db", 1, SPREAD).warnings[0].contains("Require synchronous"));
        let crowded = ["workers-htz/1", "workers-htz/2", "rack/1"];
        assert!(notes("shop/db", 2, crowded).warnings[0].contains("replicas at htz"));
        assert!(notes("shop/db", 2, SPREAD).warnings.is_empty());
    }

    #[test]
    fn unlabeled_database_has_no_warning_and_an_unread_one_is_unknown() {
        let notes = notes("shop/other", 1, SPREAD);
        assert!(notes.warnings.is_empty());
        assert!(notes.details[0].contains("unknown whether a fast failover of shop/other"));
    }
}
