//! Computes the patches that remove pods from endpoints, restore them and set hints. Sends nothing.

use super::layout::{Layout, Policies};
use super::policy::{EndpointCounts, Policy};
use super::slice::{Cause, Endpoint, Metadata, Record, Slice, count_endpoints};
use crate::api::is_object_name;
use crate::exchange::RemovedPods;
use crate::situation::Situation;
use crate::writes::{ObjectPatch, PatchSequence};
use quorate_failover::{PeerHealth, ServiceEndpoint, endpoints_to_remove};
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// Only the slices of this controller are changed. The owner of any other slice would revert the change.
const CONTROLLER: &str = "endpointslice-controller.k8s.io";

/// With one of these annotations, Kubernetes decides on the hints of a Service. That includes the value `Disabled`.
const TOPOLOGY_MODES: [&str; 2] = [
    "service.kubernetes.io/topology-mode",
    "service.kubernetes.io/topology-aware-hints",
];

/// A Service with more slices gets no hints, because the controller writes every slice with hints when one pod changes.
const MAX_HINTED_SLICES: usize = 10;

/// The objects that a witness lists in one round.
pub(super) struct ClusterLists {
    /// The mesh address of each node.
    pub(super) nodes: BTreeMap<String, Ipv4Addr>,
    pub(super) services: Vec<WatchedService>,
    pub(super) slices: Vec<Slice>,
    /// `None` if Services get no hints.
    pub(super) layout: Option<Layout>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct WatchedService {
    metadata: Metadata,
    spec: ServiceSpec,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ServiceSpec {
    publish_not_ready_addresses: bool,
    internal_traffic_policy: String,
    traffic_distribution: Option<String>,
    #[serde(rename = "clusterIP")]
    cluster_ip: String,
}

#[derive(Debug, Default)]
pub(super) struct Changes<'a> {
    /// The urgent patches of each Service that needs any, with its name.
    pub(super) services: Vec<(String, PatchSequence)>,
    /// The patches that can wait, because they only change topology hints.
    pub(super) hints: Vec<(String, PatchSequence)>,
    /// The ready pods of nodes that are gone (lost for a long time), once they are removed from all their Services.
    pub(super) gone_pods: Vec<PodRef<'a>>,
    /// The pods of lost nodes that are removed from the endpoints of all their Services.
    pub(super) removed_pods: RemovedPods,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PodRef<'a> {
    /// The slice's namespace: whoever may write a slice must not be able to affect the pods of other namespaces.
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) uid: &'a str,
    pub(super) node: Ipv4Addr,
}

/// Slices whose endpoints can replace each other. A pod need not have each port and address family of its Service.
struct SliceGroup<'a> {
    service: &'a WatchedService,
    /// Each slice with its record of removed endpoints.
    slices: Vec<(&'a Slice, Record)>,
}

/// The state of a lost node's pod across all Services.
#[derive(Default)]
struct LostPod<'a> {
    addresses: BTreeSet<&'a str>,
    /// Whether any Service keeps the pod in its endpoints.
    is_needed: bool,
    gets_traffic: bool,
    /// Whether the record of any slice lists the pod as removed.
    is_recorded: bool,
}

impl ClusterLists {
    pub(super) fn changes(&self, situation: &Situation) -> Changes<'_> {
        let (mut changes, mut lost_pods) = (Changes::default(), BTreeMap::<_, LostPod<'_>>::new());
        let policies = self
            .layout
            .as_ref()
            .map(|it| it.policies(&self.nodes, situation));
        let policies = policies.unwrap_or_default();
        for group in self.groups() {
            let state = |it: &Endpoint| {
                let state = situation.state_of(self.nodes.get(&it.node_name).copied());
                group.service.spec.state_of(it, state)
            };
            let mut removed_pods = group.removed_pods(state);
            let policy = group.choose_policy(&policies, &mut removed_pods);
            for (slice, record) in &group.slices {
                for endpoint in slice.endpoints().iter().filter(|it| state(it).is_lost()) {
                    if let Some(pod) = self.pod(slice, endpoint) {
                        let it = lost_pods.entry(pod).or_default();
                        it.addresses
                            .extend(endpoint.addresses.iter().map(String::as_str));
                        it.is_needed |= !removed_pods.contains_key(pod.uid);
                        it.gets_traffic |= endpoint.gets_traffic();
                        it.is_recorded |= record.cause(endpoint).is_some();
                    }
                }
            }
            let (patches, is_urgent) = group.patches(&removed_pods, policy.as_ref());
            if !patches.is_empty() {
                let metadata = &group.service.metadata;
                let list = if is_urgent {
                    &mut changes.services
                } else {
                    &mut changes.hints
                };
                list.push((format!("{}/{}", metadata.namespace, metadata.name), patches));
            }
        }
        for (pod, it) in lost_pods.into_iter().filter(|(_, it)| !it.is_needed) {
            let addresses = it
                .addresses
                .iter()
                .filter_map(|it| it.parse::<Ipv4Addr>().ok());
            changes
                .removed_pods
                .entry(pod.node)
                .or_default()
                .extend(addresses);
            let is_gone = situation.state_of(Some(pod.node)) == PeerHealth::Gone;
            changes
                .gone_pods
                .extend((is_gone && it.is_recorded && !it.gets_traffic).then_some(pod));
        }
        changes
    }

