//! Converts a failure of the suite into the scenario that simulates it.

use super::clients::clients_name;
use super::objectives::Objectives;
use super::{FailureDemand, SuiteFailure};
use crate::run::longer_caching;
use quorate_manifest::manifest::{Cluster, DEFAULT_REPAIR_TIMEOUT_S, Workload};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Duration, Percent};
use serde_json::{Map, Value, json};

/// The minimum time to observe clients, because they can notice a failure this late.
const MIN_OBSERVATION: Span = Span::from_secs(120);

/// A failure lasts this much longer than the recovery time objective, so that a miss is visible.
const MARGIN: Span = Span::from_secs(60);

/// The duration of a failure that need not be survived. Users count as served if no request fails during its last
/// `OPTIONAL_TAIL`.
const OPTIONAL_DURATION: Span = Span::from_secs(180);
const OPTIONAL_TAIL: Span = Span::from_secs(30);

/// The longest wait for DNS caches to expire. If the TTL would need a longer wait, clients are simulated without a
/// cache, which is their state once the TTL has expired.
const LONGEST_CACHING: Span = Span::from_secs(3_600);

/// The time limit for the cluster to converge again, excluding the time for its data.
pub(super) const REPAIR_LIMIT: Span = Span::from_secs(1_800);

/// The share of a database's requests that must succeed during an upgrade. In any design, each switchover takes a
/// second or two of a run that lasts minutes; a failover takes much longer.
const SWITCHOVER_SHARE: Percent = Percent(950_000);

/// The seed limit for runs that move data, which take ten times as long as other runs.
const MOVE_SEEDS: usize = 10;

/// The number of seeds of a [`FailureCourse::Advisory`] failure. It is small, because the cluster need not survive such
/// a failure.
const ADVISORY_SEEDS: usize = 5;

/// A failure, before it becomes a scenario.
#[derive(Debug, Clone)]
pub(super) struct Failure {
    /// The name on the command line and of the scenario file.
    pub(super) name: String,
    /// What fails, in a few words.
    pub(super) title: String,
    pub(super) course: FailureCourse,
    pub(super) faults: Vec<Value>,
    pub(super) changes: Vec<Value>,
}

/// How a failure proceeds, and what users may notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FailureCourse {
    /// The failed part stays down until users are served without it, and then returns.
    Survived,
    /// The failed part returns after a few minutes. The objectives do not require surviving the failure.
    Optional,
    /// Like `Optional`, but the run ends with the failure, so only a safety violation can fail it.
    Advisory,
    /// The cluster repairs itself, and users are served again soon.
    Repaired,
    /// Users notice nothing.
    Unnoticed,
    /// Like `Unnoticed`, while machines are replaced and data is moved within this time limit.
    Moved(Span),
    /// The cluster repairs itself and keeps all its data. Users may have to wait for the repair.
    DataKept,
}

/// What all scenarios of a suite have in common.
pub(super) struct ScenarioParts<'a> {
    pub(super) manifest_path: &'a str,
    pub(super) cluster: &'a Cluster,
    pub(super) clients: Vec<Value>,
    pub(super) objectives: Objectives,
    pub(super) seeds: usize,
    /// The time limit for the cluster to converge again, including the time for its data.
    pub(super) repair_limit: Span,
}

impl Failure {
    fn loses_one_node(&self) -> bool {
        matches!(self.faults.as_slice(), [only] if only["where"]["pick"] == "one")
    }

    /// Returns the providers whose DNS service, if they have one, this failure takes down.
    fn dns_providers_down(&self) -> Vec<&str> {
        let stops_dns = |fault: &&Value| {
            let hits_whole_provider =
                fault["where"].get("region").is_none() && fault.get("planes").is_none();
            fault["do"] == "dns.outage" || (fault["do"] == "provider.outage" && hits_whole_provider)
        };
        let faults = self.faults.iter().filter(stops_dns);
        faults
            .filter_map(|fault| fault["where"]["provider"].as_str())
            .collect()
    }
}

