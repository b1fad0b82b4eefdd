//! Names at providers with an HTTP API: Route 53, Cloudflare, Google, Azure, Hetzner, DigitalOcean,
//! Exoscale and OCI.
//!
//! A provider is one file that implements [`HostedZoneApi`] and has a `HostedAccess`; [`HostedAdapter`]
//! does the rest. As in [`crate::rfc2136`], the TXT record `_quorate.www.example.com` names the owner of
//! `www.example.com`. No API changes both at once, so the TXT record is made first and deleted last: what
//! an interrupted call leaves is still known as ours, and the next call completes it.

mod adapter;
mod aws;
mod azure;
mod cloudflare;
mod delegation;
mod digitalocean;
mod exoscale;
mod found;
mod google;
mod hetzner;
mod machines_and_dns;
mod oci;
mod preflight;
mod provider_checks;
mod search;
mod single_records;
mod text;
mod watch;
mod zones;

pub use adapter::HostedAdapter;
pub use aws::Route53;
pub use azure::AzureDns;
pub use cloudflare::CloudflareDns;
pub use delegation::system_resolver;
pub use digitalocean::DigitalOceanDns;
pub use exoscale::ExoscaleDns;
pub use google::CloudDns;
pub use hetzner::HetznerDns;
pub use machines_and_dns::MachinesAndDns;
pub use oci::OciDns;
pub use preflight::name_problem;
pub use text::{quoted, unquoted};
pub use zones::ClusterZones;

use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_name_server::check::CheckTarget;
use quorate_vendor_http::UserEnvironment;
use std::sync::Arc;

/// A zone at a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostedZone {
    /// The provider's id of it; its name, if it has no other.
    pub id: String,
    /// Its name, in lower case and without a last dot.
    pub name: String,
}

/// All records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostedRecordSet {
    /// The whole name, in lower case and without a last dot.
    pub name: String,
    /// `A`, `TXT`, `CNAME`, ...
    pub kind: String,
    /// Seconds for which resolvers may cache it.
    pub ttl_s: u32,
    /// One value for each record. That of a TXT record is its whole text, without quotes; it may have
    /// more than 255 characters, which the API then gets in parts: see [`quoted`].
    pub values: Vec<String>,
    /// The ids of the single records, in the same order, where the provider has any. At a provider with health
    /// checks: the ids of these.
    pub ids: Vec<String>,
}

/// A health check that a provider makes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostedCheck {
    /// The provider's id of it.
    pub id: String,
    /// The text that it was created with.
    pub reference: String,
}

/// The API of one provider. Its errors have the class that [`quorate_vendor_http::http::ApiClient`] gives
/// them.
pub trait HostedZoneApi: Send + Sync + 'static {
    /// For messages: `Route 53`.
    const PROVIDER: &'static str;

    /// The longest text of a TXT record.
    const TEXT_MAX: usize = 1_000;

    /// The public zone with this name, or none.
    fn zone(&self, name: &str)
    -> impl Future<Output = Result<Option<HostedZone>, ApiError>> + Send;

    /// All record sets of a zone; with a `name`, at least those of this name.
    fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> impl Future<Output = Result<Vec<HostedRecordSet>, ApiError>> + Send;

    /// Whether [`Self::create_zone`] is there.
    const CREATES_ZONES: bool = false;

    /// Creates a public zone. If there is one: class exists.
    fn create_zone(&self, name: &str) -> impl Future<Output = Result<(), ApiError>> + Send {
        let text = format!("{name}: Quorate cannot create zones at {}", Self::PROVIDER);
        async move { Err(ApiError::new(ErrorClass::Invalid, text)) }
    }

    /// The names of the name servers that the provider gives to a zone, in lower case and without a last
    /// dot.
    fn name_servers(
        &self,
        zone: &HostedZone,
    ) -> impl Future<Output = Result<Vec<String>, ApiError>> + Send {
        let name = zone.name.as_str();
        async move {
            let sets = self.record_sets(zone, Some(name)).await?.into_iter();
            let own = sets.filter(|set| set.kind == "NS" && set.name == name);
            let names = own.flat_map(|set| set.values);
            let plain = |name: String| name.trim_end_matches('.').to_ascii_lowercase();
            Ok(names.map(plain).collect())
        }
    }

    /// Creates a record set. If there is one of this name and type: class exists, where the provider
    /// tells it.
    fn create(
        &self,
        zone: &HostedZone,
        set: &HostedRecordSet,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Gives a record set, `old` as it was read, the TTL and values of `new`. If the provider changes
    /// single records: new ones first, so that the name always has an answer.
    fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Whether the provider checks addresses itself, if their records name a health check.
    const HAS_CHECKS: bool = false;

    /// All health checks of the account.
    fn health_checks(&self) -> impl Future<Output = Result<Vec<HostedCheck>, ApiError>> + Send {
        async { Ok(Vec::new()) }
    }

    /// Creates a health check with a reference that no other one ever had, and returns its id.
    fn create_health_check(
        &self,
        _reference: &str,
        target: &CheckTarget,
    ) -> impl Future<Output = Result<String, ApiError>> + Send {
        let text = format!(
            "{target}: Quorate cannot create health checks at {}",
            Self::PROVIDER
        );
        async move { Err(ApiError::new(ErrorClass::Invalid, text)) }
    }

    /// Deletes a health check. A missing one is an error of class not found.
    fn delete_health_check(&self, id: &str) -> impl Future<Output = Result<(), ApiError>> + Send {
        let text = format!("{} has no health check {id}", Self::PROVIDER);
        async move { Err(ApiError::new(ErrorClass::NotFound, text)) }
    }

    /// Deletes a record set, as it was read. A missing one is an error of class not found.
    fn delete(
        &self,
        zone: &HostedZone,
        set: &HostedRecordSet,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;
}

type OpenDns = fn(
    &ProviderInstance,
    Option<String>,
    ClusterZones,
) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem>;

/// How names at one provider are reached.
struct HostedAccess {
    /// Opens the adapter for names, with an endpoint if one is given; none if there is no adapter yet.
    open: Option<OpenDns>,
    /// Environment variables with the address of the API for names. The first one that is set counts.
    endpoint: &'static [&'static str],
}

