//! Reads the Kubernetes objects of a Ceph cluster: Rook's own, and Quorate's records of evacuations.

use super::evacuation::Evacuation;
use super::responses::{OsdMap, OsdTree};
use crate::addons::{CEPH_NAMESPACE, EVACUATING, FIELD_MANAGER};
use crate::api::{ExecTarget, is_ready};
use crate::storage::READ_TIMEOUT;
use crate::storage::node_lookup::HOSTNAME;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, ResourceExt as _};
use quorate_model::call::ApiError;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const API: &str = "/apis/ceph.rook.io/v1";
const OPERATOR: &str = "rook-ceph-operator";
const OSD: &str = "rook-ceph-osd";

/// Rook's objects for one cluster.
pub(super) struct Rook {
    pub(super) namespace: String,
    /// `None` if the operator is not running.
    pub(super) operator: Option<ExecTarget>,
    pub(super) desired_monitors: u32,
    /// Whether the placement of monitors excludes nodes with the label [`EVACUATING`].
    pub(super) avoids_evacuated_nodes: bool,
    /// The topology key (a node label) of the monitors' spread constraint.
    pub(super) monitor_domain: Option<String>,
    pub(super) has_had_osd: bool,
    /// The node of each monitor that is pinned to a node, by monitor name.
    pub(super) monitors: BTreeMap<String, String>,
    /// When the Deployment of each monitor was created.
    pub(super) monitor_created: BTreeMap<String, Timestamp>,
    /// The Deployment name and the node of each OSD that is pinned to a node, by OSD ID.
    pub(super) osds: BTreeMap<i64, (String, String)>,
    /// The CephBlockPools that Quorate has created.
    pub(super) own_pools: BTreeSet<String>,
    /// The name of the block volume provisioner's Deployment, if it exists and has no ready pod.
    pub(super) unready_provisioner: Option<String>,
    /// The evacuation records by node.
    pub(super) evacuations: BTreeMap<String, Evacuation>,
}

