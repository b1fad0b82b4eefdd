//! Lists the workloads and volumes of the old cluster.

use crate::data::PlanningData;
use crate::price::cloud_of;
use quorate_kubernetes::ties::Ties;
use quorate_kubernetes::{Name, Objects, OwnerKind};
use quorate_manifest::manifest::{Manifest, ProviderKind, Role};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A volume of the old cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct CopiedVolume {
    /// The name of its PersistentVolumeClaim, or of its workload in a manifest.
    pub name: String,
    /// Its requested size, if that is known.
    pub bytes: Option<u64>,
}

/// A workload of the old cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct MovedWorkload {
    /// Its kind, such as `StatefulSet`.
    pub kind: String,
    /// Its name, as `NAMESPACE/NAME` if it has a namespace.
    pub name: String,
    /// Whether it has persistent volumes.
    pub has_volumes: bool,
}

/// The contents of the old cluster.
#[derive(Debug, Clone)]
pub struct Inventory {
    pub(super) volumes: Vec<CopiedVolume>,
    pub(super) workloads: Vec<MovedWorkload>,
    /// The objects that depend on the old cloud provider. `None` if the old cluster is a manifest.
    pub(super) ties: Option<Ties>,
    /// The clouds and regions that the data can come from. `None` is a cloud that is not known.
    pub(super) regions: BTreeSet<(Option<ProviderKind>, String)>,
}

impl Inventory {
    /// Lists the contents of a dump.
    #[must_use]
    pub fn of_dump(objects: &Objects, data: &PlanningData) -> Self {
        let claims = objects.claims.iter();
        let mut sizes: BTreeMap<Name, u64> =
            claims.map(|(name, it)| (name.clone(), it.size())).collect();
        let mut workloads = BTreeMap::<(Name, Option<OwnerKind>), bool>::new();
        for (name, pod) in objects.pods.iter().filter(|it| !it.1.is_finished) {
            let (_, (kind, owner)) = quorate_impact::owners(objects, name, pod);
            // Static pods belong to their nodes, and do not move.
            if kind != Some(OwnerKind::Node) {
                *workloads.entry((owner, kind)).or_default() |= !pod.spec.claims.is_empty();
            }
            for claim in &pod.spec.claims {
                sizes.entry(name.sibling(claim)).or_default();
            }
        }
        // A CronJob, or a workload that is scaled to zero, may have no pods.
        for ((kind, name), it) in &objects.controllers {
            if it.owner.is_none() || !(kind.is_like_replica_set() || *kind == OwnerKind::Job) {
                *workloads
                    .entry((name.clone(), Some(kind.clone())))
                    .or_default() |= !it.pod.claims.is_empty() || !it.claim_templates.is_empty();
            }
        }
        let workloads = workloads
            .into_iter()
            .map(|((name, kind), has_volumes)| MovedWorkload {
                kind: kind.map_or_else(|| "Pod".to_owned(), |it| it.to_string()),
                name: name.to_string(),
                has_volumes,
            });
        let volumes = sizes.into_iter().map(|(name, bytes)| CopiedVolume {
            name: name.to_string(),
            bytes: (bytes > 0).then_some(bytes),
        });
        let nodes = objects.nodes.values();
        let regions = nodes.map(|it| {
            (
                cloud_of(it, data),
                it.region().unwrap_or_default().to_owned(),
            )
        });
        Self {
            volumes: volumes.collect(),
            workloads: workloads.collect(),
            ties: Some(objects.ties()),
            regions: regions.collect(),
        }
    }

    /// Lists the contents of a manifest. A replicated database is copied only once.
    #[must_use]
    pub fn of_manifest(manifest: &Manifest) -> Self {
        let spec = &manifest.spec;
        let volumes = spec.workloads.iter().filter_map(|it| {
            let data = it.data.as_ref()?;
            let replicas = if data.replication.is_some() {
                1
            } else {
                it.replicas.max(1)
            };
            Some(CopiedVolume {
                name: it.name.clone(),
                bytes: Some(data.size.0.saturating_mul(u64::from(replicas))),
            })
        });
        let workloads = spec.workloads.iter().map(|it| {
            let (kind, name) = match &it.object {
                Some(object) => (
                    object.kind.clone(),
                    format!("{}/{}", object.pod.namespace, object.name),
                ),
                None => ("Workload".to_owned(), it.name.clone()),
            };
            MovedWorkload {
                kind,
                name,
                has_volumes: it.data.is_some(),
            }
        });
        let workers = spec
            .node_pools
            .iter()
            .filter(|it| it.roles.contains(&Role::Worker));
        let regions = workers.map(|pool| {
            let provider = spec.providers.iter().find(|it| it.name == pool.provider);
            (
                provider.map(|it| it.kind),
                pool.region.clone().unwrap_or_default(),
            )
        });
        Self {
            volumes: volumes.collect(),
            workloads: workloads.collect(),
            ties: None,
            regions: regions.collect(),
        }
    }

    /// Finds the only workload with this name, which can include a namespace, or a kind and a namespace.
    pub(super) fn find(&self, name: &str) -> Option<&MovedWorkload> {
        let mut found = self.workloads.iter().filter(|it| {
            it.name == name
                || it.name.rsplit('/').next() == Some(name)
                || name.split_once(' ') == Some((it.kind.as_str(), it.name.as_str()))
        });
        let first = found.next()?;
        found.next().is_none().then_some(first)
    }
}
