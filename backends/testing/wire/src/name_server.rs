//! A host that runs the name server: the code of `quorate dns serve`, on the simulated network.

use crate::log::{WireLog, now};
use crate::net::WireNetwork;
use quorate_name_server::config::DnsConfig;
use quorate_name_server::health::HealthChange;
use quorate_name_server::serve::{DnsServerEvent, ListenSettings, serve_on};
use quorate_world::timeline::TimelineTrack;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

pub(crate) const PORT: u16 = 53;

/// The label (`pool/number`) of each load balancer machine, by the target of its health check.
pub(crate) type CheckLabels = Arc<BTreeMap<String, String>>;

/// Serves the zones as long as the host runs.
pub(crate) async fn run_name_server(
    name: String,
    config: DnsConfig,
    seed: u64,
    labels: CheckLabels,
    log: WireLog,
) -> turmoil::Result {
    let on_event = move |event: &DnsServerEvent| {
        if let Some(text) = note_text(&name, event, &labels) {
            log.note(now(), TimelineTrack::Entry, text);
        }
    };
    let settings = ListenSettings {
        listen: vec![SocketAddr::from(([0, 0, 0, 0], PORT))],
        workers: 1,
        seed,
    };
    let _server = serve_on(WireNetwork, settings, config, Arc::new(on_event)).await?;
    std::future::pending().await
}

/// Returns the text of an event for the timeline. The text is part of the trace hash.
fn note_text(
    name: &str,
    event: &DnsServerEvent,
    labels: &BTreeMap<String, String>,
) -> Option<String> {
    let machine = |target: &String| labels.get(target).unwrap_or(target).clone();
    match event {
        DnsServerEvent::Health(HealthChange::Sick { target, .. }) => {
            Some(format!("{name} drops {}", machine(target)))
        }
        DnsServerEvent::Health(HealthChange::Well { target }) => {
            Some(format!("{name} returns {}", machine(target)))
        }
        DnsServerEvent::Health(HealthChange::Ranked { .. }) => None,
        DnsServerEvent::Health(HealthChange::AllSick { records }) => Some(format!(
            "{name} returns all addresses of {records}: none is healthy"
        )),
        DnsServerEvent::Health(HealthChange::SomeWell { records }) => {
            Some(format!("{name} returns the healthy addresses of {records}"))
        }
        DnsServerEvent::Loaded(_) => Some(format!("{name} serves")),
        DnsServerEvent::Refused(refused) => {
            Some(format!("{name} refuses: {}", refused.problems.join("; ")))
        }
    }
}
