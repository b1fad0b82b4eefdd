//! Provider adapters for clouds and libvirt: they carry out the engine's calls, one file per
//! provider.
//!
//! An adapter sends the request and returns the answer. It never retries or polls: the engine waits, and
//! the engine decides what an error means. A request waits only for its turn, where the vendor limits their
//! rate.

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
