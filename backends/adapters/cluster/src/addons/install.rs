//! Handles the call for an add-on: applies the add-on once, and then waits until it is ready.
//!
//! Each call is short. The add-on's marker (a ConfigMap) records the progress, so that any process can continue.

use super::addon_marker::{AddonMarker, AwaitedObject};
use super::apply::{FIELD_MANAGER, ObjectClient};
use super::builtin;
use super::chart::names;
use super::helm::HelmRelease;
use super::readiness::{Readiness, expired_result, readiness, status_readiness};
use super::redaction::redact_for_journal;
use super::rollout::{Rollout, RolloutContent};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use kube::Client;
use quorate_hosts::JobRunner;
use quorate_kubernetes::{HelmInput, whole_objects};
use quorate_manifest::manifest::{Addon, AddonContent, Builtin};
use quorate_manifest::text::{list_names, plain};
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};
use quorate_model::graph::is_legacy_fingerprint;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a call waits before it responds with `Busy`.
pub(crate) const ADDON_WAIT: Duration = Duration::from_secs(15);
const READY_POLL: Duration = Duration::from_millis(500);
/// Listing pods and nodes is expensive, so they are listed only once per this many polls.
const POLLS_PER_LIST: u32 = 4;

/// A request to install one version of an add-on.
pub(crate) struct AddonCall<'a> {
    pub(crate) addresses: &'a PublicAddresses,
    pub(crate) name: &'a str,
    pub(crate) fingerprint: u64,
    /// The objects that the plan has named for deletion.
    pub(crate) deletes: &'a [String],
    pub(crate) wait: Duration,
}

fn invalid(message: impl std::fmt::Display) -> ApiError {
    ApiError::new(ErrorClass::Invalid, message.to_string())
}

impl<R: JobRunner> ClusterAccess<R> {
    /// # Errors
    /// `Busy`: the add-on is not ready yet. `Invalid`: its content is missing or was refused.
    pub(crate) async fn install_addon(&self, call: &AddonCall<'_>) -> CallResult {
        let client = self.api(call.addresses).await?;
        let result = Box::pin(self.advance_addon(&client, call)).await;
        let mut addons = self.manifest.spec.addons.iter();
        let addon = addons.find(|it| it.name == call.name);
        self.forget_route_on_error(result.map_err(|error| redact_for_journal(error, addon)))
    }

    async fn advance_addon(&self, client: &Client, call: &AddonCall<'_>) -> CallResult {
        let deadline = Instant::now() + call.wait;
        loop {
            if !self.background.finishes_by(call.name, deadline).await? {
                let message =
                    "its objects are still being applied, or a hook of its chart is running";
                return Err(ApiError::new(ErrorClass::Busy, message));
            }
            let mut marker = AddonMarker::read(client, call.name).await?;
            let is_legacy = |it| is_legacy_fingerprint(&self.manifest, call.name, it);
            if marker.applied.is_some_and(is_legacy) {
                marker.applied = Some(call.fingerprint);
            }
            if marker.applied == Some(call.fingerprint) {
                let mut marker = await_objects(client, call.name, marker, deadline).await?;
                if !marker.left.is_empty() {
                    let view = Box::pin(self.addons_view(client, call.addresses)).await;
                    let leftovers = view.leftovers(call.name, &self.manifest.spec.addons);
                    marker.left.retain(|it| {
                        leftovers.contains(&*it.to_string()) && !marker.deleted.contains(it)
                    });
                }
                return Ok(Reply::Done.with_notes(notes(&marker)));
            }
            let rollout = self.rollout(client, call).await?;
            self.background
                .start(call.name, Box::pin(rollout.run(client.clone(), marker)));
        }
    }

    async fn rollout(&self, client: &Client, call: &AddonCall<'_>) -> Result<Rollout, ApiError> {
        let declared = self
            .manifest
            .spec
            .addons
            .iter()
            .find(|it| it.name == call.name);
        let content = match (declared, Builtin::named(call.name)) {
            (Some(addon), _) => self.content_of(addon, call.addresses).await?,
            (None, Some(kind)) => {
                let mut objects = builtin::objects(&self.manifest, kind).await?;
                builtin::respect_existing(client, kind, &mut objects).await?;
                let manager = FIELD_MANAGER.to_owned();
                RolloutContent::Objects { objects, manager }
            }
            (None, None) => return Err(invalid("the manifest has no such add-on")),
        };
        Ok(Rollout {
            name: call.name.to_owned(),
            namespace: declared.map_or("kube-system", Addon::namespace).to_owned(),
            fingerprint: call.fingerprint,
            prunable: call.deletes.to_vec(),
            content,
        })
    }