    fn groups(&self) -> impl Iterator<Item = SliceGroup<'_>> {
        let services = self.services.iter();
        let services: BTreeMap<_, _> = services
            .map(|it| ((&it.metadata.namespace, &it.metadata.name), it))
            .collect();
        let mut groups = BTreeMap::new();
        for slice in &self.slices {
            let label = |name| slice.metadata.labels.get(name);
            if label("endpointslice.kubernetes.io/managed-by").is_some_and(|it| it == CONTROLLER)
                && let Some(name) = label("kubernetes.io/service-name")
                && let Some(service) = services.get(&(&slice.metadata.namespace, name))
            {
                let key = (
                    &slice.metadata.namespace,
                    name,
                    &slice.address_type,
                    slice.port_names(),
                );
                let slices = Vec::new();
                let group = groups.entry(key).or_insert(SliceGroup { service, slices });
                group.slices.push((slice, slice.record()));
            }
        }
        groups.into_values()
    }

    fn pod<'a>(&self, slice: &'a Slice, endpoint: &'a Endpoint) -> Option<PodRef<'a>> {
        let pod = PodRef {
            namespace: &slice.metadata.namespace,
            name: &endpoint.target_ref.name,
            uid: &endpoint.target_ref.uid,
            node: *self.nodes.get(&endpoint.node_name)?,
        };
        (is_object_name(pod.name) && !pod.uid.is_empty()).then_some(pod)
    }
}

impl WatchedService {
    fn accepts_hints(&self) -> bool {
        let (spec, annotations) = (&self.spec, &self.metadata.annotations);
        !(spec.publish_not_ready_addresses
            || spec.cluster_ip == "None"
            || spec.internal_traffic_policy == "Local"
            || TOPOLOGY_MODES
                .iter()
                .any(|it| annotations.contains_key(*it)))
    }
}

impl ServiceSpec {
    /// Returns the state of an endpoint's node as it applies to this Service. Pods that keep working at an avoided
    /// provider stay in node-local Services, and keep the DNS records by which their peers find them.
    fn state_of(&self, endpoint: &Endpoint, node: PeerHealth) -> PeerHealth {
        let has_dns_name = self.cluster_ip == "None" && endpoint.hostname.is_some();
        match node {
            _ if self.publish_not_ready_addresses => PeerHealth::Responds,
            PeerHealth::Avoided if has_dns_name || self.internal_traffic_policy == "Local" => {
                PeerHealth::Responds
            }
            other => other,
        }
    }
}

