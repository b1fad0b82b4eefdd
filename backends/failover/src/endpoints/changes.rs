//! From Kubernetes' objects to the patches that withdraw pods. Sends nothing.

use super::{NodeStates, pins};
use crate::api::{ObjectPatch, mesh_node};
use crate::reports::WithdrawnPods;
use k8s_openapi::api::core::v1::{Node, Pod, Service};
use k8s_openapi::api::discovery::v1::{Endpoint, EndpointSlice};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt as _;
use quorate_failover::{MachineState, ServiceEndpoint, pods_to_withdraw};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// Other slices do not follow the readiness of pods, so nobody would take a change back.
const CONTROLLER: &str = "endpointslice-controller.k8s.io";

pub(super) struct ClusterLists {
    pub(super) nodes: Vec<Node>,
    pub(super) services: Vec<Service>,
    pub(super) slices: Vec<EndpointSlice>,
    /// The pods of avoided nodes.
    pub(super) avoided: Vec<Pod>,
}

#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) pods: Vec<ObjectPatch>,
    /// Only for those that still have such a pod as ready.
    pub(super) slices: Vec<ObjectPatch>,
    /// Avoided pods that a Service needs again.
    pub(super) returns: Vec<ObjectPatch>,
    pub(super) withdrawn: WithdrawnPods,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct PodRef<'a> {
    namespace: &'a str,
    name: &'a str,
    uid: &'a str,
    node: Ipv4Addr,
}

/// Namespace and name.
type ServiceRef<'a> = (&'a str, &'a str);

impl ClusterLists {
    pub(super) fn changes(&self, states: &NodeStates, now: &Time) -> Changes {
        let nodes = self.nodes.iter().filter_map(mesh_node);
        let nodes = nodes.filter(|(_, address)| states.contains_key(address));
        let (nodes, slices) = (nodes.collect(), self.slices_that_follow_pods());
        // Not every pod of a Service need have each of its ports and families of addresses.
        let mut services = BTreeMap::<_, Vec<_>>::new();
        for (service, slice) in &slices {
            let ports: BTreeSet<_> = slice.ports.iter().flatten().map(|it| &it.name).collect();
            let endpoints = services
                .entry((service, &slice.address_type, ports))
                .or_default();
            endpoints.extend(
                pods_of(slice, &nodes).map(|(_, endpoint, pod)| ServiceEndpoint {
                    pod,
                    ready: is_ready(endpoint),
                    node: states[&pod.node],
                }),
            );
        }
        let withdrawn = pods_to_withdraw(services.into_values());
        let mut changes = Changes::default();
        for (_, slice) in slices {
            let mut ready = Vec::new();
            for (at, endpoint, pod) in pods_of(slice, &nodes).filter(|it| withdrawn.contains(&it.2))
            {
                let addresses = endpoint
                    .addresses
                    .iter()
                    .filter_map(|it| it.parse::<Ipv4Addr>().ok());
                changes
                    .withdrawn
                    .entry(pod.node)
                    .or_default()
                    .extend(addresses);
                ready.extend(is_ready(endpoint).then_some((at, pod)));
            }
            changes.slices.extend(slice_patch(slice, &ready));
        }
        let marks = withdrawn
            .iter()
            .map(|pod| pod_patch(pod, states[&pod.node], now));
        changes.pods = marks.collect();
        let uids: BTreeSet<_> = withdrawn.iter().map(|pod| Some(pod.uid)).collect();
        let needed = self
            .avoided
            .iter()
            .filter(|pod| !uids.contains(&pod.metadata.uid.as_deref()));
        changes.returns = needed.filter_map(|pod| pins::release(pod, now)).collect();
        changes
    }

    fn slices_that_follow_pods(&self) -> Vec<(ServiceRef<'_>, &EndpointSlice)> {
        let services = self.services.iter().filter_map(|service| {
            let (spec, of) = (service.spec.as_ref()?, &service.metadata);
            let name = (of.namespace.as_deref()?, of.name.as_deref()?);
            (spec.publish_not_ready_addresses != Some(true)).then_some(name)
        });
        let services: BTreeSet<ServiceRef<'_>> = services.collect();
        let slices = self.slices.iter().filter_map(|slice| {
            let label = |name| slice.labels().get(name).map(String::as_str);
            let service = (
                slice.metadata.namespace.as_deref()?,
                label("kubernetes.io/service-name")?,
            );
            let follows = label("endpointslice.kubernetes.io/managed-by")? == CONTROLLER;
            (follows && services.contains(&service)).then_some((service, slice))
        });
        slices.collect()
    }
}

/// The pods on these nodes, each with its index and its endpoint.
fn pods_of<'a>(
    slice: &'a EndpointSlice,
    nodes: &BTreeMap<&str, Ipv4Addr>,
) -> impl Iterator<Item = (usize, &'a Endpoint, PodRef<'a>)> {
    slice
        .endpoints
        .iter()
        .enumerate()
        .filter_map(|(at, endpoint)| {
            let target = endpoint.target_ref.as_ref()?;
            let pod = PodRef {
                // Not the target's: whoever may write a slice must not reach the pods of other namespaces.
                namespace: slice.metadata.namespace.as_deref()?,
                name: target.name.as_deref().filter(|name| is_object_name(name))?,
                uid: target.uid.as_deref().filter(|uid| !uid.is_empty())?,
                node: *nodes.get(endpoint.node_name.as_deref()?)?,
            };
            Some((at, endpoint, pod))
        })
}

/// The API server does not validate a target, and its name becomes part of a URL.
fn is_object_name(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || matches!(it, '-' | '.'))
}

fn is_ready(endpoint: &Endpoint) -> bool {
    endpoint.conditions.as_ref().and_then(|it| it.ready) != Some(false)
}

/// It is refused for another pod of the same name.
fn pod_patch(pod: &PodRef<'_>, node: MachineState, now: &Time) -> ObjectPatch {
    let (reason, message) = match node.is_lost() {
        true => (
            "QuorateNodeLost",
            "A majority of the control planes does not reach its node.",
        ),
        false => (pins::REASON, "Traffic avoids its provider."),
    };
    let condition = json!({
        "type": "Ready",
        "status": "False",
        "reason": reason,
        "message": message,
        "lastTransitionTime": now,
    });
    ObjectPatch {
        path: format!(
            "/api/v1/namespaces/{}/pods/{}/status",
            pod.namespace, pod.name
        ),
        content_type: "application/strategic-merge-patch+json",
        body: json!({"metadata": {"uid": pod.uid}, "status": {"conditions": [condition]}}),
    }
}

/// It is refused if the endpoints have moved.
fn slice_patch(slice: &EndpointSlice, pods: &[(usize, PodRef<'_>)]) -> Option<ObjectPatch> {
    let (namespace, name) = (pods.first()?.1.namespace, slice.name_any());
    let operations = pods.iter().flat_map(|(at, pod)| {
        let path = |field| format!("/endpoints/{at}/{field}");
        [
            json!({"op": "test", "path": path("targetRef/uid"), "value": pod.uid}),
            json!({"op": "add", "path": path("conditions/ready"), "value": false}),
            json!({"op": "add", "path": path("conditions/serving"), "value": false}),
        ]
    });
    Some(ObjectPatch {
        path: format!("/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices/{name}"),
        content_type: "application/json-patch+json",
        body: operations.collect(),
    })
}

#[cfg(test)]
mod tests;
