//! What the cluster runs and what it must survive: storage, workloads and objectives.

use super::{
    Cluster, DataSet, Domain, PodsNeeded, Resources, Spread, Toleration, WhenUnsatisfiable,
    WorkloadObject, WorkloadWebhook,
};
use crate::quorum::quorum;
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
    /// The storage system.
    pub engine: StorageEngine,
    /// The number of replicas of each volume.
    #[serde(default = "default_replicas")]
    pub replicas: u32,
    /// The kind of failure domain across which the replicas are spread.
    #[serde(default)]
    pub spread: Domain,
    /// The path of the storage system's installation manifest. Defaults to the upstream manifest of
    /// a release that is known to work. For Rook, combine `crds.yaml`, `common.yaml`,
    /// `csi-operator.yaml` (since 1.18) and `operator.yaml` in one file. If the path changes,
    /// Quorate treats the file as a new release and applies it again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<String>,
}

/// The number of Ceph monitors. Each runs on a different worker, and a majority is required.
pub const CEPH_MONITORS: u32 = 3;

/// The StorageClass of `kubernetes.localStorage`.
pub const LOCAL_CLASS: &str = "local-path";

impl Storage {
    /// The number of replicas that a volume needs to accept writes. For Ceph, this is a pool's default `min_size`
    /// (<https://docs.ceph.com/en/reef/rados/configuration/pool-pg-config-ref/>).
    #[must_use]
    pub fn replicas_to_write(&self) -> u32 {
        match self.engine {
            StorageEngine::Longhorn => 1,
            StorageEngine::RookCeph => self.replicas.div_ceil(2).max(1),
        }
    }
}

impl Cluster {
    /// The replicated storage that has a workload's volumes, unless they are local.
    #[must_use]
    pub fn storage_of(&self, workload: &Workload) -> Option<&Storage> {
        let is_local = workload.data.is_some_and(|it| it.local);
        self.storage.as_ref().filter(|_| !is_local)
    }

    /// Whether the pods of a workload can run only on the nodes that have their volumes.
    #[must_use]
    pub fn has_local_volumes(&self, workload: &Workload) -> bool {
        workload.is_stateful() && self.storage_of(workload).is_none()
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
    /// Ceph, managed by Rook.
    RookCeph,
}

impl StorageEngine {
    /// The name of the engine's default StorageClass.
    #[must_use]
    pub const fn class(self) -> &'static str {
        match self {
            Self::Longhorn => "longhorn",
            Self::RookCeph => "rook-ceph-block",
        }
    }
}

/// A workload that will run in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Workload {
    /// The name, which must be a DNS label.
    pub name: String,
    /// The number of pods.
    #[serde(default = "one")]
    pub replicas: u32,
    /// The resource requests of each pod.
    #[serde(default)]
    pub requests: Resources,
    /// The extended resources that each pod requests, such as `nvidia.com/gpu: 1`. Pools offer them
    /// in `extendedResources`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extended_resources: BTreeMap<String, u64>,
    /// The labels that a node must have to run the pods. You can use the labels of a pool,
    /// `quorate.dev/pool`, `quorate.dev/provider` and `kubernetes.io/arch`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: BTreeMap<String, String>,
    /// The pool taints that the pods tolerate.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    /// The value of the workload's PriorityClass. Defaults to 0. If capacity is short, its pods
    /// preempt pods with a lower priority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub priority: Option<i32>,
    /// The persistent data of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<DataSet>,
    /// The preferred location of the pods. If there are several pods, at least one runs elsewhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefer: Option<Preference>,
    /// The client traffic that the workload receives.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Traffic>,
    /// The dependencies that the workload calls for each request: names of other workloads, `api`
    /// for the Kubernetes API, or `etcd` for the cluster's etcd. They are called in sequence. If a
    /// call fails or is delayed, the response fails or is delayed too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<String>,
    /// The size of one call to this workload from a workload that lists it in `needs`. Planning
    /// uses it to calculate the cost of traffic between zones and providers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call_size: Option<CallSize>,
    /// The name of the operator workload that promotes a replica of this database. If set,
    /// `data.replication.failover` starts when Kubernetes reports the primary as not ready and an
    /// operator pod is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// The topology spread constraint of the pods. By default, the scheduler spreads them on a
    /// best-effort basis.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spread: Option<Spread>,
    /// The number of pods that the PodDisruptionBudget keeps available while nodes are drained.
    /// Defaults to all but one. With fewer pods, the workload counts as unavailable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_available: Option<u32>,
    /// The monthly growth in the number of pods, for planning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub growth: Option<Percent>,
    /// The data that was read from the workload's object in `workloadsFrom`. Only Quorate sets this
    /// field, in the manifest that it writes when it shrinks a failed run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<BTreeMap<String, serde_json::Value>>")]
    pub object: Option<Arc<WorkloadObject>>,
}

