//! Rejects scenarios whose runs would overflow, exhaust memory or never finish.
//!
//! A run needs about 10 MB for each simulated hour, and 50 MB for a million requests.

use crate::scenario::{Clients, Scenario, ScenarioPhase};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Duration, Rate};
use quorate_validate::limits::{
    DURATION_MAX, LimitCheck, NODES_MAX, PODS_MAX, RTT_MAX, TOO_LARGE, WAIT_MAX,
};
use quorate_world::fault::Fault;

const SEEDS_MAX: u32 = 1_000_000;
/// The longest time that is simulated without skipping: a week.
const SIMULATED_MAX: Duration = Duration(WAIT_MAX.0.times(7));
/// The minimum simulated time of a phase whose quiet time is skipped.
const BUSY_TIME_MIN: Span = Span::from_secs(600);
const REQUESTS_MAX: u64 = 30_000_000;
const RATE_MAX: Rate = Rate(100_000 * 1_000);
const REPETITIONS_MAX: u64 = 10_000;
const INTERVAL_MIN: Duration = Duration(Span::from_ms(100));

pub(super) fn validate(scenario: &Scenario, findings: &mut Vec<Finding>) {
    let (mut check, root) = (LimitCheck(findings), Path::root());
    check.at_most((&root, "seeds"), scenario.seeds, SEEDS_MAX);
    // Leave room for the maximum number of seeds, because `--seeds` can request more seeds than the scenario does.
    let first_seed_max = u64::MAX - u64::from(SEEDS_MAX);
    check.at_most((&root, "firstSeed"), scenario.first_seed, first_seed_max);
    let interval = scenario.orchestrator.interval;
    check.check_interval(&root.field("orchestrator"), interval, INTERVAL_MIN);
    check.at_most((&root, "podWork"), scenario.pod_work, WAIT_MAX);
    for (at, round_trip) in scenario.round_trips.iter().enumerate() {
        let path = root.field("roundTrips").index(at);
        check.at_most((&path, "rtt"), round_trip.rtt, RTT_MAX);
    }
    for (at, one) in scenario.clients.iter().enumerate() {
        check_clients(&mut check, one, &root.field("clients").index(at));
    }
    for (at, one) in scenario.phases.iter().enumerate() {
        check_phase(&mut check, one, &root.field("phases").index(at));
    }
    check_whole_run(&mut check, scenario);
}

fn attempts(clients: &Clients) -> u64 {
    1 + clients.retries.map_or(0, |retries| retries.times.into())
}

fn check_clients(check: &mut LimitCheck<'_>, clients: &Clients, path: &Path) {
    check.at_most((path, "rate"), clients.rate, RATE_MAX);
    check.at_most((path, "rtt"), clients.rtt, RTT_MAX);
    check.at_most((path, "work"), clients.work, WAIT_MAX);
    check.at_most((path, "connectTimeout"), clients.connect_timeout, WAIT_MAX);
    // All attempts share the limit, because a run finishes only after all attempts of its last request.
    let attempt_max = Duration(Span::from_secs(WAIT_MAX.0.as_secs() / attempts(clients)));
    check.at_most((path, "timeout"), clients.timeout, attempt_max);
    let backoff = clients.retries.map(|retries| retries.backoff);
    check.at_most((&path.field("retries"), "backoff"), backoff, attempt_max);
}

fn check_phase(check: &mut LimitCheck<'_>, phase: &ScenarioPhase, path: &Path) {
    for (at, one) in phase.faults.iter().enumerate() {
        fault(
            check,
            one,
            phase.duration.0,
            &path.field("faults").index(at),
        );
    }
    for (at, change) in phase.changes.iter().enumerate() {
        let path = path.field("changes").index(at);
        let pods = change.scale.as_ref().map(|to| u64::from(to.replicas));
        check.at_most((&path.field("scale"), "replicas"), pods, PODS_MAX);
        let nodes = change.resize.as_ref().map(|to| u64::from(to.nodes.get()));
        check.at_most((&path.field("resize"), "nodes"), nodes, NODES_MAX);
    }
}

