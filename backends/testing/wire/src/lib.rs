//! The world `wire`: our real name server, its checks and its answers, in a simulated network.
//!
//! Hosts of turmoil play a scenario: name servers run the code of `quorate dns serve` over
//! [`net::WireNetwork`] instead of the kernel's sockets, load balancers accept connections, and clients
//! send DNS queries and connect to one address after the other. Verdicts come from `quorate_chaos::run`.
//!
//! This world has no orchestrator, no etcd and no Kubernetes; no TLS and no HTTP; and no packet loss,
//! because turmoil breaks a connection where TCP would send again. [`find_unsupported`] refuses
//! scenarios that need them; expectations that need them are skipped.
//!
//! The hosted code uses tokio's clock, tasks and sockets, which turmoil makes virtual: hence a crate of
//! its own, outside `ci/checks/purity`. A run is a function of its seed all the same: seeds and epoch are set,
//! nothing reads the system's clock or entropy, and every `select!` of the hosted code is biased,
//! because tokio's random choice has a seed under `tokio_unstable` only.

mod client;
mod evidence;
mod finding;
mod hosts;
mod load_balancer;
mod log;
mod name_server;
pub mod net;
mod resolver;
mod run;
mod supported;

pub use supported::find_unsupported;

use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use std::sync::Arc;

/// How long clients are observed before the first phase.
const WARM_UP: Span = Span::from_secs(60);

/// A scenario that this world supports, ready to run.
#[derive(Debug, Clone)]
pub struct WireScenario {
    scenario: Arc<Scenario>,
    hosts: Arc<hosts::WireHosts>,
}

impl WireScenario {
    /// `manifest` is the one that the scenario names.
    ///
    /// # Panics
    /// If [`find_unsupported`] has findings: check that first.
    #[must_use]
    pub fn new(scenario: Scenario, manifest: &Manifest) -> Self {
        let found = find_unsupported(&scenario, manifest);
        assert!(found.is_empty(), "the scenario is unsupported: {found:?}");
        let hosts = hosts::WireHosts::new(&scenario, manifest);
        Self {
            scenario: Arc::new(scenario),
            hosts: Arc::new(hosts.expect("a supported scenario has its hosts")),
        }
    }

    /// Runs it with a seed.
    ///
    /// # Panics
    /// If a host ends by itself: that is a bug of ours.
    #[must_use]
    pub fn run(&self, seed: u64) -> RunOutcome {
        run::WireRun::new(&self.scenario, &self.hosts, seed).run()
    }
}
