//! Fake clouds: local servers that speak the vendors' APIs, for tests and rehearsals.
//!
//! Adapters and the vendors' own clients use the fakes like real clouds. Delays come from the provider profiles in
//! [`quorate_world::cloud`], and responses follow the vendors' documentation. Each vendor's model is a state machine
//! without a clock; this crate adds a socket, a clock of adjustable speed, and faults that are named as in scenarios.
//!
//! The fakes prove nothing about the real vendors: only documented behaviour is modelled.

mod account;
mod aws;
mod azure;
mod clock;
mod cloud;
mod cloudflare;
mod cloudrift;
mod cuttable;
mod digitalocean;
mod exoscale;
mod faults;
mod fields;
mod google;
mod hetzner;
mod json_cloud;
mod key_fingerprint;
mod machines;
mod oci;
mod openstack;
mod server;
#[cfg(test)]
mod test_account;
mod verda;
mod wire;

pub use faults::{
    VendorFault, VendorFaultFile, VendorFaultId, VendorFaultPlace, VendorFaultRequests,
    VendorFaultVerb, read as read_faults,
};
pub use machines::{MachineHost, MachineTask, PrivateAddress, SimulatedMachine};
pub use server::{FakeCloud, serve, serve_with_machines};

use ipnet::Ipv4Net;
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The settings of a fake cloud.
#[derive(Debug, Clone, PartialEq)]
pub struct FakeCloudSettings {
    /// The vendor whose API is served.
    pub vendor: CloudVendor,
    /// The only valid token. With `None`, any token is valid.
    pub token: Option<String>,
    /// How many times faster than real time the clock runs.
    pub speed: f64,
    /// The seed of all random choices, such as delays and losses.
    pub seed: u64,
    /// The rate limit, as a burst size and a refill interval per request; by default the vendor's limit.
    pub rate_limit: Option<(u32, Span)>,
    /// The maximum number of machines; by default unlimited.
    pub machine_quota: Option<u32>,
    /// Whether an AWS account is on the Free plan, which allows only some instance types.
    pub free_plan: bool,
    /// Whether an account at AWS, Azure or Google Cloud has a company's network, with NAT and a machine in it.
    pub existing_network: bool,
    /// Whether an account at AWS, Azure or Google Cloud enforces the policies of the vendor's reference landing zone.
    pub landing_zone: bool,
    /// The maximum number of regions of an AWS account; by default all simulated regions.
    pub regions: usize,
    /// The range of the machines' public addresses. By default it is on loopback, so that these addresses never reach
    /// another host.
    pub addresses: Ipv4Net,
    /// Faults that are active from the start.
    pub faults: Vec<VendorFault>,
}

impl FakeCloudSettings {
    /// Returns the vendor's default settings, with a clock that runs in real time.
    #[must_use]
    pub fn new(vendor: CloudVendor) -> Self {
        Self {
            vendor,
            token: None,
            speed: 1.0,
            seed: 1,
            rate_limit: None,
            machine_quota: None,
            free_plan: false,
            existing_network: false,
            landing_zone: false,
            regions: usize::MAX,
            addresses: vendor.loopback_range(),
            faults: Vec::new(),
        }
    }
}

/// The vendors whose APIs [`serve`] simulates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CloudVendor {
    /// Hetzner Cloud, as of October 2026.
    Hetzner,
    /// DigitalOcean, as of August 2026.
    DigitalOcean,
    /// Amazon Web Services.
    Aws,
    /// Google Cloud.
    Google,
    /// Microsoft Azure.
    Azure,
    /// An OpenStack cloud.
    OpenStack,
    /// Cloudflare: only DNS.
    Cloudflare,
    /// Exoscale.
    Exoscale,
    /// Oracle Cloud Infrastructure.
    Oci,
    /// Verda.
    Verda,
    /// CloudRift.
    CloudRift,
}

impl CloudVendor {
    /// Returns the vendor's own part of the loopback range, so that machines of different vendors never share
    /// addresses.
    fn loopback_range(self) -> Ipv4Net {
        Ipv4Net::new_assert(Ipv4Addr::new(127, 16 + self as u8, 0, 0), 16)
    }

    /// The vendor's own part of the benchmarking range (RFC 2544), which is not routed on the Internet. It provides
    /// public addresses for machines that run on one computer.
    #[must_use]
    pub fn machine_addresses(self) -> Ipv4Net {
        Ipv4Net::new_assert(Ipv4Addr::new(198, 18, 16 * (1 + self as u8), 0), 20)
    }

    fn api(self) -> cloud::ServedApi {
        match self {
            Self::Hetzner => hetzner::API,
            Self::DigitalOcean => digitalocean::API,
            Self::Aws => aws::API,
            Self::Google => google::API,
            Self::Azure => azure::API,
            Self::OpenStack => openstack::API,
            Self::Cloudflare => cloudflare::API,
            Self::Exoscale => exoscale::API,
            Self::Oci => oci::API,
            Self::Verda => verda::API,
            Self::CloudRift => cloudrift::API,
        }
    }
}

/// An object in a fake cloud.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FakeCloudObject {
    /// The vendor's name for the kind, in the singular, such as `server` or `network`.
    pub kind: String,
    /// The vendor's ID; for vendors with UUIDs, the number from which the UUID is derived.
    pub id: u64,
    /// The name at the vendor.
    pub name: String,
    /// The object's labels or tags.
    pub labels: BTreeMap<String, String>,
    /// The vendor's name for the object's state; empty if the object has no state.
    pub state: String,
    /// Addresses in private networks.
    pub private: Vec<Ipv4Addr>,
    /// The user data for cloud-init.
    pub user_data: Option<String>,
}

/// A request that the server received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedRequest {
    /// Virtual time since the server's start.
    pub at: Time,
    /// `GET`, `POST`, ...
    pub method: String,
    /// The path, without the API's version and the query.
    pub path: String,
    /// What happened to the request.
    pub outcome: RequestOutcome,
}

/// The outcome of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestOutcome {
    /// The server responded with this status.
    Responded(u16),
    /// The request was executed with this status, but the response was lost.
    ResponseLost(u16),
    /// The request was not executed, and the connection was closed.
    Dropped,
    /// The request was not executed, and got no response.
    Ignored,
}
