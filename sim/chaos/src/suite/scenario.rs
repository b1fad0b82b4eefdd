//! From a failure to the scenario that plays it.

use super::clients::users_of;
use super::objectives::Objectives;
use super::{FailureDemand, SuiteFailure};
use crate::run::longer_caching;
use quorate_manifest::manifest::{Cluster, DEFAULT_REPAIR_TIMEOUT_S, Workload};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Duration, Percent};
use serde_json::{Map, Value, json};

/// Clients may notice a failure so late: the shortest time to watch them.
const SHORTEST: Span = Span::from_secs(120);

/// So much longer than the objective a failure lasts, so that a miss is seen.
const MARGIN: Span = Span::from_secs(60);

/// A failure that need not be survived lasts so long, and users count as served if no request fails in the
/// end of it.
const SHOWN: Span = Span::from_secs(180);
const SHOWN_END: Span = Span::from_secs(30);

/// A run waits no longer for caches to expire. Beyond that its clients have none, as after the TTL.
const LONGEST_CACHING: Span = Span::from_secs(3_600);

/// Everything may take so long until the cluster is as desired again, beside the time for its data.
pub(super) const REPAIR: Span = Span::from_secs(1_800);

/// The share of a database's requests that succeed in an upgrade. Each switchover takes a second or two of a run
/// of some minutes, whatever the design; a failover takes much longer.
const WITH_SWITCHOVERS: Percent = Percent(950_000);

/// A run in which data move is ten times as long as others.
const SEEDS_OF_MOVES: usize = 10;

/// An advisory failure decides no check, so it gets little time.
const ADVISORY_SEEDS: usize = 5;

/// A failure, before it becomes a scenario.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    /// Its name on the command line, and that of its file.
    pub(super) name: String,
    /// What fails, in a few words.
    pub(super) title: String,
    pub(super) course: FailureCourse,
    pub(super) faults: Vec<Value>,
    pub(super) changes: Vec<Value>,
}

/// How a failure goes on, and what users may notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureCourse {
    /// What fails stays away until users are served without it, and returns then.
    Survived,
    /// What fails returns after some minutes: the objectives do not ask to survive it.
    Shown,
    /// Like `Shown`, but the run ends with the failure, so only a safety violation can fail it.
    Advisory,
    /// The cluster repairs itself, and users are served again soon.
    Repaired,
    /// Users notice nothing.
    Unnoticed,
    /// The same while machines are replaced and data move, which may take so long.
    Moved(Span),
    /// The cluster repairs itself, and has all its data. Users may wait for that.
    Kept,
}

/// What all scenarios of a suite have in common.
pub(super) struct ScenarioParts<'a> {
    pub(super) manifest: &'a str,
    pub(super) cluster: &'a Cluster,
    pub(super) clients: Vec<Value>,
    pub(super) objectives: Objectives,
    pub(super) seeds: usize,
    /// How long the cluster may take to be as desired again.
    pub(super) repair: Span,
}

impl Failure {
    fn loses_one_node(&self) -> bool {
        matches!(self.faults.as_slice(), [only] if only["where"]["pick"] == "one")
    }

    /// The providers whose names it takes, if they have any.
    fn silenced_providers(&self) -> Vec<&str> {
        let silences = |fault: &&Value| {
            let is_whole = fault["where"].get("region").is_none() && fault.get("planes").is_none();
            fault["do"] == "dns.outage" || (fault["do"] == "provider.outage" && is_whole)
        };
        let faults = self.faults.iter().filter(silences);
        faults
            .filter_map(|fault| fault["where"]["provider"].as_str())
            .collect()
    }
}

