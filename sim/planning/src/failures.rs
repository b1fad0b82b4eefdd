//! The failure table: the impact of losing each failure domain, and of losing two.
//!
//! Every domain has a row. A pair has a row if it takes something down that neither domain takes down alone. A loss is
//! assumed to last until all automatic failovers have finished, and nothing that is lost comes back by itself.

mod actions;
mod any_two;
mod builtin_addons;
mod cluster_dns;
mod cluster_impact;
mod equal_losses;
mod evaluate;
pub mod impact;
mod loss;
mod loss_name;
mod pairs;
mod recovery_table;
mod section;
mod volume_impact;

pub use any_two::AnyTwoLosses;
pub use evaluate::{failure_table, failure_table_for_search};

use crate::placement::RemainingMonitors;
use crate::recovery::LossRecovery;
use impact::{EntryPointImpact, ImpactLevel, RemainingQuorum};
use quorate_manifest::manifest::Replication;
use quorate_model::domains::{DomainKind, FailureDomain};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

pub(crate) use loss_name::{display_name, loss_name, name_cell};
pub(crate) use recovery_table::{duration_text, recovery_cell};
pub(crate) use section::parts_down;

/// The failure table.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Failures")]
pub struct FailureTable {
    /// The state of the cluster without any failure.
    #[serde(rename = "whole")]
    pub intact: ClusterImpact,
    /// A row for each domain, the largest first. Nodes with the same impact share a row.
    pub domains: Vec<LossRow>,
    /// Pairs with more impact than both domains alone.
    pub pairs: Vec<LossRow>,
    /// The number of pairs that were evaluated.
    pub pairs_looked_at: usize,
    /// Any two domains of a kind at once, if the manifest asks to survive that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub any_two: Option<AnyTwoLosses>,
}

/// One loss.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Row")]
pub struct LossRow {
    /// The lost domains: one or two.
    #[serde(rename = "of")]
    pub domains: Vec<NamedDomain>,
    /// The number of lost nodes.
    pub nodes: usize,
    /// The impact on the cluster.
    #[serde(rename = "standing")]
    pub impact: ClusterImpact,
    /// How long the recovery takes.
    pub recovery: LossRecovery,
    /// What people have to do. Empty: nothing.
    #[serde(rename = "acts")]
    pub actions: Vec<String>,
}

/// A domain in the table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Named")]
pub struct NamedDomain {
    /// Its kind.
    pub kind: DomainKind,
    /// Its name, or the first name of `alike`.
    pub name: String,
    /// The names of all nodes with the same impact, its own included, in order.
    pub alike: Vec<String>,
    /// Smaller domains with exactly the same nodes, such as the only zone of a region.
    pub same: Vec<(DomainKind, String)>,
}

/// The impact of a loss on a cluster.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Standing")]
pub struct ClusterImpact {
    /// etcd; none without Kubernetes.
    pub etcd: Option<RemainingQuorum>,
    /// Entry points of the API.
    pub api: Vec<EntryPointImpact>,
    /// Cluster DNS (CoreDNS); null without Kubernetes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_dns: Option<ImpactLevel>,
    /// The built-in add-ons that are turned on, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub builtin_addons: BTreeMap<String, ImpactLevel>,
    /// Entry points of the workloads.
    pub ingress: Vec<EntryPointImpact>,
    /// Workloads, in the manifest's order.
    pub workloads: Vec<WorkloadImpact>,
    /// Volumes, in the manifest's order of workloads.
    pub volumes: Vec<VolumeImpact>,
    /// Ceph's monitors; none without Ceph.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ceph_monitors: Option<RemainingMonitors>,
}

/// The impact on a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Served")]
pub struct WorkloadImpact {
    /// Its name.
    pub workload: String,
    /// Pods it should have.
    pub replicas: u32,
    /// Pods it needs to work.
    pub needs: u32,
    /// Pods that have a node in the worst case: where room is short, it depends on the order in
    /// which lost nodes are noticed. For up to four nodes with pods all orders are tried, for more
    /// some. Without a quorum of etcd, no pod of a database counts if its primary may be lost.
    pub placed: u32,
    /// Pods that have a node in the best case.
    #[serde(rename = "placed_with_luck")]
    pub placed_at_best: u32,
    /// The worst case if pods are where the scheduler put them, and not where they could be as well.
    #[serde(skip)]
    pub placed_typically: u32,
    /// Pods that have a node in any case and had to move.
    pub moved: u32,
    /// Pods that stay on lost nodes: those with a local volume or one of Ceph.
    pub stuck: u32,
    /// Why lost pods are not replaced, if the cause is an admission webhook that is down.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// Its clients reach it through their entry point.
    #[serde(rename = "entered")]
    pub reachable: bool,
    /// Its dependencies that are down: workloads, `api`, `etcd`.
    #[serde(rename = "lacks", default, skip_serializing_if = "Vec::is_empty")]
    pub missing_needs: Vec<String>,
    /// Its replication, if it is a database and a pod is lost: that one may have been the primary.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<Replication>,
    /// The impact, including that on its entry point and on what it needs.
    #[serde(rename = "fate")]
    pub level: ImpactLevel,
}

