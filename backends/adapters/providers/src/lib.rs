//! Provider adapters for clouds and libvirt, which execute the engine's calls. Each provider has one module.
//!
//! An adapter sends a request and returns the response. It never retries or polls: the engine waits, and decides what
//! an error means. A request waits only for the vendor's rate limit.

mod access;
pub mod aws;
pub mod azure;
pub mod cloud;
pub mod cloudrift;
pub mod digitalocean;
pub mod exoscale;
pub mod first_boot;
pub mod google;
pub mod hetzner;
pub mod host_key;
mod libvirt;
pub mod oci;
mod open;
pub mod openstack;
pub mod prices;
mod requirements;
pub mod verda;

pub use libvirt::{ContainerHost, ContainerInterface, ContainerOrder, LibvirtAdapter};
pub use open::{credentials, endpoint, offline_problems, open};
pub use requirements::ProviderRequirements;
