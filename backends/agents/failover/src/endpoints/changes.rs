//! From Kubernetes' objects to the patches that withdraw pods and bring them back. Sends nothing.

use super::slice::{Cause, Endpoint, Metadata, Record, Slice};
use crate::api::is_object_name;
use crate::exchange::WithdrawnPods;
use crate::situation::Situation;
use crate::writes::{ObjectPatch, PatchSequence};
use quorate_failover::{PeerHealth, ServiceEndpoint, pods_to_withdraw};
use serde::Deserialize;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The owner of another slice would fight over it.
const CONTROLLER: &str = "endpointslice-controller.k8s.io";

pub(super) struct ClusterLists {
    /// The mesh address of each node.
    pub(super) nodes: BTreeMap<String, Ipv4Addr>,
    pub(super) services: Vec<WatchedService>,
    pub(super) slices: Vec<Slice>,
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
    #[serde(rename = "clusterIP")]
    cluster_ip: String,
}

#[derive(Debug, Default)]
pub(super) struct Changes<'a> {
    /// The patches for each Service that needs some, with its name.
    pub(super) services: Vec<(String, PatchSequence)>,
    /// Ready pods of nodes that are gone, which all their Services have already withdrawn.
    pub(super) gone_pods: Vec<PodRef<'a>>,
    /// The pods of lost nodes that none of their Services needs.
    pub(super) withdrawn: WithdrawnPods,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PodRef<'a> {
    /// That of the slice: whoever may write a slice must not reach the pods of other namespaces.
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) uid: &'a str,
    pub(super) node: Ipv4Addr,
}

/// Slices whose endpoints can stand in for each other. Not every pod of a Service need have each of its ports and
/// families of addresses.
struct SliceGroup<'a> {
    service: &'a WatchedService,
    /// Each with its record.
    slices: Vec<(&'a Slice, Record)>,
}

/// What all Services say about a pod of a lost node.
#[derive(Default)]
struct LostPod<'a> {
    addresses: BTreeSet<&'a str>,
    is_needed: bool,
    gets_traffic: bool,
    is_recorded: bool,
}

impl ClusterLists {
    pub(super) fn changes(&self, now: &Situation) -> Changes<'_> {
        let (mut changes, mut lost) = (Changes::default(), BTreeMap::<_, LostPod<'_>>::new());
        for group in self.groups() {
            let state = |it: &Endpoint| {
                let state = now.state_of(self.nodes.get(&it.node_name).copied());
                group.service.spec.state_of(it, state)
            };
            let withdrawn = group.withdrawn(state);
            for (slice, record) in &group.slices {
                for endpoint in slice.endpoints().iter().filter(|it| state(it).is_lost()) {
                    if let Some(pod) = self.pod(slice, endpoint) {
                        let it = lost.entry(pod).or_default();
                        it.addresses
                            .extend(endpoint.addresses.iter().map(String::as_str));
                        it.is_needed |= !withdrawn.contains_key(pod.uid);
                        it.gets_traffic |= endpoint.is_shown_ready();
                        it.is_recorded |= record.cause(endpoint).is_some();
                    }
                }
            }
            let (patches, of) = (group.patches(&withdrawn), &group.service.metadata);
            if !patches.is_empty() {
                changes
                    .services
                    .push((format!("{}/{}", of.namespace, of.name), patches));
            }
        }
        for (pod, it) in lost.into_iter().filter(|(_, it)| !it.is_needed) {
            let addresses = it
                .addresses
                .iter()
                .filter_map(|it| it.parse::<Ipv4Addr>().ok());
            changes
                .withdrawn
                .entry(pod.node)
                .or_default()
                .extend(addresses);
            let is_gone = now.state_of(Some(pod.node)) == PeerHealth::Gone;
            changes
                .gone_pods
                .extend((is_gone && it.is_recorded && !it.gets_traffic).then_some(pod));
        }
        changes
    }

    fn groups(&self) -> impl Iterator<Item = SliceGroup<'_>> {
        let services = self.services.iter();
        let services = services.filter(|it| !it.spec.publish_not_ready_addresses);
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

impl ServiceSpec {
    /// The state of an endpoint's node, as far as this Service is concerned. Pods that go on working at an avoided
    /// provider keep their node-local Services, and the DNS records by which their peers find them.
    fn state_of(&self, endpoint: &Endpoint, node: PeerHealth) -> PeerHealth {
        let has_own_name = self.cluster_ip == "None" && endpoint.hostname.is_some();
        match node {
            PeerHealth::Avoided if has_own_name || self.internal_traffic_policy == "Local" => {
                PeerHealth::Answers
            }
            other => other,
        }
    }
}

impl<'a> SliceGroup<'a> {
    /// By the uid of the pod.
    fn withdrawn(&self, state: impl Fn(&Endpoint) -> PeerHealth) -> BTreeMap<&'a str, Cause> {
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
        pods_to_withdraw(&endpoints).into_iter().collect()
    }

    /// Each patch is refused if its slice has changed since it was read, so two witnesses with different views cannot
    /// both change it. A slice is emptied only after a change of the slice that takes its traffic. So of two witnesses
    /// that rely on the slices which the other one empties, one is refused, too.
    fn patches(&self, withdrawn: &BTreeMap<&str, Cause>) -> PatchSequence {
        let (mut serving, mut emptied, mut others) = (Vec::new(), Vec::new(), Vec::new());
        let mut unchanged = None;
        for (slice, record) in &self.slices {
            let (mut wanted, mut serves) = (Record::default(), false);
            for endpoint in slice.endpoints().iter().filter(|it| it.is_ready(record)) {
                let uid = &endpoint.target_ref.uid;
                match withdrawn.get(uid.as_str()) {
                    Some(cause) => drop(wanted.pods.insert(uid.clone(), *cause)),
                    None => serves = true,
                }
            }
            wanted.others_serve = !serves && !wanted.pods.is_empty();
            let has_label = !wanted.pods.is_empty();
            if wanted != *record || has_label != slice.stamp().is_some() {
                let list = match (serves, wanted.others_serve) {
                    (true, _) => &mut serving,
                    (false, true) => &mut emptied,
                    (false, false) => &mut others,
                };
                list.push(patch(slice, &wanted, has_label));
            } else if serves {
                unchanged = Some((slice, record));
            }
        }
        if serving.is_empty() && !emptied.is_empty() {
            serving.extend(unchanged.map(|(slice, record)| patch(slice, record, true)));
        }
        [serving, emptied, others].concat()
    }
}

fn patch(slice: &Slice, wanted: &Record, has_label: bool) -> ObjectPatch {
    let Metadata {
        namespace,
        name,
        resource_version,
        ..
    } = &slice.metadata;
    let mut operations = slice.operations(wanted, has_label.then_some(resource_version));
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
