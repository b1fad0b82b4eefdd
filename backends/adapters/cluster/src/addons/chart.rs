//! Installs or upgrades the release of a chart, and lets Helm prune only the objects that the plan has named.

mod hooks;
mod removals;
mod rendered;
mod retry;
mod usage;

pub(super) use hooks::RecreatedHooks;
pub(super) use removals::ChartRemovals;

use super::apply::ObjectClient;
use super::dry_runs::RenderedChart;
use super::helm::{HelmRelease, invalid};
use super::helm_history::{REVISION_LABEL, ReleaseHistory};
use kube::Client;
use quorate_kubernetes::ObjectId;
use quorate_manifest::manifest::Addon;
use quorate_model::call::{ApiError, ErrorClass};
use rendered::objects_of;
use serde_json::Value;

impl HelmRelease {
    /// Creates a new revision, and returns its objects and the objects that it no longer contains. Waits only for the
    /// chart's hooks. Only objects in `prunable` may be pruned; `leftovers` remain from earlier revisions.
    pub(super) async fn install(
        &self,
        client: &Client,
        prunable: &[String],
        leftovers: &[ObjectId],
    ) -> Result<(Vec<Value>, ChartRemovals), ApiError> {
        let (addon, mut api) = (&self.addon, ObjectClient::new(client));
        let history = ReleaseHistory::read(client, addon).await?;
        if let Some(refusal) = adoption_refusal(addon, &history) {
            return Err(invalid(refusal));
        }
        if let Some(last) = history.live.last().filter(|it| it.is_pending()) {
            hooks::await_running(&mut api, self, last).await?;
            last.close_interrupted(client, addon).await?;
        }
        let next = match RenderedChart::dry_run(self, &history).await {
            // Some charts can be rendered only while they are installed. The plan says that their hooks are unknown.
            Err(error) if history.live.is_empty() && error.class == ErrorClass::Invalid => {
                RenderedChart::default()
            }
            next => next?,
        };
        if let Some(last) = history.live.last().filter(|it| !it.is_managed()) {
            let chart = &last.release["chart"]["metadata"]["name"];
            if *chart != next.name {
                return Err(invalid(format!(
                    "a release of the chart {chart} already has this name; rename the add-on"
                )));
            }
        }
        let hooks = RecreatedHooks::find(&mut api, addon, &history, &next).await?;
        if let Some(refusal) = hooks.refusal() {
            return Err(invalid(refusal));
        }
        let may_delete = |name: &String| prunable.contains(name);
        let removals =
            ChartRemovals::find(&mut api, addon, &history, &next, leftovers, may_delete).await?;
        if history.needs_install {
            retry::update_objects(&mut api, addon, &history, &next).await?;
            history.limit_attempts(client, addon).await?;
        } else {
            removals.protect(&mut api).await?;
        }
        let label = format!("--labels={REVISION_LABEL}={}", history.next_number);
        let mut flags = vec![label.as_str()];
        // Server-side apply fails on fields that others have changed, as `kubectl scale` does. Helm's version does not
        // decide this: Helm 4 rejects the flag for a release that Helm 3 has installed.
        if next.is_server_side {
            flags.push("--force-conflicts");
        }
        let release = self.release(history.needs_install, &flags).await?;
        Ok((objects_of(&release)?, removals))
    }
}

pub(super) fn adoption_refusal(addon: &Addon, history: &ReleaseHistory) -> Option<String> {
    let (name, namespace) = (&addon.name, addon.namespace());
    (!history.live.last()?.is_managed() && !addon.adopt).then(|| {
        format!(
            "the Helm release {namespace}/{name} was not installed by Quorate, and an upgrade would \
             reset its values; to take it over, add the output of `helm get values {name} --namespace \
             {namespace} --output yaml` to `valuesFiles` and set `adopt: true`, or else rename the add-on"
        )
    })
}

/// The names of objects, as plans and messages print them.
pub(super) fn names(ids: &[ObjectId]) -> Vec<String> {
    ids.iter().map(ToString::to_string).collect()
}
