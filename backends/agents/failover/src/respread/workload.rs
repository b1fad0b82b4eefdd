//! Where the pods of one Deployment run, and which of them may move.

use super::ledger::Entry;
use crate::evictions::is_stateless;
use crate::readiness::is_ready;
use crate::{api, events};
use k8s_openapi::api::core::v1::{Node, Pod, Service, Taint};
use kube::{Client, ResourceExt as _};
use quorate_failover::{LOST_TAINT, crowded_providers};
use quorate_model::scheduling::PROVIDER;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;

const TEMPLATE_HASH: &str = "pod-template-hash";
/// The maximum length of a ConfigMap key.
const MAX_KEY_LENGTH: usize = 253;

pub(super) struct Workload<'a> {
    pods: Vec<Pod>,
    /// The ReplicaSet of the first pod.
    replica_set: Option<Value>,
    services: Vec<Service>,
    nodes: &'a [Node],
}

pub(super) enum Choice<'a> {
    /// No eviction would improve the spread that the outage disturbed.
    Done,
    Wait,
    Evict(&'a Pod),
}

/// The key of a pod's Deployment in the ledger. It stays the same after a rollout.
pub(super) fn key_of(pod: &Pod) -> Option<String> {
    let name = replica_set_of(pod)?.strip_suffix(pod.labels().get(TEMPLATE_HASH)?)?;
    let key = format!("{}_{}", pod.namespace()?, name.strip_suffix('-')?);
    let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
    (key.len() <= MAX_KEY_LENGTH && !matches!(phase, Some("Failed" | "Succeeded"))).then_some(key)
}

fn replica_set_of(pod: &Pod) -> Option<&str> {
    let owner = pod
        .owner_references()
        .iter()
        .find(|it| it.kind == "ReplicaSet")?;
    api::is_object_name(&owner.name).then_some(&owner.name)
}

impl<'a> Workload<'a> {
    pub(super) async fn read(client: &Client, key: &str, nodes: &'a [Node]) -> io::Result<Self> {
        let namespace = format!("namespaces/{}", key.split('_').next().unwrap_or_default());
        // Bypass the API server's cache, which could still have a pod that was evicted or has failed.
        let url = format!("/api/v1/{namespace}/pods?labelSelector={TEMPLATE_HASH}");
        let mut pods: Vec<Pod> = api::list(client, &url).await?;
        pods.retain(|it| key_of(it).is_some_and(|it| it == key));
        let mut replica_set = None;
        if let Some(name) = pods.first().and_then(replica_set_of) {
            match api::get(
                client,
                &format!("/apis/apps/v1/{namespace}/replicasets/{name}"),
            )
            .await
            {
                Err(error) if api::status_code(&error) == Some(404) => {}
                other => replica_set = Some(other?),
            }
        }
        let services = api::list_cached(client, &format!("/api/v1/{namespace}/services")).await?;
        Ok(Self {
            pods,
            replica_set,
            services,
            nodes,
        })
    }

    /// Whether the Deployment was deleted, or has all of its pods available and no rollout in progress.
    pub(super) fn is_settled(&self) -> bool {
        self.replica_set.as_ref().is_none_or(|set| {
            set["spec"]["replicas"] == self.pods.len()
                && set["status"]["availableReplicas"] == self.pods.len()
                && self.pods.iter().all(|it| {
                    is_ready(it)
                        && it.metadata.deletion_timestamp.is_none()
                        && replica_set_of(it) == set["metadata"]["name"].as_str()
                })
        })
    }

    /// Returns the number of pods at each provider.
    pub(super) fn pod_counts(&self) -> BTreeMap<&str, usize> {
        let mut counts = BTreeMap::new();
        for provider in self.pods.iter().filter_map(|it| self.provider_of(it)) {
            *counts.entry(provider).or_default() += 1;
        }
        counts
    }

