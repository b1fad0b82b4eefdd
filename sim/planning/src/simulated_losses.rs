//! Checks rows of the failure table by simulating the same loss as a scenario.
//!
//! The loss lasts until all automatic failovers have finished, and then for a few more minutes in which the results are
//! measured. Clients use every entry point and workload. The orchestrator repairs nothing in that time, because the
//! failure table also assumes no repairs.

mod responses;
mod volumes;

use crate::design::Design;
use crate::failures::LossRow;
use crate::failures::impact::ImpactLevel;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::run::{PreparedScenario, StartedWorld, find_outcome};
use quorate_chaos::scenario::{Scenario, ScenarioMeasure};
use quorate_chaos::suite::outage_faults;
use quorate_manifest::manifest::{LbKind, Manifest, NodePool};
use quorate_manifest::text::count_text;
use quorate_model::domains::{DomainKind, FailureDomain};
use responses::expected_responses;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use volumes::{is_uncertain, uses_volumes};

/// The comparison of one row of the failure table with a simulated run.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[schemars(rename = "Proof")]
pub struct SimulatedLoss {
    /// The domain that was lost.
    pub of: String,
    /// The number of predictions that were compared.
    pub claims: usize,
    /// Predictions that differ from the simulation.
    pub differences: Vec<String>,
    /// From the loss to a new leader of etcd, in seconds, if its leader was lost.
    pub leader_s: Option<f64>,
    /// From the loss to the first write through the API's entry point, in seconds.
    pub write_s: Option<f64>,
}

/// A simulated cluster before any loss. It is built for the first loss, and each loss runs on a clone.
pub struct IntactCluster {
    seed: u64,
    world: Option<StartedWorld>,
}

impl IntactCluster {
    /// Creates a cluster that is built when the first loss is simulated.
    #[must_use]
    pub fn with_seed(seed: u64) -> Self {
        Self { seed, world: None }
    }
}

/// Simulates the loss of a domain and compares the result with its row.
///
/// # Panics
/// If `cluster` was built from another manifest.
#[must_use]
pub fn simulate_loss(
    manifest: &Manifest,
    domain: &FailureDomain,
    row: &LossRow,
    cluster: &mut IntactCluster,
) -> SimulatedLoss {
    let (scenario, run) = run_loss_scenario(manifest, domain, cluster);
    let mut comparison = LossComparison {
        manifest,
        scenario: &scenario,
        run: &run,
        result: SimulatedLoss {
            of: format!("{} {}", domain.kind.word(), domain.name),
            claims: 0,
            differences: Vec::new(),
            leader_s: None,
            write_s: None,
        },
    };
    if run.verdict == Verdict::Invalid {
        let invalid = run
            .expectations
            .iter()
            .filter(|outcome| outcome.verdict == Verdict::Invalid);
        let why: Vec<&str> = invalid.map(|outcome| outcome.detail.as_str()).collect();
        comparison.check_prediction("the run", true, false, &why.join("; "));
        return comparison.result;
    }
    comparison.compare(row, is_uncertain(manifest, domain, &row.impact));
    let cost = run.series.costs.first();
    let api_clients =
        cost.and_then(|cost| cost.clients.iter().find(|it| it.population == API_WRITERS));
    let seconds = |span: quorate_manifest::time::Span| span.0 as f64 / 1e9;
    SimulatedLoss {
        leader_s: cost.and_then(|cost| cost.election).map(seconds),
        write_s: api_clients
            .and_then(|api_clients| api_clients.first_success)
            .map(seconds),
        ..comparison.result
    }
}

/// The name of the client population that writes through the API.
const API_WRITERS: &str = "writers";

/// The fault that destroys a machine permanently.
const DESTROY_FAULT: &str = "node.destroy";

struct LossComparison<'a> {
    manifest: &'a Manifest,
    scenario: &'a Scenario,
    run: &'a RunOutcome,
    result: SimulatedLoss,
}

impl LossComparison<'_> {
    fn check_prediction(&mut self, what: &str, predicted: bool, observed: bool, detail: &str) {
        self.result.claims += 1;
        if predicted != observed {
            let domain = &self.result.of;
            let word = |yes| if yes { "yes" } else { "no" };
            self.result.differences.push(format!(
                "{domain}: {what}: {} in the failure table, {} in simulation ({detail})",
                word(predicted),
                word(observed)
            ));
        }
    }

    /// Returns the value that the scenario measured during the loss.
    fn measured_value(&self, measure: ScenarioMeasure, target: &str) -> Option<u64> {
        let outcome = find_outcome(self.run, self.scenario, measure, Some(target))?;
        assert!(
            outcome.value.is_some(),
            "{measure:?} of {target} was measured"
        );
        outcome.value
    }

    fn compare(&mut self, row: &LossRow, is_storage_uncertain: bool) {
        let (impact, workloads) = (&row.impact, &self.manifest.spec.workloads);
        if let Some(write_ppm) = self.measured_value(ScenarioMeasure::Availability, API_WRITERS) {
            let level = impact.api.iter().map(|entry| entry.level).min();
            let serves = level.is_some_and(|level| level != ImpactLevel::Down);
            self.check_prediction(
                "API writes",
                serves,
                write_ppm > 980_000,
                &share_text(write_ppm),
            );
        }
        for (at, predicted) in impact.workloads.iter().enumerate() {
            let name = &predicted.workload;
            if is_storage_uncertain && uses_volumes(workloads, at) {
                continue;
            }
            if let Some(success_ppm) =
                self.measured_value(ScenarioMeasure::Availability, &population_of(name))
                && let Some((serves, threshold)) = expected_responses(workloads, impact, at)
            {
                let pods = count_text(predicted.placed as usize, "pod");
                let detail = format!("{}, {pods}", share_text(success_ppm));
                self.check_prediction(
                    &format!("{name} responds"),
                    serves,
                    success_ppm > threshold,
                    &detail,
                );
            }
            if !impact.has_quorum() {
                continue; // without a quorum, no pod is moved and readiness is unknown
            }
            if predicted.placed < predicted.replicas
                && predicted.placed_at_best >= predicted.replicas
            {
                continue; // the result depends on the order in which dead nodes are detected
            }
            if let Some(missing) = self.measured_value(ScenarioMeasure::PodsMissing, name) {
                let has_all_pods = predicted.placed >= predicted.replicas;
                let detail = format!("{} of {} placed", predicted.placed, predicted.replicas);
                self.check_prediction(
                    &format!("{name} has all pods"),
                    has_all_pods,
                    missing == 0,
                    &detail,
                );
            }
        }
    }
}

