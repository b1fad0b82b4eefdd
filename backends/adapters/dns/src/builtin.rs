//! Record sets in Quorate's own name servers: a provider that edits their configuration files.
//!
//! Each name server reads one file, `zones.json`, in a directory that is local or reached over SSH. This cluster's
//! records in the file carry ownership labels. Everything else, including other clusters' records, is preserved. The
//! file is replaced as a whole and under a lock, so name servers and other clusters never read a partial file.
//!
//! All name servers get the same records. An unreachable server does not delay the others. Once that server is back,
//! the next observation finds the changes that it missed, and the next plan repairs them.
//!
//! This module does not know which program serves the files.

mod apex;
mod editor;
mod health_checks;
mod local;
mod remote;
mod servers;
mod store;

pub use health_checks::{checks_at, health_checks};

use crate::adapter::{desired_record_set, unsupported_verb};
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

/// The adapter that edits the files of one or more name servers.
#[derive(Debug)]
pub struct Builtin {
    servers: ZoneStores,
    editor: Arc<RecordEditor>,
}

impl Builtin {
    /// Creates an adapter for one directory (`endpoint`) or for the directories of several name servers
    /// (`nameServers`). `checks` has the health check of each host name; see [`health_checks`].
    ///
    /// # Errors
    /// If no directory is configured, or a directory is invalid.
    pub fn new(
        instance: ProviderInstance,
        checks: BTreeMap<String, HealthCheck>,
    ) -> Result<Self, PreflightProblem> {
        let provider = &instance.provider;
        let server_endpoints = provider.name_servers.iter().map(|server| &server.endpoint);
        let endpoints: Vec<_> = provider.endpoint.iter().chain(server_endpoints).collect();
        let stores = match endpoints[..] {
            [] => Err(EndpointError::Missing),
            _ => endpoints.iter().map(|it| ZoneStore::new(it)).collect(),
        };
        let stores = stores.map_err(|why| PreflightProblem {
            what: format!("provider {}: {why}", provider.name),
            fix: "specify the directory that the name servers read: `endpoint: /etc/quorate/dns`, \
                 or `ssh://root@ns1.example.com/etc/quorate/dns`"
                .to_owned(),
        })?;
        Ok(Self {
            servers: ZoneStores::new(stores),
            editor: Arc::new(RecordEditor {
                apex: ApexRecords::new(&provider.name_servers),
                owner: instance.owner,
                checks,
            }),
        })
    }

    /// Returns all our record sets. A record set that differs between name servers gets the fingerprint 0, so that the
    /// next plan repairs it.
    async fn observe(&self) -> Result<BTreeMap<ResourceId, ProviderResource>, ApiError> {
        let editor = Arc::clone(&self.editor);
        let read_owned = move |store: &ZoneStore| Ok(editor.owned(&store.read()?));
        let results = self.servers.run_on_all(read_owned).await?;
        let ids: BTreeSet<&ResourceId> =
            results.responses.iter().flat_map(BTreeMap::keys).collect();
        let merged = ids.into_iter().filter_map(|id| {
            let mut records = results.responses.iter().map(|response| response.get(id));
            let first = results
                .responses
                .iter()
                .find_map(|response| response.get(id))?;
            let mut observed = first.observed.clone();
            if !results.errors.is_empty() || records.any(|record| record != Some(first)) {
                observed.fingerprint = 0;
            }
            Some((id.clone(), observed))
        });
        Ok(merged.collect())
    }

    /// Writes a record set to every name server.
    async fn put(&self, call: &Call) -> CallResult {
        let desired = desired_record_set(call, &self.editor.owner)?;
        let mut files = self.servers.run_on_all(ZoneStore::read).await?.responses;
        let mut existing = files.iter().map(|file| self.editor.owned(file));
        if call.verb == Verb::Update && !existing.any(|owned| owned.contains_key(&call.target)) {
            let text = format!(
                "{} does not exist, or belongs to another owner",
                desired.name
            );
            return Err(ApiError::new(ErrorClass::NotFound, text));
        }
        // A name server that does not have the zone gets a full copy, including other clusters' records.
        let template = files.iter().find_map(|file| find_zone(file, &desired.zone));
        let template = template.cloned();
        let mut written = None;
        // Try the change on every file first: if the name is taken at any name server, nothing is written.
        for file in &mut files {
            written = Some(self.editor.put(file, &desired, template.as_ref())?);
        }
        let editor = Arc::clone(&self.editor);
        let write = move |store: &ZoneStore| {
            store.change(|file| editor.put(file, &desired, template.as_ref()).map(drop))
        };
        self.servers.run_on_all(write).await?.into_result()?;
        Ok(match written {
            Some(created) if call.verb == Verb::Create => Reply::Exists(created),
            Some(_) | None => Reply::Done,
        })
    }

    async fn delete(&self, id: &ResourceId) -> CallResult {
        let (editor, id) = (Arc::clone(&self.editor), id.clone());
        let remove = move |store: &ZoneStore| {
            store.change(|file| {
                editor.remove(file, &id, None);
                Ok(())
            })
        };
        self.servers.run_on_all(remove).await?.into_result()?;
        Ok(Reply::Done)
    }

    async fn execute(&self, call: &Call) -> CallResult {
        match call.verb {
            Verb::List => Ok(Reply::List(self.observe().await?.into_values().collect())),
            Verb::Await => {
                let found = self.observe().await?.remove(&call.target);
                Ok(found.map_or(Reply::Absent, Reply::Exists))
            }
            Verb::Create | Verb::Update => self.put(call).await,
            Verb::Delete => self.delete(&call.target).await,
            verb => Err(unsupported_verb(verb)),
        }
    }

    async fn preflight_problems(
        &self,
        desired: &[Arc<Resource>],
    ) -> Result<Vec<PreflightProblem>, ApiError> {
        let (editor, desired) = (Arc::clone(&self.editor), desired.to_vec());
        let check = move |store: &ZoneStore| {
            store.check_writable()?;
            match store.read() {
                Err(error) if error.class == ErrorClass::Invalid => Ok(vec![PreflightProblem {
                    what: error.detail,
                    fix: "correct that file".to_owned(),
                }]),
                file => Ok(editor.conflicts(&file?, &desired, &store.to_string())),
            }
        };
        let results = self.servers.run_on_all(check).await?;
        let errors = results.errors.iter().map(unusable_directory);
        Ok(results
            .responses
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
        Box::pin(self.execute(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            let found = self.preflight_problems(desired).await;
            let mut problems = found.unwrap_or_else(|error| vec![unusable_directory(&error)]);
            problems.extend(self.editor.invalid_names(desired));
            problems.into()
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async {
            let owners = |store: &ZoneStore| Ok(editor::owners(&store.read()?));
            let results = self.servers.run_on_all(owners).await?;
            let all: BTreeSet<_> = results.responses.into_iter().flatten().collect();
            Ok(all.into_iter().collect())
        })
    }
}
