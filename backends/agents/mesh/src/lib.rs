//! The userspace WireGuard agent on boringtun.
//!
//! [`device::Device`] is pure: it takes datagrams, packets, time and configuration, and returns
//! datagrams and packets. [`agent::run`] connects it with a TUN interface and UDP sockets, and lets
//! `wg` configure it.
//!
//! This crate knows neither clusters, the desired peers, nor the interface's addresses and routes: the program that
//! starts the agent configures them, as with every WireGuard implementation.

pub mod agent;
pub mod allowed;
pub mod datagrams;
pub mod device;
pub mod keys;
pub mod offload;
pub mod packets;
mod peer;
pub mod uapi;
