//! The `wire` world: Quorate's real name server, with its health checks and responses, in a simulated network.
//!
//! A scenario runs on turmoil's hosts. Name servers run the code of `quorate dns serve` over [`net::WireNetwork`]
//! instead of the kernel's sockets, load balancers accept connections, and clients send DNS queries and connect to one
//! address after the other. Verdicts come from `quorate_chaos::run`.
//!
//! This world has no orchestrator, etcd, Kubernetes, TLS or HTTP. It has no packet loss either, because turmoil breaks
//! a connection where TCP would retransmit. [`find_unsupported`] refuses scenarios that need any of these, and
//! expectations that need them are skipped.
//!
//! The code on the hosts uses tokio's clock, tasks and sockets, which turmoil virtualizes, so this is a separate crate
//! outside `ci/checks/purity`. A run still depends only on its seed: the seeds and the epoch are fixed, nothing reads
//! the system's clock or entropy, and every `select!` in that code is biased, because tokio's random choice can only be
//! seeded under `tokio_unstable`.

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
    /// Prepares a scenario. `manifest` is the manifest that the scenario names.
    ///
    /// # Panics
    /// If [`find_unsupported`] returns findings, so call it first.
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

    /// Runs the scenario with a seed.
    ///
    /// # Panics
    /// If a host exits by itself, which is a bug in Quorate.
    #[must_use]
    pub fn run(&self, seed: u64) -> RunOutcome {
        run::WireRun::new(&self.scenario, &self.hosts, seed).run()
    }
}