fn share_text(millionths: u64) -> String {
    format!("{:.1} % of requests", millionths as f64 / 1e4)
}

fn population_of(workload: &str) -> String {
    format!("users-of-{workload}")
}

fn run_loss_scenario(
    manifest: &Manifest,
    domain: &FailureDomain,
    cluster: &mut IntactCluster,
) -> (Scenario, RunOutcome) {
    let faults = faults(manifest, domain);
    // A destroyed machine stays destroyed. Every other fault ends with its phase, so it is injected again.
    let mut repeated_faults = faults.clone();
    repeated_faults.retain(|fault| fault["do"] != DESTROY_FAULT);
    let clients = clients(manifest);
    let availability = clients.iter().map(
        |client| json!({"measure": "availability", "of": client["name"], "in": "lasting", "atLeast": "0%"}),
    );
    let pods_missing = manifest.spec.workloads.iter().map(|workload| {
        json!({"measure": "pods-missing", "of": workload.name, "in": "lasting", "atMost": "1000h"})
    });
    let expect: Vec<Value> = availability.chain(pods_missing).collect();
    let document = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "loss", "manifest": "cluster",
        "clients": clients, "orchestrator": {"heals": false},
        "phases": [{"name": "reacting", "for": "25m", "faults": faults},
                   {"name": "lasting", "for": "5m", "faults": repeated_faults}],
        "expect": expect,
    });
    let scenario: Scenario = serde_json::from_value(document).expect("a valid scenario");
    let manifests = BTreeMap::from([("cluster".to_owned(), manifest.clone())]);
    let prepared = PreparedScenario::new(scenario.clone(), &manifests);
    let start = || prepared.start(cluster.seed);
    let intact = cluster.world.get_or_insert_with(start);
    let run = prepared.run_in(intact.clone());
    (scenario, run)
}

/// Clients that write through the API, and clients of every workload.
fn clients(manifest: &Manifest) -> Vec<Value> {
    let mut clients = Vec::new();
    for balancer in &manifest.spec.load_balancers {
        for listener in balancer
            .listeners
            .iter()
            .filter(|listener| listener.kind == LbKind::Api)
            .take(1)
        {
            clients.push(
                json!({"name": API_WRITERS, "through": format!("{}/{}", balancer.name, listener.name),
                "rate": "2/s", "asks": "write", "connectTimeout": "3s"}),
            );
        }
    }
    clients.truncate(1);
    let workloads = &manifest.spec.workloads;
    for workload in workloads {
        let Some(traffic) = &workload.traffic else {
            continue;
        };
        // A few requests are enough if the pods can serve any rate.
        let rate = if workload.reaches_limit(workloads) {
            traffic.rate.to_string()
        } else {
            "3/s".to_owned()
        };
        clients.push(json!({
            "name": population_of(&workload.name), "through": traffic.through,
            "workload": workload.name, "rate": rate, "connectTimeout": "3s",
        }));
    }
    clients
}

fn faults(manifest: &Manifest, domain: &FailureDomain) -> Vec<Value> {
    let design = Design::of(&Arc::new(manifest.clone())).expect("it has a failure table");
    match domain.kind {
        DomainKind::Node => {
            let parts: Vec<&str> = domain.name.split('/').collect();
            let name = format!("{}/{}", parts[1], parts[2]);
            let pools = &manifest.spec.node_pools;
            let is_existing_host = pools
                .iter()
                .any(|pool| pool.name == parts[1] && !pool.hosts.is_empty());
            // Existing hosts cannot be destroyed, and a host that lost power would boot between the phases, so it is
            // paused.
            let fault = if is_existing_host {
                "node.pause"
            } else {
                DESTROY_FAULT
            };
            vec![json!({"do": fault, "where": {"name": name}})]
        }
        DomainKind::Spot => {
            let pools = manifest.spec.node_pools.iter().enumerate();
            let spot = pools.filter(|(at, pool)| pool.spot && design.pool_size(*at) > 0);
            let whole_pool = |pool: &NodePool| json!({"pool": pool.name, "pick": "all"});
            spot.map(|(_, pool)| json!({"do": DESTROY_FAULT, "where": whole_pool(pool)}))
                .collect()
        }
        _ => outage_faults(&design.topology, domain),
    }
}
