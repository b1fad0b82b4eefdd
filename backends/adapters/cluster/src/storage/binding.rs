//! Points a claim at another directory or node without deleting it.
//!
//! The path and the node affinity of a PersistentVolume are immutable, so the object is replaced by one with the same
//! name and `claimRef`. The claim is Lost in between, and keeps its UID and `volumeName`. Callers have to store the
//! [`definition`] first, because an interruption can leave the cluster without the PersistentVolume.

use super::node_lookup::HOSTNAME;
use super::requests::ApiRequests;
use k8s_openapi::api::core::v1::{
    NodeSelector, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume,
    PersistentVolumeClaim, VolumeNodeAffinity,
};
use kube::ResourceExt as _;
use kube::api::ObjectMeta;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::json;

const VOLUMES: &str = "/api/v1/persistentvolumes";
/// A label that no node has, so requiring it fences a volume: the scheduler and the kubelet check its node affinity.
const FENCE: &str = "quorate.dev/volume-fence";
/// The annotation that names the node on which local-path-provisioner deletes the directory.
const PROVISIONER_NODE: &str = "local.path.provisioner/selected-node";
/// Changing this annotation makes Kubernetes check a Lost claim at once, instead of at its next resync.
const REBOUND: &str = "quorate.dev/rebound";

/// Returns a volume without the fields that the API server adds.
pub(super) fn definition(volume: &PersistentVolume) -> PersistentVolume {
    let metadata = volume.metadata.clone();
    PersistentVolume {
        metadata: ObjectMeta {
            name: metadata.name,
            labels: metadata.labels,
            annotations: metadata.annotations,
            ..ObjectMeta::default()
        },
        spec: volume.spec.clone(),
        status: None,
    }
}

/// Returns a copy of the volume that no new pod can use and no provisioner deletes.
pub(super) fn fenced(definition: &PersistentVolume) -> PersistentVolume {
    let mut volume = definition.clone();
    let spec = volume.spec.get_or_insert_default();
    spec.persistent_volume_reclaim_policy = Some("Retain".to_owned());
    let required = &mut spec.node_affinity.get_or_insert_default().required;
    let terms = &mut required.get_or_insert_default().node_selector_terms;
    if terms.is_empty() {
        terms.push(NodeSelectorTerm::default());
    }
    for term in terms {
        let rules = term.match_expressions.get_or_insert_default();
        rules.retain(|rule| rule.key != FENCE);
        rules.push(NodeSelectorRequirement {
            key: FENCE.to_owned(),
            operator: "Exists".to_owned(),
            values: None,
        });
    }
    volume
}

pub(super) fn is_fenced(volume: &PersistentVolume) -> bool {
    let mut rules = super::local::terms(volume)
        .iter()
        .flat_map(super::local::requirements);
    rules.any(|rule| rule.key == FENCE)
}

/// Returns a copy of the volume that points to `path` on `node`.
pub(super) fn relocated(definition: &PersistentVolume, node: &str, path: &str) -> PersistentVolume {
    let mut volume = definition.clone();
    if let Some(name) = volume.annotations_mut().get_mut(PROVISIONER_NODE) {
        node.clone_into(name);
    }
    // The scheduler compares the zone and region labels of a volume with those of nodes.
    let is_location = |key: &str| {
        ["hostname", "zone", "region"]
            .iter()
            .any(|it| key.ends_with(&format!("kubernetes.io/{it}")))
    };
    volume.labels_mut().retain(|key, _| !is_location(key));
    let spec = volume.spec.get_or_insert_default();
    if let Some(local) = &mut spec.local {
        path.clone_into(&mut local.path);
    }
    if let Some(host) = &mut spec.host_path {
        // `DirectoryOrCreate` would give a pod an empty directory if the data were missing.
        (host.path, host.type_) = (path.to_owned(), Some("Directory".to_owned()));
    }
    let rule = NodeSelectorRequirement {
        key: HOSTNAME.to_owned(),
        operator: "In".to_owned(),
        values: Some(vec![node.to_owned()]),
    };
    let node_selector_terms = vec![NodeSelectorTerm {
        match_expressions: Some(vec![rule]),
        match_fields: None,
    }];
    let required = Some(NodeSelector {
        node_selector_terms,
    });
    spec.node_affinity = Some(VolumeNodeAffinity { required });
    volume
}

