//! The failover agent on a real machine: `quorate failover run`.
//!
//! [`quorate_failover`] decides. `driver` gives it ticks, pings and reports, and publishes what should be. Three tasks
//! make that true, each at its own pace, so that nothing slow delays a ping: `tunnels` sets detours, `endpoints`
//! takes pods out of Services, and `connections` ends connections to them.
//!
//! Does not know the manifest or the state: it reads two files that `quorate_hosts` stores on the machine.

mod checksum;
mod connections;
mod driver;
mod endpoints;
mod ping;
mod reports;
mod system;
mod tunnels;

pub use driver::run;

/// Takes back what an agent that has ended left on its machine. Withdrawn pods need nothing: their kubelets make
/// them ready again.
///
/// # Errors
/// `wg`, `ip` or `nft` fails.
pub async fn undo() -> std::io::Result<()> {
    let tunnels = tunnels::undo().await;
    connections::undo().await.and(tunnels)
}
