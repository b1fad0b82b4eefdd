//! PersistentVolumeClaims, PersistentVolumes and StorageClasses.

use crate::classification::UnknownField;
use crate::error::ReadError;
use crate::metadata::{Metadata, Name, Object};
use crate::quantity::Quantities;
use crate::stream::RawObject;
use quorate_placement::{Labels, NodeSelector, NodeSelectorTerm, Operator, Requirement, label};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// Substrings of the names of CSI drivers that store data on the cluster's own nodes.
const DRIVERS_ON_NODES: [&str; 7] = [
    "longhorn", "ceph", "linstor", "portworx", "mayastor", "cstor", "jiva",
];

const DEFAULT_CLASS: &str = "storageclass.kubernetes.io/is-default-class";

/// A PersistentVolumeClaim.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(default)]
pub struct Claim {
    /// The name of the bound volume.
    #[serde(rename = "volumeName")]
    pub volume: Option<String>,
    /// The storage class, or `None` for the default class.
    #[serde(rename = "storageClassName")]
    pub class: Option<String>,
    resources: ClaimResources,
    #[serde(rename = "accessModes")]
    access_modes: Vec<String>,
    /// A claim with a selector binds only to an existing volume.
    pub(crate) selector: Option<Labels>,
    #[serde(skip)]
    pub(crate) unknown_rule: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(default)]
struct ClaimResources {
    requests: Quantities,
}

fn is_multi_node(access_modes: &[String]) -> bool {
    access_modes.iter().any(|mode| mode.ends_with("Many"))
}

impl Claim {
    /// Whether the claim requests a volume that pods on several nodes can mount at once.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        is_multi_node(&self.access_modes)
    }

    /// The requested size in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.resources.requests.clone().into_list().get("storage")
    }

    pub(crate) fn read(
        raw: &RawObject<'_>,
        unsupported: &[UnknownField],
    ) -> Result<(Name, Self), ReadError> {
        let mut claim: Object<Self> = raw.parse()?;
        claim.spec.unknown_rule = unsupported.first().map(|it| it.rule(raw.kind));
        Ok((claim.metadata.name(), claim.spec))
    }
}

/// A PersistentVolume.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PersistentVolume {
    /// Its CSI driver.
    pub driver: Option<String>,
    /// The nodes that can access the volume, or `None` for all nodes.
    pub affinity: Option<NodeSelector>,
    /// Whether pods on several nodes can mount the volume at once.
    pub is_shared: bool,
    /// The driver and the volume's minimum number of replicas, if the driver may store the volume on the cluster's own
    /// nodes.
    pub replicas_on_nodes: Option<(String, usize)>,
    /// The zone of a file store that all nodes can mount, but that is lost with this zone.
    pub zone: Option<String>,
    /// Whether the volume is shared and the location of its server is unknown.
    pub is_location_assumed: bool,
    /// The host of its NFS server.
    pub server: Option<String>,
    /// Whether the volume is a directory on whichever node mounts it.
    pub is_host_path: bool,
    /// An unsupported field of the volume. It is reported as an unsupported scheduling rule of the pods that mount it.
    pub unknown_rule: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct VolumeSpec {
    access_modes: Vec<String>,
    node_affinity: VolumeAffinity,
    nfs: Option<NfsSource>,
    host_path: Option<IgnoredAny>,
    csi: CsiSource,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(crate) struct NfsSource {
    pub(crate) server: Option<String>,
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
    volume_handle: String,
    volume_attributes: CsiAttributes,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct CsiAttributes {
    #[serde(alias = "repl")]
    number_of_replicas: String,
    server: Option<String>,
}

impl PersistentVolume {
    pub(crate) fn read(
        raw: &RawObject<'_>,
        unsupported: &[UnknownField],
    ) -> Result<(String, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<VolumeSpec> = raw.parse()?;
        let CsiSource {
            driver,
            volume_attributes: attributes,
            volume_handle,
        } = spec.csi;
        let is_on_nodes = DRIVERS_ON_NODES.iter().any(|name| driver.contains(name));
        let replicas = attributes.number_of_replicas.parse().unwrap_or(1);
        let is_shared = is_multi_node(&spec.access_modes) || spec.nfs.is_some();
        let affinity = spec
            .node_affinity
            .required
            .or_else(|| zone_affinity(&metadata.labels));
        let location = filestore_location(&volume_handle);
        let volume = Self {
            driver: Some(driver.clone()).filter(|it| !it.is_empty()),
            // A zone such as `us-central1-a` has three parts, whereas a region such as `us-central1` has two.
            zone: location
                .filter(|it| it.split('-').count() > 2)
                .map(str::to_owned),
            is_location_assumed: is_shared
                && affinity.is_none()
                && location.is_none()
                && !is_on_nodes,
            server: spec.nfs.and_then(|it| it.server).or(attributes.server),
            is_host_path: spec.host_path.is_some(),
            unknown_rule: unsupported.first().map(|it| it.rule(raw.kind)),
            affinity,
            is_shared,
            replicas_on_nodes: is_on_nodes.then_some((driver, replicas)),
        };
        Ok((metadata.name, volume))
    }
}

/// The zone or region of a Google Filestore instance: `modeInstance/LOCATION/INSTANCE/SHARE`.
fn filestore_location(handle: &str) -> Option<&str> {
    handle.strip_prefix("modeInstance/")?.split('/').next()
}

/// The node affinity of a pre-CSI volume, which lists its zones in a label, joined by `__`.
fn zone_affinity(labels: &Labels) -> Option<NodeSelector> {
    let legacy = || labels.get("failure-domain.beta.kubernetes.io/zone");
    let zones = labels.get(label::ZONE).or_else(legacy)?.split("__");
    let terms = zones.map(|zone| NodeSelectorTerm::label(label::ZONE, zone));
    Some(NodeSelector {
        node_selector_terms: terms.collect(),
    })
}

/// A StorageClass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageClass {
    /// Whether this class applies to claims that name no class.
    pub is_default: bool,
    /// Whether a volume is provisioned where its pod is scheduled (`WaitForFirstConsumer`).
    pub follows_pod: bool,
    /// Where volumes can be provisioned, or `None` for everywhere.
    pub topology: Option<NodeSelector>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct RawStorageClass {
    metadata: Metadata,
    provisioner: String,
    volume_binding_mode: String,
    allowed_topologies: Vec<Topology>,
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
            is_default: raw
                .metadata
                .annotations
                .get(DEFAULT_CLASS)
                .is_some_and(|it| it == "true"),
            follows_pod: raw.volume_binding_mode == "WaitForFirstConsumer"
                && raw.provisioner != "kubernetes.io/no-provisioner",
            topology: Some(topology).filter(|it| !it.node_selector_terms.is_empty()),
        };
        Ok((raw.metadata.name, class))
    }
}