/// A CephCluster or a CephBlockPool. Few of their many fields are needed.
#[derive(Deserialize)]
struct RookObject {
    metadata: ObjectMeta,
    #[serde(default)]
    spec: ClusterSpec,
    #[serde(default)]
    status: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ClusterSpec {
    mon: MonitorSpec,
    external: ExternalSpec,
    placement: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct MonitorSpec {
    count: Option<u32>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ExternalSpec {
    enable: bool,
}

impl Rook {
    /// Reads all Ceph clusters except those that run outside of Kubernetes.
    pub(super) async fn read(requests: &ApiRequests) -> Result<Vec<Self>, ApiError> {
        let clusters = format!("{API}/cephclusters");
        let clusters = requests.list_custom::<RookObject>(&clusters).await?;
        let mut rooks = Vec::new();
        for cluster in clusters.iter().flatten() {
            if !cluster.spec.external.enable {
                rooks.push(Box::pin(Self::read_cluster(requests, cluster)).await?);
            }
        }
        Ok(rooks)
    }

    async fn read_cluster(requests: &ApiRequests, cluster: &RookObject) -> Result<Self, ApiError> {
        let namespace = cluster.metadata.namespace.clone().unwrap_or_default();
        let pools = format!("{API}/namespaces/{namespace}/cephblockpools");
        let (deployments, operator) = (deployments_path(&namespace), format!("app={OPERATOR}"));
        let (deployments, operators, pools, evacuations) = tokio::try_join!(
            requests.list::<Deployment>(&deployments, ""),
            requests.list::<Pod>("/api/v1/pods", &operator),
            requests.list_custom::<RookObject>(&pools),
            Evacuation::list(requests, &namespace),
        )?;
        let of_app = |app| {
            let all = deployments.iter();
            all.filter(move |it| label(it, "app") == Some(app))
        };
        let monitor =
            |it: &Deployment| Some((label(it, "ceph_daemon_id")?.to_owned(), pinned_node(it)?));
        let monitors = || of_app("rook-ceph-mon").filter(|it| label(it, "mon_canary").is_none());
        let created = |it: &Deployment| Some((monitor(it)?.0, it.creation_timestamp()?.0));
        let osd = |it: &Deployment| {
            let id = label(it, "ceph-osd-id")?.parse().ok()?;
            Some((id, (it.name_any(), pinned_node(it)?)))
        };
        let has_capacity = cluster.status["ceph"]["capacity"]["bytesTotal"].as_u64() > Some(0);
        let has_devices = cluster.status["storage"]["deviceClasses"][0].is_object();
        let placement = &cluster.spec.placement["mon"];
        let domain = placement["topologySpreadConstraints"][0]["topologyKey"].as_str();
        Ok(Self {
            operator: operators.iter().find_map(running_operator),
            desired_monitors: cluster.spec.mon.count.unwrap_or(3),
            avoids_evacuated_nodes: placement["nodeAffinity"].to_string().contains(EVACUATING),
            monitor_domain: domain.map(str::to_owned),
            has_had_osd: of_app(OSD).next().is_some() || has_capacity || has_devices,
            monitors: monitors().filter_map(monitor).collect(),
            monitor_created: monitors().filter_map(created).collect(),
            osds: of_app(OSD).filter_map(osd).collect(),
            own_pools: pools.iter().flatten().filter_map(name_if_own).collect(),
            unready_provisioner: deployments.iter().find_map(unready_provisioner),
            evacuations,
            namespace,
        })
    }

    /// The node of each OSD: that of its Deployment, or else its host in the CRUSH map.
    pub(super) fn osd_nodes(&self, map: &OsdMap, tree: &OsdTree) -> BTreeMap<i64, String> {
        let node = |id: i64| {
            let host = || tree.hosts().find(|host| host.children.contains(&id));
            let deployed = self.osds.get(&id).map(|(_, node)| node);
            Some((id, deployed.or_else(|| Some(&host()?.name))?.clone()))
        };
        map.osds.iter().filter_map(|osd| node(osd.osd)).collect()
    }
}

/// The regions and zones in which Quorate's Ceph has OSDs. Rook omits a region that has the same name as its zone.
pub(crate) async fn osd_zones(client: &Client) -> Result<BTreeSet<(String, String)>, ApiError> {
    let requests = ApiRequests::new(client, READ_TIMEOUT);
    let (path, osds) = (deployments_path(CEPH_NAMESPACE), format!("app={OSD}"));
    let location = |osd: &Deployment| {
        let zone = label(osd, "topology-location-zone")?;
        let region = label(osd, "topology-location-region").unwrap_or(zone);
        Some((region.to_owned(), zone.to_owned()))
    };
    let osds: Vec<Deployment> = requests.list(&path, &osds).await?;
    Ok(osds.iter().filter_map(location).collect())
}

pub(super) fn deployments_path(namespace: &str) -> String {
    format!("/apis/apps/v1/namespaces/{namespace}/deployments")
}

fn label<'a>(deployment: &'a Deployment, key: &str) -> Option<&'a str> {
    deployment.labels().get(key).map(String::as_str)
}

fn pinned_node(deployment: &Deployment) -> Option<String> {
    let pod = deployment.spec.as_ref()?.template.spec.as_ref()?;
    pod.node_selector.as_ref()?.get(HOSTNAME).cloned()
}

fn running_operator(pod: &Pod) -> Option<ExecTarget> {
    (is_ready(pod) && pod.metadata.deletion_timestamp.is_none()).then(|| ExecTarget {
        namespace: pod.namespace().unwrap_or_default(),
        pod: pod.name_any(),
        name: OPERATOR.to_owned(),
    })
}

fn name_if_own(pool: &RookObject) -> Option<String> {
    let mut managers = pool.metadata.managed_fields.iter().flatten();
    let is_own = managers.any(|it| it.manager.as_deref() == Some(FIELD_MANAGER));
    pool.metadata.name.clone().filter(|_| is_own)
}

/// The Deployment's name, if it is an unready RBD provisioner of Ceph's CSI operator, or of Rook before 1.18.
fn unready_provisioner(deployment: &Deployment) -> Option<String> {
    let name = deployment.name_any();
    let is_provisioner =
        name.ends_with(".rbd.csi.ceph.com-ctrlplugin") || name == "csi-rbdplugin-provisioner";
    let ready = deployment.status.as_ref().and_then(|it| it.ready_replicas);
    (is_provisioner && ready.unwrap_or(0) == 0).then_some(name)
}
