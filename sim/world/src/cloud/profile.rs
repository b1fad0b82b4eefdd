//! The behaviour of each provider's API as constants: times, limits, idempotency, consistency.
//!
//! A constant without a source in its comment is an estimate, to be replaced by a measurement.
//! Prices, regions and machine types are in the engine's catalogue, not here.

use super::limit::{CountedRequests, RequestLimit};
use quorate_manifest::manifest::{Provider, ProviderKind};
use quorate_manifest::time::Span;
use quorate_model::random::SeededRng;

/// What a provider does when the same resource is created again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Idempotency {
    /// The request carries a token. The same token returns the same resource, even after its deletion.
    Token,
    /// Like [`Self::Token`], but a new token with a name that is taken causes a conflict.
    TokenAndName,
    /// Names are unique: `409`.
    Name,
    /// The request is a PUT to the resource's own URL.
    Put,
    /// The provider creates a second resource.
    None,
}

/// A duration with a lognormal distribution.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LognormalTime {
    /// Median, milliseconds.
    pub median_ms: u64,
    /// Shape: standard deviation of the natural logarithm.
    pub sigma: f64,
}

impl LognormalTime {
    const fn new(median_ms: u64, sigma: f64) -> Self {
        Self { median_ms, sigma }
    }

    /// Draws a duration of at least one millisecond.
    pub fn draw(self, stream: &mut SeededRng) -> Span {
        let drawn = stream.lognormal(Span::from_ms(self.median_ms), self.sigma);
        drawn.max(Span::from_ms(1))
    }
}

/// The behaviour of one provider's API.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ProviderProfile {
    /// The latency from a request to its response.
    pub request: LognormalTime,
    /// The idempotency rule for networks, firewalls and machines.
    pub idempotency: Idempotency,
    /// The idempotency rule for record sets.
    pub record_idempotency: Idempotency,
    /// The request limits. A request must pass every limit that counts it.
    pub limits: &'static [RequestLimit],
    /// After an exceeded limit, requests are refused for at least this time.
    pub penalty: Span,
    /// The number of resources in one response. A longer list costs several requests.
    pub page_size: u32,
    /// Reads may lag behind writes by up to this time.
    pub lag: Span,
    /// From the accepted creation of a machine until it runs.
    pub build: LognormalTime,
    /// From the time that a machine runs until ssh responds.
    pub boot: LognormalTime,
    /// From an accepted deletion of a machine until it is gone.
    pub delete: LognormalTime,
    /// From an accepted change of records until the name servers serve it.
    pub publish: LognormalTime,
    /// Whether machines need a private network, which must exist first.
    pub requires_network: bool,
    /// The prefix of the ids that the provider assigns to resources.
    pub prefix: &'static str,
    /// The notice period before the provider reclaims a spot machine.
    pub notice: Span,
}

const fn limit(counted: CountedRequests, burst: u32, interval_ms: u64) -> RequestLimit {
    RequestLimit {
        counted,
        burst,
        interval: Span::from_ms(interval_ms),
    }
}

/// The default profile, for a cloud that publishes no timings or limits.
const CLOUD: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(250, 0.4),
    idempotency: Idempotency::Name,
    record_idempotency: Idempotency::Name,
    limits: &[limit(CountedRequests::Any, 600, 100)],
    penalty: Span::ZERO,
    page_size: 100,
    lag: Span::ZERO,
    build: LognormalTime::new(45_000, 0.35),
    // ssh and cloud-init: 15 to 60 s (kubeadm guides for cloud machines).
    boot: LognormalTime::new(22_000, 0.25),
    delete: LognormalTime::new(15_000, 0.4),
    publish: LognormalTime::new(5_000, 0.5),
    requires_network: true,
    prefix: "vm",
    notice: Span::from_secs(30),
};

/// A provider of DNS only.
const DNS_PROVIDER: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(120, 0.3),
    record_idempotency: Idempotency::Put,
    limits: &[],
    publish: LognormalTime::new(1_000, 0.3),
    requires_network: false,
    prefix: "zone",
    ..CLOUD
};