impl Workload {
    /// Creates a workload with one pod that requests no resources.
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
            call_size: None,
            operator: None,
            spread: None,
            min_available: None,
            growth: None,
            object: None,
        }
    }

    /// Explains why the workload has no verdict: "the verdict for `web` is unknown: it has resource claims".
    #[must_use]
    pub fn unknown_verdict(&self) -> Option<String> {
        let rule = self.object.as_ref()?.unknown_rule.as_ref()?;
        Some(format!(
            "the verdict for `{}` is unknown: {rule}",
            self.name
        ))
    }

    /// Whether the workload was read from an object of this kind.
    #[must_use]
    pub fn is_object(&self, kind: &str) -> bool {
        self.object.as_ref().is_some_and(|it| it.kind == kind)
    }

    /// Whether the workload is a StatefulSet without volumes. Its pod on a lost node is not replaced until that node is
    /// deleted.
    #[must_use]
    pub fn is_stateful_set_without_data(&self) -> bool {
        self.is_object("StatefulSet") && self.data.is_none()
    }

    /// Whether `failover.pods` moves the workload's pods.
    #[must_use]
    pub fn is_evicted_early(&self) -> bool {
        let is_deployment = self.object.is_none() || self.is_object("Deployment");
        is_deployment && !self.is_stateful() && self.own_toleration().is_none()
    }

    /// How long the pods stay on an unreachable node, if they override the cluster's default.
    #[must_use]
    pub fn own_toleration(&self) -> Option<Span> {
        Some(self.object.as_ref()?.toleration?.0)
    }

    /// The number of pods that a drain keeps available, if the workload overrides the default of all but one.
    #[must_use]
    pub fn own_budget(&self) -> Option<u32> {
        self.object
            .as_ref()
            .map(|it| it.budget)
            .or(self.min_available)
    }

    /// The number of pods that the workload's PodDisruptionBudget keeps available. Defaults to all but one.
    #[must_use]
    pub fn disruption_budget(&self) -> u32 {
        disruption_budget(self.replicas, self.own_budget())
    }

    /// How many pods the workload needs: `minAvailable`, or else what its software requires, or else one (all, if each
    /// has its own data). It always needs its quorum, and enough pods for all requests, including calls from the other
    /// workloads in `all`. A workload whose verdict is unknown needs none.
    #[must_use]
    pub fn needed_pods(&self, all: &[Self]) -> u32 {
        if self.object.iter().any(|it| it.unknown_rule.is_some()) {
            return 0;
        }
        let traffic = self.limited_traffic(all);
        let for_traffic = traffic.map_or(1, |traffic| traffic.needed_pods());
        let default = match self.object.as_ref().and_then(|it| it.needs) {
            Some(PodsNeeded::Count(0)) if self.min_available.is_none() => return 0,
            Some(PodsNeeded::Count(count)) => count,
            None if self.is_stateful() && !self.is_database() => self.replicas,
            Some(PodsNeeded::Majority) | None => 1,
        };
        let minimum = for_traffic.max(self.quorum().unwrap_or(0));
        let needed = self.min_available.unwrap_or(default).max(minimum);
        needed.clamp(1, self.replicas.max(1))
    }

    /// Whether the pods have volumes. A workload that was not read from an object is a StatefulSet if it has volumes,
    /// and a Deployment if not.
    #[must_use]
    pub fn is_stateful(&self) -> bool {
        self.data.is_some()
    }

    /// Whether the pods replicate the data among themselves, so that each volume has the whole data set.
    #[must_use]
    pub fn is_database(&self) -> bool {
        self.data.is_some_and(|data| data.replication.is_some())
    }

    /// The spread constraint that keeps one pod away from the preferred provider, whose loss would otherwise stop all
    /// pods. Returns `None` if `spread` is across providers, because that explicit constraint takes precedence.
    #[must_use]
    pub fn preference_spread(&self) -> Option<Spread> {
        let spread = self.spread.map(|spread| spread.across);
        let needed = self.prefer.is_some() && spread != Some(Domain::Provider);
        let max_skew = self.replicas.saturating_sub(1);
        (needed && max_skew > 0).then_some(Spread {
            across: Domain::Provider,
            max_skew,
            when_unsatisfiable: WhenUnsatisfiable::DoNotSchedule,
        })
    }

    /// Whether the workload is a DaemonSet, which has one pod on each of its nodes. A drain does not evict these pods.
    #[must_use]
    pub fn is_daemon_set(&self) -> bool {
        self.is_object("DaemonSet")
    }

    /// The webhooks that must be up for the workload's pods to be replaced.
    #[must_use]
    pub fn webhooks(&self) -> &[WorkloadWebhook] {
        self.object.as_ref().map_or(&[], |it| &it.webhooks)
    }

    /// The majority of the replicas, if no pod can serve without a majority.
    #[must_use]
    pub fn quorum(&self) -> Option<u32> {
        (self.object.as_ref()?.needs? == PodsNeeded::Majority).then(|| quorum(self.replicas))
    }

    /// The time that probes add to each start of a pod.
    #[must_use]
    pub fn ready_delay(&self) -> Span {
        let delay = self.object.as_ref().and_then(|it| it.ready_delay);
        delay.map_or(Span::ZERO, |delay| delay.0)
    }
}

