//! Converts a scenario's clients to the traffic model's settings for a population (a group of clients).

use crate::run::clients::{client_retries, client_systems};
use crate::scenario::Clients;
use quorate_manifest::time::Span;
use quorate_world::traffic::{Arrivals, HappyEyeballs, PopulationSettings, RequestKind};

/// The delay between two connection attempts in Happy Eyeballs (RFC 8305, section 5).
const CONNECTION_ATTEMPT_DELAY: Span = Span::from_ms(250);

pub(super) fn population(clients: &Clients, site: u16, kind: RequestKind) -> PopulationSettings {
    PopulationSettings {
        site,
        kind,
        interval: Span(Span::from_secs(1_000).0 / clients.rate.0.max(1)),
        arrivals: Arrivals::Poisson,
        os_mix: client_systems(clients),
        request_timeout: clients.timeout.0,
        retries: client_retries(clients),
        tls: clients.tls,
        work: clients.work.0,
        connect_timeout: clients.connect_timeout.map(|timeout| timeout.0),
        happy_eyeballs: if clients.happy_eyeballs {
            HappyEyeballs::DualStack {
                delay: CONNECTION_ATTEMPT_DELAY,
            }
        } else {
            HappyEyeballs::Off
        },
        ..PopulationSettings::default()
    }
}