/// Hetzner Cloud. From its OpenAPI document: names unique per project (409 `uniqueness_error`), 3600 requests per hour
/// and project, refilled by one per second; pages of at most 50. DNS is part of the same API. A server takes about 22 s
/// (hetznercloud community-content #933).
const HETZNER: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(150, 0.4),
    limits: &[limit(CountedRequests::Any, 3_600, 1_000)],
    page_size: 50,
    build: LognormalTime::new(22_000, 0.3),
    delete: LognormalTime::new(6_000, 0.4),
    prefix: "hcloud",
    ..CLOUD
};

/// AWS. EC2 user guide, "Ensuring idempotency" (`ClientToken`, valid for at least 24 h after termination) and "Request
/// throttling" (RunInstances: 1000 resource tokens, refilled by 2 per second; TerminateInstances by 20 per second;
/// reads: 100, by 20 per second); "Eventual consistency". Route 53 developer guide, "Quotas": 5 requests per second and
/// account; UPSERT. EC2 has no token for networks, but they follow the machines' rule here, because an adapter looks
/// them up by tag before it retries. Spot notice: two minutes (EC2, "Spot interruption notices").
const AWS: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(200, 0.4),
    idempotency: Idempotency::Token,
    record_idempotency: Idempotency::Put,
    limits: &[
        limit(CountedRequests::Reads, 100, 50),
        limit(CountedRequests::Writes, 1_000, 500),
        limit(CountedRequests::Deletes, 1_000, 50),
        limit(CountedRequests::Records, 5, 200),
    ],
    page_size: 1_000,
    lag: Span::from_secs(3),
    build: LognormalTime::new(30_000, 0.3),
    delete: LognormalTime::new(35_000, 0.3),
    // PENDING to INSYNC: "usually within 60 seconds".
    publish: LognormalTime::new(20_000, 0.4),
    prefix: "i",
    notice: Span::from_secs(120),
    ..CLOUD
};

/// Google Compute Engine. `requestId` and unique names ("Instances: insert"); 1500 requests per
/// minute and group ("API rate quotas").
const GCP: ProviderProfile = ProviderProfile {
    idempotency: Idempotency::TokenAndName,
    limits: &[limit(CountedRequests::Any, 1_500, 40)],
    page_size: 500,
    build: LognormalTime::new(25_000, 0.3),
    delete: LognormalTime::new(40_000, 0.3),
    publish: LognormalTime::new(10_000, 0.5),
    prefix: "gce",
    ..CLOUD
};

/// Azure. Resources are created by a PUT to their id. Limits from "Throttling Resource Manager": reads 250 at 25/s,
/// writes and deletes 200 each at 10/s.
const AZURE: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(350, 0.4),
    idempotency: Idempotency::Put,
    record_idempotency: Idempotency::Put,
    limits: &[
        limit(CountedRequests::Reads, 250, 40),
        limit(CountedRequests::Writes, 200, 100),
        limit(CountedRequests::Deletes, 200, 100),
    ],
    build: LognormalTime::new(60_000, 0.35),
    delete: LognormalTime::new(60_000, 0.35),
    prefix: "azvm",
    ..CLOUD
};

/// DigitalOcean. API reference: 5000 requests per hour and 250 per minute; names are not unique and
/// a repeated POST makes a second droplet; pages of at most 200.
const DIGITALOCEAN: ProviderProfile = ProviderProfile {
    idempotency: Idempotency::None,
    limits: &[
        limit(CountedRequests::Any, 5_000, 720),
        limit(CountedRequests::Any, 250, 240),
    ],
    page_size: 200,
    build: LognormalTime::new(35_000, 0.3),
    prefix: "droplet",
    ..CLOUD
};

/// OpenStack. Names are not unique (observed with nova 26: a second server with the same name is accepted). Limits
/// depend on the deployment. ACTIVE after 2 to 11 s with a no-op driver.
const OPENSTACK: ProviderProfile = ProviderProfile {
    idempotency: Idempotency::None,
    limits: &[],
    page_size: 1_000,
    build: LognormalTime::new(20_000, 0.4),
    delete: LognormalTime::new(6_000, 0.3),
    prefix: "nova",
    ..CLOUD
};