    pub(super) async fn content_of(
        &self,
        addon: &Addon,
        addresses: &PublicAddresses,
    ) -> Result<RolloutContent, ApiError> {
        let files = match &addon.content {
            AddonContent::Read(files) => files,
            AddonContent::Unusable(why) => return Err(invalid(why)),
            AddonContent::NotRead => {
                return Err(invalid(
                    "the state does not store the files of add-ons; run `quorate apply` with the manifest",
                ));
            }
        };
        if let Some(chart) = &addon.chart {
            let api = self.local_api(addresses).await?;
            let release = HelmRelease::prepare(addon, HelmInput::of(addon, chart, files), api);
            let release = release.map_err(|error| {
                invalid(format!("cannot write temporary files for Helm: {error}"))
            })?;
            return Ok(RolloutContent::Chart(Box::new(release)));
        }
        let mut objects = Vec::new();
        for file in &files.objects {
            objects.extend(whole_objects(&file.bytes).map_err(invalid)?);
        }
        // With a shared field manager, an add-on that sets one field of another's object would remove all other fields.
        let manager = format!("{FIELD_MANAGER}-addon-{}", addon.name);
        Ok(RolloutContent::Objects { objects, manager })
    }
}

async fn await_objects(
    client: &Client,
    name: &str,
    mut marker: AddonMarker,
    deadline: Instant,
) -> Result<AddonMarker, ApiError> {
    let mut api = ObjectClient::new(client);
    let record = format!("the ConfigMap kube-system/quorate-addon-{name}");
    let (mut result, mut polls) = (Ok(()), 0_u32);
    while result.is_ok()
        && let Some(AwaitedObject { id, expires }) = marker.waiting.first().cloned()
    {
        let object = api.get(&id).await?;
        // The last poll determines the cause, for the error message.
        let is_last = Instant::now() + READY_POLL >= deadline;
        polls = (polls + 1) % POLLS_PER_LIST;
        let state = match object {
            Some(object) if is_last || polls == 0 => readiness(client, &id, &object).await?,
            Some(object) => status_readiness(&id, &object),
            // The Job has run, so only the user may start it again. Its last event may not have arrived yet.
            None if expires => expired_result(client, &id).await?.unwrap_or_else(|| {
                Readiness::Waiting(format!(
                    "no longer exists, and its result is unknown; remove it from the add-on, or delete \
                     {record} to run it again"
                ))
            }),
            None => {
                marker.applied = None;
                Readiness::Waiting("was deleted before it became ready".to_owned())
            }
        };
        match state {
            Readiness::Ready => drop(marker.waiting.remove(0)),
            Readiness::Unreported => marker.unverified.push(marker.waiting.remove(0).id),
            Readiness::Waiting(_) if marker.applied.is_some() && !is_last => {
                sleep(READY_POLL).await
            }
            Readiness::Waiting(why) => {
                result = Err(ApiError::new(ErrorClass::Busy, format!("{id} {why}")))
            }
            Readiness::Failed(why) if expires => {
                result = Err(invalid(format!(
                    "{id} {why}; to run it again, delete it if it exists, and {record}"
                )));
            }
            Readiness::Failed(why) => {
                result = Err(invalid(format!("{id} {why}; delete it to run it again")));
            }
        }
    }
    marker.write(client, name).await?;
    result.map(|()| marker)
}

/// Returns the notes for the user about an installed add-on.
fn notes(marker: &AddonMarker) -> Vec<String> {
    let mut notes = Vec::new();
    if !marker.unverified.is_empty() {
        let names = list_names(&marker.unverified.iter().map(ToString::to_string).collect());
        notes.push(plain(&format!(
            "readiness is unknown, because there is no Ready condition: {names}"
        )));
    }
    if !marker.deleted.is_empty() {
        notes.push(plain(&format!(
            "deleted {}",
            names(&marker.deleted).join(", ")
        )));
    }
    let leftover_note = |id| {
        plain(&format!(
            "{id} is no longer part of the add-on, and stays in the cluster"
        ))
    };
    notes.extend(marker.left.iter().map(leftover_note));
    notes
}

#[cfg(test)]
mod tests;
