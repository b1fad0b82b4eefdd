//! Decides which of the objects that a chart no longer contains are deleted, and which are kept.

use super::rendered::objects_of;
use super::usage::uses;
use crate::addons::apply::ObjectClient;
use crate::addons::dry_runs::RenderedChart;
use crate::addons::helm_history::ReleaseHistory;
use quorate_kubernetes::ObjectId;
use quorate_manifest::manifest::Addon;
use quorate_model::call::ApiError;
use serde_json::{Value, json};

/// Helm reads this annotation from the live object before it deletes one.
const POLICY: &str = "helm.sh/resource-policy";

/// The existing objects that the next revision no longer has.
#[derive(Debug)]
pub(in crate::addons) struct ChartRemovals {
    pub(in crate::addons) deleted: Vec<ObjectId>,
    pub(in crate::addons) kept: Vec<ObjectId>,
}

impl ChartRemovals {
    /// `leftovers` remain in the cluster from earlier revisions. `may_delete` is called with an object's name.
    pub(in crate::addons) async fn find(
        api: &mut ObjectClient,
        addon: &Addon,
        history: &ReleaseHistory,
        next: &RenderedChart,
        leftovers: &[ObjectId],
        may_delete: impl Fn(&String) -> bool,
    ) -> Result<Self, ApiError> {
        let id = |object: &Value| ObjectId::of(object, addon.namespace());
        let mut seen: Vec<ObjectId> = next.objects.iter().map(id).collect();
        let current: Vec<String> = seen.iter().map(ToString::to_string).collect();
        let (mut deleted, mut kept, mut survivors) = (Vec::new(), Vec::new(), Vec::new());
        for (at, revision) in history.live.iter().enumerate() {
            // Helm compares the next revision only with the deployed one.
            let prunes = addon.prune && at == 0 && !history.needs_install;
            for object in objects_of(&revision.release)? {
                let id = id(&object);
                if seen.contains(&id) {
                    continue;
                }
                seen.push(id.clone());
                let Some(live) = api.get(&id).await? else {
                    continue;
                };
                let name = id.to_string();
                // If the next revision has the same name, only the object's API version has changed.
                let must_keep =
                    current.contains(&name) || may_hold_data(&id) || is_protected(addon, &live);
                if prunes && !must_keep && may_delete(&name) {
                    deleted.push((id, live));
                } else {
                    kept.push(id);
                    survivors.push(live);
                }
            }
        }
        for id in leftovers {
            if !deleted.is_empty() && !seen.contains(id) {
                survivors.extend(api.get(id).await?);
            }
        }
        while let Some(survivor) = survivors.pop() {
            for (id, live) in deleted.extract_if(.., |(_, live)| uses(&survivor, live)) {
                kept.push(id);
                survivors.push(live);
            }
        }
        let deleted = deleted.into_iter().map(|(id, _)| id).collect();
        Ok(Self { deleted, kept })
    }

    /// Prevents Helm from deleting the objects in `kept`.
    pub(super) async fn protect(&self, api: &mut ObjectClient) -> Result<(), ApiError> {
        let keep = json!({"metadata": {"annotations": {POLICY: "keep"}}});
        for id in &self.kept {
            api.merge(id, &keep).await?;
        }
        Ok(())
    }
}

/// Whether an object has the resource policy `keep`, or was moved to another release.
fn is_protected(addon: &Addon, live: &Value) -> bool {
    let annotations = &live["metadata"]["annotations"];
    let differs = |key: &str, own: &str| annotations[key].as_str().is_some_and(|it| it != own);
    annotations[POLICY] == "keep"
        || differs("meta.helm.sh/release-name", &addon.name)
        || differs("meta.helm.sh/release-namespace", addon.namespace())
}

/// Whether deleting an object can destroy data. Any custom resource might represent a database.
pub(super) fn may_hold_data(id: &ObjectId) -> bool {
    match id.group().trim_end_matches(".k8s.io") {
        "" => !matches!(&*id.kind, "ConfigMap" | "Service" | "ServiceAccount"),
        "apps" => id.kind == "StatefulSet",
        "admissionregistration"
        | "apiregistration"
        | "autoscaling"
        | "batch"
        | "networking"
        | "policy"
        | "rbac.authorization" => false,
        _ => true,
    }
}
