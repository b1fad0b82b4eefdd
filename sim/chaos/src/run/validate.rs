//! Validates a scenario against its manifest: names, and the fields that a fault or an expectation requires. Reports
//! all findings at once.

mod changes;
mod clients;
mod evaluable;
mod faults;
mod limits;
mod manifest;
mod quiet_time;
mod replication;
mod targets;
mod workloads;

pub(crate) use manifest::{can_be_simulated, is_valid_with};

use super::evaluate::bound;
use super::worst_nodes;
use crate::scenario::{Expectation, Scenario, ScenarioMeasure, ScenarioStart};
use quorate_manifest::diagnostic::{Finding, Path, nearest};
use quorate_manifest::manifest::Manifest;
use std::collections::BTreeSet;

/// Returns all findings, each with its path in the scenario.
#[must_use]
pub fn validate(scenario: &Scenario, manifest: &Manifest) -> Vec<Finding> {
    let mut validator = ScenarioValidator {
        scenario,
        manifest,
        findings: Vec::new(),
    };
    validator.check_phases();
    validator.check_worst_nodes();
    validator.check_clients();
    limits::validate(scenario, &mut validator.findings);
    for (at, expected) in scenario.expect.iter().enumerate() {
        validator.check_expectation(expected, &Path::root().field("expect").index(at));
    }
    if scenario.expect.is_empty() {
        let path = Path::root().field("expect");
        let message = "the scenario has no expectations, so it proves nothing";
        validator.error(
            "nothing-expected",
            &path,
            message,
            "add at least one to `expect`",
        );
    }
    validator.findings
}

struct ScenarioValidator<'a> {
    scenario: &'a Scenario,
    manifest: &'a Manifest,
    findings: Vec<Finding>,
}

