//! Runs one drill: clients send requests and an observer watches the cluster, while the faults of the scenario's
//! timeline are injected and undone.
//!
//! Must run under `injector::guarded`, which undoes all faults if the drill exits early.

mod faults;

use crate::action::HostProcess;
use crate::clients::{
    ClientRequestLog, DrillClock, DrillPopulation, DrillRequest, RequestSender, run_clients,
};
use crate::evidence::{DrillOutcome, DrillRecord};
use crate::injector::{FaultInjector, SharedUndoList};
use crate::observer::{ClusterObserver, SharedObservations, observe, observe_pods};
use crate::targets::DrillTargets;
use faults::TimelineRunner;
use quorate_chaos::run::{ScenarioTimeline, unsteady};
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Workload;
use quorate_manifest::time::{Span, Time};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// Everything that a drill needs.
pub struct DrillRun<H, E, A> {
    /// The scenario to run.
    pub scenario: Scenario,
    /// The machines of the cluster.
    pub targets: Arc<DrillTargets>,
    /// The workloads of the cluster's manifest.
    pub workloads: Vec<Workload>,
    /// Injects and undoes faults.
    pub injector: Arc<H>,
    /// Observes etcd, nodes and pods.
    pub observer: Arc<E>,
    /// Sends requests.
    pub sender: Arc<A>,
    /// The client populations whose requests are sent.
    pub populations: Arc<Vec<DrillPopulation>>,
    /// The faults that still have to be undone.
    pub undo_list: SharedUndoList,
    /// Quorate's name server processes on this host.
    pub name_servers: Vec<HostProcess>,
    /// The seed for the choice of targets and for the arrival times of requests.
    pub seed: u64,
    /// Identifies this drill on all machines. Consists of letters, digits and `_`.
    pub key: String,
    /// How long clients are observed before the first phase.
    pub warm_up: Span,
    /// Names and values that the report lists as the run's parameters.
    pub parameters: Vec<(String, String)>,
}

impl<H: FaultInjector, E: ClusterObserver, A: RequestSender> DrillRun<H, E, A> {
    /// Runs the scenario. `lost_writes` is awaited at the end, and counts the acknowledged writes that are missing.
    pub async fn run(&self, lost_writes: impl Future<Output = Option<u64>> + Send) -> DrillOutcome {
        let clock = DrillClock::start();
        let observations = SharedObservations::default();
        let log = ClientRequestLog::default();
        let (stop_tx, stop) = tokio::sync::watch::channel(false);
        let mut runner = TimelineRunner::new(self, clock, observations.clone());
        let phases = async {
            tokio::time::sleep(Duration::from_nanos(self.warm_up.0)).await;
            runner.record.invalid_reasons = self.unsteady_clients(&log.all());
            runner.record.evidence.zero = clock.now();
            if runner.record.invalid_reasons.is_empty() {
                runner
                    .run(ScenarioTimeline::new(&self.scenario, self.seed))
                    .await;
            }
            stop_tx.send_replace(true);
        };
        let requests = run_clients(
            &self.sender,
            &self.populations,
            self.seed,
            clock,
            &log,
            &stop,
        );
        let observers = async {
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
            _ = async { tokio::join!(phases, requests) } => {}
            _ = observers => unreachable!("the observer runs until it is dropped"),
        }
        let refusals = self.sender.refusals().into_iter();
        let refusals = refusals.map(|(at, text)| (clock.at(at), text)).collect();
        let observations = observations.lock().clone();
        let mut record = DrillRecord {
            seed: self.seed,
            parameters: self.parameters.clone(),
            populations: Arc::clone(&self.populations),
            requests: log.all(),
            refusals,
            observations,
            lost_writes: lost_writes.await,
            ..runner.record
        };
        record.note_unresponsive_etcd(&self.scenario, &self.targets);
        record.conclude(&self.scenario)
    }

    /// Returns an explanation for each population that has not reached a steady state during the warm-up.
    fn unsteady_clients(&self, requests: &[DrillRequest]) -> Vec<String> {
        // Skip the first requests, which hit cold caches.
        let counted_from = Time(self.warm_up.0 / 4);
        let check_population = |(index, clients): (usize, &DrillPopulation)| {
            let is_counted = |request: &&DrillRequest| {
                request.population == index && request.start >= counted_from
            };
            let outcomes = requests
                .iter()
                .filter(is_counted)
                .map(|request| request.outcome);
            let (ok, total) = outcomes.fold((0, 0), |(ok, total), outcome| {
                (ok + u64::from(outcome.is_ok()), total + 1)
            });
            unsteady(&clients.name, ok, total)
        };
        self.populations
            .iter()
            .enumerate()
            .filter_map(check_population)
            .collect()
    }
}

#[cfg(test)]
mod tests;