impl<'a> SliceGroup<'a> {
    /// Returns the pods to remove from the endpoints, by UID.
    fn removed_pods(&self, state: impl Fn(&Endpoint) -> PeerHealth) -> BTreeMap<&'a str, Cause> {
        let mut endpoints = Vec::new();
        for (slice, record) in &self.slices {
            let pods = slice
                .endpoints()
                .iter()
                .filter(|it| !it.target_ref.uid.is_empty());
            endpoints.extend(pods.map(|it| {
                let node = state(it);
                let cause = match node {
                    PeerHealth::Avoided => Cause::Avoided,
                    _ => Cause::Lost,
                };
                ServiceEndpoint {
                    pod: (it.target_ref.uid.as_str(), cause),
                    ready: it.is_ready(record),
                    node,
                    was_lost: record.cause(it) == Some(Cause::Lost),
                }
            }));
        }
        endpoints_to_remove(&endpoints).into_iter().collect()
    }

    /// Chooses the policy for the group's hints. If the hints reserve the pods of a draining provider (avoided, but
    /// still getting clients) for callers at that provider, those pods are taken out of `removed_pods`.
    fn choose_policy(
        &self,
        policies: &Policies,
        removed_pods: &mut BTreeMap<&'a str, Cause>,
    ) -> Option<Policy> {
        if !self.service.accepts_hints() || self.slices.len() > MAX_HINTED_SLICES {
            return None;
        }
        let has_distribution = self.service.spec.traffic_distribution.is_some();
        let draining_policy = policies.draining.clone().and_then(|mut policy| {
            if has_distribution {
                // The Service has asked for local traffic regardless of the load.
                policy.shares.clear();
                policy.overrides = true;
            }
            *removed_pods = self.without_reserved(&policy, removed_pods)?;
            Some(policy)
        });
        let mut policy =
            draining_policy.or_else(|| policies.normal.clone().filter(|_| !has_distribution))?;
        if self.slices.len() > 1 {
            policy.counts = Some(self.counts(&policy, removed_pods)?);
        }
        Some(policy)
    }

    /// Returns `removed_pods` without the pods of the draining provider, or `None` if hints cannot reserve those pods
    /// for callers at that provider.
    fn without_reserved(
        &self,
        policy: &Policy,
        removed_pods: &BTreeMap<&'a str, Cause>,
    ) -> Option<BTreeMap<&'a str, Cause>> {
        let mut still_removed = removed_pods.clone();
        for endpoint in self.slices.iter().flat_map(|(it, _)| it.endpoints()) {
            let uid = endpoint.target_ref.uid.as_str();
            if still_removed.get(uid) == Some(&Cause::Avoided)
                && endpoint.provider(policy) == policy.draining.as_deref()
            {
                still_removed.remove(uid);
            }
        }
        let counts = self.counts(policy, &still_removed)?;
        let reserves =
            policy.locality(&counts).reserved.is_some() && !policy.hints(&counts).is_empty();
        (reserves && still_removed.len() < removed_pods.len()).then_some(still_removed)
    }

    fn counts(
        &self,
        policy: &Policy,
        removed_pods: &BTreeMap<&str, Cause>,
    ) -> Option<EndpointCounts> {
        let slices = self.slices.iter();
        let ready = slices
            .flat_map(|(slice, record)| slice.endpoints().iter().filter(|it| it.is_ready(record)));
        count_endpoints(
            policy,
            ready.filter(|it| !removed_pods.contains_key(it.target_ref.uid.as_str())),
        )
    }

    /// Returns the patches, and whether they are urgent.
    ///
    /// Each patch is refused if its slice has changed since it was read, so two witnesses with different views cannot
    /// both change a slice. A slice is emptied only after a write to the slice that takes over its traffic. That write
    /// makes one witness's patch fail if each of two witnesses empties the slice that the other relies on.
    fn patches(
        &self,
        removed_pods: &BTreeMap<&str, Cause>,
        policy: Option<&Policy>,
    ) -> (PatchSequence, bool) {
        let mut is_urgent = policy.is_some_and(|it| it.draining.is_some());
        let (mut serving, mut emptied, mut others) = (Vec::new(), Vec::new(), Vec::new());
        let mut unchanged_serving_slice = None;
        for (slice, record) in &self.slices {
            let (mut desired, mut serves) = (Record::default(), false);
            for endpoint in slice.endpoints().iter().filter(|it| it.is_ready(record)) {
                let uid = &endpoint.target_ref.uid;
                match removed_pods.get(uid.as_str()) {
                    Some(cause) => drop(desired.pods.insert(uid.clone(), *cause)),
                    None => serves = true,
                }
            }
            desired.others_serve = !serves && !desired.pods.is_empty();
            let has_label = !desired.pods.is_empty();
            let changes_record = desired != *record || has_label != slice.stamp().is_some();
            is_urgent |= changes_record;
            if changes_record || is_outdated(slice, record, policy) {
                let list = match (serves, desired.others_serve) {
                    (true, _) => &mut serving,
                    (false, true) => &mut emptied,
                    (false, false) => &mut others,
                };
                list.push(patch(slice, &desired, has_label, policy));
            } else if serves {
                unchanged_serving_slice = Some((slice, record));
            }
        }
        if serving.is_empty() && !emptied.is_empty() {
            serving.extend(
                unchanged_serving_slice.map(|(slice, record)| patch(slice, record, true, policy)),
            );
        }
        ([serving, emptied, others].concat(), is_urgent)
    }
}

/// Whether the slice's stored policy has to be replaced. A policy that still gives the right hints is kept, because
/// otherwise each new node would change every slice.
fn is_outdated(slice: &Slice, record: &Record, policy: Option<&Policy>) -> bool {
    let stored = slice.policy();
    let mode = |it: &Policy| (it.counts.is_some(), it.overrides);
    stored
        .as_ref()
        .is_some_and(|it| Some(mode(it)) != policy.map(mode))
        || slice.hints(record, stored.as_ref()) != slice.hints(record, policy)
}

fn patch(slice: &Slice, desired: &Record, has_label: bool, policy: Option<&Policy>) -> ObjectPatch {
    let Metadata {
        namespace,
        name,
        resource_version,
        ..
    } = &slice.metadata;
    let mut operations = slice.operations(desired, has_label.then_some(resource_version), policy);
    operations
        .push(json!({"op": "add", "path": "/metadata/resourceVersion", "value": resource_version}));
    ObjectPatch {
        path: format!("/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices/{name}"),
        content_type: "application/json-patch+json",
        body: operations.into(),
    }
}

#[cfg(test)]
mod tests;