impl ScenarioParts<'_> {
    pub(super) fn scenario_of(&self, failure: &Failure) -> SuiteFailure {
        let mut clients = self.clients.clone();
        let mut caching = longer_caching(self.cluster, &failure.dns_providers_down());
        if caching > LONGEST_CACHING {
            clients
                .iter_mut()
                .for_each(|one| one["caches"] = json!(false));
            caching = Span::ZERO;
        }
        let within = match failure.course {
            FailureCourse::Optional | FailureCourse::Advisory => OPTIONAL_DURATION - OPTIONAL_TAIL,
            _ => self.objectives.rto,
        };
        let must_survive = !matches!(
            failure.course,
            FailureCourse::Optional | FailureCourse::Advisory | FailureCourse::DataKept
        );
        let demand = FailureDemand {
            must_survive,
            within: within + caching,
        };
        let document = without_defaults(json!({
            "apiVersion": "quorate.dev/v1",
            "kind": "Scenario",
            "name": failure.name,
            "title": failure.title,
            "manifest": self.manifest_path,
            "seeds": match failure.course {
                FailureCourse::Moved(_) => self.seeds.min(MOVE_SEEDS),
                FailureCourse::Advisory => ADVISORY_SEEDS,
                _ => self.seeds,
            },
            "worstNodes": failure.loses_one_node(),
            "orchestrator": {"patience": duration_text(Span::from_secs(DEFAULT_REPAIR_TIMEOUT_S))},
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

    /// `caching` is the extra time by which DNS caches can delay the failure's effect on clients.
    fn phases(&self, failure: &Failure, caching: Span) -> Vec<Value> {
        let duration = duration_text(self.objectives.rto.max(MIN_OBSERVATION) + MARGIN + caching);
        let mut phase = match failure.course {
            FailureCourse::Survived => {
                json!({"name": "failure", "for": duration, "until": "working"})
            }
            FailureCourse::Optional | FailureCourse::Advisory => {
                json!({"name": "failure", "for": duration_text(OPTIONAL_DURATION + caching)})
            }
            FailureCourse::Repaired | FailureCourse::Unnoticed | FailureCourse::DataKept => {
                json!({"name": "failure", "for": duration_text(self.repair_limit), "until": "converged"})
            }
            FailureCourse::Moved(limit) => {
                json!({"name": "failure", "for": duration_text(limit), "until": "converged"})
            }
        };
        for (field, values) in [("changes", &failure.changes), ("faults", &failure.faults)] {
            if !values.is_empty() {
                phase[field] = json!(values);
            }
        }
        // A second phase checks the recovery. It is needed even after `converged`, because the orchestrator may
        // converge before the pods are ready.
        let recovery_phase = match failure.course {
            FailureCourse::Survived | FailureCourse::Optional => {
                json!({"name": "back", "for": duration_text(self.repair_limit), "until": "converged"})
            }
            FailureCourse::Repaired | FailureCourse::Unnoticed | FailureCourse::Moved(_) => {
                json!({"name": "after", "for": duration, "until": "working"})
            }
            FailureCourse::DataKept => json!({"name": "after", "for": duration}),
            FailureCourse::Advisory => return vec![phase],
        };
        vec![phase, recovery_phase]
    }

    /// `within` is how long a part of the cluster may be down.
    fn expectations(&self, failure: &Failure, within: Span, demand: FailureDemand) -> Vec<Value> {
        let workloads = &self.cluster.workloads;
        let drains = failure.changes.iter().any(|change| {
            ["upgrade", "replace", "leave"]
                .iter()
                .any(|it| change.get(it).is_some())
        });
        let switches_over = |one: &Workload| drains && one.is_database();
        let required_availability = |group: &Value| {
            let mut group_workloads = workloads.iter().filter(|one| *group == clients_name(one));
            if group_workloads.any(|one| one.reaches(workloads, switches_over)) {
                self.objectives.availability.min(SWITCHOVER_SHARE)
            } else {
                self.objectives.availability
            }
        };
        let for_clients = |group: &Value| match failure.course {
            FailureCourse::Unnoticed | FailureCourse::Moved(_) => {
                json!({"measure": "availability", "of": group, "atLeast": required_availability(group).to_string()})
            }
            _ => {
                json!({"measure": "recovery", "of": group, "in": "failure", "atMost": duration_text(demand.within)})
            }
        };
        let mut expected: Vec<Value> = self
            .clients
            .iter()
            .map(|it| for_clients(&it["name"]))
            .collect();
        let measures = [
            ("leaderless", true),
            ("workload-down", !workloads.is_empty()),
            // Only for phases of fixed length. Most other failures wait until everything works, which includes the
            // network between workers.
            (
                "workers-apart",
                !workloads.is_empty()
                    && matches!(
                        failure.course,
                        FailureCourse::Optional | FailureCourse::Advisory
                    ),
            ),
        ];
        for (measure, _) in measures.into_iter().filter(|(_, exists)| *exists) {
            expected.push(match failure.course {
                FailureCourse::Survived | FailureCourse::Optional | FailureCourse::Advisory => {
                    json!({"measure": measure, "in": "failure", "atMost": duration_text(within)})
                }
                _ => json!({"measure": measure, "atMost": duration_text(within)}),
            });
        }
        if !demand.must_survive {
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

/// Returns the fields of a document, without empty lists and `false` values.
fn without_defaults(document: Value) -> Map<String, Value> {
    let Value::Object(mut fields) = document else {
        unreachable!("a scenario has fields")
    };
    fields.retain(|_, value| *value != json!([]) && *value != false);
    fields
}

fn duration_text(span: Span) -> String {
    Duration(span).to_string()
}