impl HostedAccess {
    /// For a provider without an adapter for names.
    const NONE: Self = Self {
        open: None,
        endpoint: &[],
    };
}

/// The adapter for the names of a provider, for its `HostedAccess`.
fn hosted_adapter<A: HostedZoneApi>(
    api: A,
    site: &ProviderInstance,
    zones: ClusterZones,
) -> Arc<dyn ProviderAdapter> {
    Arc::new(HostedAdapter::new(api, site.owner.clone(), zones))
}

fn access(kind: ProviderKind) -> HostedAccess {
    match kind {
        ProviderKind::Aws => aws::ACCESS,
        ProviderKind::Azure => azure::ACCESS,
        ProviderKind::Cloudflare => cloudflare::ACCESS,
        ProviderKind::Digitalocean => digitalocean::ACCESS,
        ProviderKind::Gcp => google::ACCESS,
        ProviderKind::Hetzner => hetzner::ACCESS,
        ProviderKind::Exoscale => exoscale::ACCESS,
        ProviderKind::Oci => oci::ACCESS,
        ProviderKind::Openstack
        | ProviderKind::Libvirt
        | ProviderKind::Static
        | ProviderKind::Ovh
        | ProviderKind::Cloudrift
        | ProviderKind::Verda
        | ProviderKind::Rfc2136
        | ProviderKind::Builtin => HostedAccess::NONE,
    }
}

/// Whether this module manages the DNS records at providers of this type.
#[must_use]
pub fn is_supported(kind: ProviderKind) -> bool {
    access(kind).open.is_some()
}

/// Opens the adapter of a provider for machines, DNS records or both. `open_machines` opens the part for
/// machines, and refuses a type that has no adapter.
///
/// # Errors
/// The provider's type has no adapter, its credentials are missing, or an endpoint is not a URL.
pub fn open(
    site: ProviderInstance,
    user: &UserEnvironment,
    zones: ClusterZones,
    open_machines: impl FnOnce(ProviderInstance) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem>,
) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem> {
    let kind = site.provider.kind;
    let access = access(kind);
    // An account for machines alone needs no permission for names.
    let wanted = zones.all().next().is_some() || !kind.has_machines();
    let names = match access.open.filter(|_| wanted) {
        Some(open) => {
            let given = site.provider.endpoint.clone();
            let endpoint = given.or_else(|| user.first(access.endpoint));
            Some(open(&site, endpoint, zones)?)
        }
        None => None,
    };
    match names {
        Some(names) if !kind.has_machines() => Ok(names),
        names => {
            let machines = open_machines(site)?;
            let adapter: Arc<dyn ProviderAdapter> = match names {
                Some(names) => Arc::new(MachinesAndDns::new(machines, names)),
                None => machines,
            };
            Ok(adapter)
        }
    }
}
