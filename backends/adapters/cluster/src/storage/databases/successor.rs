//! Checks whether another node could take a replica's successor (its replacement): the pod, and new volumes for it.

use crate::api::milli;
use crate::storage::local::can_access;
use crate::storage::scheduler::Scheduler;
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaimSpec, Pod};
use k8s_openapi::api::storage::v1::StorageClass;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::ResourceExt as _;

const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";
const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";
/// With this annotation, the claims of a database may request more than the system disk of a node has.
pub(super) const IGNORE_CLAIM_SIZE: &str = "quorate.dev/ignore-claim-size";

/// A claim that a new replica gets.
pub(super) struct ClaimTemplate {
    /// The name of the StorageClass, or `None` for the default class.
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
    /// Returns a message if the system disk of any candidate node is smaller than the claims.
    pub(super) fn why_too_small(&self) -> Option<String> {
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

impl<'a> Scheduler<'a> {
    /// Succeeds if a node other than `old_node` could take a pod like `pod`, with new claims in place of `claims`.
    pub(super) fn place(
        &mut self,
        pod: &Pod,
        old_node: &str,
        claims: &[String],
        templates: &[ClaimTemplate],
    ) -> Result<Option<Provisioning<'a>>, String> {
        let (mut static_claims, mut classes, mut millibytes) = (Vec::new(), Vec::new(), 0);
        for template in templates {
            let class = self.class_of(template)?;
            if class.provisioner == NO_PROVISIONER {
                static_claims.push((class.name_any(), template));
            } else {
                classes.push(class.name_any());
                millibytes += template.millibytes;
            }
        }
        let mut nodes = self.nodes_for(pod, old_node, claims, &classes)?;
        nodes.retain(|it| self.has_volumes(it, &static_claims));
        if nodes.is_empty() {
            return Err(
                "no node that could run its pod has available PersistentVolumes for it".to_owned(),
            );
        }
        Ok((!classes.is_empty()).then_some(Provisioning { nodes, millibytes }))
    }

    fn class_of(&self, template: &ClaimTemplate) -> Result<&'a StorageClass, String> {
        let is_selected = |class: &&StorageClass| match &template.class {
            Some(name) => class.name_any() == *name,
            None => (class.annotations().get(DEFAULT_CLASS)).is_some_and(|it| it == "true"),
        };
        // Of several default classes, Kubernetes takes the newest.
        let classes = self.classes.iter().filter(is_selected);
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

    /// Whether each claim can bind its own available volume on a node. Each claim takes the smallest volume that fits.
    fn has_volumes(&self, node: &Node, claims: &[(String, &ClaimTemplate)]) -> bool {
        let mut free: Vec<_> = self
            .available_volumes
            .iter()
            .filter(|it| can_access(node, it))
            .collect();
        free.sort_by_key(|volume| {
            let capacity = volume.spec.as_ref().and_then(|it| it.capacity.as_ref());
            capacity.and_then(|all| all.get("storage")).map(milli)
        });
        claims.iter().all(|(class, template)| {
            let found = free.iter().position(|it| template.fits(class, it));
            found.map(|index| free.remove(index)).is_some()
        })
    }
}
