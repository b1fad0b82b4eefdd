//! Whether another node could take the successor of a replica: its pod, and new volumes for it.

mod moves;

use super::node_of;
use crate::api::{is_terminating, milli, node_ready, unschedulable};
use crate::storage::local::reaches;
use crate::storage::requests::ApiRequests;
use crate::storage::volumes::is_available;
use k8s_openapi::api::core::v1::{
    Namespace, Node, PersistentVolume, PersistentVolumeClaimSpec, Pod,
};
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt as _;
use quorate_kubernetes::{Objects, PodSpec, ReadError, node_from_json, pod_from_json};
use quorate_model::call::ApiError;
use quorate_placement::{Cluster, NodeId};
use serde::Serialize;
use std::collections::BTreeMap;

const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";
const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
/// With this annotation, the claims of a database may request more than the system disk of a node has.
pub(super) const IGNORE_CLAIM_SIZE: &str = "quorate.dev/ignore-claim-size";

/// What the scheduler reads besides nodes, pods and volumes.
#[derive(Default)]
pub(in crate::storage) struct PlacementAnswers {
    classes: Vec<StorageClass>,
    namespaces: Vec<Namespace>,
}

impl PlacementAnswers {
    pub(in crate::storage) async fn read(requests: &ApiRequests) -> Result<Self, ApiError> {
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

/// A claim that a new replica gets.
pub(super) struct ClaimTemplate {
    /// None for the default class.
    class: Option<String>,
    millibytes: u128,
    spec: PersistentVolumeClaimSpec,
}

impl ClaimTemplate {
    /// `class` and `size` take precedence over the spec.
    pub(super) fn new(
        spec: &PersistentVolumeClaimSpec,
        class: &Option<String>,
        size: &Option<Quantity>,
    ) -> Self {
        let requests = spec.resources.as_ref().and_then(|it| it.requests.as_ref());
        let size = size.as_ref().or_else(|| requests?.get("storage"));
        Self {
            class: class.clone().or_else(|| spec.storage_class_name.clone()),
            millibytes: size.map_or(0, milli),
            spec: spec.clone(),
        }
    }

    fn fits(&self, class: &str, volume: &PersistentVolume) -> bool {
        volume.spec.as_ref().is_some_and(|spec| {
            let size = spec.capacity.as_ref().and_then(|all| all.get("storage"));
            let offered = spec.access_modes.as_deref().unwrap_or_default();
            let mut modes = self.spec.access_modes.iter().flatten();
            let is_block = |mode: &Option<String>| mode.as_deref() == Some("Block");
            spec.storage_class_name.as_deref() == Some(class)
                && size.map_or(0, milli) >= self.millibytes
                && modes.all(|mode| offered.contains(mode))
                && is_block(&spec.volume_mode) == is_block(&self.spec.volume_mode)
        })
    }
}

/// The volumes that a provisioner would create for a successor.
pub(super) struct Provisioning<'a> {
    /// The nodes from which the scheduler would choose.
    pub(super) nodes: Vec<&'a Node>,
    millibytes: u128,
}

impl Provisioning<'_> {
    /// Names a node whose system disk is smaller than the claims.
    pub(super) fn too_small(&self) -> Option<String> {
        self.nodes.iter().find_map(|node| {
            let allocatable = node.status.as_ref()?.allocatable.as_ref()?;
            let size = milli(allocatable.get("ephemeral-storage")?);
            (size < self.millibytes).then(|| format!(
                "its claims request {} GiB, and its pod may be scheduled to {}, which has {} GiB; \
                 use larger disks, or annotate the database with {IGNORE_CLAIM_SIZE}=true to \
                 compare only its data with the free space",
                self.millibytes.div_ceil(1000 << 30),
                node.name_any(),
                size / (1000 << 30)
            ))
        })
    }
}

/// The cluster as the scheduler sees it.
pub(in crate::storage) struct Scheduler<'a> {
    cluster: Cluster,
    objects: Objects,
    classes: &'a [StorageClass],
    nodes: BTreeMap<String, (NodeId, &'a Node)>,
    /// By namespace and name.
    bound: BTreeMap<(Option<String>, String), (quorate_placement::Pod, NodeId)>,
    free: Vec<&'a PersistentVolume>,
}

