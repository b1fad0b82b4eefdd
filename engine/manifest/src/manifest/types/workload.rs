//! What the cluster carries and must survive: storage, workloads, objectives.

use super::{DataSet, Resources, Toleration, WorkloadObject};
use crate::time::Span;
use crate::units::{Bytes, Duration, Percent, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Replicated storage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Storage {
    /// Which system.
    pub engine: StorageEngine,
    /// Copies of each volume.
    #[serde(default = "default_replicas")]
    pub replicas: u32,
    /// Copies are kept apart by this domain.
    #[serde(default)]
    pub spread: Domain,
    /// The file with the system's own manifest; by default that of a release which is known to work,
    /// from its project. Rook's `crds.yaml`, `common.yaml`, `csi-operator.yaml` (since 1.18) and
    /// `operator.yaml` go into one file. Another path is another release: it is applied again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<String>,
}

/// The number of Ceph's monitors. Each is on a worker of its own, and a majority is needed.
pub const CEPH_MONITORS: u32 = 3;

impl Storage {
    /// The copies that a volume needs to take writes. For Ceph that is a pool's default `min_size`
    /// (<https://docs.ceph.com/en/reef/rados/configuration/pool-pg-config-ref/>).
    #[must_use]
    pub fn copies_to_write(&self) -> u32 {
        match self.engine {
            StorageEngine::Longhorn => 1,
            StorageEngine::RookCeph => self.replicas.div_ceil(2).max(1),
        }
    }
}

fn default_replicas() -> u32 {
    3
}

/// Storage systems.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum StorageEngine {
    /// Longhorn.
    Longhorn,
    /// Ceph by Rook.
    RookCeph,
}

impl StorageEngine {
    /// The name of its default storage class.
    #[must_use]
    pub const fn class(self) -> &'static str {
        match self {
            Self::Longhorn => "longhorn",
            Self::RookCeph => "rook-ceph-block",
        }
    }
}

/// A failure domain: a provider contains regions, a region zones, a zone nodes.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Domain {
    /// One machine.
    Node,
    /// One zone.
    Zone,
    /// One region.
    Region,
    /// One provider.
    #[default]
    Provider,
}

/// What will run here.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Workload {
    /// A DNS label.
    pub name: String,
    /// Pods.
    #[serde(default = "one")]
    pub replicas: u32,
    /// What a pod asks for.
    #[serde(default)]
    pub requests: Resources,
    /// What else a pod asks for, of the `extendedResources` of pools: `nvidia.com/gpu: 1`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extended_resources: BTreeMap<String, u64>,
    /// Labels that the nodes of its pods must have: those of a pool, `quorate.dev/pool`,
    /// `quorate.dev/provider`, `kubernetes.io/arch`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// Taints of pools that do not keep its pods off.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// The value of its priority class, by default 0. Where room is short, its pods take that of pods with
    /// a lower one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// Its data set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DataSet>,
    /// Where it is best placed. Of several pods at least one is elsewhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefer: Option<Preference>,
    /// What clients ask of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Traffic>,
    /// What it calls for each answer: names of other workloads, `api` for the Kubernetes API, `etcd` for
    /// the cluster's etcd. It calls one after the other; if one fails or waits, so does the answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<String>,
    /// The workload of the operator that promotes a replica of this database. Then `data.replication.failover`
    /// counts from the moment at which Kubernetes shows the primary as not ready, and a pod of the operator runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// How its pods are kept apart; by default the scheduler only prefers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<Spread>,
    /// Its PodDisruptionBudget: so many pods stay while nodes are drained; by default all but one.
    /// With fewer it does not do its work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_available: Option<u32>,
    /// How much it grows in a month, in pods; for planning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub growth: Option<Percent>,
    /// What its object in `workloadsFrom` says. Only Quorate writes this, into the manifests of shrunk
    /// failures.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<BTreeMap<String, serde_json::Value>>")]
    pub object: Option<Arc<WorkloadObject>>,
}

