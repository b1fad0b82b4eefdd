//! Claims, their volumes, and storage classes.

use crate::error::ReadError;
use crate::metadata::{Name, Object};
use crate::quantity::Quantities;
use crate::stream::RawObject;
use quorate_placement::{Labels, NodeSelector, NodeSelectorTerm, Operator, Requirement, label};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// Parts of the names of CSI drivers that keep data on the cluster's own nodes.
const DRIVERS_ON_NODES: [&str; 7] = [
    "longhorn", "ceph", "linstor", "portworx", "mayastor", "cstor", "jiva",
];

/// A PersistentVolumeClaim.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(default)]
pub struct Claim {
    /// The volume that it is bound to.
    #[serde(rename = "volumeName")]
    pub volume: Option<String>,
    /// Its storage class; none for the default.
    #[serde(rename = "storageClassName")]
    pub class: Option<String>,
    resources: ClaimResources,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(default)]
struct ClaimResources {
    requests: Quantities,
}

impl Claim {
    /// The bytes that it asks for.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.resources.requests.clone().into_list().get("storage")
    }

    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let claim: Object<Self> = raw.parse()?;
        Ok((claim.metadata.name(), claim.spec))
    }
}

/// A PersistentVolume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// The nodes that can reach it; none for all.
    pub affinity: Option<NodeSelector>,
    /// Pods on several nodes can mount it at once.
    pub is_shared: bool,
    /// If its driver may keep it on the cluster's own nodes: the driver, and the fewest copies that
    /// the volume has there.
    pub copies_on_nodes: Option<(String, usize)>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct VolumeSpec {
    access_modes: Vec<String>,
    node_affinity: VolumeAffinity,
    nfs: Option<IgnoredAny>,
    csi: CsiSource,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct VolumeAffinity {
    required: Option<NodeSelector>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct CsiSource {
    driver: String,
    volume_attributes: CsiAttributes,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct CsiAttributes {
    #[serde(alias = "repl")]
    number_of_replicas: String,
}

impl Volume {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<VolumeSpec> = raw.parse()?;
        let CsiSource {
            driver,
            volume_attributes: attributes,
        } = spec.csi;
        let is_on_nodes = DRIVERS_ON_NODES.iter().any(|name| driver.contains(name));
        let copies = attributes.number_of_replicas.parse().unwrap_or(1);
        let has_many = spec.access_modes.iter().any(|mode| mode.ends_with("Many"));
        let affinity = spec.node_affinity.required;
        let volume = Self {
            affinity: affinity.or_else(|| zones_of(&metadata.labels)),
            is_shared: has_many || spec.nfs.is_some(),
            copies_on_nodes: is_on_nodes.then_some((driver, copies)),
        };
        Ok((metadata.name, volume))
    }
}

/// Volumes from before CSI name their zones in a label, joined by `__`.
fn zones_of(labels: &Labels) -> Option<NodeSelector> {
    let older = || labels.get("failure-domain.beta.kubernetes.io/zone");
    let zones = labels.get(label::ZONE).or_else(older)?.split("__");
    let terms = zones.map(|zone| NodeSelectorTerm::label(label::ZONE, zone));
    Some(NodeSelector {
        node_selector_terms: terms.collect(),
    })
}

/// A StorageClass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageClass {
    /// It is that of claims without a class.
    pub is_default: bool,
    /// It makes a volume where the pod is placed.
    pub follows_pod: bool,
    /// Where it can make volumes; none for everywhere.
    pub topology: Option<NodeSelector>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct RawStorageClass {
    metadata: ClassMetadata,
    provisioner: String,
    volume_binding_mode: String,
    allowed_topologies: Vec<Topology>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct ClassMetadata {
    name: String,
    annotations: ClassAnnotations,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct ClassAnnotations {
    #[serde(rename = "storageclass.kubernetes.io/is-default-class")]
    is_default: String,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Topology {
    match_label_expressions: Vec<TopologyLabel>,
}

#[derive(Deserialize)]
struct TopologyLabel {
    key: String,
    values: Vec<String>,
}

impl StorageClass {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Self), ReadError> {
        let raw: RawStorageClass = raw.parse()?;
        let terms = raw.allowed_topologies.into_iter().map(|topology| {
            let labels = topology.match_label_expressions.into_iter();
            let labels = labels.map(|TopologyLabel { key, values }| Requirement {
                key,
                operator: Operator::In,
                values,
            });
            NodeSelectorTerm {
                match_expressions: labels.collect(),
                match_fields: Vec::new(),
            }
        });
        let topology = NodeSelector {
            node_selector_terms: terms.collect(),
        };
        let class = Self {
            is_default: raw.metadata.annotations.is_default == "true",
            follows_pod: raw.volume_binding_mode == "WaitForFirstConsumer"
                && raw.provisioner != "kubernetes.io/no-provisioner",
            topology: Some(topology).filter(|it| !it.node_selector_terms.is_empty()),
        };
        Ok((raw.metadata.name, class))
    }
}
