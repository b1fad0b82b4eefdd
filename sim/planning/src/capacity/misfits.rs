//! Explains why pods and volumes do not fit even without a loss.

use crate::design::{Design, LostParts};
use crate::placement::{PodPlacement, VolumeReplicas};
use quorate_manifest::text::list_names;
use quorate_placement::TemplateId;
use std::collections::BTreeSet;

/// The pods and volumes of a design that do not fit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Misfits {
    /// For each affected workload, one sentence about its pods and one about its volumes.
    pub(crate) sentences: Vec<String>,
    /// The number of volumes for which no disk has enough free space.
    pub(super) volumes: usize,
}

impl Misfits {
    pub(super) fn of(design: &Design) -> Self {
        let placement = PodPlacement::scheduled(design, &LostParts::default());
        let (spec, mut misfits) = (&design.manifest.spec, Self::default());
        for (at, workload) in spec.workloads.iter().enumerate() {
            let (name, total) = (&workload.name, workload.replicas);
            let pending = placement.pod_counts(at).pending;
            if pending > 0 && !workload.is_daemon_set() {
                let why = placement
                    .free_capacity()
                    .cluster
                    .explain(TemplateId(at))
                    .to_string();
                misfits.sentences.push(format!(
                    "There is no node for {pending} of {total} pods of `{name}`: {}.",
                    why.trim_end_matches('.')
                ));
            }
            let volumes = placement.volumes.iter();
            let volumes = volumes
                .filter(|it| it.workload == at && it.replicas == Some(VolumeReplicas::NoCapacity));
            let nodes: Vec<usize> = volumes
                .filter_map(|it| placement.pods[at][it.number])
                .collect();
            let Some(data) = workload.data.filter(|_| !nodes.is_empty()) else {
                continue;
            };
            let pool = |node: &usize| spec.node_pools[design.nodes()[*node].pool].name.clone();
            let pools = match spec.storage_of(workload) {
                Some(_) => "the worker nodes".to_owned(),
                None => list_names(&nodes.iter().map(pool).collect::<BTreeSet<_>>()),
            };
            misfits.volumes += nodes.len();
            misfits.sentences.push(format!(
                "The disks of {pools} have no room for {} of {total} volumes of `{name}` ({} each).",
                nodes.len(),
                data.size
            ));
        }
        misfits
    }
}
