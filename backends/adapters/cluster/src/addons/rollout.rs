//! Applies the content of an add-on in a background task, so that a slow chart never delays a repair.

use super::addon_marker::{AddonMarker, AwaitedObject};
use super::apply::{ObjectClient, REQUEST_TIMEOUT};
use super::helm::HelmRelease;
use super::readiness::{is_awaited, is_custom};
use kube::Client;
use quorate_kubernetes::ObjectId;
use quorate_model::call::ApiError;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A custom resource without a `Ready` condition is not awaited, so this delay gives its controller time to add the
/// condition.
const FIRST_STATUS_DELAY: Duration = Duration::from_secs(5);

pub(super) enum RolloutContent {
    /// Plain objects, and their field manager.
    Objects {
        objects: Vec<Value>,
        manager: String,
    },
    Chart(Box<HelmRelease>),
}

/// One change of an add-on.
pub(super) struct Rollout {
    pub(super) name: String,
    pub(super) namespace: String,
    pub(super) fingerprint: u64,
    /// The objects that may be pruned.
    pub(super) prunable: Vec<String>,
    pub(super) content: RolloutContent,
}

impl Rollout {
    pub(super) async fn run(self, client: Client, mut marker: AddonMarker) -> Result<(), ApiError> {
        let id = |object: &Value| ObjectId::of(object, &self.namespace);
        // From here on, the earlier version is no longer fully installed, so rolling back to it counts as a change.
        marker.applied = None;
        marker.deleted.clear();
        if let RolloutContent::Objects { objects, .. } = &self.content {
            marker.set_objects(objects.iter().map(id).collect());
        }
        marker.write(&client, &self.name).await?;
        let mut api = ObjectClient::new(&client);
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}});
        if api.get(&id(&namespace)).await?.is_none() {
            api.apply_all(&[namespace], &self.namespace).await?;
        }
        let objects = match self.content {
            RolloutContent::Objects { objects, manager } => {
                api.manager = manager;
                api.apply_all(&objects, &self.namespace).await?;
                objects
            }
            RolloutContent::Chart(release) => {
                let (objects, removals) = release
                    .install(&client, &self.prunable, &marker.left)
                    .await?;
                marker.left.extend(removals.kept);
                marker.deleted = removals.deleted;
                objects
            }
        };
        marker.set_objects(objects.iter().map(id).collect());
        marker
            .forget_deleted(&mut api, Instant::now() + REQUEST_TIMEOUT)
            .await;
        let awaited = |object: &Value| AwaitedObject {
            id: id(object),
            expires: object["spec"]["ttlSecondsAfterFinished"].is_number(),
        };
        marker.waiting = objects
            .iter()
            .map(awaited)
            .filter(|it| is_awaited(&it.id))
            .collect();
        // The controller of a custom resource may be one of the workloads.
        marker.waiting.sort_by_key(|it| is_custom(&it.id));
        marker.unverified.clear();
        if marker.objects.iter().any(is_custom) {
            sleep(FIRST_STATUS_DELAY).await;
        }
        marker.applied = Some(self.fingerprint);
        marker.write(&client, &self.name).await
    }
}
