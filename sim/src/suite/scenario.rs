//! From a failure to the scenario that plays it.

use super::clients::users_of;
use super::objectives::Objectives;
use super::{FailureDemand, SuiteFailure};
use quorate_engine::manifest::Workload;
use quorate_engine::time::Span;
use quorate_engine::units::{Duration, Percent};
use serde_json::{Map, Value, json};

/// Clients may notice a failure so late: the shortest time to watch them.
const SHORTEST: Span = Span::from_secs(120);

/// So much longer than the objective a failure lasts, so that a miss is seen.
const MARGIN: Span = Span::from_secs(60);

/// A failure that need not be survived lasts so long, and users count as served if no request fails in the
/// end of it.
const SHOWN: Span = Span::from_secs(180);
const SHOWN_END: Span = Span::from_secs(30);

/// Everything may take so long until the cluster is as desired again, beside the time for its data.
pub(super) const REPAIR: Span = Span::from_secs(1_800);

/// The share of a database's requests that succeed in an upgrade. Each switchover takes a second or two of a run
/// of some minutes, whatever the design; a failover takes much longer.
const WITH_SWITCHOVERS: Percent = Percent(950_000);

/// A run in which data move is ten times as long as others.
const SEEDS_OF_MOVES: usize = 10;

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
    pub(super) workloads: &'a [Workload],
    pub(super) clients: Vec<Value>,
    pub(super) objectives: Objectives,
    pub(super) seeds: usize,
    /// How long the cluster may take to be as desired again.
    pub(super) repair: Span,
}

impl ScenarioParts<'_> {
    pub(super) fn scenario_of(&self, failure: &Failure) -> SuiteFailure {
        let document = object(json!({
            "apiVersion": "quorate.dev/v1",
            "kind": "Scenario",
            "name": failure.name,
            "title": failure.title,
            "manifest": self.manifest,
            "seeds": match failure.course {
                FailureCourse::Moved(_) => self.seeds.min(SEEDS_OF_MOVES),
                _ => self.seeds,
            },
            "clients": self.clients,
            "phases": self.phases(failure),
            "expect": self.expectations(failure),
        }));
        let asked = failure.course != FailureCourse::Shown;
        SuiteFailure {
            scenario: serde_json::from_value(document.clone().into()).expect("a valid scenario"),
            demand: FailureDemand {
                asked,
                within: match asked {
                    true => self.objectives.rto,
                    false => SHOWN - SHOWN_END,
                },
            },
            document,
        }
    }

    fn phases(&self, failure: &Failure) -> Vec<Value> {
        let text = |span| Duration(span).to_string();
        let lasts = self.objectives.rto.max(SHORTEST) + MARGIN;
        let mut phase = match failure.course {
            FailureCourse::Survived => {
                let goal = if self.has_data() {
                    "available"
                } else {
                    "served"
                };
                json!({"name": "failure", "for": text(lasts), "until": goal})
            }
            FailureCourse::Shown => json!({"name": "failure", "for": text(SHOWN)}),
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
        let back = json!({"name": "back", "for": text(self.repair), "until": "converged"});
        match failure.course {
            FailureCourse::Survived | FailureCourse::Shown => vec![phase, back],
            FailureCourse::Repaired
            | FailureCourse::Unnoticed
            | FailureCourse::Moved(_)
            | FailureCourse::Kept => vec![phase],
        }
    }

    fn has_data(&self) -> bool {
        self.workloads.iter().any(Workload::is_stateful)
    }

    fn expectations(&self, failure: &Failure) -> Vec<Value> {
        let rto = Duration(self.objectives.rto).to_string();
        let drains = failure.changes.iter().any(|change| {
            ["upgrade", "replace", "leave"]
                .iter()
                .any(|it| change.get(it).is_some())
        });
        let switches_over =
            |one: &Workload| drains && one.data.is_some_and(|data| data.replication.is_some());
        let share = |of: &Value| {
            let mut own = self.workloads.iter().filter(|one| *of == users_of(one));
            match own.any(|one| one.reaches(self.workloads, switches_over)) {
                true => self
                    .objectives
                    .availability
                    .min(WITH_SWITCHOVERS)
                    .to_string(),
                false => self.objectives.availability.to_string(),
            }
        };
        let names = self.clients.iter().map(|clients| &clients["name"]);
        let mut expected: Vec<Value> = match failure.course {
            FailureCourse::Survived | FailureCourse::Repaired => {
                names.map(|of| recovery(of, &rto)).collect()
            }
            FailureCourse::Shown | FailureCourse::Kept => Vec::new(),
            FailureCourse::Unnoticed | FailureCourse::Moved(_) => names
                .map(|of| json!({"measure": "availability", "of": of, "atLeast": share(of)}))
                .collect(),
        };
        // Without clients etcd's leader shows whether the cluster works.
        if expected.is_empty() && failure.course != FailureCourse::Shown {
            expected.push(json!({"measure": "leaderless", "atMost": rto}));
        }
        expected.push(json!({"measure": "lost-writes", "atMost": 0}));
        if self.has_data() {
            expected.push(json!({"measure": "lost-volumes", "atMost": 0}));
        }
        let databases = self.workloads.iter().filter(|one| switches_over(one));
        expected.extend(
            databases.map(|one| json!({"measure": "lost-writes", "of": one.name, "atMost": 0})),
        );
        expected
    }
}

/// The fields of a document, without empty lists.
fn object(document: Value) -> Map<String, Value> {
    let Value::Object(mut fields) = document else {
        unreachable!("a scenario has fields")
    };
    fields.retain(|_, value| value.as_array().is_none_or(|items| !items.is_empty()));
    fields
}

fn recovery(of: &Value, rto: &str) -> Value {
    json!({"measure": "recovery", "of": of, "in": "failure", "atMost": rto})
}