impl<'a> Scheduler<'a> {
    pub(in crate::storage) fn new(
        responses: &'a PlacementAnswers,
        nodes: &'a [Node],
        pods: &[Pod],
        volumes: &'a [PersistentVolume],
    ) -> Result<Self, ReadError> {
        let mut objects = Objects::default();
        let related = responses.classes.iter().map(json);
        for text in related.chain(responses.namespaces.iter().map(json)) {
            objects.read(&mut text.as_slice())?;
        }
        let (mut cluster, mut by_name) = (Cluster::default(), BTreeMap::new());
        for node in nodes {
            let id = cluster.add_node(node_from_json(&json(node))?);
            by_name.insert(node.name_any(), (id, node));
        }
        let (mut templates, mut bound) = (BTreeMap::new(), BTreeMap::new());
        for (id, pod) in pods.iter().enumerate() {
            let read = pod_from_json(&json(pod))?;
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

    /// Succeeds if a node other than `leaving` could take a pod like this one, with new claims in place of `claims`.
    pub(super) fn place(
        &mut self,
        pod: &Pod,
        leaving: &str,
        claims: &[String],
        templates: &[ClaimTemplate],
    ) -> Result<Option<Provisioning<'a>>, String> {
        let (mut prepared, mut classes, mut millibytes) = (Vec::new(), Vec::new(), 0);
        for template in templates {
            let class = self.class_of(template)?;
            if class.provisioner == NO_PROVISIONER {
                prepared.push((class.name_any(), template));
            } else {
                classes.push(class.name_any());
                millibytes += template.millibytes;
            }
        }
        let mut nodes = self.nodes_for(pod, leaving, claims, &classes)?;
        nodes.retain(|it| self.has_volumes(it, &prepared));
        if nodes.is_empty() {
            return Err(
                "no node that could run its pod has available PersistentVolumes for it".to_owned(),
            );
        }
        Ok((!classes.is_empty()).then_some(Provisioning { nodes, millibytes }))
    }

    /// The nodes other than `leaving` that could take a pod like this one, without `claims` and with new volumes of
    /// these StorageClasses. There is at least one.
    pub(in crate::storage) fn nodes_for(
        &mut self,
        pod: &Pod,
        leaving: &str,
        claims: &[String],
        classes: &[String],
    ) -> Result<Vec<&'a Node>, String> {
        let read = pod_from_json(&json(pod)).map_err(|error| error.to_string())?;
        let mut spec = PodSpec::clone(&read.spec);
        spec.claims.retain(|claim| !claims.contains(claim));
        spec.ephemeral_classes
            .extend(classes.iter().cloned().map(Some));
        let spec = self.objects.resolve(&spec);
        if let Some(rule) = spec.unknown_rules.first() {
            return Err(format!(
                "Quorate cannot determine where its pod can be scheduled: {rule}"
            ));
        }
        let own = self.bound.get(&(pod.namespace(), pod.name_any()));
        let is_open = |node: &Node| {
            node.name_any() != leaving && node_ready(node) == Some(true) && !unschedulable(node)
        };
        let fitting: Vec<&Node> = self.cluster.trial(|cluster| {
            if let Some(&(own, node)) = own {
                cluster.unbind(own, node);
            }
            let template = cluster.add_template(spec.template);
            let open = self.nodes.values().filter(|(_, node)| is_open(node));
            let fitting = open.filter(|(id, _)| cluster.fits(template, *id).is_ok());
            fitting.map(|(_, node)| *node).collect()
        });
        if fitting.is_empty() {
            return Err(
                "no other node has room for its pod and meets the pod's scheduling constraints"
                    .to_owned(),
            );
        }
        Ok(fitting)
    }

    fn class_of(&self, template: &ClaimTemplate) -> Result<&'a StorageClass, String> {
        let is_meant = |class: &&StorageClass| match &template.class {
            Some(name) => class.name_any() == *name,
            None => (class.annotations().get(DEFAULT_CLASS)).is_some_and(|it| it == "true"),
        };
        // Of several default classes, Kubernetes takes the newest.
        let classes = self.classes.iter().filter(is_meant);
        let class = classes.max_by_key(|class| class.creation_timestamp());
        let class = class.ok_or("the StorageClass of its PersistentVolumeClaims does not exist")?;
        let spec = &template.spec;
        if spec.selector.is_some() || spec.volume_name.is_some() {
            return Err("its PersistentVolumeClaims select specific volumes".to_owned());
        }
        if spec.data_source.is_some() || spec.data_source_ref.is_some() {
            return Err("its PersistentVolumeClaims have a data source".to_owned());
        }
        match class.volume_binding_mode.as_deref() {
            Some("WaitForFirstConsumer") => Ok(class),
            _ => Err(format!(
                "the StorageClass {} does not have the volumeBindingMode WaitForFirstConsumer",
                class.name_any()
            )),
        }
    }

    /// Whether each claim finds a volume of its own on a node. Each takes the smallest one that fits.
    fn has_volumes(&self, node: &Node, claims: &[(String, &ClaimTemplate)]) -> bool {
        let mut free: Vec<_> = self.free.iter().filter(|it| reaches(node, it)).collect();
        free.sort_by_key(|volume| {
            let capacity = volume.spec.as_ref().and_then(|it| it.capacity.as_ref());
            capacity.and_then(|all| all.get("storage")).map(milli)
        });
        claims.iter().all(|(class, template)| {
            let found = free.iter().position(|it| template.fits(class, it));
            found.map(|at| free.remove(at)).is_some()
        })
    }
}

fn json(object: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(object).expect("it was read from JSON")
}
