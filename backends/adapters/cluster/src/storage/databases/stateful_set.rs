//! A StatefulSet whose annotations say that its pods are replicas of one database.

use super::DatabaseDescription;
use super::successor::ClaimTemplate;
use crate::api::is_terminating;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use quorate_model::call::ApiError;

/// The annotation with the number of pods that writes need. By setting it, the owner promises that every ready pod has
/// all the data, and that a pod with an empty volume copies the data from the other pods.
const REPLICAS_NEEDED: &str = "quorate.dev/replicas-needed";
/// The annotation that names the label of the primary's pod, as `key=value`.
const PRIMARY_LABEL: &str = "quorate.dev/primary-label";

/// Lists the StatefulSets that have the `REPLICAS_NEEDED` annotation and more than one replica.
pub(super) async fn list(requests: &ApiRequests) -> Result<Vec<StatefulSet>, ApiError> {
    let all = requests.list_custom("/apis/apps/v1/statefulsets").await?;
    let mut all: Vec<StatefulSet> = all.unwrap_or_default();
    all.retain(|set| set.annotations().contains_key(REPLICAS_NEEDED) && desired_replicas(set) >= 2);
    Ok(all)
}

fn desired_replicas(set: &StatefulSet) -> u32 {
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas);
    u32::try_from(replicas.unwrap_or(1)).unwrap_or(0)
}

fn templates(set: &StatefulSet) -> impl Iterator<Item = &PersistentVolumeClaim> {
    let specs = set.spec.iter();
    specs.flat_map(|spec| spec.volume_claim_templates.iter().flatten())
}

/// Returns the pod name of a claim's replica. Claims left over from a higher replica count belong to no replica.
pub(super) fn replica_of(set: &StatefulSet, claim: &PersistentVolumeClaim) -> Option<String> {
    let (name, set_name) = (claim.name_any(), set.name_any());
    let (prefix, suffix) = name.rsplit_once('-')?;
    let ordinals = set.spec.as_ref()?.ordinals.as_ref();
    let first = i64::from(ordinals.and_then(|it| it.start).unwrap_or(0));
    let mut ordinals = first..first + i64::from(desired_replicas(set));
    let is_own = templates(set).any(|it| prefix == format!("{}-{set_name}", it.name_any()))
        && ordinals.any(|ordinal| ordinal.to_string() == suffix);
    is_own.then(|| format!("{set_name}-{suffix}"))
}

pub(super) fn describe(set: &StatefulSet, pods: &[&Pod]) -> DatabaseDescription {
    let desired = desired_replicas(set);
    let needed = set
        .annotations()
        .get(REPLICAS_NEEDED)
        .and_then(|it| it.parse().ok());
    let needed = needed.filter(|needed| (1..=desired).contains(needed));
    let label = set.annotations().get(PRIMARY_LABEL);
    let label = label.map(|text| text.split_once('='));
    let has_label = |pod: &&&Pod| {
        let label = label.flatten();
        label.is_some_and(|(key, value)| pod.labels().get(key).is_some_and(|it| it == value))
    };
    let primaries: Vec<_> = pods.iter().filter(has_label).collect();
    let primary = match primaries[..] {
        [pod] if !is_terminating(pod) => Some(pod.name_any()),
        _ => None,
    };
    let is_switching = label.is_some() && primary.is_none();
    let unsettled = if set.metadata.deletion_timestamp.is_some() {
        Some("it is being deleted".to_owned())
    } else if needed.is_none() {
        Some(format!(
            "its annotation {REPLICAS_NEEDED} is not a number from 1 to {desired}"
        ))
    } else if label == Some(None) {
        Some(format!(
            "its annotation {PRIMARY_LABEL} is not of the form key=value"
        ))
    } else if is_switching {
        Some("it does not have exactly one primary".to_owned())
    } else {
        is_rolling_out(set).then(|| "a rollout is in progress".to_owned())
    };
    let specs = templates(set).filter_map(|claim| claim.spec.as_ref());
    DatabaseDescription {
        desired,
        needed: needed.unwrap_or(desired),
        unsettled,
        primary,
        is_switching,
        lacks_readiness_probe: !has_readiness_probe(set),
        templates: specs
            .map(|spec| ClaimTemplate::new(spec, &None, &None))
            .collect(),
    }
}

/// Whether the pods have a readiness probe or a readiness gate. The probe of a sidecar without access to the data does
/// not count.
fn has_readiness_probe(set: &StatefulSet) -> bool {
    let Some(pod) = set.spec.as_ref().and_then(|it| it.template.spec.as_ref()) else {
        return false;
    };
    let containers = pod
        .containers
        .iter()
        .chain(pod.init_containers.iter().flatten());
    let mut volumes = containers
        .filter(|it| it.readiness_probe.is_some())
        .flat_map(|it| {
            let mounts = it.volume_mounts.iter().flatten().map(|it| &it.name);
            mounts.chain(it.volume_devices.iter().flatten().map(|it| &it.name))
        });
    volumes.any(|name| templates(set).any(|it| it.name_any() == *name))
        || pod
            .readiness_gates
            .as_ref()
            .is_some_and(|it| !it.is_empty())
}

fn is_rolling_out(set: &StatefulSet) -> bool {
    set.status.as_ref().is_none_or(|status| {
        // The count of updated pods omits terminating ones, so it is not sufficient by itself.
        let has_old_pods = status.current_revision != status.update_revision
            && status.updated_replicas.unwrap_or(0) < status.replicas;
        status.observed_generation < set.metadata.generation || has_old_pods
    })
}