impl ScenarioValidator<'_> {
    fn error(
        &mut self,
        code: &'static str,
        path: &Path,
        message: impl Into<String>,
        fix: impl Into<String>,
    ) {
        self.findings
            .push(Finding::error(code, path, message).fix(fix));
    }

    fn require_known_name(&mut self, path: &Path, kind: &str, name: &str, known: &[&str]) {
        if known.contains(&name) {
            return;
        }
        let fix = match nearest(name, known.iter().copied()) {
            Some(near) => format!("did you mean `{near}`?"),
            None if known.is_empty() => format!("the manifest has no {kind}"),
            None => format!("use one of: {}", known.join(", ")),
        };
        self.error(
            "unknown-name",
            path,
            format!("there is no {kind} `{name}`"),
            fix,
        );
    }

    fn check_phases(&mut self) {
        let path = Path::root().field("phases");
        if self.scenario.phases.is_empty() {
            self.error(
                "no-phase",
                &path,
                "the scenario has no phases",
                "add a phase with a duration",
            );
        }
        let mut names = BTreeSet::new();
        let scenario = self.scenario;
        for (index, phase) in scenario.phases.iter().enumerate() {
            let phase_path = path.index(index);
            if !names.insert(&phase.name) {
                let message = format!("two phases are called `{}`", phase.name);
                self.error(
                    "duplicate-name",
                    &phase_path.field("name"),
                    message,
                    "rename one of them",
                );
            }
            if phase.duration.0.0 == 0 {
                self.error(
                    "empty-phase",
                    &phase_path.field("for"),
                    "the phase has no duration",
                    "set `for` to a duration greater than zero",
                );
            }
            if phase.skip_quiet_time {
                self.check_quiet_time(phase, &phase_path);
            }
            for (number, fault) in phase.faults.iter().enumerate() {
                let fault_path = phase_path.field("faults").index(number);
                self.fault(fault, phase.duration.0, &fault_path);
                self.check_lasts_until(fault, index, &fault_path);
            }
            for (number, change) in phase.changes.iter().enumerate() {
                self.check_change(change, &phase_path.field("changes").index(number));
            }
        }
    }

    fn check_worst_nodes(&mut self) {
        if self.scenario.worst_nodes && worst_nodes::target(self.scenario).is_none() {
            let message =
                "`worstNodes` needs a first fault that hits one machine of a pool or role";
            let fix =
                "give the first fault `where: { pool: NAME, pick: one }`, or remove `worstNodes`";
            let path = Path::root().field("worstNodes");
            self.error("fault-incomplete", &path, message, fix);
        }
    }

    fn check_clients(&mut self) {
        let path = Path::root().field("clients");
        let scenario = self.scenario;
        if scenario.start == ScenarioStart::Empty && !scenario.clients.is_empty() {
            let message = "clients need a cluster, and this scenario starts without one";
            self.error("clients-too-early", &path, message, "use `start: built`");
        }
        let mut listeners: Vec<String> = Vec::new();
        for load_balancer in &self.manifest.spec.load_balancers {
            listeners.extend(
                load_balancer
                    .listeners
                    .iter()
                    .map(|role| format!("{}/{}", load_balancer.name, role.name)),
            );
        }
        let listeners: Vec<&str> = listeners.iter().map(String::as_str).collect();
        for (index, round_trip) in scenario.round_trips.iter().enumerate() {
            let at = Path::root()
                .field("roundTrips")
                .index(index)
                .field("between");
            let providers = &self.manifest.spec.providers;
            let names: Vec<&str> = providers.iter().map(|p| p.name.as_str()).collect();
            for provider in &round_trip.between {
                self.require_known_name(&at, "provider", provider, &names);
            }
        }
        for (index, clients) in scenario.clients.iter().enumerate() {
            let at = path.index(index).field("through");
            self.require_known_name(&at, "load balancer listener", &clients.through, &listeners);
            self.check_distance(clients, &path.index(index));
            self.check_client_workload(clients, &path.index(index));
        }
    }

    fn check_expectation(&mut self, expected: &Expectation, path: &Path) {
        let scenario = self.scenario;
        if let Some(phase) = &expected.phase {
            let names: Vec<&str> = scenario.phases.iter().map(|p| p.name.as_str()).collect();
            self.require_known_name(&path.field("in"), "phase", phase, &names);
        }
        if expected.at_most.is_none() && expected.at_least.is_none() {
            let message = "the expectation has no bound";
            self.error("no-bound", path, message, "set `atMost` or `atLeast`");
        }
        for (name, amount) in [
            ("atMost", &expected.at_most),
            ("atLeast", &expected.at_least),
        ] {
            if amount
                .as_ref()
                .is_some_and(|amount| bound(expected.measure, amount).is_none())
            {
                let (unit, example) = unit_and_example(expected.measure);
                let message = format!("the bound is not {unit}");
                let fix = format!("write it like `{example}`");
                self.error("bad-bound", &path.field(name), message, fix);
            }
        }
        self.check_percentile(expected, path);
        self.check_subject(expected, path);
        self.warn_if_not_evaluable(expected, path);
    }

    /// Checks the subject that an expectation names in `of`: clients, a workload or a finding.
    fn check_subject(&mut self, expected: &Expectation, path: &Path) {
        let spec = &self.manifest.spec;
        let clients = self
            .scenario
            .clients
            .iter()
            .map(|clients| clients.name.as_str());
        let (kind, known): (&str, Vec<&str>) = match expected.measure {
            ScenarioMeasure::Availability if expected.of.is_none() => return,
            ScenarioMeasure::Availability
            | ScenarioMeasure::Latency
            | ScenarioMeasure::Recovery
            | ScenarioMeasure::FailedOutsideElections => ("client group", clients.collect()),
            ScenarioMeasure::Machines => return, // a pool of this manifest, or of one that is applied later
            ScenarioMeasure::Voters | ScenarioMeasure::FailedCalls => return, // a provider, likewise
            ScenarioMeasure::WorkloadDown if expected.of.is_none() => return,
            ScenarioMeasure::PodsMissing | ScenarioMeasure::WorkloadDown => (
                "workload",
                spec.workloads.iter().map(|w| w.name.as_str()).collect(),
            ),
            ScenarioMeasure::Diagnosed => ("diagnostic", quorate_validate::CODES.to_vec()),
            ScenarioMeasure::LostWrites if expected.of.is_none() => return,
            ScenarioMeasure::LostWrites | ScenarioMeasure::Repair => {
                return self.check_database(expected, path);
            }
            ScenarioMeasure::Leaderless
            | ScenarioMeasure::Converged
            | ScenarioMeasure::LostVolumes
            | ScenarioMeasure::WorkersApart
            | ScenarioMeasure::Replaced
            | ScenarioMeasure::Elections
            | ScenarioMeasure::Crashes => return,
        };
        match &expected.of {
            Some(of) => self.require_known_name(&path.field("of"), kind, of, &known),
            None => {
                let message = format!("this measure needs the name of a {kind}");
                self.error("no-subject", path, message, "set `of` to the name");
            }
        }
    }
}

fn unit_and_example(measure: ScenarioMeasure) -> (&'static str, &'static str) {
    match measure {
        ScenarioMeasure::Leaderless
        | ScenarioMeasure::Converged
        | ScenarioMeasure::Latency
        | ScenarioMeasure::Recovery
        | ScenarioMeasure::Repair
        | ScenarioMeasure::WorkloadDown
        | ScenarioMeasure::WorkersApart
        | ScenarioMeasure::PodsMissing => ("a duration", "90s"),
        ScenarioMeasure::Availability => ("a percentage", "99.9%"),
        ScenarioMeasure::FailedOutsideElections
        | ScenarioMeasure::LostWrites
        | ScenarioMeasure::LostVolumes
        | ScenarioMeasure::Replaced
        | ScenarioMeasure::Machines
        | ScenarioMeasure::Voters
        | ScenarioMeasure::Elections
        | ScenarioMeasure::Crashes
        | ScenarioMeasure::Diagnosed
        | ScenarioMeasure::FailedCalls => ("a count", "3"),
    }
}
