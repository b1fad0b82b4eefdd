//! Record sets in other name servers, by dynamic updates (RFC 2136) with TSIG (RFC 8945).
//!
//! The TXT record `_quorate.www.example.com` identifies the owner of `www.example.com`. One message changes both names.
//! The server applies the message atomically, and only if the TXT record has not changed since it was read. The same
//! message updates `_quorate-index.example.com`, a TXT record set that lists all names, so that the server does not
//! have to allow zone transfers.
//!
//! This module does not know which software the server runs, and neither waits nor retries.

mod connection;
mod key;
mod preflight;
mod records;
mod update;

pub use key::{TsigKey, TsigKeyError};

use crate::adapter::{DesiredRecordSet, desired_record_set, owner_record_name, unsupported_verb};
use connection::UpdateConnection;
use hickory_proto::op::ResponseCode;
use hickory_proto::rr::{Name, RData, RecordType};
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_adapter_contract::{
    BoxFuture, Owner, PreflightProblem, PreflightReport, ProviderAdapter, ProviderInstance,
};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::Resource;
use quorate_name_server::config::parse_fqdn;
use records::NameOwnership;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use update::parse_owner_record;

/// The time limit for one exchange. Name servers respond within milliseconds.
const TIMEOUT: Duration = Duration::from_secs(10);

const PORT: u16 = 53;

/// The adapter for a name server that accepts dynamic updates.
#[derive(Debug, Clone)]
pub struct Rfc2136 {
    server: String,
    key: Option<TsigKey>,
    zones: Vec<Name>,
    /// The zones of earlier manifests, which may still contain our records.
    former_zones: Vec<Name>,
    owner: Owner,
    timeout: Duration,
}

impl Rfc2136 {
    /// Creates an adapter for the name server in `endpoint` (`HOST` or `HOST:PORT`). The secret is a key in the form of
    /// dig's `-y`, `hmac-sha256:NAME:SECRET`; without it, updates are not signed. `zones` are the zones of the
    /// manifest's records.
    ///
    /// # Errors
    /// If no server is configured, or the key or a zone is invalid.
    pub fn new(instance: ProviderInstance, zones: &[String]) -> Result<Self, PreflightProblem> {
        let name = &instance.provider.name;
        let server = instance
            .provider
            .endpoint
            .clone()
            .filter(|server| !server.trim().is_empty());
        let Some(server) = server else {
            return Err(PreflightProblem {
                what: format!("provider {name} has no name server for its updates"),
                fix: "add `endpoint: ns1.example.com` or `endpoint: 192.0.2.1:53`".to_owned(),
            });
        };
        let key = instance
            .secret
            .as_ref()
            .map(|secret| TsigKey::parse(secret.reveal()));
        let key = key.transpose().map_err(|error| PreflightProblem {
            what: format!("provider {name}: {error}"),
            fix: "write the key in the form of dig's -y: `hmac-sha256:NAME:SECRET`".to_owned(),
        })?;
        let parse_zone = |zone: &String| {
            parse_fqdn(zone).ok_or_else(|| PreflightProblem {
                what: format!("provider {name}: `{zone}` is not a valid zone name"),
                fix: "write it like `example.com`".to_owned(),
            })
        };
        Ok(Self {
            server: with_port(server.trim()),
            key,
            zones: zones.iter().map(parse_zone).collect::<Result<_, _>>()?,
            former_zones: Vec::new(),
            owner: instance.owner,
            timeout: TIMEOUT,
        })
    }

    /// Also searches the zones of earlier manifests, so that their records can be deleted. Such a zone may no longer
    /// exist on the server.
    #[must_use]
    pub fn with_former_zones(mut self, zones: &[String]) -> Self {
        let zones = zones.iter().filter_map(|zone| parse_fqdn(zone));
        self.former_zones = zones.filter(|zone| !self.zones.contains(zone)).collect();
        self
    }

    async fn connect(&self) -> Result<UpdateConnection, ApiError> {
        UpdateConnection::open(&self.server, self.key.clone(), self.timeout).await
    }

    async fn list(&self) -> CallResult {
        let owned = self.all_owned().await?;
        Ok(Reply::List(
            owned.iter().map(|(owned, _)| owned.observed()).collect(),
        ))
    }

    async fn describe(&self, call: &Call) -> CallResult {
        let found = self.find(&call.target, call.resource.as_deref()).await?;
        Ok(found.map_or(Reply::Absent, |(found, _)| Reply::Exists(found.observed())))
    }

