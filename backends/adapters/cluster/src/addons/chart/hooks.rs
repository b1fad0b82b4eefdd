//! Finds the objects that hooks replace. Before Helm runs a hook, it deletes the object of that name, even if the object
//! has the resource policy `keep`.

use super::removals::may_hold_data;
use super::rendered::{HOOK, hooks_of};
use crate::addons::apply::ObjectClient;
use crate::addons::dry_runs::RenderedChart;
use crate::addons::helm::HelmRelease;
use crate::addons::helm_history::{ReleaseHistory, Revision};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use quorate_kubernetes::ObjectId;
use quorate_manifest::manifest::Addon;
use quorate_model::call::ApiError;
use serde_json::Value;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const DELETE_POLICY: &str = "helm.sh/hook-delete-policy";
const INSTALL_EVENTS: [&str; 2] = ["pre-install", "post-install"];
const UPGRADE_EVENTS: [&str; 2] = ["pre-upgrade", "post-upgrade"];

/// The existing objects that the hooks of the next revision delete and create again.
#[derive(Default)]
pub(in crate::addons) struct RecreatedHooks {
    pub(in crate::addons) all: Vec<ObjectId>,
    /// The names of the objects that would lose data.
    with_data: Vec<String>,
}

impl RecreatedHooks {
    pub(in crate::addons) async fn find(
        api: &mut ObjectClient,
        addon: &Addon,
        history: &ReleaseHistory,
        next: &RenderedChart,
    ) -> Result<Self, ApiError> {
        let events = if history.needs_install {
            INSTALL_EVENTS
        } else {
            UPGRADE_EVENTS
        };
        let mut found = Self::default();
        for hook in &next.hooks {
            let id = ObjectId::of(hook, addon.namespace());
            if lists_any(hook, HOOK, &events)
                && is_deleted(hook)
                && let Some(live) = api.get(&id).await?
            {
                if loses_data(&id, hook, &live) {
                    found.with_data.push(id.to_string());
                }
                found.all.push(id);
            }
        }
        Ok(found)
    }

    /// Returns the reason why Helm must not run these hooks, if there is one.
    pub(in crate::addons) fn refusal(&self) -> Option<String> {
        (!self.with_data.is_empty()).then(|| {
            format!(
                "the chart's hooks would delete and recreate objects that can hold data: {}; turn these hooks off in \
                 the chart's values, or save the data that you need and delete the objects with `kubectl`",
                self.with_data.join(", ")
            )
        })
    }
}

/// Whether the comma-separated list in an annotation contains one of `words`.
fn lists_any(object: &Value, annotation: &str, words: &[&str]) -> bool {
    let list = object["metadata"]["annotations"][annotation].as_str();
    let mut listed = list.unwrap_or_default().split(',');
    listed.any(|it| words.contains(&it.trim().to_lowercase().as_str()))
}

/// Whether Helm deletes the object of a hook that succeeds. `before-hook-creation` is the default policy.
fn is_deleted(hook: &Value) -> bool {
    let has_default = hook["metadata"]["annotations"][DELETE_POLICY].is_null();
    hook["kind"] != "CustomResourceDefinition"
        && (has_default
            || lists_any(
                hook,
                DELETE_POLICY,
                &["before-hook-creation", "hook-succeeded"],
            ))
}

fn loses_data(id: &ObjectId, hook: &Value, live: &Value) -> bool {
    match id.kind.as_str() {
        "Pod" | "PriorityClass" => false,
        // The object was meant to exist only while the hooks run.
        _ if lists_any(live, DELETE_POLICY, &["hook-succeeded"]) => false,
        "Namespace" | "PersistentVolume" | "PersistentVolumeClaim" | "StatefulSet" => true,
        // The chart replaces the object in every upgrade, as is common for the credentials of a migration Job.
        _ if lists_any(hook, HOOK, &UPGRADE_EVENTS) => false,
        "Secret" => live["data"]
            .as_object()
            .into_iter()
            .flatten()
            .any(|(key, value)| {
                let text = hook["stringData"][key].as_str();
                let next = text.map_or_else(
                    || hook["data"][key].clone(),
                    |it| BASE64_STANDARD.encode(it).into(),
                );
                next != *value
            }),
        _ => may_hold_data(id),
    }
}

/// Waits for the hook Jobs of an interrupted revision, because the next revision would delete them while they run.
pub(super) async fn await_running(
    api: &mut ObjectClient,
    helm: &HelmRelease,
    interrupted: &Revision,
) -> Result<(), ApiError> {
    let deadline = Instant::now() + helm.hook_timeout();
    let is_running = |job: Value| job["status"]["ready"].as_u64() > Some(0);
    for hook in hooks_of(&interrupted.release)? {
        let id = ObjectId::of(&hook, helm.addon.namespace());
        while id.kind == "Job"
            && Instant::now() < deadline
            && api.get(&id).await?.is_some_and(is_running)
        {
            sleep(Duration::from_secs(1)).await;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn hook_loses_data_unless_it_is_temporary_or_unchanged() {
        for (kind, events, policy, key, expected) in [
            ("Secret", "pre-install", "", "new", true),
            ("Secret", "pre-install", "", "old", false),
            ("Secret", "pre-install, pre-upgrade", "", "new", false),
            ("PersistentVolumeClaim", "pre-upgrade", "", "", true),
            (
                "PersistentVolumeClaim",
                "pre-install",
                "hook-succeeded",
                "",
                false,
            ),
            ("ConfigMap", "pre-install", "", "new", false),
        ] {
            let metadata = json!({"annotations": {HOOK: events, DELETE_POLICY: policy}});
            let hook = json!({"kind": kind, "metadata": metadata, "stringData": {"key": key}});
            let live = json!({"metadata": metadata, "data": {"key": "b2xk"}});
            assert_eq!(
                loses_data(&ObjectId::of(&hook, "a"), &hook, &live),
                expected,
                "{hook}"
            );
        }
    }
}
