//! Finds the nodes on which a pod fits, for new database replicas, restored volumes and volume moves.

mod groups;

use super::requests::ApiRequests;
use super::volumes::is_available;
use crate::api::{is_schedulable, is_terminating, node_of, to_json};
use k8s_openapi::api::core::v1::{Namespace, Node, PersistentVolume, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::ResourceExt as _;
use quorate_kubernetes::{Objects, PodSpec, ReadError, node_from_json, pod_from_json};
use quorate_model::call::ApiError;
use quorate_placement::{Cluster, NodeId, PodTemplate};
use std::collections::BTreeMap;

/// The API objects that the scheduler needs in addition to nodes, pods and volumes.
#[derive(Default)]
pub(super) struct PlacementResponses {
    classes: Vec<StorageClass>,
    namespaces: Vec<Namespace>,
}

impl PlacementResponses {
    pub(super) async fn read(requests: &ApiRequests) -> Result<Self, ApiError> {
        let (classes, namespaces) = tokio::try_join!(
            requests.list("/apis/storage.k8s.io/v1/storageclasses", ""),
            requests.list("/api/v1/namespaces", ""),
        )?;
        Ok(Self {
            classes,
            namespaces,
        })
    }
}

/// The cluster as the scheduler sees it.
pub(super) struct Scheduler<'a> {
    cluster: Cluster,
    /// The StorageClasses and Namespaces, against which pod specs are resolved.
    objects: Objects,
    pub(super) classes: &'a [StorageClass],
    nodes: BTreeMap<String, (NodeId, &'a Node)>,
    /// The pods that are bound to a node, by namespace and name.
    bound: BTreeMap<(Option<String>, String), (quorate_placement::Pod, NodeId)>,
    pub(super) available_volumes: Vec<&'a PersistentVolume>,
}

impl<'a> Scheduler<'a> {
    pub(super) fn new(
        responses: &'a PlacementResponses,
        nodes: &'a [Node],
        pods: &[Pod],
        volumes: &'a [PersistentVolume],
    ) -> Result<Self, ReadError> {
        let mut objects = Objects::default();
        let related = responses.classes.iter().map(to_json);
        for text in related.chain(responses.namespaces.iter().map(to_json)) {
            objects.read(&mut text.as_slice())?;
        }
        let (mut cluster, mut by_name) = (Cluster::default(), BTreeMap::new());
        for node in nodes {
            let id = cluster.add_node(node_from_json(&to_json(node))?);
            by_name.insert(node.name_any(), (id, node));
        }
        let (mut templates, mut bound) = (BTreeMap::new(), BTreeMap::new());
        for (id, pod) in pods.iter().enumerate() {
            let parsed = pod_from_json(&to_json(pod))?;
            let node = node_of(pod).and_then(|name| by_name.get(name));
            let Some(&(node, _)) = node.filter(|_| !parsed.is_finished) else {
                continue;
            };
            let template = templates.entry(objects.resolve(&parsed.spec).template);
            let template = *template.or_insert_with_key(|it| cluster.add_template(it.clone()));
            let placed = quorate_placement::Pod { template, id };
            cluster.bind(placed, node);
            if is_terminating(pod) {
                cluster.terminate(placed, node);
            }
            bound.insert((pod.namespace(), pod.name_any()), (placed, node));
        }
        Ok(Self {
            cluster,
            objects,
            classes: &responses.classes,
            nodes: by_name,
            bound,
            available_volumes: volumes.iter().filter(|it| is_available(it)).collect(),
        })
    }

    /// Returns the nodes other than `source` that could run a pod like this one, without `claims` and with new volumes
    /// of these StorageClasses. The list is never empty.
    pub(super) fn nodes_for(
        &mut self,
        pod: &Pod,
        source: &str,
        claims: &[String],
        classes: &[String],
    ) -> Result<Vec<&'a Node>, String> {
        let template = self.template_of(pod, "its pod", |spec| {
            spec.claims.retain(|claim| !claims.contains(claim));
            spec.ephemeral_classes
                .extend(classes.iter().cloned().map(Some));
        })?;
        let (binding, candidates) = (self.binding_of(pod), self.candidates(source));
        let fitting: Vec<&Node> = self.cluster.trial(|cluster| {
            if let Some((binding, node)) = binding {
                cluster.unbind(binding, node);
            }
            let template = cluster.add_template(template);
            let fitting = candidates
                .into_iter()
                .filter(|(id, _)| cluster.fits(template, *id).is_ok());
            fitting.map(|(_, node)| node).collect()
        });
        if fitting.is_empty() {
            return Err(
                "no other node has room for its pod and meets the pod's scheduling constraints"
                    .to_owned(),
            );
        }
        Ok(fitting)
    }

    /// Returns the schedulable nodes other than `source`, sorted by name.
    fn candidates(&self, source: &str) -> Vec<(NodeId, &'a Node)> {
        let others = self.nodes.iter().filter(|(name, _)| *name != source);
        let others = others.map(|(_, node)| *node);
        others.filter(|(_, node)| is_schedulable(node)).collect()
    }

    /// Returns the pod and its node in the simulated cluster, if the pod is bound.
    fn binding_of(&self, pod: &Pod) -> Option<(quorate_placement::Pod, NodeId)> {
        self.bound.get(&(pod.namespace(), pod.name_any())).copied()
    }

    /// Returns a pod's scheduling constraints after `change_volumes`. Errors refer to the pod as `pod_label`.
    fn template_of(
        &self,
        pod: &Pod,
        pod_label: &str,
        change_volumes: impl FnOnce(&mut PodSpec),
    ) -> Result<PodTemplate, String> {
        let parsed = pod_from_json(&to_json(pod)).map_err(|error| error.to_string())?;
        let mut spec = PodSpec::clone(&parsed.spec);
        change_volumes(&mut spec);
        let spec = self.objects.resolve(&spec);
        match spec.unknown_rules.first() {
            Some(rule) => Err(format!(
                "Quorate cannot determine where {pod_label} can be scheduled: {rule}"
            )),
            None => Ok(spec.template),
        }
    }
}