fn fault(check: &mut LimitCheck<'_>, fault: &Fault, phase_length: Span, path: &Path) {
    check.at_most((path, "for"), fault.duration, DURATION_MAX);
    check.at_most((path, "add"), fault.add, WAIT_MAX);
    check.at_most((path, "jitter"), fault.jitter, WAIT_MAX);
    let times = fault
        .every
        .and_then(|every| (phase_length - fault.at.0).0.checked_div(every.0.0));
    let times = (times.unwrap_or(1), "repetitions of a fault");
    check.check_total(&path.field("every"), times, REPETITIONS_MAX);
}

fn check_whole_run(check: &mut LimitCheck<'_>, scenario: &Scenario) {
    let (mut total, mut simulated) = (Span::ZERO, Span::ZERO);
    for phase in &scenario.phases {
        total += phase.duration.0;
        simulated += if phase.skip_quiet_time {
            phase.duration.0.min(BUSY_TIME_MIN)
        } else {
            phase.duration.0
        };
    }
    let root = Path::root();
    if simulated > SIMULATED_MAX.0 {
        let message = format!("{} cannot be simulated in full", Duration(simulated));
        let fix = format!("stay within {SIMULATED_MAX}, or give long phases `skipQuietTime: true`");
        let finding = Finding::error(TOO_LARGE, &root.field("phases"), message);
        return check.0.push(finding.fix(fix));
    }
    check.at_most((&root, "phases"), Duration(total), DURATION_MAX);
    // A rate above `RATE_MAX` is already reported as a separate error.
    let clients = scenario.clients.iter().filter(|one| one.rate <= RATE_MAX);
    let requests = clients.map(|one| one.rate.0 * simulated.as_secs() / 1_000 * attempts(one));
    let requests = (requests.sum(), "requests in a run, with their retries,");
    check.check_total(&root.field("clients"), requests, REQUESTS_MAX);
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    /// Returns the paths of the findings, given extra fields for the scenario, its clients and its phase.
    fn finding_paths(top: &str, clients: &str, phase: &str) -> Vec<String> {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, {top}
              clients: [{{name: c, through: web/https, {clients}}}],
              phases: [{{name: p, {phase}}}], expect: [{{measure: elections, atMost: 9}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
        let found = validate(&scenario, &cluster.expect("it is valid"));
        found.iter().map(|one| one.path.to_string()).collect()
    }

    #[test]
    fn large_scenarios_are_accepted() {
        for (clients, phase) in [
            ("rate: 40/s", "for: 7d"),
            ("rate: 50000/s", "for: 10m"),
            ("rate: 100/s", "for: 36500d, skipQuietTime: true"),
        ] {
            assert_eq!(
                finding_paths("", clients, phase),
                [""; 0],
                "{clients} {phase}"
            );
        }
    }

    #[test]
    fn absurd_scenarios_are_refused_with_the_field_path() {
        for (top, place) in [
            ("seeds: 4000000000,", "seeds"),
            ("firstSeed: 18446744073709551615,", "firstSeed"),
            ("orchestrator: {interval: 1ms},", "orchestrator.interval"),
            (
                "roundTrips: [{between: [htz, aws], rtt: 9d}],",
                "roundTrips[0].rtt",
            ),
        ] {
            assert_eq!(finding_paths(top, "rate: 5/s", "for: 10m"), [place]);
        }
        for (clients, place) in [
            ("rate: 1000000000/s", "clients[0].rate"),
            ("rate: 50001/s", "clients"),
            ("rate: 500/s, retries: {times: 255}", "clients"),
            ("rate: 5/s, rtt: 9d", "clients[0].rtt"),
            (
                "rate: 5/s, retries: {times: 99, backoff: 1h}",
                "clients[0].retries.backoff",
            ),
        ] {
            assert_eq!(finding_paths("", clients, "for: 10m"), [place]);
        }
        for (phase, place) in [
            ("for: 8d", "phases"),
            ("for: 180000d, skipQuietTime: true", "phases"),
            (
                "for: 10m, faults: [{do: node.reboot, where: {pick: all}, every: 1ms}]",
                "phases[0].faults[0].every",
            ),
            (
                "for: 10m, changes: [{scale: {workload: web, replicas: 4000000000}}]",
                "phases[0].changes[0].scale.replicas",
            ),
            (
                "for: 10m, changes: [{resize: {pool: workers-htz, nodes: 4000000000}}]",
                "phases[0].changes[0].resize.nodes",
            ),
        ] {
            assert_eq!(finding_paths("", "rate: 5/s", phase), [place]);
        }
    }
}
