//! Builds the evidence (the measurements that expectations are checked against) and the outcome of a `wire` run.

use crate::WARM_UP;
use crate::hosts::WireHosts;
use crate::log::WireLogEntries;
use crate::run::setup::TICK;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::{self, ClientEvidence, RunEvidence, RunFacts, unsteady, validity};
use quorate_chaos::scenario::{Scenario, ScenarioMeasure};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_world::traffic::RequestStats;

/// Completes the evidence with the hosts' log, and returns the run's outcome.
pub(crate) fn conclude(
    scenario: &Scenario,
    hosts: &WireHosts,
    seed: Seed,
    simulated: Span,
    evidence: RunEvidence,
    log: WireLogEntries,
) -> RunOutcome {
    let evidence = RunEvidence {
        clients: clients(scenario, &evidence, &log),
        not_measured: scenario
            .expect
            .iter()
            .enumerate()
            .filter_map(|(index, expected)| Some((index, not_measured(expected.measure)?)))
            .collect(),
        ..evidence
    };
    let invalid = invalid_reasons(scenario, &evidence);
    let facts = RunFacts {
        seed: seed.0,
        trace_hash: log.chain.hash(),
        events: log.chain.event_count(),
        simulated,
        checks: validity("the run is valid", &invalid).into_iter().collect(),
        notes: log.notes,
        parameters: parameters(hosts),
    };
    run::conclude(scenario, &evidence, facts)
}

fn clients(
    scenario: &Scenario,
    evidence: &RunEvidence,
    log: &WireLogEntries,
) -> Vec<ClientEvidence> {
    let population = |clients: &quorate_chaos::scenario::Clients| {
        let mut requests = RequestStats::default();
        for fault in &evidence.injected {
            requests.mark(fault.from);
        }
        for phase in &evidence.phases {
            requests.begin_part(phase.from);
        }
        ClientEvidence {
            name: clients.name.clone(),
            writes: false, // The clients only connect: there is no API behind the load balancers.
            requests,
        }
    };
    let mut all: Vec<ClientEvidence> = scenario.clients.iter().map(population).collect();
    for request in &log.requests {
        let requests = &mut all[request.population].requests;
        requests.count(request.start, request.end, request.outcome);
    }
    all
}

fn parameters(hosts: &WireHosts) -> Vec<(String, String)> {
    let servers: Vec<&str> = hosts.name_servers.iter().map(|s| s.name.as_str()).collect();
    let parameters = [
        ("rung", "wire".to_owned()),
        ("hosts", hosts.count().to_string()),
        ("name servers", servers.join(", ")),
        ("warm-up", WARM_UP.to_string()),
        ("tick", format!("{} ms", TICK.as_millis())),
    ];
    let owned = |(name, value): (&str, String)| (name.to_owned(), value);
    parameters.map(owned).into()
}

/// Returns the reasons why the run proves nothing.
fn invalid_reasons(scenario: &Scenario, evidence: &RunEvidence) -> Vec<String> {
    // Caches are cold in the first half of the warm-up.
    let from = Time(evidence.zero.0 - WARM_UP.0 / 2);
    let failure = |clients: &ClientEvidence| {
        let (ok, ended) = clients.requests.between(from, evidence.zero);
        unsteady(&clients.name, ok, ended)
    };
    let mut reasons: Vec<String> = evidence.clients.iter().filter_map(failure).collect();
    reasons.extend(evidence.never_injected(scenario, |_| true));
    reasons
}

/// Returns why this world cannot take a measure, or `None` if it can.
fn not_measured(measure: ScenarioMeasure) -> Option<String> {
    let reason = match measure {
        ScenarioMeasure::Availability | ScenarioMeasure::Latency | ScenarioMeasure::Recovery => {
            return None;
        }
        ScenarioMeasure::Leaderless
        | ScenarioMeasure::LostWrites
        | ScenarioMeasure::FailedOutsideElections
        | ScenarioMeasure::Voters
        | ScenarioMeasure::Elections => "`--world wire` has no etcd",
        ScenarioMeasure::Converged
        | ScenarioMeasure::Replaced
        | ScenarioMeasure::Machines
        | ScenarioMeasure::Crashes
        | ScenarioMeasure::FailedCalls => "`--world wire` has no orchestrator",
        ScenarioMeasure::Diagnosed => "use `quorate check` to see findings",
        ScenarioMeasure::PodsMissing
        | ScenarioMeasure::WorkloadDown
        | ScenarioMeasure::WorkersApart
        | ScenarioMeasure::LostVolumes
        | ScenarioMeasure::Repair => "`--world wire` has no workloads",
    };
    Some(reason.to_owned())
}