/// libvirt. Domain names are unique; no limit. Five domains took 4.5 to 5.9 s to create.
const LIBVIRT: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(20, 0.3),
    limits: &[],
    page_size: u32::MAX,
    build: LognormalTime::new(3_000, 0.3),
    boot: LognormalTime::new(12_000, 0.3),
    delete: LognormalTime::new(2_000, 0.3),
    requires_network: false,
    prefix: "dom",
    ..CLOUD
};

/// libvirt with machines that are containers. Services responded 0.6 to 1.4 s after the start in 22 starts on an idle
/// host, and after 3.3 to 3.9 s in 3 starts on a busy host.
const LXC: ProviderProfile = ProviderProfile {
    build: LognormalTime::new(700, 0.3),
    boot: LognormalTime::new(2_000, 0.5),
    ..LIBVIRT
};

/// Static hosts: there is no API, and responses come from the inventory.
const STATIC: ProviderProfile = ProviderProfile {
    request: LognormalTime::new(5, 0.1),
    prefix: "host",
    ..LIBVIRT
};

/// Cloudflare. "API rate limits": 1200 requests in five minutes, then refusal for five minutes. Creating a record that
/// already exists is an error.
const CLOUDFLARE: ProviderProfile = ProviderProfile {
    record_idempotency: Idempotency::Name,
    limits: &[limit(CountedRequests::Any, 1_200, 250)],
    penalty: Span::from_secs(300),
    publish: LognormalTime::new(2_000, 0.4),
    ..DNS_PROVIDER
};

/// Exoscale. Its OpenAPI document has neither an idempotency key nor pages.
const EXOSCALE: ProviderProfile = ProviderProfile {
    idempotency: Idempotency::None,
    page_size: u32::MAX,
    ..CLOUD
};

/// OCI. Its Python SDK sends `opc-retry-token` with a creation, and replaces a record set with PUT.
const OCI: ProviderProfile = ProviderProfile {
    idempotency: Idempotency::Token,
    record_idempotency: Idempotency::Put,
    ..CLOUD
};

/// Verda. Its SDKs have no idempotency key, no pages and no private networks.
const VERDA: ProviderProfile = ProviderProfile {
    idempotency: Idempotency::None,
    page_size: u32::MAX,
    requires_network: false,
    ..CLOUD
};

/// CloudRift. Its OpenAPI document has no idempotency key, no pages and no private networks. A machine is ready after 2
/// to 6 minutes (berops/terraform-provider-cloudrift).
const CLOUDRIFT: ProviderProfile = ProviderProfile {
    build: LognormalTime::new(210_000, 0.25),
    ..VERDA
};

/// Whether a provider's machines are containers, as those of libvirt's LXC driver are.
#[must_use]
pub fn uses_containers(provider: &Provider) -> bool {
    let endpoint = provider.endpoint.as_deref().unwrap_or_default();
    provider.kind == ProviderKind::Libvirt && endpoint.starts_with("lxc")
}

/// Returns the profile of a kind of provider. `containers` is true if its machines are containers.
#[must_use]
pub const fn profile(kind: ProviderKind, containers: bool) -> &'static ProviderProfile {
    match kind {
        ProviderKind::Libvirt if containers => &LXC,
        ProviderKind::Hetzner => &HETZNER,
        ProviderKind::Aws => &AWS,
        ProviderKind::Gcp => &GCP,
        ProviderKind::Azure => &AZURE,
        ProviderKind::Digitalocean => &DIGITALOCEAN,
        ProviderKind::Openstack => &OPENSTACK,
        ProviderKind::Libvirt => &LIBVIRT,
        ProviderKind::Static => &STATIC,
        ProviderKind::Oci => &OCI,
        ProviderKind::Exoscale => &EXOSCALE,
        ProviderKind::Ovh => &CLOUD,
        ProviderKind::Cloudrift => &CLOUDRIFT,
        ProviderKind::Verda => &VERDA,
        ProviderKind::Cloudflare => &CLOUDFLARE,
        ProviderKind::Rfc2136 | ProviderKind::Builtin => &DNS_PROVIDER,
    }
}
