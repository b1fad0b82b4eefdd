//! The cloud adapters against fake clouds: the conformance suite with and without faults, and the
//! error class of each fault. `fixture.rs` has what all vendors share.
//!
//! Time in the fake clouds runs some hundred times faster.

mod aws;
mod aws_contract;
mod azure;
mod by_hand;
mod digitalocean;
mod fixture;
mod google;
mod hetzner;
mod openstack;
mod pools;
mod preflight;
mod retrying;
