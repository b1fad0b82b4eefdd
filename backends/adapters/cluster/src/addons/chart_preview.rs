//! Observes the Helm releases of add-ons, and previews the effects of applying a changed chart.

use super::addon_marker::{AddonMarker, observe_addons};
use super::apply::ObjectClient;
use super::chart::{ChartRemovals, RecreatedHooks, adoption_refusal, names};
use super::dry_runs::{DryRun, RenderedChart};
use super::helm_history::{ReleaseHistory, Revision, last_revision};
use super::rollout::RolloutContent;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::node::duration;
use futures_util::future::join_all;
use kube::Client;
use quorate_hosts::JobRunner;
use quorate_kubernetes::ObjectId;
use quorate_manifest::manifest::{Addon, AddonContent};
use quorate_model::call::{AddonsView, ApiError, ChartPreview, ErrorClass};
use quorate_model::graph::is_legacy_fingerprint;
use quorate_model::resource::{AddonSpec, ResourceSpec};
use std::sync::{Arc, PoisonError};
use tokio::time::timeout;

impl<R: JobRunner> ClusterAccess<R> {
    /// Returns the markers of all add-ons, with the releases and previews of the manifest's charts.
    pub(crate) async fn addons_view(
        &self,
        client: &Client,
        addresses: &PublicAddresses,
    ) -> AddonsView {
        let mut view = observe_addons(client).await;
        let mut reads = Vec::new();
        for addon in &self.manifest.spec.addons {
            if addon.chart.is_some() && view.unknown.is_none() {
                reads.push(async move {
                    let preview = Box::pin(self.preview(client, addresses, addon));
                    (
                        &addon.name,
                        tokio::try_join!(last_revision(client, addon), preview),
                    )
                });
            }
        }
        for (name, read) in join_all(reads).await {
            match read {
                Ok((release, preview)) => {
                    view.releases.extend(release.map(|it| (name.clone(), it)));
                    view.previews.extend(preview.map(|it| (name.clone(), it)));
                }
                Err(error) => view.unknown = Some(error.detail),
            }
        }
        view
    }

    /// Previews a chart's change. `None` if this process will not run Helm for the add-on, or has already started it.
    async fn preview(
        &self,
        client: &Client,
        addresses: &PublicAddresses,
        addon: &Addon,
    ) -> Result<Option<ChartPreview>, ApiError> {
        if !matches!(addon.content, AddonContent::Read(_)) || self.background.has(&addon.name) {
            return Ok(None);
        }
        let (spec, marker) = (
            AddonSpec::of(addon),
            AddonMarker::read(client, &addon.name).await?,
        );
        let mut preview = ChartPreview {
            digest: spec.digest.clone(),
            is_unknown: true,
            ..ChartPreview::default()
        };
        let desired = ResourceSpec::Addon(spec).fingerprint();
        if marker.applied.is_some_and(|it| {
            it == desired || is_legacy_fingerprint(&self.manifest, &addon.name, it)
        }) {
            return Ok(None);
        }
        match self
            .fill_preview(client, addresses, addon, &marker.left, &mut preview)
            .await
        {
            // An invalid release fails in its own step, and does not block the other add-ons.
            Err(error) if error.class != ErrorClass::Invalid => Err(error),
            _ => Ok(Some(preview)),
        }
    }

    async fn fill_preview(
        &self,
        client: &Client,
        addresses: &PublicAddresses,
        addon: &Addon,
        leftovers: &[ObjectId],
        preview: &mut ChartPreview,
    ) -> Result<(), ApiError> {
        let history = ReleaseHistory::read(client, addon).await?;
        preview.installs = history.needs_install;
        preview.refusal = adoption_refusal(addon, &history);
        if preview.refusal.is_some() {
            return Ok(());
        }
        let Some(next) = self.dry_run(addresses, addon, &history).await? else {
            return Ok(());
        };
        let (mut api, declared) = (ObjectClient::new(client), &self.manifest.spec.addons);
        let is_undeclared = |name: &String| declared.iter().all(|it| !it.objects.contains(name));
        let removals =
            ChartRemovals::find(&mut api, addon, &history, &next, leftovers, is_undeclared).await?;
        let hooks = RecreatedHooks::find(&mut api, addon, &history, &next).await?;
        let name = |object| ObjectId::of(object, addon.namespace()).to_string();
        preview.objects = next.objects.iter().map(name).collect();
        preview.deletes = names(&removals.deleted);
        preview.keeps = names(&removals.kept);
        preview.recreates = names(&hooks.all);
        preview.refusal = hooks.refusal();
        preview.is_unknown = false;
        Ok(())
    }

    async fn dry_run(
        &self,
        addresses: &PublicAddresses,
        addon: &Addon,
        history: &ReleaseHistory,
    ) -> Result<Option<Arc<RenderedChart>>, ApiError> {
        let lock_cache = || {
            self.dry_runs
                .0
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        let revision = history.next_number;
        if let Some(run) = lock_cache()
            .get(&addon.name)
            .filter(|it| it.revision == revision)
        {
            return Ok(run.chart.clone());
        }
        let RolloutContent::Chart(helm) = self.content_of(addon, addresses).await? else {
            return Ok(None);
        };
        let rendering = async {
            // Helm refuses even a dry run of an upgrade while the last revision is pending.
            if !history.needs_install && history.live.last().is_some_and(Revision::is_pending) {
                RenderedChart::template(&helm, &["--is-upgrade", "--dry-run=server"]).await
            } else {
                RenderedChart::dry_run(&helm, history).await
            }
        };
        let chart = timeout(duration(ChartPreview::TIMEOUT), rendering)
            .await
            .ok()
            .and_then(Result::ok)
            .map(Arc::new);
        lock_cache().insert(
            addon.name.clone(),
            DryRun {
                revision,
                chart: chart.clone(),
            },
        );
        Ok(chart)
    }
}