impl Workload {
    /// One pod that requests nothing.
    #[must_use]
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            replicas: 1,
            requests: Resources::default(),
            extended_resources: BTreeMap::new(),
            node_selector: BTreeMap::new(),
            tolerations: Vec::new(),
            priority: None,
            data: None,
            prefer: None,
            traffic: None,
            needs: Vec::new(),
            operator: None,
            spread: None,
            min_available: None,
            growth: None,
            object: None,
        }
    }

    /// Why no verdict is about it: "`web` is not judged: it has resource claims".
    #[must_use]
    pub fn not_judged(&self) -> Option<String> {
        let rule = self.object.as_ref()?.unknown_rule.as_ref()?;
        Some(format!("`{}` is not judged: {rule}", self.name))
    }

    /// Whether its object is of this kind.
    #[must_use]
    pub fn is_object(&self, kind: &str) -> bool {
        self.object.as_ref().is_some_and(|it| it.kind == kind)
    }

    /// Whether it is a StatefulSet without volumes: nothing replaces its pod on a lost node until that
    /// node is deleted.
    #[must_use]
    pub fn stays_without_data(&self) -> bool {
        self.is_object("StatefulSet") && self.data.is_none()
    }

    /// Whether `failover.pods` moves its pods.
    #[must_use]
    pub fn is_evicted_early(&self) -> bool {
        let is_deployment = self.object.is_none() || self.is_object("Deployment");
        is_deployment && !self.is_stateful() && self.own_toleration().is_none()
    }

    /// How long its pods stay on an unreachable node, if that is not the cluster's default.
    #[must_use]
    pub fn own_toleration(&self) -> Option<Span> {
        Some(self.object.as_ref()?.toleration?.0)
    }

    /// The pods that a drain leaves, if that is not all but one.
    #[must_use]
    pub fn own_budget(&self) -> Option<u32> {
        self.object
            .as_ref()
            .map(|it| it.budget)
            .or(self.min_available)
    }

    /// Its PodDisruptionBudget: how many pods a drain leaves. By default all but one.
    #[must_use]
    pub fn disruption_budget(&self) -> u32 {
        disruption_budget(self.replicas, self.own_budget())
    }

    /// How many pods it needs to do its work: what its author says in `minAvailable`, else one, or all if
    /// each has data of its own; and so many that they answer all requests, also those of the other workloads in `all`.
    /// None are asked of one that is not judged.
    #[must_use]
    pub fn needed_pods(&self, all: &[Self]) -> u32 {
        if self.object.iter().any(|it| it.unknown_rule.is_some()) {
            return 0;
        }
        let traffic = self.limited_traffic(all);
        let answering = traffic.map_or(1, |traffic| traffic.needed_pods());
        let usual = match self.is_stateful() && !self.is_database() {
            true => self.replicas,
            false => 1,
        };
        let asked = self.min_available.unwrap_or(usual).max(answering);
        asked.clamp(1, self.replicas.max(1))
    }

    /// Whether its pods have volumes. Without an object it is a StatefulSet then, and else a Deployment.
    #[must_use]
    pub fn is_stateful(&self) -> bool {
        self.data.is_some()
    }

    /// Whether its pods copy the data among themselves, so that each of their volumes has all of them.
    #[must_use]
    pub fn is_database(&self) -> bool {
        self.data.is_some_and(|data| data.replication.is_some())
    }

    /// The rule that keeps one pod away from the preferred provider, whose loss would otherwise stop
    /// all of them. None if `spread` is about providers: then that is what its author wants.
    #[must_use]
    pub fn one_elsewhere(&self) -> Option<Spread> {
        let spread = self.spread.map(|spread| spread.across);
        let needed = self.prefer.is_some() && spread != Some(Domain::Provider);
        let max_skew = self.replicas.saturating_sub(1);
        (needed && max_skew > 0).then_some(Spread {
            across: Domain::Provider,
            max_skew,
            when_unsatisfiable: WhenUnsatisfiable::DoNotSchedule,
        })
    }
}

