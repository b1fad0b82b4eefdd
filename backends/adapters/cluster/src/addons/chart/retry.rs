//! Updates the objects that a failed installation has created, before the installation is repeated.
//!
//! Without server-side apply, `helm install` adopts these objects as if they had not changed since the earlier attempt.
//! It would remove no field, and would not update custom resources at all.

use super::rendered::objects_of;
use crate::addons::apply::ObjectClient;
use crate::addons::dry_runs::RenderedChart;
use crate::addons::helm_history::ReleaseHistory;
use quorate_kubernetes::ObjectId;
use quorate_manifest::manifest::Addon;
use quorate_model::call::ApiError;
use serde_json::{Map, Value};

pub(super) async fn update_objects(
    api: &mut ObjectClient,
    addon: &Addon,
    history: &ReleaseHistory,
    next: &RenderedChart,
) -> Result<(), ApiError> {
    if next.is_server_side {
        return Ok(());
    }
    let id = |object: &Value| ObjectId::of(object, addon.namespace());
    for attempt in &history.live {
        for old in objects_of(&attempt.release)? {
            let new = next.objects.iter().find(|it| id(it) == id(&old));
            if let Some(new) = new.filter(|it| **it != old) {
                api.merge(&id(new), &merge_patch(&old, new)).await?;
            }
        }
    }
    Ok(())
}

/// The JSON merge patch that turns `old` into `new`.
fn merge_patch(old: &Value, new: &Value) -> Value {
    let Some(old_fields) = old.as_object().filter(|_| new.is_object()) else {
        return new.clone();
    };
    let keys = old_fields
        .keys()
        .chain(new.as_object().into_iter().flat_map(Map::keys));
    let changed = keys.filter(|key| old[key] != new[key]);
    let empty = Value::Object(Map::new());
    let patch = |key: &String| match key.as_str() {
        // The live maps also contain the entries by which Helm recognizes its objects.
        "labels" | "annotations" if new[key].is_null() => merge_patch(&old[key], &empty),
        _ => merge_patch(&old[key], &new[key]),
    };
    changed.map(|key| (key.clone(), patch(key))).collect()
}
