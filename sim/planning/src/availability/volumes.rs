//! Formulas for when the volumes of a workload are down, and its pods with them.

use super::subjects::{DesignFormulas, SubjectFormula, SubjectKind};
use crate::placement::{PlacedVolume, VolumeReplicas};
use crate::reliability::FailureFormula;
use quorate_manifest::manifest::{CEPH_MONITORS, Domain, Storage, Workload};
use quorate_manifest::quorum::quorum;
use quorate_model::domains::DomainKind;
use std::collections::BTreeSet;

impl DesignFormulas<'_> {
    /// The formula for when a workload's data cannot be written. `None` if the workload has no data.
    pub(super) fn volume(&self, index: usize, workload: &Workload) -> Option<SubjectFormula> {
        workload.data?;
        let each_down = || self.volumes_of(index).map(|it| self.volume_down(it));
        let storage = self.input.storage_of(index);
        let (down, note) = match (storage.and_then(|_| self.ceph_down()), storage) {
            _ if self
                .volumes_of(index)
                .all(|it| it.replicas == Some(VolumeReplicas::NoCapacity)) =>
            {
                (
                    FailureFormula::All(each_down().collect()),
                    Some("no disk has room for it".to_owned()),
                )
            }
            (Some(down), _) => (down, None),
            (None, _) if workload.is_database() => {
                (FailureFormula::All(each_down().collect()), None)
            }
            (None, None) => (FailureFormula::Any(each_down().collect()), None),
            (None, Some(storage)) => self.typical_volume(workload, storage),
        };
        (workload.replicas > 0).then(|| SubjectFormula {
            kind: SubjectKind::Volume,
            name: workload.name.clone(),
            down,
            note,
        })
    }

    /// For a workload whose pods are bound to their nodes, the formula for when too many of these nodes are down.
    pub(super) fn bound_pods_down(&self, index: usize, needed: u32) -> Option<FailureFormula> {
        self.input.pods_stay(index).then(|| {
            let nodes = self.placement().pods[index].iter().flatten();
            let pods_down: Vec<_> = nodes.map(|node| self.node_down[*node].clone()).collect();
            FailureFormula::AtLeast(
                (pods_down.len() as u32 + 1).saturating_sub(needed),
                pods_down,
            )
        })
    }

    /// The volumes of a workload's pods.
    fn volumes_of(&self, workload: usize) -> impl Iterator<Item = &PlacedVolume> {
        let volumes = self.placement().volumes.iter();
        volumes.filter(move |volume| volume.workload == workload)
    }

    /// The formula for when all nodes with a full replica are down. It is always true for a volume that has no full
    /// replica.
    fn volume_down(&self, volume: &PlacedVolume) -> FailureFormula {
        self.all_down(volume.nodes().iter().copied())
    }

    /// The formula for when Ceph has too few replicas of a placement group, or no quorum of monitors.
    fn ceph_down(&self) -> Option<FailureFormula> {
        let (domains, fatal_count) = self.input.ceph_tolerance()?;
        let nodes_down = |nodes: Vec<usize>| {
            nodes
                .into_iter()
                .map(|at| self.node_down[at].clone())
                .collect()
        };
        let domains_with_loss = domains.into_iter().map(nodes_down).map(FailureFormula::Any);
        let monitors = self.input.typical_monitors();
        let has_monitors = monitors.len() == CEPH_MONITORS as usize;
        Some(FailureFormula::Any(vec![
            FailureFormula::AtLeast(fatal_count, domains_with_loss.collect()),
            FailureFormula::AtLeast(
                u32::from(has_monitors) * (CEPH_MONITORS - quorum(CEPH_MONITORS) + 1),
                nodes_down(monitors),
            ),
        ]))
    }

    /// The formula for when no replica of a volume is left, with a note if replicas share a domain. Replicas are placed
    /// on the first worker of each domain in turn, starting at the workload's preferred provider. A domain gets a
    /// second replica only after every domain has one.
    fn typical_volume(
        &self,
        workload: &Workload,
        storage: &Storage,
    ) -> (FailureFormula, Option<String>) {
        let nodes = self.design.nodes();
        let size = workload.data.map_or(0, |data| data.size.0);
        let can_store = |at: &usize| {
            let node = &self.input.nodes[*at];
            node.stores_volumes && node.volume_capacity >= size
        };
        let mut unused: Vec<usize> = (0..nodes.len()).filter(can_store).collect();
        let prefer = workload.prefer.as_ref().map(|prefer| &prefer.provider);
        unused.sort_by_key(|at| Some(&nodes[*at].provider) != prefer);
        let mut chosen: Vec<usize> = Vec::new();
        // Each round holds the domains that have received a replica in it. A domain gets at most one per round.
        let mut rounds: Vec<BTreeSet<String>> = Vec::new();
        while chosen.len() < storage.replicas as usize && !unused.is_empty() {
            let domain_of = |at: usize| nodes[at].domain(storage.spread);
            let round = rounds
                .iter()
                .position(|taken| unused.iter().any(|at| !taken.contains(&domain_of(*at))));
            let round = round.unwrap_or_else(|| {
                rounds.push(BTreeSet::new());
                rounds.len() - 1
            });
            let next = unused
                .iter()
                .position(|at| !rounds[round].contains(&domain_of(*at)));
            let at = unused.remove(next.unwrap_or(0));
            rounds[round].insert(domain_of(at));
            chosen.push(at);
        }
        let is_spread = rounds.len() <= 1 || storage.spread == Domain::Node;
        let count = chosen.len();
        let note = (!is_spread || count < storage.replicas as usize).then(|| {
            let kind = DomainKind::from(storage.spread).word();
            format!("its {count} replicas do not each have a {kind} of their own")
        });
        (self.all_down(chosen), note)
    }
}