/// How many of so many pods a drain leaves: what is asked for, by default all but one.
#[must_use]
pub fn disruption_budget(replicas: u32, min_available: Option<u32>) -> u32 {
    let usual = replicas.saturating_sub(1);
    min_available.unwrap_or(usual).min(replicas)
}

/// How pods of a workload are kept apart: a topology spread constraint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Spread {
    /// By this domain.
    pub across: Domain,
    /// At most so many pods more in one domain than in the one with the fewest.
    #[serde(default = "one")]
    pub max_skew: u32,
    /// What becomes of a pod that would break it.
    #[serde(default)]
    pub when_unsatisfiable: WhenUnsatisfiable,
}

/// What becomes of a pod that would break a topology spread constraint, in Kubernetes' words.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum WhenUnsatisfiable {
    /// It waits.
    #[default]
    DoNotSchedule,
    /// It goes where it breaks it least.
    ScheduleAnyway,
}

fn one() -> u32 {
    1
}

/// Where a workload is best placed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Preference {
    /// The provider's name.
    pub provider: String,
}

/// What clients ask of a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Traffic {
    /// Requests.
    pub rate: Rate,
    /// The load balancer's ingress role it comes through, as `balancer/role`.
    pub through: String,
    /// How many requests one pod answers in a second. More than that wait for their turn, and cost the
    /// pod its time even if their clients have given up. By default a pod answers any number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub per_pod: Option<Rate>,
    /// What an answer weighs; for planning: traffic that leaves a provider has a price.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response: Option<Bytes>,
}

impl Traffic {
    /// How many requests so many pods answer; none: any number.
    #[must_use]
    pub fn capacity(&self, pods: u32) -> Option<Rate> {
        let each = self.per_pod?;
        Some(Rate(each.0.saturating_mul(pods.into())))
    }

    /// Whether so many pods answer all requests.
    #[must_use]
    pub fn is_answered_by(&self, pods: u32) -> bool {
        pods > 0 && self.capacity(pods).is_none_or(|most| most >= self.rate)
    }

    /// The fewest pods that answer all requests.
    #[must_use]
    pub fn needed_pods(&self) -> u32 {
        let pods = self
            .per_pod
            .map_or(1, |each| self.rate.0.div_ceil(each.0.max(1)));
        u32::try_from(pods).unwrap_or(u32::MAX).max(1)
    }
}

/// What the cluster must survive, and how well.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Resilience {
    /// The largest failure domain of which any one may be lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survive: Option<Domain>,
    /// Any two domains of this kind may be lost at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survive_two: Option<Domain>,
    /// Recovery time objective.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rto: Option<Duration>,
    /// Recovery point objective.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rpo: Option<Duration>,
    /// Share of time, or of requests, that must succeed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability: Option<Percent>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn traffic(rate: u64, per_pod: Option<u64>) -> Traffic {
        Traffic {
            rate: Rate(rate * 1_000),
            through: "web/https".to_owned(),
            per_pod: per_pod.map(|each| Rate(each * 1_000)),
            response: None,
        }
    }

    #[test]
    fn traffic_needs_as_many_pods_as_answer_it() {
        // (requests, each pod answers, pods needed)
        let rows = [
            (600, Some(50), 12),
            (601, Some(50), 13),
            (10, Some(50), 1),
            (600, None, 1),
        ];
        for (rate, per_pod, needed) in rows {
            let traffic = traffic(rate, per_pod);
            assert_eq!(traffic.needed_pods(), needed, "{rate} {per_pod:?}");
            assert!(traffic.is_answered_by(needed));
            assert!(!traffic.is_answered_by(needed - 1), "{rate} {per_pod:?}");
        }
        assert_eq!(traffic(1, Some(50)).capacity(6), Some(Rate(300_000)));
    }
}
