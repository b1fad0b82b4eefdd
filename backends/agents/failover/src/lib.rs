//! The failover agent on a real machine: `quorate failover run`.
//!
//! The crate [`quorate_failover`] makes all decisions. `driver` gives it ticks, pings and reports, and publishes the
//! desired state. Tasks apply that state, each at its own pace, so that nothing slow delays a ping: `tunnels` sets
//! relays, `endpoints` takes pods out of Services, `connections` ends connections to them, and `evictions` deletes them
//! later. `leaders` lets databases and controllers fail over sooner. `services` sets up the load balancer ports for
//! Services and UDP. `identity` is a separate process, which gives the agent its credentials and runs `etcd_leader`.
//! `fences` protects the switchover of a database, and `respread` moves pods back after an outage.
//!
//! This crate reads neither the manifest nor the state, but only files that `quorate_hosts` stores on the machine.

mod api;
mod checksum;
mod connections;
mod driver;
mod endpoints;
mod etcd_leader;
mod events;
mod evictions;
mod exchange;
#[cfg(test)]
mod fake_api;
mod fences;
mod former_policy;
mod http_health;
mod identity;
mod leaders;
mod node_pods;
mod ping;
mod polls;
mod readiness;
mod respread;
mod services;
mod situation;
mod system;
mod tunnels;
mod writes;

pub use driver::run;
pub use identity::run_loop as keep_identity;

/// Undoes what a stopped agent has left on its machine. The last witness also undoes the witnesses' changes in the
/// cluster. Pods that were marked as not ready need nothing: their kubelets make them ready again.
///
/// # Errors
/// If `wg`, `ip`, `nft` or the API fails.
pub async fn undo() -> std::io::Result<()> {
    let tunnels = tunnels::undo().await;
    let connections = connections::undo().await.and(fences::undo().await);
    undo_in_cluster().await.and(connections).and(tunnels)
}

async fn undo_in_cluster() -> std::io::Result<()> {
    if !std::path::Path::new(api::TOKEN_FILE).exists() {
        return Ok(());
    }
    let config = system::StoredConfig::read()?;
    let (settings, hints) = (config.settings, config.duties.hints);
    let agents = hints.map_or(settings.witnesses, |it| it.agents);
    for agent in agents.iter().filter(|it| **it != settings.address) {
        let port = quorate_model::graph::FAILOVER_PORT;
        if exchange::query::<exchange::AgentMessage>(*agent, port)
            .await
            .is_some()
        {
            return Ok(());
        }
    }
    let endpoints = endpoints::undo(settings.address).await;
    leaders::undo(settings.address).await.and(endpoints)?;
    endpoints::webhook::unregister(&api::connect(settings.address).await?).await
}
