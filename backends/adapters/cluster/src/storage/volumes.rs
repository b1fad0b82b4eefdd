//! Accessors for the claim and the CSI driver of a PersistentVolume.

use super::requests::ApiRequests;
use k8s_openapi::api::core::v1::{CSIPersistentVolumeSource, PersistentVolume, Pod, Volume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt as _;
use quorate_model::call::ApiError;

pub(super) async fn list(requests: &ApiRequests) -> Result<Vec<PersistentVolume>, ApiError> {
    requests.list("/api/v1/persistentvolumes", "").await
}

fn phase(volume: &PersistentVolume) -> &str {
    let phase = volume.status.as_ref().and_then(|it| it.phase.as_deref());
    phase.unwrap_or_default()
}

/// Whether a volume is or was bound to a claim, and so may have data.
pub(super) fn was_claimed(volume: &PersistentVolume) -> bool {
    matches!(phase(volume), "Bound" | "Released" | "Failed")
}

/// Whether a volume is available and not reserved for a particular claim.
pub(super) fn is_available(volume: &PersistentVolume) -> bool {
    let is_reserved = volume.spec.iter().any(|spec| spec.claim_ref.is_some());
    phase(volume) == "Available" && !is_reserved
}

/// Returns the bound claim as `namespace/name`. A released volume has none, even if a new claim has that name.
pub(super) fn claim(volume: &PersistentVolume) -> Option<String> {
    reserved_for(volume).filter(|_| phase(volume) == "Bound")
}

/// Returns the claim that the volume's `claimRef` names.
pub(super) fn reserved_for(volume: &PersistentVolume) -> Option<String> {
    let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
    Some(format!(
        "{}/{}",
        claim.namespace.as_ref()?,
        claim.name.as_ref()?
    ))
}

/// Whether the volume outlives its claim.
pub(super) fn is_retained(volume: &PersistentVolume) -> bool {
    let policy = volume
        .spec
        .as_ref()
        .and_then(|it| it.persistent_volume_reclaim_policy.as_deref());
    policy.is_none_or(|it| it == "Retain")
}

/// The path of a `local` or `hostPath` volume.
pub(super) fn directory(volume: &PersistentVolume) -> Option<&str> {
    let spec = volume.spec.as_ref()?;
    let local = spec.local.as_ref().map(|it| it.path.as_str());
    local.or_else(|| Some(&spec.host_path.as_ref()?.path))
}

/// Returns the volume's CSI source if the name of its driver ends with `driver`.
pub(super) fn csi_source<'a>(
    volume: &'a PersistentVolume,
    driver: &str,
) -> Option<&'a CSIPersistentVolumeSource> {
    let source = volume.spec.as_ref()?.csi.as_ref()?;
    source.driver.ends_with(driver).then_some(source)
}

/// The claims that a pod uses, as `namespace/name`.
pub(super) fn claims_of(pod: &Pod) -> Vec<String> {
    let namespace = pod.namespace().unwrap_or_default();
    let claim = |volume: &Volume| match (&volume.persistent_volume_claim, &volume.ephemeral) {
        (Some(source), _) => Some(format!("{namespace}/{}", source.claim_name)),
        (None, Some(_)) => Some(format!("{namespace}/{}-{}", pod.name_any(), volume.name)),
        (None, None) => None,
    };
    pod.spec
        .iter()
        .flat_map(|it| it.volumes.iter().flatten())
        .filter_map(claim)
        .collect()
}

/// Returns the claims that outlive the pod, which excludes the claims of ephemeral volumes.
pub(super) fn persistent_claims_of(pod: &Pod) -> Vec<String> {
    let namespace = pod.namespace().unwrap_or_default();
    let volumes = pod.spec.iter().flat_map(|it| it.volumes.iter().flatten());
    let claims = volumes.filter_map(|it| it.persistent_volume_claim.as_ref());
    claims
        .map(|it| format!("{namespace}/{}", it.claim_name))
        .collect()
}

/// Returns the controller that would replace a pod and give the new pod the same claims.
pub(super) fn controller(pod: &Pod) -> Option<&OwnerReference> {
    pod.owner_references()
        .iter()
        .find(|it| it.controller == Some(true))
}
