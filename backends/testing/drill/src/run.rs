//! A drill: clients send requests and an observer watches the cluster, while faults of the scenario's
//! timeline are injected and undone.
//!
//! Must run under `injector::guarded`, which undoes everything if a drill ends early.

mod faults;

use crate::action::HostProcess;
use crate::clients::{
    ClientRequestLog, DrillClock, DrillPopulation, DrillRequest, RequestSender, run_clients,
};
use crate::evidence::{DrillOutcome, DrillRecord};
use crate::injector::{FaultInjector, SharedUndoList};
use crate::observer::{ClusterObserver, SharedObservations, observe, observe_pods};
use crate::targets::DrillTargets;
use faults::DrillPlayer;
use quorate_chaos::run::{ScenarioTimeline, unsteady};
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Workload;
use quorate_manifest::time::{Span, Time};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// Everything that a drill needs.
pub struct DrillRun<H, E, A> {
    /// What is played.
    pub scenario: Scenario,
    /// The machines of the cluster.
    pub targets: Arc<DrillTargets>,
    /// The workloads of its manifest.
    pub workloads: Vec<Workload>,
    /// Injects and undoes faults.
    pub injector: Arc<H>,
    /// Observes etcd, nodes and pods.
    pub observer: Arc<E>,
    /// Sends requests.
    pub sender: Arc<A>,
    /// Clients whose requests are sent.
    pub populations: Arc<Vec<DrillPopulation>>,
    /// What is still to be undone.
    pub undo_list: SharedUndoList,
    /// Name servers of ours on this host.
    pub name_servers: Vec<HostProcess>,
    /// The seed of targets and arrivals.
    pub seed: u64,
    /// Names this drill on all machines: letters and digits.
    pub key: String,
    /// How long clients are observed before the first phase.
    pub warm_up: Span,
    /// For the report.
    pub parameters: Vec<(String, String)>,
}

impl<H: FaultInjector, E: ClusterObserver, A: RequestSender> DrillRun<H, E, A> {
    /// Plays the scenario. `lost_writes` counts at the end the acknowledged writes that are missing.
    pub async fn play(
        &self,
        lost_writes: impl Future<Output = Option<u64>> + Send,
    ) -> DrillOutcome {
        let clock = DrillClock::start();
        let observations = SharedObservations::default();
        let log = ClientRequestLog::default();
        let (over, stop) = tokio::sync::watch::channel(false);
        let mut player = DrillPlayer::new(self, clock, observations.clone());
        let played = async {
            tokio::time::sleep(Duration::from_nanos(self.warm_up.0)).await;
            player.record.invalid = self.unsteady_clients(&log.all());
            player.record.evidence.zero = clock.now();
            if player.record.invalid.is_empty() {
                player
                    .play(ScenarioTimeline::new(&self.scenario, self.seed))
                    .await;
            }
            over.send_replace(true);
        };
        let requests = run_clients(
            &self.sender,
            &self.populations,
            self.seed,
            clock,
            &log,
            &stop,
        );
        let observed = async {
            tokio::join!(
                observe(
                    &self.observer,
                    &self.targets,
                    &self.scenario,
                    clock,
                    &observations
                ),
                observe_pods(&*self.observer, &self.workloads, clock, &observations),
            )
        };
        tokio::select! {
            _ = async { tokio::join!(played, requests) } => {}
            _ = observed => unreachable!("the observer runs until it is dropped"),
        }
        let refusals = self.sender.refusals().into_iter();
        let refusals = refusals.map(|(at, text)| (clock.at(at), text)).collect();
        let observations = observations.lock().clone();
        let record = DrillRecord {
            seed: self.seed,
            parameters: self.parameters.clone(),
            populations: Arc::clone(&self.populations),
            requests: log.all(),
            refusals,
            observations,
            lost_writes: lost_writes.await,
            ..player.record
        };
        record.conclude(&self.scenario)
    }

    /// Why clients are not in a steady state.
    fn unsteady_clients(&self, requests: &[DrillRequest]) -> Vec<String> {
        // The first requests meet cold caches.
        let from = Time(self.warm_up.0 / 4);
        let steady = |(number, clients): (usize, &DrillPopulation)| {
            let own =
                |request: &&DrillRequest| request.population == number && request.start >= from;
            let outcomes = requests.iter().filter(own).map(|request| request.outcome);
            let (ok, ended) = outcomes.fold((0, 0), |(ok, ended), outcome| {
                (ok + u64::from(outcome.is_ok()), ended + 1)
            });
            unsteady(&clients.name, ok, ended)
        };
        self.populations
            .iter()
            .enumerate()
            .filter_map(steady)
            .collect()
    }
}

#[cfg(test)]
mod tests;
