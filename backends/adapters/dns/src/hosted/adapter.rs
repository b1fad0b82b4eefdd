//! Manages record sets at any hosted DNS provider: which requests a call needs, and in which order.

use super::found::{FoundName, address_set, have_same_content, owner_txt_set};
use super::{ClusterZones, HostedRecordSet, HostedZone, HostedZoneApi};
use crate::adapter::{
    DesiredRecordSet, OwnedRecordSet, desired_any_record_set, owner_labels, recorded_addresses,
    unsupported_verb, without_last_dot,
};
use hickory_proto::rr::Name;
use quorate_adapter_contract::{BoxFuture, NoteHandler, Owner, PreflightReport, ProviderAdapter};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::resource::Resource;
use quorate_vendor_http::http::unless_missing;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::RwLock;

/// The adapter for the zones of one account.
pub struct HostedAdapter<A> {
    pub(super) api: A,
    pub(super) owner: Owner,
    pub(super) zones: ClusterZones,
    /// Whether unhealthy addresses are removed from the record sets; see `watch.rs`.
    is_watching: AtomicBool,
    /// Calls share this lock, because they change different names. A change after a health check takes the lock
    /// exclusively.
    pub(super) change_lock: RwLock<()>,
}

impl<A: HostedZoneApi> HostedAdapter<A> {
    /// Creates the adapter without sending any request.
    pub fn new(api: A, owner: Owner, zones: ClusterZones) -> Self {
        Self {
            api,
            owner,
            zones,
            is_watching: AtomicBool::new(false),
            change_lock: RwLock::new(()),
        }
    }

    /// Returns the addresses that the health check has removed from one of our record sets.
    fn removed_addresses(&self, ours: &OwnedRecordSet) -> BTreeSet<Ipv4Addr> {
        let watched = self.is_watching.load(Ordering::Relaxed) && !ours.addresses.is_empty();
        if !watched || self.zones.local_check(&ours.name).is_none() {
            return BTreeSet::new();
        }
        let mut missing = recorded_addresses(&ours.raw_labels);
        missing.retain(|address| !ours.addresses.contains(address));
        missing
    }

    /// Returns the record set as the engine observes it, including the addresses that its health check has removed.
    pub(super) fn observed(&self, ours: &OwnedRecordSet) -> ProviderResource {
        let mut complete = ours.clone();
        complete.addresses.extend(self.removed_addresses(ours));
        complete.observed()
    }

    /// Claims a name by creating its owner record, then writes its addresses. Completes an interrupted earlier attempt.
    async fn create(&self, desired: &DesiredRecordSet) -> CallResult {
        let DesiredRecordSet { zone, name, .. } = desired;
        let hosted = match self.zone(zone).await? {
            Some(hosted) => hosted,
            None => self.create_zone(zone).await?,
        };
        let mut found = self.look_up(hosted.clone(), zone, name).await?;
        if found.owner_txt.is_none() {
            if found.has_conflicts() {
                return Err(name_taken(name));
            }
            let claimed = match self
                .api
                .create(&hosted, &owner_txt_set(desired, A::TEXT_MAX)?)
                .await
            {
                // Another process, or an earlier attempt of this call, created the owner record first.
                Err(error) if error.class == ErrorClass::Exists => false,
                result => result.map(|()| true)?,
            };
            found = self.look_up(hosted, zone, name).await?;
            let Some(record) = &found.owner_txt else {
                let text = format!("{name}: its new TXT record is not visible yet");
                return Err(ApiError::new(ErrorClass::Retryable, text));
            };
            if claimed && found.ours.is_some() && found.has_conflicts() {
                // Someone created records between the first lookup and our claim.
                self.remove(&found.zone, record).await?;
                return Err(name_taken(name));
            }
        }
        match &found.ours {
            Some(ours) if ours.labels.id == desired.labels.id => {
                // The last attempt may have stopped before writing the addresses, or after writing only some.
                let same_call = ours.labels.key == desired.labels.key;
                let incomplete = same_call && self.observed(ours).fingerprint == 0;
                if ours.addresses.is_empty() || incomplete {
                    self.write(&found, desired).await?;
                    return Ok(Reply::Exists(as_written(desired).observed()));
                }
                Ok(Reply::Exists(self.observed(ours)))
            }
            Some(_) | None => Err(name_taken(name)),
        }
    }

    /// Creates a zone if the manifest requests it. The zone is kept when our records are deleted, because others may
    /// have added records by then.
    async fn create_zone(&self, zone: &Name) -> Result<HostedZone, ApiError> {
        if !self.zones.to_create.contains(zone) {
            return Err(missing_zone::<A>(zone));
        }
        match self.api.create_zone(&without_last_dot(zone)).await {
            // A call for another name has created the zone.
            Err(error) if error.class == ErrorClass::Exists => {}
            result => result?,
        }
        self.zone(zone).await?.ok_or_else(|| {
            let text = format!("the new zone {zone} is not visible yet");
            ApiError::new(ErrorClass::Retryable, text)
        })
    }

