//! Reads the Kubernetes objects that a backup or a restore needs, and selects the claims that the nodes back up.

use crate::api::{Pages, is_finished};
use crate::storage::node_lookup::HOSTNAME;
use crate::storage::requests::ApiRequests;
use crate::storage::{binding, volumes};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use kube::api::ListParams;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::ApiError;

/// The label of CloudNativePG's pods and claims. Its value is the name of their Cluster.
pub(super) const DATABASE_LABEL: &str = "cnpg.io/cluster";
pub(super) const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
pub(super) const LOCAL_PATH: &str = "rancher.io/local-path";

pub(super) struct ClusterObjects {
    pub(super) nodes: Vec<Node>,
    pub(super) pods: Vec<Pod>,
    pub(super) volumes: Vec<PersistentVolume>,
    pub(super) claims: Vec<PersistentVolumeClaim>,
}

impl ClusterObjects {
    pub(super) async fn read(requests: &ApiRequests) -> Result<Self, ApiError> {
        let (nodes, mut pods, volumes, claims) = tokio::try_join!(
            Pages::nodes(&requests.client),
            Pages::pods(&requests.client, ListParams::default()),
            volumes::list(requests),
            requests.list("/api/v1/persistentvolumeclaims", ""),
        )?;
        pods.retain(|pod| !is_finished(pod));
        Ok(Self {
            nodes,
            pods,
            volumes,
            claims,
        })
    }

    pub(super) fn claim(&self, name: &str) -> Option<&PersistentVolumeClaim> {
        self.claims.iter().find(|it| full_name(it) == name)
    }

    pub(super) fn volume_of(&self, claim: &str) -> Option<&PersistentVolume> {
        let name = self.claim(claim)?.spec.as_ref()?.volume_name.as_ref()?;
        self.volumes
            .iter()
            .find(|it| it.metadata.name.as_ref() == Some(name))
    }

    pub(super) fn pods_of(&self, claim: &str) -> Vec<&Pod> {
        let uses = |pod: &&Pod| volumes::claims_of(pod).iter().any(|it| it == claim);
        self.pods.iter().filter(uses).collect()
    }

    pub(super) fn has_node(&self, name: &str) -> bool {
        self.nodes.iter().any(|it| it.name_any() == name)
    }

    /// The claims that the nodes back up, with their volumes. `backup_volume.sh` has the same rules.
    pub(super) fn claims_to_back_up(
        &self,
        manifest: &Manifest,
    ) -> Vec<(String, &PersistentVolume)> {
        let scheduled = self.claims.iter().filter_map(|claim| {
            let name = full_name(claim);
            let volume = self
                .volume_of(&name)
                .filter(|it| directory_of(it).is_some())?;
            let is_skipped = manifest.spec.volume_backups.as_ref()?.excludes(&name)
                || claim.labels().contains_key(DATABASE_LABEL)
                || is_ephemeral(claim);
            (!is_skipped).then_some((name, volume))
        });
        scheduled.collect()
    }
}

pub(super) fn full_name(claim: &PersistentVolumeClaim) -> String {
    format!(
        "{}/{}",
        claim.namespace().unwrap_or_default(),
        claim.name_any()
    )
}

pub(super) fn is_ephemeral(claim: &PersistentVolumeClaim) -> bool {
    claim.owner_references().iter().any(|it| it.kind == "Pod")
}

/// The node and path of a volume that is a directory on one named node. Ignores the rule added by `binding::fenced`.
pub(super) fn directory_of(volume: &PersistentVolume) -> Option<(&str, &str)> {
    let spec = volume.spec.as_ref()?;
    let path = spec.local.as_ref().map(|it| &it.path);
    let path = path.or(spec.host_path.as_ref().map(|it| &it.path))?;
    let terms = &spec
        .node_affinity
        .as_ref()?
        .required
        .as_ref()?
        .node_selector_terms;
    let rules = terms
        .iter()
        .flat_map(|it| it.match_expressions.iter().chain(&it.match_fields));
    let rules: Vec<_> = rules.flatten().collect();
    let rule = rules
        .iter()
        .find(|it| [HOSTNAME, "metadata.name"].contains(&it.key.as_str()))?;
    let [node] = rule.values.as_deref()? else {
        return None;
    };
    let is_only_rule = rules.len() == 1 + usize::from(binding::is_fenced(volume));
    (is_only_rule && rule.operator == "In").then_some((node, path))
}

pub(super) fn claim_uid(volume: &PersistentVolume) -> Option<&str> {
    volume.spec.as_ref()?.claim_ref.as_ref()?.uid.as_deref()
}

/// Whether local-path-provisioner has created a volume's directory.
pub(super) fn is_provisioned(volume: &PersistentVolume) -> bool {
    volume
        .annotations()
        .get(PROVISIONED_BY)
        .is_some_and(|it| it == LOCAL_PATH)
}

pub(super) fn has_running_container(pod: &Pod) -> bool {
    let lists = pod.status.iter().flat_map(|it| {
        it.container_statuses
            .iter()
            .chain(&it.init_container_statuses)
    });
    lists
        .flatten()
        .flat_map(|it| &it.state)
        .any(|it| it.running.is_some())
}
