//! DNS records at providers with an HTTP API: Route 53, Cloudflare, Google, Azure, Hetzner, DigitalOcean, Exoscale and
//! OCI.
//!
//! Each provider is one file that implements [`HostedZoneApi`] and defines a `HostedAccess`; [`HostedAdapter`] does the
//! rest. As in [`crate::rfc2136`], the TXT record `_quorate.www.example.com` identifies the owner of `www.example.com`.
//! No API changes both record sets atomically, so the TXT record is created first and deleted last. The records that an
//! interrupted call leaves behind are thus still recognized as ours, and the next call completes them.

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
    /// The provider's ID for the zone, or the zone's name if the provider assigns no ID.
    pub id: String,
    /// The zone's name, in lower case and without a trailing dot.
    pub name: String,
}

/// All records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostedRecordSet {
    /// The fully qualified name, in lower case and without a trailing dot.
    pub name: String,
    /// `A`, `TXT`, `CNAME`, ...
    pub kind: String,
    /// How long resolvers may cache the record set, in seconds.
    pub ttl_s: u32,
    /// One value for each record. A TXT value is the whole text, without quotes. If it has more than 255 characters, it
    /// is sent to the API in parts; see [`quoted`].
    pub values: Vec<String>,
    /// The IDs of the individual records in the same order, if the provider assigns any. For a provider with health
    /// checks, these are the IDs of the checks. For Azure, the only ID is the set's ETag.
    pub ids: Vec<String>,
}

/// A health check that a provider runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostedCheck {
    /// The provider's ID for the check.
    pub id: String,
    /// The unique, caller-chosen string with which the check was created, such as Route 53's `CallerReference`.
    pub reference: String,
}

/// The DNS API of one provider. Its errors are classified by [`quorate_vendor_http::http::ApiClient`].
pub trait HostedZoneApi: Send + Sync + 'static {
    /// The provider's name for messages, such as `Route 53`.
    const PROVIDER: &'static str;

    /// The maximum length of a TXT record's text.
    const TEXT_MAX: usize = 1_000;

    /// Returns the public zone with this name, if it exists.
    fn zone(&self, name: &str)
    -> impl Future<Output = Result<Option<HostedZone>, ApiError>> + Send;

    /// Returns all record sets of a zone. If `name` is given, the result may be limited to the sets with that name.
    fn record_sets(
        &self,
        zone: &HostedZone,
        name: Option<&str>,
    ) -> impl Future<Output = Result<Vec<HostedRecordSet>, ApiError>> + Send;

    /// Whether [`Self::create_zone`] is implemented.
    const CREATES_ZONES: bool = false;

    /// Creates a public zone. Fails with [`ErrorClass::Exists`] if the zone already exists.
    fn create_zone(&self, name: &str) -> impl Future<Output = Result<(), ApiError>> + Send {
        let text = format!("{name}: Quorate cannot create zones at {}", Self::PROVIDER);
        async move { Err(ApiError::new(ErrorClass::Invalid, text)) }
    }

    /// Returns the host names of the name servers that the provider assigns to a zone, in lower case and without a
    /// trailing dot.
    fn name_servers(
        &self,
        zone: &HostedZone,
    ) -> impl Future<Output = Result<Vec<String>, ApiError>> + Send {
        let name = zone.name.as_str();
        async move {
            let sets = self.record_sets(zone, Some(name)).await?.into_iter();
            let ns_sets = sets.filter(|set| set.kind == "NS" && set.name == name);
            let names = ns_sets.flat_map(|set| set.values);
            let normalize = |name: String| name.trim_end_matches('.').to_ascii_lowercase();
            Ok(names.map(normalize).collect())
        }
    }

    /// Creates a record set. Fails with [`ErrorClass::Exists`] if the provider reports that a set with this name and
    /// type already exists.
    fn create(
        &self,
        zone: &HostedZone,
        set: &HostedRecordSet,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Gives the record set `old`, as it was read, the TTL and values of `new`. A provider that changes individual
    /// records must add the new records first, so that the name always resolves.
    fn replace(
        &self,
        zone: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Whether the provider itself checks the addresses of records that refer to a health check.
    const HAS_CHECKS: bool = false;

    /// Returns all health checks of the account.
    fn health_checks(&self) -> impl Future<Output = Result<Vec<HostedCheck>, ApiError>> + Send {
        async { Ok(Vec::new()) }
    }

    /// Creates a health check, and returns its ID. The reference must never have been used for another check.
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

    /// Deletes a health check. Fails with [`ErrorClass::NotFound`] if it does not exist.
    fn delete_health_check(&self, id: &str) -> impl Future<Output = Result<(), ApiError>> + Send {
        let text = format!("{} has no health check {id}", Self::PROVIDER);
        async move { Err(ApiError::new(ErrorClass::NotFound, text)) }
    }

    /// Deletes a record set as it was read. Fails with [`ErrorClass::NotFound`] if it does not exist.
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

/// How to reach one provider's DNS API.
struct HostedAccess {
    /// Opens the DNS adapter, with an optional endpoint. `None` if the provider has no DNS adapter yet.
    open: Option<OpenDns>,
    /// The environment variables that may hold the address of the DNS API. The first one that is set is used.
    endpoint_vars: &'static [&'static str],
}

impl HostedAccess {
    /// For a provider without a DNS adapter.
    const NONE: Self = Self {
        open: None,
        endpoint_vars: &[],
    };
}

/// Wraps a provider's DNS API in an adapter, for use in its `HostedAccess`.
fn hosted_adapter<A: HostedZoneApi>(
    api: A,
    instance: &ProviderInstance,
    zones: ClusterZones,
) -> Arc<dyn ProviderAdapter> {
    Arc::new(HostedAdapter::new(api, instance.owner.clone(), zones))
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
/// If the provider's type has no adapter, its credentials are missing, or an endpoint is not a URL.
pub fn open(
    instance: ProviderInstance,
    user: &UserEnvironment,
    zones: ClusterZones,
    open_machines: impl FnOnce(ProviderInstance) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem>,
) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem> {
    let kind = instance.provider.kind;
    let access = access(kind);
    // An account that is used only for machines needs no DNS permissions.
    let needs_dns = zones.all().next().is_some() || !kind.has_machines();
    let dns = match access.open.filter(|_| needs_dns) {
        Some(open) => {
            let given = instance.provider.endpoint.clone();
            let endpoint = given.or_else(|| user.first_var(access.endpoint_vars));
            Some(open(&instance, endpoint, zones)?)
        }
        None => None,
    };
    match dns {
        Some(dns) if !kind.has_machines() => Ok(dns),
        dns => {
            let machines = open_machines(instance)?;
            let adapter: Arc<dyn ProviderAdapter> = match dns {
                Some(dns) => Arc::new(MachinesAndDns::new(machines, dns)),
                None => machines,
            };
            Ok(adapter)
        }
    }
}
