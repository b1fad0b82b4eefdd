//! The failover agent on a real machine: `quorate failover run`.
//!
//! [`quorate_failover`] decides. `driver` gives it ticks, pings and reports, and publishes what should be. Tasks
//! make that true, each at its own pace, so that nothing slow delays a ping: `tunnels` sets detours, `endpoints`
//! takes pods out of Services, `connections` ends connections to them, and `evictions` deletes them later. `services`
//! sets up the ports of load balancers that are for Services or UDP.
//!
//! Does not know the manifest or the state: it reads files that `quorate_hosts` stores on the machine.

mod api;
mod checksum;
mod connections;
mod driver;
mod endpoints;
mod evictions;
mod ping;
mod reports;
mod services;
mod system;
mod tunnels;

pub use driver::run;

/// Takes back what an agent that has ended left on its machine. Withdrawn pods need nothing: their kubelets make
/// them ready again.
///
/// # Errors
/// `wg`, `ip`, `nft` or the API fails.
pub async fn undo() -> std::io::Result<()> {
    let tunnels = tunnels::undo().await;
    let connections = connections::undo().await;
    endpoints::pins::undo().await.and(connections).and(tunnels)
}
