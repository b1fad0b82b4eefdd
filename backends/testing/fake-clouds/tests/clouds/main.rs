//! Tests the cloud adapters against fake clouds: the conformance suite with and without faults, and the error class of
//! each fault. `fixture.rs` has the code that all vendors share.
//!
//! The clocks of the fake clouds run several hundred times faster than real time.

mod advice;
mod aws;
mod aws_contract;
mod aws_limits;
mod azure;
mod azure_contract;
mod by_hand;
mod cloudrift;
mod cloudrift_contract;
mod digitalocean;
mod digitalocean_contract;
mod exoscale;
mod exoscale_contract;
mod first_apply;
mod fixture;
mod google;
mod google_contract;
mod hetzner;
mod oci;
mod openstack;
mod openstack_contract;
mod pools;
mod preflight;
mod retrying;
mod simulated_world;
mod verda;
