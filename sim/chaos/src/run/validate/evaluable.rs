//! Expectations that no run can evaluate: too few requests for a share or a percentile, a percentile for a measure that
//! has none, or no fault to recover from.

use super::ScenarioValidator;
use crate::run::evaluate::bound;
use crate::run::share::requests_needed;
use crate::scenario::{Clients, Expectation, ScenarioMeasure, ScenarioPhase};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::units::Percent;
use quorate_world::traffic::stats::RECOVERY_PERIOD;

impl ScenarioValidator<'_> {
    pub(super) fn check_percentile(&mut self, expected: &Expectation, path: &Path) {
        let path = path.field("percentile");
        match expected.percentile {
            Some(_) if expected.measure != ScenarioMeasure::Latency => {
                let message = "only latency has a percentile";
                self.error("bad-percentile", &path, message, "remove the field");
            }
            Some(Percent(0)) => {
                let message = "the percentile must be greater than 0%";
                self.error("bad-percentile", &path, message, "write it like `99%`");
            }
            Some(_) | None => {}
        }
    }

    pub(super) fn warn_if_not_evaluable(&mut self, expected: &Expectation, path: &Path) {
        let is_selected = |phase: &&ScenarioPhase| {
            let name = expected.phase.as_ref();
            name.is_none_or(|name| *name == phase.name)
        };
        let phases: Vec<&ScenarioPhase> = self.scenario.phases.iter().filter(is_selected).collect();
        let warning = match expected.measure {
            ScenarioMeasure::Availability | ScenarioMeasure::Latency => {
                self.too_few_requests(expected, &phases, path)
            }
            ScenarioMeasure::Recovery => nothing_to_recover_from(&phases, path),
            _ => None,
        };
        self.findings.extend(warning);
    }

    fn too_few_requests(
        &self,
        expected: &Expectation,
        phases: &[&ScenarioPhase],
        path: &Path,
    ) -> Option<Finding> {
        let is_selected = |clients: &&Clients| {
            let of = expected.of.as_ref();
            of.is_none_or(|of| *of == clients.name)
        };
        let clients = self.scenario.clients.iter().filter(is_selected);
        let rate = clients.fold(0_u64, |sum, clients| sum.saturating_add(clients.rate.0));
        let seconds = phases.iter().map(|phase| min_simulated_seconds(phase));
        let seconds = seconds.fold(0, u64::saturating_add);
        // Rates are in thousandths of a request per second.
        let requests = rate.saturating_mul(seconds) / 1_000;
        let (statistic, allowed_shares) = match expected.measure {
            ScenarioMeasure::Latency => {
                let slower_share = 1_000_000 - expected.percentile_or_default().0;
                ("percentile", [Some(slower_share), None])
            }
            _ => {
                let limit = |amount| bound(expected.measure, amount);
                let failures = expected.at_least.as_ref().and_then(limit);
                let failures = failures.map(|least| 1_000_000 - least);
                let successes = expected.at_most.as_ref().and_then(limit);
                ("share", [failures, successes])
            }
        };
        let allowed_shares = allowed_shares.into_iter().flatten();
        let needed = allowed_shares.filter_map(requests_needed).max()?;
        let message = format!("{requests} requests are too few to evaluate this {statistic}");
        (1..needed).contains(&requests).then(|| {
            Finding::warning("too-few-requests", path, message)
                .why(format!(
                    "a single slow request would fail the expectation; at least {needed} \
                     requests are needed"
                ))
                .fix("raise the clients' `rate`, or let the phase last longer")
        })
    }
}

/// The minimum number of seconds of a phase that are simulated rather than skipped.
fn min_simulated_seconds(phase: &ScenarioPhase) -> u64 {
    let seconds = phase.duration.0.as_secs();
    if phase.skip_quiet_time {
        seconds / 86_400 * RECOVERY_PERIOD.as_secs()
    } else {
        seconds
    }
}

fn nothing_to_recover_from(phases: &[&ScenarioPhase], path: &Path) -> Option<Finding> {
    let has_fault = phases.iter().any(|phase| !phase.faults.is_empty());
    (!phases.is_empty() && !has_fault).then(|| {
        let message = "no fault begins in this time, so there is nothing to recover from";
        Finding::warning("nothing-to-recover-from", path, message)
            .fix("set `in` to a phase that has a fault")
    })
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    fn codes(expected: &str) -> Vec<&'static str> {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
              clients: [{{name: app, through: web/https, rate: 9/s}}],
              phases: [{{name: lost, for: 10s, faults: [{{do: node.kill, where: {{pool: lb-gcp}}}}]}},
                       {{name: after, for: 100s}}],
              expect: [{{{expected}}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
        let found = validate(&scenario, &cluster.expect("it is valid"));
        found.iter().map(|finding| finding.code).collect()
    }

    #[test]
    fn share_needs_enough_requests_that_one_does_not_decide() {
        let few = ["too-few-requests"];
        let share = |rest: &str| codes(&format!("measure: availability, of: app, {rest}"));
        assert_eq!(share("in: lost, atLeast: 99%"), few, "90 of 100");
        assert_eq!(share("in: lost, atMost: 1%"), few);
        assert!(share("in: lost, atLeast: 98%").is_empty());
        assert!(share("in: lost, atLeast: 100%").is_empty(), "each counts");
        assert!(share("in: after, atLeast: 99%").is_empty());
        assert!(share("atLeast: 99.8%").is_empty(), "990 of 500");
    }

    #[test]
    fn percentile_is_one_of_latency_and_needs_requests() {
        let latency = |rest: &str| codes(&format!("measure: latency, of: app, atMost: 1s, {rest}"));
        assert!(latency("in: after").is_empty(), "p99 of 900");
        assert_eq!(latency("in: lost"), ["too-few-requests"], "p99 of 90");
        assert!(latency("in: lost, percentile: 95%").is_empty());
        assert!(
            latency("in: lost, percentile: 100%").is_empty(),
            "each counts"
        );
        assert_eq!(latency("percentile: 0%"), ["bad-percentile"]);
        let share = "measure: availability, atLeast: 90%, percentile: 99%";
        assert_eq!(codes(share), ["bad-percentile"]);
    }

    #[test]
    fn recovery_needs_a_fault() {
        let recovery = |phase: &str| {
            codes(&format!(
                "measure: recovery, of: app, in: {phase}, atMost: 9s"
            ))
        };
        assert!(recovery("lost").is_empty());
        assert_eq!(recovery("after"), ["nothing-to-recover-from"]);
    }
}
