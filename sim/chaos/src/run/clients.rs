//! Operating systems and retries of clients, as the traffic model names them.

use crate::scenario::{Clients, OperatingSystem};
use quorate_world::traffic::{ClientOs, RetrySettings};

/// The systems of a population with their weights: Linux if the scenario names none.
#[must_use]
pub fn client_systems(clients: &Clients) -> Vec<(ClientOs, u32)> {
    if clients.systems.is_empty() {
        return vec![(ClientOs::Linux, 1)];
    }
    let systems = clients.systems.iter();
    systems
        .map(|(system, share)| (client_os(*system), share.0 as u32))
        .collect()
}

/// What a population does after a failure: nothing, if the scenario does not say it.
#[must_use]
pub fn client_retries(clients: &Clients) -> RetrySettings {
    let retries = clients.retries.map(|retries| RetrySettings {
        times: retries.times,
        backoff: retries.backoff.0,
    });
    retries.unwrap_or_default()
}

fn client_os(system: OperatingSystem) -> ClientOs {
    match system {
        OperatingSystem::Linux => ClientOs::Linux,
        OperatingSystem::LinuxOld => ClientOs::LinuxOld,
        OperatingSystem::Windows => ClientOs::Windows,
        OperatingSystem::Macos => ClientOs::Macos,
        OperatingSystem::Ios => ClientOs::Ios,
        OperatingSystem::Android => ClientOs::Android,
    }
}