/// The live objects that correspond to a volume's definition.
pub(super) struct BindingState {
    pub(super) volume: Option<PersistentVolume>,
    /// `None` if the claim was deleted, even if another claim now has its name.
    pub(super) claim: Option<PersistentVolumeClaim>,
}

impl BindingState {
    pub(super) async fn read(
        requests: &ApiRequests,
        definition: &PersistentVolume,
    ) -> Result<Self, ApiError> {
        let (name, (claims, claim)) = (definition.name_any(), claim_path(definition));
        let (volume, claim) = tokio::try_join!(
            requests.find(VOLUMES, &name),
            requests.find::<PersistentVolumeClaim>(&claims, &claim),
        )?;
        let claim = claim.filter(|it| it.metadata.uid.as_ref() == claim_uid(definition));
        Ok(Self { volume, claim })
    }

    /// Whether the volume has the desired node affinity and path, or was correctly deleted with its claim.
    pub(super) fn matches(&self, desired: &PersistentVolume) -> bool {
        let location = |volume: &PersistentVolume| {
            let spec = volume.spec.clone()?;
            Some((spec.node_affinity, spec.local, spec.host_path))
        };
        match &self.volume {
            Some(volume) => {
                volume.metadata.deletion_timestamp.is_none()
                    && location(volume) == location(desired)
            }
            None => self.claim.is_none() && !super::volumes::is_retained(desired),
        }
    }

    /// Whether Kubernetes has processed the volume and its claim.
    pub(super) fn is_settled(&self) -> bool {
        let is_bound = |claim: &PersistentVolumeClaim| {
            claim.status.as_ref().and_then(|it| it.phase.as_deref()) == Some("Bound")
        };
        self.volume.as_ref().is_none_or(super::volumes::was_claimed)
            && self.claim.as_ref().is_none_or(is_bound)
    }
}

/// Replaces a PersistentVolume unless it matches `desired`. Returns whether the volume is bound. Callers retry until it
/// is.
///
/// # Errors
/// `Refused`: a volume of this name belongs to another claim. Errors of the Kubernetes API keep their class.
pub(super) async fn replace(
    requests: &ApiRequests,
    desired: &PersistentVolume,
) -> Result<bool, ApiError> {
    let (name, state) = (
        desired.name_any(),
        BindingState::read(requests, desired).await?,
    );
    if state.matches(desired) {
        if let Some(claim) = state.claim.as_ref().filter(|_| !state.is_settled()) {
            let fields = json!({"metadata": {"annotations": {REBOUND: claim.resource_version()}}});
            requests
                .merge(&claim_path(desired).0, &claim.name_any(), fields)
                .await?;
        }
        return Ok(state.is_settled());
    }
    if let Some(current) = &state.volume {
        if claim_uid(current) != claim_uid(desired) {
            let message = format!("the PersistentVolume {name} now belongs to another claim");
            return Err(ApiError::new(ErrorClass::Refused, message));
        }
        // Set the reclaim policy first, so that no provisioner deletes the directory together with the object.
        let retain = json!({"spec": {"persistentVolumeReclaimPolicy": "Retain"}});
        requests.merge(VOLUMES, &name, retain).await?;
        requests.delete(VOLUMES, &name).await?;
        requests
            .merge(VOLUMES, &name, json!({"metadata": {"finalizers": null}}))
            .await?;
    }
    requests.apply(VOLUMES, &json!(desired)).await?;
    Ok(false)
}

fn claim_uid(volume: &PersistentVolume) -> Option<&String> {
    volume.spec.as_ref()?.claim_ref.as_ref()?.uid.as_ref()
}

/// The collection path and the name of a volume's claim.
fn claim_path(volume: &PersistentVolume) -> (String, String) {
    let claim = volume
        .spec
        .as_ref()
        .and_then(|it| it.claim_ref.clone())
        .unwrap_or_default();
    let namespace = claim.namespace.unwrap_or_default();
    (
        format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims"),
        claim.name.unwrap_or_default(),
    )
}
