//! The same cluster gets the same verdicts from its dump, from the failure table, and in the simulated world.
//!
//! The simulated world places the pods, and the other two methods start from that placement.

mod dump;
mod race;
mod random_cluster;

use crate::kubernetes_fixtures::design_with;
use crate::random_manifest::numbers;
use crate::suite_runs::prepared_from;
use quorate_chaos::run::{PreparedScenario, StartedWorld, find_outcome};
use quorate_chaos::scenario::ScenarioMeasure;
use quorate_impact::{CauseKind, Hit, LossOptions, LossVerdict, assess};
use quorate_manifest::time::Span;
use quorate_model::domains::DomainKind;
use quorate_model::random::Seed;
use quorate_planning::design::Design;
use quorate_planning::failures::failure_table_for_search;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::recovery::Elections;
use race::{Race, is_outranked};
use random_cluster::{add_priorities, add_volumes, random_objects, random_pools};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const CLUSTERS: u64 = 20;

/// In these clusters, the load on other nodes pushes a majority, or both pods of a webhook, into one failure domain.
/// They get no priorities or volumes.
const CROWDED: [u64; 4] = [101, 173, 179, 506];

/// In this cluster, an early taint lets a pod with the default priority preempt a pod with a negative priority.
const PREEMPTED_EARLY: u64 = 310;

/// Every workload that recovers without help does so within this time. Runs are longer by the time until a preemption.
const RTO: Span = Span::from_secs(18 * 60);

/// One loss, as each of the three methods names it.
struct NamedLoss {
    in_dump: String,
    in_table: (DomainKind, String),
    in_world: Value,
}

impl NamedLoss {
    fn of_pool(pool: &str) -> Self {
        Self {
            in_dump: format!("pool-{pool}"),
            in_table: (DomainKind::Provider, pool.to_owned()),
            in_world: json!({"pool": pool, "pick": "all"}),
        }
    }

    fn of_first_node(pool: &str) -> Self {
        Self {
            in_dump: format!("node-shop-{pool}-1"),
            in_table: (DomainKind::Node, format!("shop/{pool}/1")),
            in_world: json!({"name": format!("{pool}/1")}),
        }
    }

    fn scenario(&self, design: &Design) -> PreparedScenario {
        let expect = design.manifest.spec.workloads.iter().map(|workload| {
            json!({"measure": "workload-down", "of": workload.name, "in": "lost", "atMost": "1h"})
        });
        let scenario = json!({
            "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "loss", "manifest": "m",
            "orchestrator": {"heals": false}, "expect": Vec::from_iter(expect),
            "phases": [{"name": "lost", "for": "25m", "faults": [{"do": "node.destroy", "where": self.in_world}]}],
        });
        prepared_from(&design.manifest, scenario)
    }
}

/// Returns the design with each pod pinned to its node in the simulated world.
fn pinned(design: &Design, world: &StartedWorld) -> Design {
    let (cluster, mut pinned) = (world.world().kube().scheduler(), design.clone());
    let workloads = &design.manifest.spec.workloads;
    let mut placed = vec![0; workloads.len()];
    for id in cluster.nodes() {
        let node = design
            .nodes()
            .iter()
            .position(|it| it.id.as_str() == cluster.node(id).name);
        for bound in cluster.pods_on(id) {
            let namespace = &cluster.template(bound.pod.template).namespace;
            if let Some(at) = workloads.iter().position(|it| it.name == *namespace) {
                let node = node.expect("a node of the design");
                pinned.kept_volumes.pods.insert((at, placed[at]), node);
                placed[at] += 1;
            }
        }
    }
    assert_eq!(
        placed,
        Vec::from_iter(workloads.iter().map(|it| it.replicas as usize))
    );
    pinned
}

/// The verdicts of the three methods for one workload after one loss.
#[derive(Debug)]
struct Verdicts {
    case: String,
    dump: Option<Hit>,
    table: ImpactLevel,
    /// The level in the table that a user gets, without a known pod placement.
    unpinned_table: ImpactLevel,
    down_in_world: Span,
    race: Race,
    /// Whether a lost pod with a higher priority needs the capacity of one of this workload's pods.
    is_outranked: bool,
}

impl Verdicts {
    /// Whether the race may have spared this workload: an early taint evicts pods that would otherwise stay, and an
    /// untainted node keeps the pods that would preempt the workload.
    fn may_win_the_race(&self) -> bool {
        self.dump.as_ref().is_some_and(|hit| match self.race {
            Race::None => false,
            Race::NoTaint => self.is_outranked,
            Race::EarlyTaint => self.is_outranked || hit.cause_kind == CauseKind::NotEvicted,
        })
    }

    fn agree(&self) -> bool {
        let survives = self.down_in_world <= RTO && !self.may_win_the_race();
        let dump_agrees = match &self.dump {
            None => self.down_in_world == Span::ZERO,
            Some(hit) if survives => {
                hit.verdict == LossVerdict::Survives
                    && hit.back_after_seconds >= Some(self.down_in_world.as_secs())
            }
            Some(hit) => hit.verdict == LossVerdict::DoesNotSurvive,
        };
        dump_agrees
            && survives == (self.table != ImpactLevel::Down)
            && (survives || self.unpinned_table == ImpactLevel::Down)
    }
}