/// The number of pods that a drain keeps available: `min_available`, or by default all but one.
#[must_use]
pub fn disruption_budget(replicas: u32, min_available: Option<u32>) -> u32 {
    let default = replicas.saturating_sub(1);
    min_available.unwrap_or(default).min(replicas)
}

fn one() -> u32 {
    1
}

/// The average size of a call from one workload to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CallSize {
    /// The size of the request that the caller sends.
    pub request: Bytes,
    /// The size of the response that the caller receives.
    pub response: Bytes,
}

/// The preferred location of a workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Preference {
    /// The provider's name.
    pub provider: String,
}

/// The client traffic that a workload receives.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Traffic {
    /// The request rate.
    pub rate: Rate,
    /// The ingress listener that receives the traffic, as `balancer/listener`.
    pub through: String,
    /// The request rate that one pod can serve. Excess requests are queued, and use the pod's time
    /// even if their clients have timed out. Unlimited by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub per_pod: Option<Rate>,
    /// The size of one response. Planning uses it to calculate the cost of egress traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response: Option<Bytes>,
}

impl Traffic {
    /// The request rate that `pods` pods can serve, or `None` if it is unlimited.
    #[must_use]
    pub fn capacity(&self, pods: u32) -> Option<Rate> {
        let per_pod = self.per_pod?;
        Some(Rate(per_pod.0.saturating_mul(pods.into())))
    }

    /// Whether `pods` pods can serve all requests.
    #[must_use]
    pub fn is_served_by(&self, pods: u32) -> bool {
        pods > 0 && self.capacity(pods).is_none_or(|limit| limit >= self.rate)
    }

    /// The minimum number of pods that can serve all requests.
    #[must_use]
    pub fn needed_pods(&self) -> u32 {
        let pods = self
            .per_pod
            .map_or(1, |per_pod| self.rate.0.div_ceil(per_pod.0.max(1)));
        u32::try_from(pods).unwrap_or(u32::MAX).max(1)
    }
}

/// The failures that the cluster must survive, and its recovery and availability objectives.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Resilience {
    /// The largest kind of failure domain whose loss the cluster must survive, one domain at a
    /// time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survive: Option<Domain>,
    /// The cluster must survive the simultaneous loss of any two failure domains of this kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survive_two: Option<Domain>,
    /// The cluster must also survive when one provider loses some or all of its packets to the other
    /// providers, while clients still reach it. Only `quorate chaos` checks this objective.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub survive_partial_failures: bool,
    /// Recovery time objective.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rto: Option<Duration>,
    /// Recovery point objective.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rpo: Option<Duration>,
    /// The availability objective, as a percentage of time or of requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub availability: Option<Percent>,
}

impl Resilience {
    /// The recovery time objective if none is set. It is longer than the six minutes that Kubernetes needs to evict the
    /// pods of a lost node.
    pub const DEFAULT_RTO: Span = Span::from_secs(600);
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
    fn needed_pods_is_the_minimum_that_serves_the_traffic() {
        // (request rate, rate per pod, pods needed)
        let rows = [
            (600, Some(50), 12),
            (601, Some(50), 13),
            (10, Some(50), 1),
            (600, None, 1),
        ];
        for (rate, per_pod, needed) in rows {
            let traffic = traffic(rate, per_pod);
            assert_eq!(traffic.needed_pods(), needed, "{rate} {per_pod:?}");
            assert!(traffic.is_served_by(needed));
            assert!(!traffic.is_served_by(needed - 1), "{rate} {per_pod:?}");
        }
        assert_eq!(traffic(1, Some(50)).capacity(6), Some(Rate(300_000)));
    }
}
