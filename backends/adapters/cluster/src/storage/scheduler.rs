//! Finds the nodes that a pod fits, for new database replicas, restored volumes and volumes that move.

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

/// What the scheduler reads besides nodes, pods and volumes.
#[derive(Default)]
pub(super) struct PlacementAnswers {
    classes: Vec<StorageClass>,
    namespaces: Vec<Namespace>,
}

impl PlacementAnswers {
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
    objects: Objects,
    pub(super) classes: &'a [StorageClass],
    nodes: BTreeMap<String, (NodeId, &'a Node)>,
    /// By namespace and name.
    bound: BTreeMap<(Option<String>, String), (quorate_placement::Pod, NodeId)>,
    pub(super) free: Vec<&'a PersistentVolume>,
}

impl<'a> Scheduler<'a> {
    pub(super) fn new(
        responses: &'a PlacementAnswers,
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
            let read = pod_from_json(&to_json(pod))?;
            let node = node_of(pod).and_then(|name| by_name.get(name));
            let Some(&(node, _)) = node.filter(|_| !read.has_ended) else {
                continue;
            };
            let template = templates.entry(objects.resolve(&read.spec).template);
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
            free: volumes.iter().filter(|it| is_available(it)).collect(),
        })
    }

    /// The nodes other than `leaving` that could take a pod like this one, without `claims` and with new volumes of
    /// these StorageClasses. There is at least one.
    pub(super) fn nodes_for(
        &mut self,
        pod: &Pod,
        leaving: &str,
        claims: &[String],
        classes: &[String],
    ) -> Result<Vec<&'a Node>, String> {
        let template = self.template_of(pod, "its pod", |spec| {
            spec.claims.retain(|claim| !claims.contains(claim));
            spec.ephemeral_classes
                .extend(classes.iter().cloned().map(Some));
        })?;
        let (own, candidates) = (self.binding_of(pod), self.candidates(leaving));
        let fitting: Vec<&Node> = self.cluster.trial(|cluster| {
            if let Some((own, node)) = own {
                cluster.unbind(own, node);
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

    /// The schedulable nodes other than `leaving`, in order of name.
    fn candidates(&self, leaving: &str) -> Vec<(NodeId, &'a Node)> {
        let others = self.nodes.iter().filter(|(name, _)| *name != leaving);
        let others = others.map(|(_, node)| *node);
        others.filter(|(_, node)| is_schedulable(node)).collect()
    }

    /// The place of a pod in the simulated cluster, if it is bound.
    fn binding_of(&self, pod: &Pod) -> Option<(quorate_placement::Pod, NodeId)> {
        self.bound.get(&(pod.namespace(), pod.name_any())).copied()
    }

    /// The scheduling constraints of a pod after `change_volumes`. An error calls the pod `subject`.
    fn template_of(
        &self,
        pod: &Pod,
        subject: &str,
        change_volumes: impl FnOnce(&mut PodSpec),
    ) -> Result<PodTemplate, String> {
        let read = pod_from_json(&to_json(pod)).map_err(|error| error.to_string())?;
        let mut spec = PodSpec::clone(&read.spec);
        change_volumes(&mut spec);
        let spec = self.objects.resolve(&spec);
        match spec.unknown_rules.first() {
            Some(rule) => Err(format!(
                "Quorate cannot determine where {subject} can be scheduled: {rule}"
            )),
            None => Ok(spec.template),
        }
    }
}
