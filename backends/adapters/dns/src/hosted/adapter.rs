//! Record sets at any DNS provider: which requests a call needs, and in which order.

use super::found::{FoundName, address_set, mark, same};
use super::{ClusterZones, HostedRecordSet, HostedZone, HostedZoneApi};
use crate::adapter::{
    OwnedRecordSet, WantedRecordSet, made_with, owner_labels, unsupported_verb,
    wanted_any_record_set, without_last_dot,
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

/// The adapter to the zones of one account.
pub struct HostedAdapter<A> {
    pub(super) api: A,
    pub(super) owner: Owner,
    pub(super) zones: ClusterZones,
    /// Whether dead addresses are left out of the answer: see `watch.rs`.
    watched: AtomicBool,
    /// Calls change different names at the same time. A health check changes a name alone.
    pub(super) changes: RwLock<()>,
}

impl<A: HostedZoneApi> HostedAdapter<A> {
    /// Sends nothing yet.
    pub fn new(api: A, owner: Owner, zones: ClusterZones) -> Self {
        Self {
            api,
            owner,
            zones,
            watched: AtomicBool::new(false),
            changes: RwLock::new(()),
        }
    }

    /// The addresses that one of our names has lost to its health check.
    fn left_out(&self, ours: &OwnedRecordSet) -> BTreeSet<Ipv4Addr> {
        let watched = self.watched.load(Ordering::Relaxed) && !ours.addresses.is_empty();
        if !watched || self.zones.check(&ours.name).is_none() {
            return BTreeSet::new();
        }
        let mut missing = made_with(&ours.pairs);
        missing.retain(|address| !ours.addresses.contains(address));
        missing
    }

    /// As the engine observes it: with the addresses that its health check has left out.
    pub(super) fn observed(&self, ours: &OwnedRecordSet) -> ProviderResource {
        let mut whole = ours.clone();
        whole.addresses.extend(self.left_out(ours));
        whole.observed()
    }

    async fn create(&self, wanted: &WantedRecordSet) -> CallResult {
        let WantedRecordSet { zone, name, .. } = wanted;
        let hosted = match self.zone(zone).await? {
            Some(hosted) => hosted,
            None => self.create_zone(zone).await?,
        };
        let mut found = self.look(hosted.clone(), zone, name).await?;
        if found.mark.is_none() {
            if found.has_others() {
                return Err(taken(name));
            }
            let claimed = match self.api.create(&hosted, &mark(wanted, A::TEXT_MAX)?).await {
                // Another program was faster, or an earlier attempt of this call.
                Err(error) if error.class == ErrorClass::Exists => false,
                made => made.map(|()| true)?,
            };
            found = self.look(hosted, zone, name).await?;
            let Some(mark) = &found.mark else {
                let text = format!("{name}: its new TXT record is not visible yet");
                return Err(ApiError::new(ErrorClass::Retryable, text));
            };
            if claimed && found.ours.is_some() && found.has_others() {
                // Somebody made records between the first look and our claim.
                self.remove(&found.zone, mark).await?;
                return Err(taken(name));
            }
        }
        match &found.ours {
            Some(ours) if ours.labels.id == wanted.labels.id => {
                // The last attempt may have ended before the addresses, or between two of them.
                let same_call = ours.labels.key == wanted.labels.key;
                let incomplete = same_call && self.observed(ours).fingerprint == 0;
                if ours.addresses.is_empty() || incomplete {
                    self.write(&found, wanted).await?;
                    return Ok(Reply::Exists(as_written(wanted).observed()));
                }
                Ok(Reply::Exists(self.observed(ours)))
            }
            Some(_) | None => Err(taken(name)),
        }
    }

    /// Creates a zone, if the manifest asks for it. It stays when its names are deleted: others may have
    /// records there by then.
    async fn create_zone(&self, zone: &Name) -> Result<HostedZone, ApiError> {
        if !self.zones.new.contains(zone) {
            return Err(missing_zone::<A>(zone));
        }
        match self.api.create_zone(&without_last_dot(zone)).await {
            // By the creation of another name.
            Err(error) if error.class == ErrorClass::Exists => {}
            made => made?,
        }
        self.zone(zone).await?.ok_or_else(|| {
            let text = format!("the new zone {zone} is not visible yet");
            ApiError::new(ErrorClass::Retryable, text)
        })
    }

    async fn update(&self, wanted: &WantedRecordSet) -> CallResult {
        let WantedRecordSet { zone, name, .. } = wanted;
        let found = match self.zone(zone).await? {
            Some(hosted) => Some(self.look(hosted, zone, name).await?),
            None => None,
        };
        let ours = found.as_ref().and_then(|found| found.ours.as_ref());
        let (Some(found), Some(ours)) = (&found, ours) else {
            let text = format!("{name} does not exist, or belongs to another owner");
            return Err(ApiError::new(ErrorClass::NotFound, text));
        };
        if ours.labels.id != wanted.labels.id {
            let text = format!("{name} already belongs to {}", ours.labels.id);
            return Err(ApiError::new(ErrorClass::Exists, text));
        }
        self.write(found, wanted).await?;
        Ok(Reply::Done)
    }

    /// Brings a name that is ours to what is wanted: the addresses first, so that the owner's record shows
    /// whether all was done.
    async fn write(&self, found: &FoundName, wanted: &WantedRecordSet) -> Result<(), ApiError> {
        self.require_access_to_checks(found.set("A")).await?;
        let left_out = found.ours.as_ref().map(|ours| self.left_out(ours));
        let ids = self.create_checks(wanted).await?;
        let left_out = left_out.filter(|_| ids.is_empty()).unwrap_or_default();
        let new = HostedRecordSet {
            ids,
            ..address_set(wanted, &left_out)
        };
        self.put(&found.zone, found.set("A"), &new).await?;
        self.delete_checks(&wanted.name, &new.ids).await?;
        if let Some(others) = found.set("AAAA") {
            self.remove(&found.zone, others).await?;
        }
        self.put(
            &found.zone,
            found.mark.as_ref(),
            &mark(wanted, A::TEXT_MAX)?,
        )
        .await
    }

    pub(super) async fn put(
        &self,
        zone: &HostedZone,
        old: Option<&HostedRecordSet>,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        let checks = |set: &HostedRecordSet| BTreeSet::from_iter(set.ids.clone());
        match old {
            Some(old) if same(old, new) && (!A::HAS_CHECKS || checks(old) == checks(new)) => Ok(()),
            Some(old) => self.api.replace(zone, old, new).await,
            None => self.api.create(zone, new).await,
        }
    }

    /// A missing record set counts as deleted.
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
            if let Some((ours, mark)) = found.ours.as_ref().zip(found.mark.as_ref()) {
                self.delete_checks(&ours.name, &[]).await?;
                self.remove(&found.zone, mark).await?;
            }
        }
        Ok(Reply::Done)
    }

    async fn answer(&self, call: &Call) -> CallResult {
        match call.verb {
            Verb::List => self.list().await.map(Reply::List),
            Verb::Await => {
                let found = self.find(&call.target, call.resource.as_deref()).await?;
                let ours = found.and_then(|found| found.ours);
                Ok(ours.map_or(Reply::Absent, |ours| Reply::Exists(self.observed(&ours))))
            }
            Verb::Create => {
                let wanted = wanted_any_record_set(call, &self.owner)?;
                let _shared = self.changes.read().await;
                self.create(&wanted).await
            }
            Verb::Update => {
                let wanted = wanted_any_record_set(call, &self.owner)?;
                let _shared = self.changes.read().await;
                self.update(&wanted).await
            }
            Verb::Delete => {
                let _shared = self.changes.read().await;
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

pub(super) fn taken(name: &Name) -> ApiError {
    let text = format!("{name} already exists and belongs to another owner");
    ApiError::new(ErrorClass::Exists, text)
}

/// A record set as the provider shows it from now on.
fn as_written(wanted: &WantedRecordSet) -> OwnedRecordSet {
    OwnedRecordSet {
        zone: wanted.zone.clone(),
        name: wanted.name.clone(),
        ttl_s: Some(wanted.ttl_s),
        addresses: wanted.addresses.clone(),
        pairs: owner_labels(wanted),
        labels: wanted.labels.clone(),
    }
}

impl<A: HostedZoneApi> ProviderAdapter for HostedAdapter<A> {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.answer(call))
    }

    fn preflight<'a>(&'a self, wanted: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(self.preflight_report(wanted))
    }

    fn watch(self: Arc<Self>, note: NoteHandler) -> BoxFuture<'static, ()> {
        self.watched.store(true, Ordering::Relaxed);
        Box::pin(async move { self.watch_addresses(&note).await })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            let all = self.all().await?.into_iter();
            let owners = all.filter_map(|found| Some(found.labels?.owner));
            Ok(owners.collect::<BTreeSet<_>>().into_iter().collect())
        })
    }
}
