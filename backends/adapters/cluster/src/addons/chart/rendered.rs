//! Renders the objects and hooks of the next revision with Helm, without changing the cluster.

use crate::addons::dry_runs::RenderedChart;
use crate::addons::helm::{HelmRelease, invalid};
use crate::addons::helm_history::ReleaseHistory;
use quorate_kubernetes::whole_objects;
use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;

/// The annotation that lists the events at which a hook runs.
pub(super) const HOOK: &str = "helm.sh/hook";

impl RenderedChart {
    pub(in crate::addons) async fn dry_run(
        helm: &HelmRelease,
        history: &ReleaseHistory,
    ) -> Result<Self, ApiError> {
        match helm
            .release(history.needs_install, &["--dry-run=server"])
            .await
        {
            Ok(release) => Ok(Self {
                name: release["chart"]["metadata"]["name"].clone(),
                objects: objects_of(&release)?,
                hooks: hooks_of(&release)?,
                is_server_side: release["apply_method"] == "ssa",
            }),
            // A dry run fails on custom resources whose definitions the installation itself creates.
            Err(error) if history.live.is_empty() && error.class == ErrorClass::Invalid => {
                Self::template(helm, &[]).await
            }
            Err(error) => Err(error),
        }
    }

    /// Runs `helm template`. This is less exact than a dry run, because Helm may assume other APIs than the cluster's.
    pub(in crate::addons) async fn template(
        helm: &HelmRelease,
        flags: &[&str],
    ) -> Result<Self, ApiError> {
        let text = helm
            .run(&[&["template", "--skip-tests"], flags].concat())
            .await?;
        // Helm may report its download from a registry before the first document.
        let all = parse(text.find("---\n").map_or("", |at| &text[at..]))?;
        let is_hook = |object: &Value| object["metadata"]["annotations"][HOOK].is_string();
        let (hooks, objects) = all.into_iter().partition(is_hook);
        Ok(Self {
            objects,
            hooks,
            ..Self::default()
        })
    }
}

fn parse(text: &str) -> Result<Vec<Value>, ApiError> {
    whole_objects(text.as_bytes())
        .map_err(|error| invalid(format!("the output of the chart: {error}")))
}

/// The objects in Helm's record of a release or a hook.
pub(super) fn objects_of(record: &Value) -> Result<Vec<Value>, ApiError> {
    parse(record["manifest"].as_str().unwrap_or_default())
}

/// Returns the hooks of a release. Hooks with a generated name are omitted, because they never replace an object.
pub(super) fn hooks_of(release: &Value) -> Result<Vec<Value>, ApiError> {
    let mut objects = Vec::new();
    for hook in release["hooks"].as_array().into_iter().flatten() {
        if hook["name"].is_string() {
            objects.extend(objects_of(hook)?);
        }
    }
    Ok(objects)
}
