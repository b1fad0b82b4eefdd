//! Implements Services of type LoadBalancer, and UDP listeners.
//!
//! Each control plane node builds a table of which Service has which port (`claims`), and writes the Services' status
//! (`controller`). All control plane nodes compute the same table, so they need no leader. Each load balancer, which
//! has no API credentials, fetches a table and sets up HAProxy (`forwarder`) and the kernel (`udp`). `weights` keeps
//! new connections away from *avoided* machines: those that are not lost, but should get no traffic, such as at a
//! degraded provider.

mod claims;
mod controller;
mod forwarder;
mod udp;
mod weights;

use crate::exchange;
use crate::system::{ErrorLog, StoredConfig};
use quorate_failover::Avoidance;
use quorate_hosts::ServiceOptions;
use quorate_manifest::manifest::Protocol;
use quorate_model::graph::SERVICES_PORT;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::sync::watch;

type Port = (u16, Protocol);

/// The pause between two rounds of a controller or a forwarder.
const INTERVAL: Duration = Duration::from_secs(2);

/// One agent's report. Agents of different releases exchange it and store the table, so new fields need a default.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct ServiceReport {
    /// Set by a control plane node while its API server has a quorum.
    table: Option<ServiceTable>,
    /// Set by a load balancer.
    entry: Option<EntryPoint>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct ServiceTable {
    ports: Vec<ServicePort>,
    /// All nodes, each with whether its labels let it be a backend.
    nodes: BTreeMap<Ipv4Addr, bool>,
}

/// A port that is assigned to a Service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ServicePort {
    balancer: String,
    port: Port,
    node_port: u16,
    sticky: bool,
    /// Overrides the listener's setting.
    proxy_protocol: Option<bool>,
    options: ServiceOptions,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct EntryPoint {
    /// The address or name to which clients connect.
    address: String,
    /// The ports that the load balancer forwards, each with its node port.
    open: Vec<(Port, u16)>,
}

pub(crate) async fn run_loop(
    config: watch::Receiver<StoredConfig>,
    avoidance: watch::Receiver<Avoidance>,
) -> Infallible {
    let (report, udp) = (watch::Sender::default(), watch::Sender::default());
    let weights = watch::Sender::default();
    tokio::select! {
        never = controller::run_loop(&config, &report) => never,
        never = forwarder::run_loop(&config, &report, &udp) => never,
        never = udp::run_loop(udp.subscribe(), weights.subscribe()) => never,
        never = weights::run_loop(&config, &avoidance, &weights) => never,
        never = weights::serve(weights.subscribe()) => never,
        never = serve_reports(&config, &report) => never,
    }
}

/// Serves this agent's report, and starts to listen as soon as there is something to report.
async fn serve_reports(
    config: &watch::Receiver<StoredConfig>,
    report: &watch::Sender<ServiceReport>,
) -> Infallible {
    let (own_ip, mut errors) = (config.borrow().settings.address, ErrorLog::default());
    let mut updates = report.subscribe();
    loop {
        drop(
            updates
                .wait_for(|it| it.table.is_some() || it.entry.is_some())
                .await,
        );
        if let Some(listener) = errors.check(
            "report Services",
            exchange::listen(own_ip, SERVICES_PORT).await,
        ) {
            while let Ok((stream, from)) = listener.accept().await {
                if config
                    .borrow()
                    .routes
                    .machines()
                    .any(|(peer, _)| peer == from.ip())
                {
                    tokio::spawn(exchange::send(stream, report.borrow().clone()));
                }
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Returns the reports of the machines that respond, and this agent's own report.
async fn query_all(
    machines: &[Ipv4Addr],
    own_ip: Ipv4Addr,
    report: &watch::Sender<ServiceReport>,
) -> BTreeMap<Ipv4Addr, ServiceReport> {
    let others = machines.iter().filter(|it| **it != own_ip);
    let queries: tokio::task::JoinSet<_> = others
        .map(|it| exchange::query(*it, SERVICES_PORT))
        .collect();
    let responses = queries.join_all().await.into_iter().flatten();
    responses
        .chain([(own_ip, report.borrow().clone())])
        .collect()
}