/// The impact on the volumes of a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Kept")]
pub struct VolumeImpact {
    /// The workload.
    pub workload: String,
    /// Its volumes, one for each pod.
    pub volumes: u32,
    /// Replicas that each volume should have.
    pub replicas: u32,
    /// The lowest number of replicas that a volume has left.
    pub fewest: u32,
    /// Volumes that cannot be written.
    pub unwritable: u32,
    /// Whether the volumes accept writes again after Ceph has rebuilt their replicas. The rebuild time is
    /// unknown, so they count as down.
    pub until_rebuilt: bool,
    /// Volumes for which no disk has room, whatever is lost.
    #[serde(rename = "without_room")]
    pub without_capacity: u32,
    /// Volumes without a replica: lost if the domain never comes back.
    pub gone: u32,
    /// Whether data are lost with them. A database keeps its data while one of its volumes is left.
    pub data_lost: bool,
    /// The impact on the worst volume; for a database, on all together.
    #[serde(rename = "fate")]
    pub level: ImpactLevel,
}

impl ClusterImpact {
    /// Whether etcd accepts writes. Without writes, Kubernetes does not react to anything.
    #[must_use]
    pub fn has_quorum(&self) -> bool {
        self.etcd
            .is_some_and(|etcd| etcd.level() != ImpactLevel::Down)
    }

    /// The databases that may have lost their primary, by name.
    pub fn failovers(&self) -> impl Iterator<Item = (&str, Replication)> {
        let workloads = self.workloads.iter();
        workloads.filter_map(|impact| Some((impact.workload.as_str(), impact.failover?)))
    }

    /// The worst impact on any part.
    #[must_use]
    pub fn level(&self) -> ImpactLevel {
        let etcd = self.etcd.map(RemainingQuorum::level);
        let entries = self
            .api
            .iter()
            .chain(&self.ingress)
            .map(|entry| entry.level);
        let workloads = self.workloads.iter().map(|impact| impact.level);
        let volumes = self.volumes.iter().map(|volume| volume.level);
        let levels = etcd
            .into_iter()
            .chain(self.cluster_dns)
            .chain(entries)
            .chain(workloads)
            .chain(volumes)
            .chain(self.ceph_monitors.map(RemainingMonitors::level));
        levels.max().unwrap_or(ImpactLevel::Unaffected)
    }
}

impl NamedDomain {
    /// Whether this entry also stands for the given domain.
    #[must_use]
    pub fn covers(&self, kind: DomainKind, name: &str) -> bool {
        let has_same_nodes = self
            .same
            .iter()
            .any(|(other_kind, other_name)| *other_kind == kind && other_name == name);
        let find_alike = || {
            self.alike
                .binary_search_by(|other_name| other_name.as_str().cmp(name))
        };
        has_same_nodes || (self.kind == kind && find_alike().is_ok())
    }
}

impl FailureTable {
    /// The rows of the domains whose kind satisfies `is_included`. A row stands for all domains with the same nodes,
    /// such as a provider and its only zone.
    pub(crate) fn rows_of(&self, is_included: impl Fn(DomainKind) -> bool) -> Vec<&LossRow> {
        let rows = self.domains.iter().filter(|row| {
            let domain = &row.domains[0];
            let kinds = domain.same.iter().map(|(kind, _)| *kind);
            kinds.chain([domain.kind]).any(&is_included)
        });
        rows.collect()
    }

    /// The row of a domain.
    #[must_use]
    pub fn row_of(&self, domain: &FailureDomain) -> Option<&LossRow> {
        let matches_domain = |row: &&LossRow| row.domains[0].covers(domain.kind, &domain.name);
        self.domains.iter().find(matches_domain)
    }
}
