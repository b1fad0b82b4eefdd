//! The server's status over HTTP: for users, for Prometheus and for peers.

use super::limited::LimitedListener;
use super::metrics::{self, Metric};
use super::state::DnsServerState;
use crate::authority::Authority;
use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Json};
use axum::routing::get;
use quorate_manifest::time::Time;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

/// The connection limit, which leaves enough file descriptors for queries and health checks.
const CONNECTIONS_MAX: usize = 64;

/// How long a connection may be idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DnsServerStatus {
    /// A random name, new at each start, by which an instance recognises its own status.
    pub(super) instance: String,
    pub(super) zones: Vec<ZoneStatus>,
    pub(super) addresses: Vec<AddressStatus>,
    /// Record sets without a healthy address. All of their addresses are served.
    pub(super) all_sick: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct ZoneStatus {
    pub(super) zone: String,
    pub(super) serial: u32,
    pub(super) names: usize,
}

/// An address with a health check. Each name server instance votes on its health.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AddressStatus {
    /// The address and its check.
    pub(super) target: String,
    /// Whether the address is omitted from responses.
    pub(super) sick: bool,
    /// This instance's vote; none before its first check.
    pub(super) own: Option<OwnVoteStatus>,
    /// The number of votes that the address is unhealthy.
    pub(super) votes_against: usize,
    /// The number of recent votes.
    pub(super) votes: usize,
}

/// The vote of one instance.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct OwnVoteStatus {
    pub(super) sick: bool,
    /// Milliseconds since the instance's last check.
    pub(super) age_ms: u64,
}

pub(super) fn instance_name(shared: &DnsServerState) -> String {
    format!("{:016x}", shared.seed.stream("instance", "name").bits())
}

/// Runs until the server stops.
pub(super) async fn serve_status(listener: TcpListener, shared: Arc<DnsServerState>) {
    let routes = Router::new()
        .route("/status", get(status))
        .route("/metrics", get(all_metrics))
        .route("/healthz", get(|| async { "ok\n" }))
        .with_state(Arc::clone(&shared));
    let listener = LimitedListener::new(listener, CONNECTIONS_MAX, IDLE_TIMEOUT);
    let served = axum::serve(listener, routes);
    tokio::select! {
        // The HTTP server exits only if its socket breaks. The name server then continues without it.
        _ = served.into_future() => {}
        () = shared.stopped() => {}
    }
}

async fn status(State(shared): State<Arc<DnsServerState>>) -> Json<DnsServerStatus> {
    let instance = instance_name(&shared);
    Json(shared.with_authority(|authority, now| server_status(authority, now, instance)))
}

fn server_status(authority: &Authority, now: Time, instance: String) -> DnsServerStatus {
    let zones = authority.zones();
    let address = |target: &crate::health::CheckTarget| {
        let health = authority.target_health(now, target)?;
        let own = health.own.map(|own| OwnVoteStatus {
            sick: own.unhealthy,
            age_ms: now.since(own.at).as_ms(),
        });
        Some(AddressStatus {
            target: target.to_string(),
            sick: health.unhealthy,
            own,
            votes_against: health.votes.0,
            votes: health.votes.1,
        })
    };
    let zone = |zone: &crate::zone::DnsZone| ZoneStatus {
        zone: zone.apex.to_string(),
        serial: zone.soa.serial,
        names: zone.nodes.len(),
    };
    DnsServerStatus {
        instance,
        zones: zones.zones.values().map(zone).collect(),
        addresses: zones.watches.iter().filter_map(address).collect(),
        all_sick: authority.unhealthy_sets().iter().cloned().collect(),
    }
}

async fn all_metrics(State(shared): State<Arc<DnsServerState>>) -> impl IntoResponse {
    let status =
        shared.with_authority(|authority, now| server_status(authority, now, String::new()));
    let counters = shared.counters.metrics().into_iter();
    let text = metrics::text(counters.chain(gauges(&status)));
    ([(CONTENT_TYPE, metrics::MEDIA_TYPE)], text)
}

fn gauges(status: &DnsServerStatus) -> [Metric; 3] {
    let serials = status.zones.iter().map(|it| (&*it.zone, it.serial.into()));
    let addresses = status.addresses.iter();
    [
        Metric::gauge("quorate_dns_zone_serial", "The serial number of the zone.")
            .with_label("zone", serials),
        Metric::gauge(
            "quorate_dns_address_sick",
            "1 while the address is omitted from DNS responses.",
        )
        .with_label("target", addresses.map(|it| (&*it.target, it.sick.into()))),
        Metric::gauge(
            "quorate_dns_all_sick_record_sets",
            "Record sets without a healthy address.",
        )
        .with_value(status.all_sick.len() as u64),
    ]
}