    /// Chooses the next pod to evict. `toleration` is the default toleration for an unreachable node, in seconds.
    pub(super) fn choose(&self, entry: &Entry, toleration: u64) -> Choice<'_> {
        if !self.is_settled() {
            return Choice::Wait;
        }
        let nodes = self.nodes.iter().filter_map(|it| Some((provider(it)?, it)));
        let nodes: Vec<_> = nodes.filter(|it| entry.providers.contains(it.0)).collect();
        let candidate = |targets: Vec<&str>| {
            let crowded = crowded_providers(&self.pod_counts(), &targets);
            crowded.into_iter().find_map(|provider| {
                let pods = self
                    .pods
                    .iter()
                    .filter(|it| self.provider_of(it) == Some(provider));
                let movable = pods.filter(|it| self.may_move(it, entry.since, toleration));
                movable.max_by_key(|it| self.pods_on_same_node(it))
            })
        };
        let Some(sample_pod) = candidate(nodes.iter().map(|it| it.0).collect()) else {
            return Choice::Done;
        };
        let schedulable = nodes.iter().filter(|it| accepts(it.1, sample_pod));
        candidate(schedulable.map(|it| it.0).collect()).map_or(Choice::Wait, Choice::Evict)
    }

    /// Creates an Event for the Deployment's ReplicaSet.
    pub(super) async fn report(
        &self,
        client: &Client,
        reason: (&str, &str),
        message: &str,
    ) -> io::Result<()> {
        match &self.replica_set {
            Some(set) => events::record(client, set, reason, message).await,
            None => Ok(()),
        }
    }

    fn may_move(&self, pod: &Pod, outage_start: i64, toleration: u64) -> bool {
        self.replica_set.is_some()
            && is_stateless(pod, toleration)
            && pod
                .creation_timestamp()
                .is_some_and(|it| it.0.as_second() >= outage_start)
            && !self.services.iter().any(|it| self.needs_pod(it, pod))
    }

    /// Whether a Service would have no other pod for some of the traffic that this pod gets.
    fn needs_pod(&self, service: &Service, pod: &Pod) -> bool {
        let Some((spec, selector)) = service
            .spec
            .as_ref()
            .and_then(|it| Some((it, it.selector.as_ref()?)))
        else {
            return false;
        };
        let selects = |pod: &Pod| {
            selector
                .iter()
                .all(|(key, value)| pod.labels().get(key) == Some(value))
        };
        let is_local = spec.internal_traffic_policy.as_deref() == Some("Local");
        let serving = self
            .pods
            .iter()
            .filter(|it| selects(it) && (!is_local || node_of(it) == node_of(pod)));
        selects(pod) && serving.count() == 1
    }

    fn pods_on_same_node(&self, pod: &Pod) -> usize {
        self.pods
            .iter()
            .filter(|it| node_of(it) == node_of(pod))
            .count()
    }

    fn provider_of(&self, pod: &Pod) -> Option<&str> {
        provider(
            self.nodes
                .iter()
                .find(|it| it.metadata.name.as_deref() == node_of(pod))?,
        )
    }
}

fn node_of(pod: &Pod) -> Option<&str> {
    pod.spec.as_ref()?.node_name.as_deref()
}

fn provider(node: &Node) -> Option<&str> {
    node.labels().get(PROVIDER).map(String::as_str)
}

/// Whether the node's taints let this pod start. A node that is cordoned or not ready also has a taint.
fn accepts(node: &Node, pod: &Pod) -> bool {
    let is_tolerated = |taint: &Taint| {
        let mut tolerations = pod.spec.iter().flat_map(|it| &it.tolerations).flatten();
        tolerations.any(|it| {
            it.key.as_ref().is_none_or(|key| *key == taint.key)
                && it
                    .effect
                    .as_ref()
                    .is_none_or(|effect| *effect == taint.effect)
                && (it.operator.as_deref() == Some("Exists") || it.value == taint.value)
        })
    };
    let mut taints = node.spec.iter().flat_map(|it| &it.taints).flatten();
    taints.all(|it| it.key != LOST_TAINT && (it.effect == "PreferNoSchedule" || is_tolerated(it)))
}
