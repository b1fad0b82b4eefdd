//! Converts nodes and pods to the scheduler's types, for the autoscaler and for new taints.

use super::pages::Pages;
use super::pod_state::{is_evictable, is_finished, is_unschedulable, node_of};
use crate::names;
use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::ListParams;
use kube::{Client, ResourceExt as _};
use quorate_kubernetes::{Kind, Objects, OwnerKind, pod_from_json};
use quorate_model::call::{ApiError, ErrorClass, NodePods, PodGroup, PodsView};
use quorate_model::scheduling::PodFacts;
use quorate_placement::PodTemplate;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Cluster Autoscaler's annotation for a node that must not be removed.
const SCALE_DOWN_DISABLED: &str = "cluster-autoscaler.kubernetes.io/scale-down-disabled";

/// Reads the objects that the scheduler uses besides nodes and pods. If a list cannot be read, the pods that depend on
/// that list are marked as having a scheduling rule that Quorate cannot evaluate.
pub(super) async fn related_objects(client: &Client) -> Objects {
    let list = async |kind: Kind| {
        let (path, mut all) = (kind.path(), Vec::new());
        let mut pages = Pages::new(client, &path, ListParams::default());
        while pages.has_more() {
            all.push(pages.json().await.ok()?);
        }
        Some((kind, all))
    };
    let lists = tokio::join!(
        list(Kind::DaemonSet),
        list(Kind::Namespace),
        list(Kind::PersistentVolumeClaim),
        list(Kind::PersistentVolume),
        list(Kind::StorageClass),
    );
    let mut objects = Objects::default();
    for (kind, pages) in <[_; 5]>::from(lists).into_iter().flatten() {
        if let Err(error) = pages
            .iter()
            .try_for_each(|page| objects.read(&mut page.as_slice()))
        {
            tracing::debug!("the list of {}: {error}", kind.resource());
        }
    }
    objects
}

/// # Errors
/// A node or a pod has a value that cannot be read.
pub(super) fn pods_view(
    cluster: &str,
    nodes: &[Node],
    pods: &[Pod],
    mut objects: Objects,
) -> Result<PodsView, ApiError> {
    let mut templates = Templates::default();
    let mut on_node = BTreeMap::<_, Vec<PodGroup>>::new();
    for pod in pods.iter().filter(|pod| !is_finished(pod)) {
        let nominated = (pod.status.as_ref()).and_then(|it| it.nominated_node_name.as_deref());
        let node = node_of(pod).or(nominated).filter(|name| !name.is_empty());
        // Another node would not help a pending DaemonSet pod.
        if node.is_none() && !(is_unschedulable(pod) && is_evictable(pod)) {
            continue;
        }
        let this_pod = group_of(pod, &objects, &mut templates)?;
        let groups = on_node.entry(node).or_default();
        let is_alike = |it: &&mut PodGroup| {
            PodGroup {
                count: 1,
                ..PodGroup::clone(it)
            } == this_pod
        };
        match groups
            .iter_mut()
            .filter(|it| it.template == this_pod.template)
            .find(is_alike)
        {
            Some(group) => group.count += 1,
            None => groups.push(this_pod),
        }
    }
    let mut view = PodsView {
        pending: on_node.remove(&None).unwrap_or_default(),
        ..PodsView::default()
    };
    for node in nodes {
        objects
            .read(&mut to_json(node).as_slice())
            .map_err(unreadable)?;
        let name = node.metadata.name.as_deref().unwrap_or_default();
        view.nodes
            .extend(objects.nodes.remove(name).map(|read| NodePods {
                machine: names::machine_of_node(cluster, name),
                node: Arc::new(read.placement),
                ready: read.is_ready,
                stays: annotation(&node.metadata, SCALE_DOWN_DISABLED) == Some("true"),
                pods: on_node.remove(&Some(name)).unwrap_or_default(),
            }));
    }
    for daemon in objects.controllers.values() {
        let template = objects.resolve(&daemon.pod).template.of_daemon_set();
        view.daemons.push(templates.index_of(template));
    }
    view.templates = templates.list;
    Ok(view)
}

#[derive(Default)]
struct Templates {
    list: Vec<Arc<PodTemplate>>,
    indices: BTreeMap<Arc<PodTemplate>, usize>,
}

impl Templates {
    fn index_of(&mut self, template: PodTemplate) -> usize {
        let entry = self.indices.entry(Arc::new(template));
        *entry.or_insert_with_key(|template| {
            self.list.push(Arc::clone(template));
            self.list.len() - 1
        })
    }
}

fn group_of(pod: &Pod, objects: &Objects, templates: &mut Templates) -> Result<PodGroup, ApiError> {
    let parsed = pod_from_json(&to_json(pod)).map_err(unreadable)?;
    let mut spec = objects.resolve(&parsed.spec);
    spec.template.is_daemon = !is_evictable(pod);
    let hash = spec.template.labels.get("pod-template-hash");
    let name = match &parsed.owner {
        Some(owner) if owner.kind == OwnerKind::ReplicaSet => {
            let deployment = hash.and_then(|it| owner.name.strip_suffix(it)?.strip_suffix('-'));
            deployment.unwrap_or(&owner.name)
        }
        Some(owner) if owner.kind != OwnerKind::Node => &owner.name,
        _ => pod.metadata.name.as_deref().unwrap_or_default(),
    };
    Ok(PodGroup {
        workload: format!("{}/{name}", spec.template.namespace),
        has_claims: !spec.claims.is_empty() || !spec.ephemeral_classes.is_empty(),
        stays: PodFacts {
            template: &spec.template,
            has_controller: parsed.owner.is_some(),
            annotations: pod.annotations(),
            node_volumes: &node_volumes(pod),
        }
        .reason_not_to_evict(),
        unknown_rule: spec.unknown_rules.into_iter().next(),
        template: templates.index_of(spec.template),
        count: 1,
        terminating: parsed.is_terminating,
    })
}

/// The names of the volumes whose data is on the disk of the pod's node.
fn node_volumes(pod: &Pod) -> Vec<&str> {
    let volumes = pod.spec.iter().flat_map(|it| it.volumes.iter().flatten());
    let on_node = volumes.filter(|volume| {
        let empty_dir = volume.empty_dir.as_ref();
        let on_disk = empty_dir.is_some_and(|it| it.medium.as_deref() != Some("Memory"));
        on_disk || volume.host_path.is_some()
    });
    on_node.map(|volume| volume.name.as_str()).collect()
}

fn annotation<'a>(metadata: &'a ObjectMeta, key: &str) -> Option<&'a str> {
    Some(metadata.annotations.as_ref()?.get(key)?)
}

pub(crate) fn to_json(object: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(object).expect("it was read from JSON")
}

fn unreadable(error: quorate_kubernetes::ReadError) -> ApiError {
    ApiError::new(ErrorClass::Invalid, error.to_string())
}

#[cfg(test)]
mod tests;
