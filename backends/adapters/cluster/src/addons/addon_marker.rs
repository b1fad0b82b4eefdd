//! The marker of an add-on: a ConfigMap that records what was applied, and whether it became ready.

use super::apply::{FIELD_MANAGER, ObjectClient, REQUEST_TIMEOUT};
use crate::api::with_timeout;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client, ResourceExt as _};
use quorate_kubernetes::ObjectId;
use quorate_model::call::{AddonView, AddonsView, ApiError};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

const LABEL: &str = "quorate.dev/addon";
const PREFIX: &str = "quorate-addon-";
const KEY: &str = "status";
/// The timeout for an observation's check of whether leftover objects still exist.
const LEFTOVER_TIMEOUT: Duration = Duration::from_secs(2);

/// The cluster's record of one add-on.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct AddonMarker {
    /// The fingerprint of the spec whose objects were all applied. None while they are being changed.
    pub(super) applied: Option<u64>,
    /// The objects that were not ready yet.
    pub(super) waiting: Vec<AwaitedObject>,
    /// The custom resources that did not report whether they are ready.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) unverified: Vec<ObjectId>,
    pub(super) objects: Vec<ObjectId>,
    /// Leftover objects, which the add-on no longer contains.
    pub(super) left: Vec<ObjectId>,
    /// The objects that the last change has pruned.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) deleted: Vec<ObjectId>,
}

/// An object that has to become ready.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct AwaitedObject {
    pub(super) id: ObjectId,
    /// Whether Kubernetes deletes the object after it has finished.
    pub(super) expires: bool,
}

fn markers(client: &Client) -> Api<ConfigMap> {
    Api::namespaced(client.clone(), "kube-system")
}

impl AddonMarker {
    /// A corrupt marker counts as an unfinished installation.
    fn from_config_map(map: &ConfigMap) -> Self {
        let text = map.data.as_ref().and_then(|it| it.get(KEY));
        text.and_then(|it| serde_json::from_str(it).ok())
            .unwrap_or_default()
    }

    pub(super) async fn read(client: &Client, addon: &str) -> Result<Self, ApiError> {
        let (api, name) = (markers(client), format!("{PREFIX}{addon}"));
        let found = with_timeout(REQUEST_TIMEOUT, false, api.get_opt(&name)).await?;
        Ok(found
            .as_ref()
            .map(Self::from_config_map)
            .unwrap_or_default())
    }

    pub(super) async fn write(&self, client: &Client, addon: &str) -> Result<(), ApiError> {
        let (api, name) = (markers(client), format!("{PREFIX}{addon}"));
        let patch = Patch::Apply(json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "kube-system", "labels": {LABEL: addon}},
            "data": {KEY: json!(self).to_string()},
        }));
        let params = PatchParams::apply(FIELD_MANAGER).force();
        with_timeout(REQUEST_TIMEOUT, true, api.patch(&name, &params, &patch))
            .await
            .map(drop)
    }

    /// Records the current objects. Earlier objects that are not among them become leftovers.
    pub(super) fn set_objects(&mut self, objects: Vec<ObjectId>) {
        let mut seen: BTreeSet<String> = objects.iter().map(ToString::to_string).collect();
        self.left.append(&mut self.objects);
        self.left.retain(|it| seen.insert(it.to_string()));
        self.objects = objects;
    }

    /// Forgets the leftover objects that are known to be deleted.
    pub(super) async fn forget_deleted(&mut self, api: &mut ObjectClient, deadline: Instant) {
        for id in std::mem::take(&mut self.left) {
            if Instant::now() >= deadline
                || !matches!(timeout_at(deadline, api.get(&id)).await, Ok(Ok(None)))
            {
                self.left.push(id);
            }
        }
    }
}

/// Reads the markers of all add-ons. An error does not fail the observation, because repairs need no add-on.
pub(super) async fn observe_addons(client: &Client) -> AddonsView {
    let (api, params) = (markers(client), ListParams::default().labels(LABEL));
    let mut view = AddonsView::default();
    let maps = match with_timeout(REQUEST_TIMEOUT, false, api.list(&params)).await {
        Ok(list) => list.items,
        Err(error) => {
            view.unknown = Some(error.detail);
            return view;
        }
    };
    let (mut objects, deadline) = (ObjectClient::new(client), Instant::now() + LEFTOVER_TIMEOUT);
    for map in maps {
        let Some(name) = map.name_any().strip_prefix(PREFIX).map(str::to_owned) else {
            continue;
        };
        let mut marker = AddonMarker::from_config_map(&map);
        marker.forget_deleted(&mut objects, deadline).await;
        let addon = AddonView {
            fingerprint: marker.applied.filter(|_| marker.waiting.is_empty()),
            objects: marker
                .objects
                .iter()
                .chain(&marker.left)
                .map(ToString::to_string)
                .collect(),
            left: marker.left.iter().map(ToString::to_string).collect(),
        };
        view.installed.insert(name, addon);
    }
    view
}
