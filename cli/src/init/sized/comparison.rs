//! Finds the losses that the old cluster survives but the design (the proposed new cluster) does not.

use crate::init::design::StarterCluster;
use quorate_impact::SurvivedLosses;
use quorate_kubernetes::Objects;
use quorate_manifest::manifest::Domain;
use quorate_manifest::text::{list_names, plain};
use quorate_model::domains::DomainKind;
use quorate_planning::sizing::SizingVerdict;
use std::collections::{BTreeMap, BTreeSet};

/// Returns a sentence for each kind of loss that the design handles worse than the old cluster.
pub(super) fn weaknesses(
    cluster: &StarterCluster,
    verdict: &SizingVerdict,
    objects: &Objects,
) -> Vec<String> {
    let has_weak_points = cluster.survives().is_none();
    if verdict.down.is_empty() && !has_weak_points {
        return Vec::new();
    }
    let old = SurvivedLosses::of(objects);
    let mut worse = BTreeMap::<Domain, BTreeSet<String>>::new();
    for (name, fatal_domain) in &verdict.down {
        if let Some((kind, _)) = old
            .workloads
            .range(*fatal_domain..)
            .find(|it| it.1.contains(name))
        {
            worse.entry(*kind).or_default().insert(name.clone());
        }
    }
    let machines = (has_weak_points && old.survives_any_node).then(|| {
        "Weaker than the old cluster: the loss of a single machine can stop this one.".to_owned()
    });
    let workloads = worse.into_iter().map(|(kind, names)| {
        format!(
            "Weaker than the old cluster: the loss of a {} can take down {} for more than 10 minutes.",
            DomainKind::from(kind).word(),
            plain(&list_names(&names))
        )
    });
    machines.into_iter().chain(workloads).collect()
}
