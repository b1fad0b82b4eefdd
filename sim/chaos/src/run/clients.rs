//! Converts the operating systems and retry settings of clients to the traffic model's types.

use crate::scenario::{Clients, OperatingSystem};
use quorate_world::traffic::{ClientOs, RetrySettings};

/// The operating systems of a group of clients, with their weights. The default is Linux.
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

/// How a group of clients retries failed requests. By default it does not retry.
#[must_use]
pub fn client_retries(clients: &Clients) -> RetrySettings {
    let retries = clients.retries.map(|retries| RetrySettings {
        max_retries: retries.times,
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