    async fn create(&self, desired: &DesiredRecordSet) -> CallResult {
        let mut conn = self.connect().await?;
        let code = conn.update(update::create(desired)?).await?;
        let ownership = self
            .ownership(&mut conn, &desired.zone, &desired.name)
            .await?;
        match (code, ownership) {
            (_, NameOwnership::Ours(found, _)) if found.labels.id == desired.labels.id => {
                Ok(Reply::Exists(found.observed()))
            }
            (ResponseCode::NoError, _) => {
                let text = format!("{} was created, and has been removed since", desired.name);
                Err(ApiError::new(ErrorClass::Retryable, text))
            }
            (_, NameOwnership::Ours(..) | NameOwnership::Theirs | NameOwnership::Unowned) => {
                let text = format!(
                    "{} already exists and belongs to another owner",
                    desired.name
                );
                Err(ApiError::new(ErrorClass::Exists, text))
            }
        }
    }

    async fn replace(&self, desired: &DesiredRecordSet) -> CallResult {
        let mut conn = self.connect().await?;
        let ownership = self
            .ownership(&mut conn, &desired.zone, &desired.name)
            .await?;
        let NameOwnership::Ours(found, owner_txt) = ownership else {
            let text = format!(
                "{} does not exist, or belongs to another owner",
                desired.name
            );
            return Err(ApiError::new(ErrorClass::NotFound, text));
        };
        if found.labels.id != desired.labels.id {
            let text = format!("{} already belongs to {}", desired.name, found.labels.id);
            return Err(ApiError::new(ErrorClass::Exists, text));
        }
        update_result(
            conn.update(update::replace(desired, &owner_txt)?).await?,
            &desired.name,
        )
    }

    async fn delete(&self, call: &Call) -> CallResult {
        let found = self.find(&call.target, call.resource.as_deref()).await?;
        let Some((found, owner_txt)) = found else {
            return Ok(Reply::Done);
        };
        let mut conn = self.connect().await?;
        update_result(
            conn.update(update::delete(&found, &owner_txt)?).await?,
            &found.name,
        )
    }

    async fn execute(&self, call: &Call) -> CallResult {
        match call.verb {
            Verb::List => self.list().await,
            Verb::Await => self.describe(call).await,
            Verb::Create => self.create(&desired_record_set(call, &self.owner)?).await,
            Verb::Update => self.replace(&desired_record_set(call, &self.owner)?).await,
            Verb::Delete => self.delete(call).await,
            verb => Err(unsupported_verb(verb)),
        }
    }
}

/// Converts the response code of an update that required the records to be unchanged since they were read.
fn update_result(code: ResponseCode, name: &Name) -> CallResult {
    match code {
        ResponseCode::NoError => Ok(Reply::Done),
        // Another program changed the records in the meantime. The next observation will show the result.
        _ => Err(ApiError::new(
            ErrorClass::Retryable,
            format!("{name} was changed concurrently by another program ({code})"),
        )),
    }
}

/// Queries a resolver (`HOST` or `HOST:PORT`) for the name servers of a zone.
pub(crate) async fn name_servers(resolver: &str, zone: &Name) -> Result<Vec<Name>, ApiError> {
    let mut conn = UpdateConnection::open(&with_port(resolver), None, TIMEOUT).await?;
    let records = conn.read(zone, RecordType::NS).await?.into_iter();
    let names = records.filter_map(|record| match record.data {
        RData::NS(server) => Some(server.0.to_lowercase()),
        _ => None,
    });
    Ok(names.collect())
}

fn with_port(server: &str) -> String {
    let bare_v6 = server.parse::<std::net::Ipv6Addr>().is_ok();
    let has_port = server
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    match (bare_v6, has_port) {
        (true, _) => format!("[{server}]:{PORT}"),
        (false, true) => server.to_owned(),
        (false, false) => format!("{server}:{PORT}"),
    }
}

impl ProviderAdapter for Rfc2136 {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.execute(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            let problem = |error: ApiError| PreflightProblem {
                what: format!("{}: {error}", self.server),
                fix: "check that the server is reachable and that the key may update the zone"
                    .to_owned(),
            };
            match self.preflight_problems(desired).await {
                Ok(problems) => problems.into(),
                Err(error) => vec![problem(error)].into(),
            }
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            let mut conn = self.connect().await?;
            let mut owners = BTreeSet::new();
            for zone in &self.zones {
                for name in Self::index(&mut conn, zone).await? {
                    let owner_txts = conn
                        .read(&owner_record_name(&name)?, RecordType::TXT)
                        .await?;
                    let labels = owner_txts
                        .iter()
                        .filter_map(|owner_txt| parse_owner_record(&owner_txt.data));
                    let labels = labels.filter_map(|pairs| OwnershipLabels::from_map(&pairs));
                    owners.extend(labels.map(|labels| labels.owner));
                }
            }
            Ok(owners.into_iter().collect())
        })
    }
}

#[cfg(test)]
mod tests;