/// Returns the verdicts for a random cluster. After an early taint, it reruns with other seeds until there is none.
fn verdicts(number: u64) -> Vec<Verdicts> {
    let mut rng = Seed(number).stream("three ways", "cluster");
    let pools = random_pools(&mut rng);
    let workers = pools.iter().filter_map(|it| it["count"].as_u64()).sum();
    let mut objects = random_objects(&mut rng, workers);
    if !CROWDED.contains(&number) {
        if rng.chance(0.5) {
            add_priorities(&mut rng, workers, &mut objects);
        }
        if rng.chance(0.5) {
            add_volumes(&mut objects);
        }
    }
    let design = design_with(&pools, &objects);
    let mut all = Vec::new();
    for seed in number..number + 100 {
        let run = verdicts_with_seed(&design, &objects, seed);
        let is_last = run.iter().all(|it| it.race != Race::EarlyTaint);
        all.extend(run.into_iter().map(|it| Verdicts {
            case: format!("cluster {number}, {}", it.case),
            ..it
        }));
        if is_last {
            return all;
        }
    }
    panic!("cluster {number} has an early taint with each seed");
}

fn verdicts_with_seed(design: &Design, objects: &[Value], seed: u64) -> Vec<Verdicts> {
    let losses = [NamedLoss::of_pool("one"), NamedLoss::of_first_node("two")];
    let world = losses[0].scenario(design).start(seed);
    let pinned = pinned(design, &world);
    let tables = [&pinned, design]
        .map(|it| failure_table_for_search(it, Seed(1), &mut Elections::default(), &mut |_, _| ()));
    let only = losses.iter().map(|it| it.in_dump.clone()).collect();
    let options = LossOptions {
        rto: RTO,
        only,
        ..LossOptions::default()
    };
    let assessment = assess(&dump::dump(&pinned, objects), &options);
    let mut all = Vec::new();
    for loss in losses {
        let prepared = loss.scenario(design);
        let run = prepared.run_in(world.clone());
        let domain = design
            .domain(loss.in_table.0, &loss.in_table.1)
            .expect("a domain");
        let not_ready = run.notes.iter().filter(|it| it.text.ends_with(" NotReady"));
        let race = Race::of(design, domain, &Vec::from_iter(not_ready.map(|it| it.at)));
        let rows = tables
            .each_ref()
            .map(|it| it.row_of(&design.domains[domain]).expect("a row"));
        let result = assessment.losses.iter().find(|it| it.name == loss.in_dump);
        let hits = &result.expect("a loss of the dump").hits;
        for (at, workload) in design.manifest.spec.workloads.iter().enumerate() {
            let name = workload.name.as_str();
            let down = find_outcome(
                &run,
                prepared.scenario(),
                ScenarioMeasure::WorkloadDown,
                Some(name),
            );
            all.push(Verdicts {
                case: format!("seed {seed}, {}, {name}", loss.in_dump),
                race,
                is_outranked: is_outranked(&pinned, domain, at),
                dump: hits.iter().find(|it| it.subject.ends_with(name)).cloned(),
                table: rows[0].impact.workloads[at].level,
                unpinned_table: rows[1].impact.workloads[at].level,
                down_in_world: Span::from_ms(down.and_then(|it| it.value).expect("a duration")),
            });
        }
    }
    all
}

#[test]
fn dump_table_and_world_agree_on_random_manifests() {
    let all: Vec<Verdicts> = numbers(CLUSTERS)
        .chain(CROWDED)
        .chain([PREEMPTED_EARLY])
        .flat_map(verdicts)
        .collect();
    let differing = all.iter().filter(|it| !it.agree());
    let differing: BTreeMap<_, _> = differing.map(|it| (&it.case, it)).collect();
    assert!(differing.is_empty(), "{differing:#?}");
    assert!(
        all.iter()
            .any(|it| it.is_outranked && it.down_in_world > RTO)
    );
    let fatal = all.iter().filter(|it| it.down_in_world > RTO).count();
    assert!(
        (10..90).contains(&(fatal * 100 / all.len())),
        "{fatal} of {} fail",
        all.len()
    );
    let causes: BTreeSet<_> = all
        .iter()
        .filter_map(|it| {
            it.dump
                .as_ref()
                .filter(|hit| (hit.verdict == LossVerdict::Survives) == (it.down_in_world <= RTO))
        })
        .map(|it| it.cause_kind)
        .collect();
    for cause in [
        CauseKind::RecoveryTime,
        CauseKind::NotEvicted,
        CauseKind::NodeNotDeleted,
        CauseKind::Unschedulable,
        CauseKind::Webhook,
        CauseKind::VolumeLost,
    ] {
        assert!(causes.contains(&cause), "no outage has the cause {cause:?}");
    }
}