impl ScenarioParts<'_> {
    pub(super) fn scenario_of(&self, failure: &Failure) -> SuiteFailure {
        let mut clients = self.clients.clone();
        let mut caching = longer_caching(self.cluster, &failure.silenced_providers());
        if caching > LONGEST_CACHING {
            clients
                .iter_mut()
                .for_each(|one| one["caches"] = json!(false));
            caching = Span::ZERO;
        }
        let within = match failure.course {
            FailureCourse::Shown | FailureCourse::Advisory => SHOWN - SHOWN_END,
            _ => self.objectives.rto,
        };
        let asked = !matches!(
            failure.course,
            FailureCourse::Shown | FailureCourse::Advisory | FailureCourse::Kept
        );
        let demand = FailureDemand {
            asked,
            within: within + caching,
        };
        let document = object(json!({
            "apiVersion": "quorate.dev/v1",
            "kind": "Scenario",
            "name": failure.name,
            "title": failure.title,
            "manifest": self.manifest,
            "seeds": match failure.course {
                FailureCourse::Moved(_) => self.seeds.min(SEEDS_OF_MOVES),
                FailureCourse::Advisory => ADVISORY_SEEDS,
                _ => self.seeds,
            },
            "worstNodes": failure.loses_one_node(),
            "orchestrator": {"patience": text(Span::from_secs(DEFAULT_REPAIR_TIMEOUT_S))},
            "clients": clients,
            "phases": self.phases(failure, caching),
            "expect": self.expectations(failure, within, demand),
        }));
        SuiteFailure {
            scenario: serde_json::from_value(document.clone().into()).expect("a valid scenario"),
            demand,
            document,
        }
    }

    /// `caching`: so much later than usual clients may notice it.
    fn phases(&self, failure: &Failure, caching: Span) -> Vec<Value> {
        let lasts = text(self.objectives.rto.max(SHORTEST) + MARGIN + caching);
        let mut phase = match failure.course {
            FailureCourse::Survived => json!({"name": "failure", "for": lasts, "until": "working"}),
            FailureCourse::Shown | FailureCourse::Advisory => {
                json!({"name": "failure", "for": text(SHOWN + caching)})
            }
            FailureCourse::Repaired | FailureCourse::Unnoticed | FailureCourse::Kept => {
                json!({"name": "failure", "for": text(self.repair), "until": "converged"})
            }
            FailureCourse::Moved(limit) => {
                json!({"name": "failure", "for": text(limit), "until": "converged"})
            }
        };
        for (field, values) in [("changes", &failure.changes), ("faults", &failure.faults)] {
            if !values.is_empty() {
                phase[field] = json!(values);
            }
        }
        // The orchestrator may be done before the pods are.
        let last = match failure.course {
            FailureCourse::Survived | FailureCourse::Shown => {
                json!({"name": "back", "for": text(self.repair), "until": "converged"})
            }
            FailureCourse::Repaired | FailureCourse::Unnoticed | FailureCourse::Moved(_) => {
                json!({"name": "after", "for": lasts, "until": "working"})
            }
            FailureCourse::Kept => json!({"name": "after", "for": lasts}),
            FailureCourse::Advisory => return vec![phase],
        };
        vec![phase, last]
    }

    /// `within`: how long a part of the cluster may be down.
    fn expectations(&self, failure: &Failure, within: Span, demand: FailureDemand) -> Vec<Value> {
        let workloads = &self.cluster.workloads;
        let drains = failure.changes.iter().any(|change| {
            ["upgrade", "replace", "leave"]
                .iter()
                .any(|it| change.get(it).is_some())
        });
        let switches_over = |one: &Workload| drains && one.is_database();
        let share = |of: &Value| {
            let mut own = workloads.iter().filter(|one| *of == users_of(one));
            if own.any(|one| one.reaches(workloads, switches_over)) {
                self.objectives.availability.min(WITH_SWITCHOVERS)
            } else {
                self.objectives.availability
            }
        };
        let of_clients = |of: &Value| match failure.course {
            FailureCourse::Unnoticed | FailureCourse::Moved(_) => {
                json!({"measure": "availability", "of": of, "atLeast": share(of).to_string()})
            }
            _ => {
                json!({"measure": "recovery", "of": of, "in": "failure", "atMost": text(demand.within)})
            }
        };
        let mut expected: Vec<Value> = self
            .clients
            .iter()
            .map(|it| of_clients(&it["name"]))
            .collect();
        let parts = [
            ("leaderless", true),
            ("workload-down", !workloads.is_empty()),
            // Other failures wait until everything works.
            (
                "workers-apart",
                !workloads.is_empty()
                    && matches!(
                        failure.course,
                        FailureCourse::Shown | FailureCourse::Advisory
                    ),
            ),
        ];
        for (measure, _) in parts.into_iter().filter(|(_, exists)| *exists) {
            expected.push(match failure.course {
                FailureCourse::Survived | FailureCourse::Shown | FailureCourse::Advisory => {
                    json!({"measure": measure, "in": "failure", "atMost": text(within)})
                }
                _ => json!({"measure": measure, "atMost": text(within)}),
            });
        }
        if !demand.asked {
            expected
                .iter_mut()
                .for_each(|one| one["required"] = json!(false));
        }
        expected.push(json!({"measure": "lost-writes", "atMost": 0}));
        if workloads.iter().any(Workload::is_stateful) {
            expected.push(json!({"measure": "lost-volumes", "atMost": 0}));
        }
        let databases = workloads.iter().filter(|one| switches_over(one));
        expected.extend(
            databases.map(|one| json!({"measure": "lost-writes", "of": one.name, "atMost": 0})),
        );
        expected
    }
}

/// The fields of a document, without empty lists and switches that are off.
fn object(document: Value) -> Map<String, Value> {
    let Value::Object(mut fields) = document else {
        unreachable!("a scenario has fields")
    };
    fields.retain(|_, value| *value != json!([]) && *value != false);
    fields
}

fn text(span: Span) -> String {
    Duration(span).to_string()
}
