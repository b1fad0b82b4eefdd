//! Record sets in Quorate's own name servers: a provider that edits their configuration files.
//!
//! Each name server reads one file, `zones.json`, in a local directory or in one that is reached by
//! ssh. Our records in it carry labels; everything else, including other clusters' records, is
//! kept. The file is replaced as a whole and under a lock, so name servers and other clusters never
//! read half of it.
//!
//! Several name servers get the same records. One that does not answer delays no other: the next
//! observation after its return finds what it missed, and the next plan repairs it.
//!
//! Does not know which program serves the files.

mod apex;
mod editor;
mod health_checks;
mod local;
mod remote;
mod servers;
mod store;

pub use health_checks::{checks_at, health_checks};

use crate::adapter::{unsupported_verb, wanted_record_set};
use apex::ApexRecords;
use editor::{RecordEditor, find_zone};
use quorate_adapter_contract::{
    BoxFuture, Owner, PreflightProblem, PreflightReport, ProviderAdapter, ProviderInstance,
};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::resource::{Resource, ResourceId};
use quorate_name_server::check::HealthCheck;
use servers::ZoneStores;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use store::{EndpointError, ZoneStore};

/// A provider for the files of one or several name servers.
#[derive(Debug)]
pub struct Builtin {
    servers: ZoneStores,
    ours: Arc<RecordEditor>,
}

impl Builtin {
    /// For one directory (`endpoint`) or those of several name servers (`nameServers`). `checks`:
    /// the health check of each name; see [`health_checks`].
    ///
    /// # Errors
    /// No directory is configured, or an invalid one.
    pub fn new(
        site: ProviderInstance,
        probes: BTreeMap<String, HealthCheck>,
    ) -> Result<Self, PreflightProblem> {
        let provider = &site.provider;
        let several = provider.name_servers.iter().map(|server| &server.endpoint);
        let all: Vec<_> = provider.endpoint.iter().chain(several).collect();
        let stores = match all[..] {
            [] => Err(EndpointError::Missing),
            _ => all.iter().map(|it| ZoneStore::new(it)).collect(),
        };
        let stores = stores.map_err(|why| PreflightProblem {
            what: format!("provider {}: {why}", provider.name),
            fix: "specify the directory that the name servers read: `endpoint: /etc/quorate/dns`, \
                 or `ssh://root@ns1.example.com/etc/quorate/dns`"
                .to_owned(),
        })?;
        Ok(Self {
            servers: ZoneStores::new(stores),
            ours: Arc::new(RecordEditor {
                apex: ApexRecords::new(&provider.name_servers),
                owner: site.owner,
                probes,
            }),
        })
    }

    /// All our record sets. One that differs between name servers gets the fingerprint 0, so that
    /// the next plan repairs it.
    async fn seen(&self) -> Result<BTreeMap<ResourceId, ProviderResource>, ApiError> {
        let ours = Arc::clone(&self.ours);
        let all = move |store: &ZoneStore| Ok(ours.owned(&store.read()?));
        let results = self.servers.each(all).await?;
        let ids: BTreeSet<&ResourceId> = results.answers.iter().flat_map(BTreeMap::keys).collect();
        let merged = ids.into_iter().filter_map(|id| {
            let mut records = results.answers.iter().map(|answer| answer.get(id));
            let first = results.answers.iter().find_map(|answer| answer.get(id))?;
            let mut seen = first.seen.clone();
            if !results.errors.is_empty() || records.any(|record| record != Some(first)) {
                seen.fingerprint = 0;
            }
            Some((id.clone(), seen))
        });
        Ok(merged.collect())
    }

    /// Writes a record set at every name server.
    async fn put(&self, call: &Call) -> CallResult {
        let wanted = wanted_record_set(call, &self.ours.owner)?;
        let mut files = self.servers.each(ZoneStore::read).await?.answers;
        let mut there = files.iter().map(|file| self.ours.owned(file));
        if call.verb == Verb::Update && !there.any(|all| all.contains_key(&call.target)) {
            let text = format!(
                "{} does not exist, or belongs to another owner",
                wanted.name
            );
            return Err(ApiError::new(ErrorClass::NotFound, text));
        }
        // A name server without the zone gets all of it, including other clusters' records.
        let like = files.iter().find_map(|file| find_zone(file, &wanted.zone));
        let like = like.cloned();
        let mut made = None;
        // A name that is taken at one name server is written at none.
        for file in &mut files {
            made = Some(self.ours.put(file, &wanted, like.as_ref())?);
        }
        let ours = Arc::clone(&self.ours);
        let write = move |store: &ZoneStore| {
            store.change(|file| ours.put(file, &wanted, like.as_ref()).map(drop))
        };
        self.servers.each(write).await?.into_result()?;
        Ok(match made {
            Some(seen) if call.verb == Verb::Create => Reply::Exists(seen),
            Some(_) | None => Reply::Done,
        })
    }

    async fn delete(&self, id: &ResourceId) -> CallResult {
        let (ours, id) = (Arc::clone(&self.ours), id.clone());
        let take_out = move |store: &ZoneStore| {
            store.change(|file| {
                ours.remove(file, &id, None);
                Ok(())
            })
        };
        self.servers.each(take_out).await?.into_result()?;
        Ok(Reply::Done)
    }

    async fn answer(&self, call: &Call) -> CallResult {
        match call.verb {
            Verb::List => Ok(Reply::List(self.seen().await?.into_values().collect())),
            Verb::Await => {
                let found = self.seen().await?.remove(&call.target);
                Ok(found.map_or(Reply::Absent, Reply::Exists))
            }
            Verb::Create | Verb::Update => self.put(call).await,
            Verb::Delete => self.delete(&call.target).await,
            verb => Err(unsupported_verb(verb)),
        }
    }

    async fn preflight_problems(
        &self,
        wanted: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let (ours, wanted) = (Arc::clone(&self.ours), wanted.to_vec());
        let check = move |store: &ZoneStore| {
            store.check_writable()?;
            match store.read() {
                Err(error) if error.class == ErrorClass::Invalid => Ok(vec![PreflightProblem {
                    what: error.detail,
                    fix: "correct that file".to_owned(),
                }]),
                file => Ok(ours.conflicts(&file?, &wanted, &store.to_string())),
            }
        };
        let results = self.servers.each(check).await?;
        let errors = results.errors.iter().map(unusable_directory);
        Ok(results
            .answers
            .into_iter()
            .flatten()
            .chain(errors)
            .collect())
    }
}

fn unusable_directory(error: &ApiError) -> PreflightProblem {
    PreflightProblem {
        what: error.to_string(),
        fix: "check that the directory exists and that you have write permission for it".to_owned(),
    }
}

impl ProviderAdapter for Builtin {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.answer(call))
    }

    fn preflight<'a>(&'a self, wanted: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            let found = self.preflight_problems(wanted).await;
            let mut problems = found.unwrap_or_else(|error| vec![unusable_directory(&error)]);
            problems.extend(self.ours.invalid_names(wanted));
            problems.into()
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async {
            let owners = |store: &ZoneStore| Ok(editor::owners(&store.read()?));
            let results = self.servers.each(owners).await?;
            let all: BTreeSet<_> = results.answers.into_iter().flatten().collect();
            Ok(all.into_iter().collect())
        })
    }
}