    async fn update(&self, desired: &DesiredRecordSet) -> CallResult {
        let DesiredRecordSet { zone, name, .. } = desired;
        let found = match self.zone(zone).await? {
            Some(hosted) => Some(self.look_up(hosted, zone, name).await?),
            None => None,
        };
        let ours = found.as_ref().and_then(|found| found.ours.as_ref());
        let (Some(found), Some(ours)) = (&found, ours) else {
            let text = format!("{name} does not exist, or belongs to another owner");
            return Err(ApiError::new(ErrorClass::NotFound, text));
        };
        if ours.labels.id != desired.labels.id {
            let text = format!("{name} already belongs to {}", ours.labels.id);
            return Err(ApiError::new(ErrorClass::Exists, text));
        }
        self.write(found, desired).await?;
        Ok(Reply::Done)
    }

    /// Updates one of our names to the desired state. Writes the addresses first, so that the owner record shows
    /// whether the update completed.
    async fn write(&self, found: &FoundName, desired: &DesiredRecordSet) -> Result<(), ApiError> {
        self.require_access_to_checks(found.set("A")).await?;
        let removed = found.ours.as_ref().map(|ours| self.removed_addresses(ours));
        let ids = self.create_checks(desired).await?;
        let removed = removed.filter(|_| ids.is_empty()).unwrap_or_default();
        let new = HostedRecordSet {
            ids,
            ..address_set(desired, &removed)
        };
        self.put(&found.zone, found.set("A"), &new).await?;
        self.delete_checks(&desired.name, &new.ids).await?;
        if let Some(ipv6_set) = found.set("AAAA") {
            self.remove(&found.zone, ipv6_set).await?;
        }
        self.put(
            &found.zone,
            found.owner_txt.as_ref(),
            &owner_txt_set(desired, A::TEXT_MAX)?,
        )
        .await
    }

    /// Creates a record set, or replaces `old` if it differs from `new`.
    pub(super) async fn put(
        &self,
        zone: &HostedZone,
        old: Option<&HostedRecordSet>,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let checks = |set: &HostedRecordSet| BTreeSet::from_iter(set.ids.clone());
        match old {
            Some(old)
                if have_same_content(old, new)
                    && (!A::HAS_CHECKS || checks(old) == checks(new)) =>
            {
                Ok(())
            }
            Some(old) => self.api.replace(zone, old, new).await,
            None => self.api.create(zone, new).await,
        }
    }

    /// Deletes a record set. A missing record set counts as deleted.
    async fn remove(&self, zone: &HostedZone, set: &HostedRecordSet) -> Result<(), ApiError> {
        unless_missing(self.api.delete(zone, set).await).map(drop)
    }

    async fn delete(&self, call: &Call) -> CallResult {
        let found = self.find(&call.target, call.resource.as_deref()).await?;
        if let Some(found) = found {
            self.require_access_to_checks(found.set("A")).await?;
            let sets: Vec<_> = ["A", "AAAA"]
                .iter()
                .filter_map(|kind| found.set(kind))
                .collect();
            for set in sets {
                self.remove(&found.zone, set).await?;
            }
            if let Some((ours, record)) = found.ours.as_ref().zip(found.owner_txt.as_ref()) {
                self.delete_checks(&ours.name, &[]).await?;
                self.remove(&found.zone, record).await?;
            }
        }
        Ok(Reply::Done)
    }

    async fn execute(&self, call: &Call) -> CallResult {
        match call.verb {
            Verb::List => self.list().await.map(Reply::List),
            Verb::Await => {
                let found = self.find(&call.target, call.resource.as_deref()).await?;
                let ours = found.and_then(|found| found.ours);
                Ok(ours.map_or(Reply::Absent, |ours| Reply::Exists(self.observed(&ours))))
            }
            Verb::Create => {
                let desired = desired_any_record_set(call, &self.owner)?;
                let _shared = self.change_lock.read().await;
                self.create(&desired).await
            }
            Verb::Update => {
                let desired = desired_any_record_set(call, &self.owner)?;
                let _shared = self.change_lock.read().await;
                self.update(&desired).await
            }
            Verb::Delete => {
                let _shared = self.change_lock.read().await;
                self.delete(call).await
            }
            verb => Err(unsupported_verb(verb)),
        }
    }
}

pub(super) fn missing_zone<A: HostedZoneApi>(zone: &Name) -> ApiError {
    let text = format!("{} has no zone {zone} in this account", A::PROVIDER);
    ApiError::new(ErrorClass::Invalid, text)
}

pub(super) fn name_taken(name: &Name) -> ApiError {
    let text = format!("{name} already exists and belongs to another owner");
    ApiError::new(ErrorClass::Exists, text)
}

/// Returns the record set as the provider reports it after a write.
fn as_written(desired: &DesiredRecordSet) -> OwnedRecordSet {
    OwnedRecordSet {
        zone: desired.zone.clone(),
        name: desired.name.clone(),
        ttl_s: Some(desired.ttl_s),
        addresses: desired.addresses.clone(),
        raw_labels: owner_labels(desired),
        labels: desired.labels.clone(),
    }
}

impl<A: HostedZoneApi> ProviderAdapter for HostedAdapter<A> {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.execute(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(self.preflight_report(desired))
    }

    fn watch(self: Arc<Self>, note: NoteHandler) -> BoxFuture<'static, ()> {
        self.is_watching.store(true, Ordering::Relaxed);
        Box::pin(async move { self.watch_addresses(&note).await })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            let all = self.all_names().await?.into_iter();
            let owners = all.filter_map(|found| Some(found.labels?.owner));
            Ok(owners.collect::<BTreeSet<_>>().into_iter().collect())
        })
    }
}
