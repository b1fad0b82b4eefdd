//! The vendor access that the adapters for machines, DNS records and buckets share: the HTTP client, request signing
//! and login.
//!
//! The module [`http`] is independent of vendors. Each vendor's module finds credentials as that vendor's own tools do.
//! It also describes errors and pagination if several of the vendor's APIs share them.

pub mod aws;
pub mod azure;
pub mod cloudflare;
pub mod digitalocean;
mod environment;
pub mod exoscale;
pub mod google;
pub mod hetzner;
pub mod http;
pub mod ini;
pub mod oci;
mod rsa;
pub mod xml;

pub use environment::UserEnvironment;
