//! The simulated world meets the recovery times of the failure table.

use crate::common::design_of;
use crate::random_manifest::{numbers, pick_random, random_manifest};
use crate::random_tables::is_short;
use quorate_model::domains::FailureDomain;
use quorate_model::random::Seed;
use quorate_planning::failures::failure_table_for_search;
use quorate_planning::recovery::Elections;
use quorate_planning::simulated_losses::{IntactCluster, simulate_loss};

/// The number of random manifests. One loss is simulated for each.
const MANIFESTS: u64 = 40;

/// An election that is simulated in a whole cluster may take this much longer, in seconds.
const ELECTION_SLACK: f64 = 1.0;

/// Slack in seconds: clients write twice a second on average, so the first write starts some time after the loss.
const WRITE_SLACK: f64 = 3.0;

#[test]
fn recovery_times_are_met_in_simulations_of_random_manifests() {
    let (mut compared, mut later) = (0, Vec::new());
    let mut elections = Elections::default();
    for number in numbers(MANIFESTS) {
        let mut manifest = random_manifest(number);
        // Without such an objective the table has no times.
        manifest.spec.resilience.rto = Some("15m".parse().expect("a time"));
        let design = design_of(manifest);
        let table = failure_table_for_search(&design, Seed(1), &mut elections, &mut |_, _| ());
        if is_short(&table.intact) {
            continue; // a cluster that is missing pods from the start has no steady state
        }
        let row_of = |domain: &FailureDomain| table.row_of(domain).expect("every domain has a row");
        // Choose a loss that may include the leader but leaves the API available.
        let recovers = |domain: &&FailureDomain| {
            let recovery = &row_of(domain).recovery;
            recovery.leader.is_some() && recovery.write.is_some()
        };
        let domains: Vec<&FailureDomain> = design.domains.iter().filter(recovers).collect();
        let Some(lost) = pick_random(number, &domains) else {
            continue;
        };
        let row = row_of(lost);
        let mut cluster = IntactCluster::with_seed(number);
        let simulated = simulate_loss(&design.manifest, lost, row, &mut cluster);
        let (leader, write) = (row.recovery.leader, row.recovery.write);
        for (what, stated, took, slack) in [
            ("election", leader, simulated.leader_s, ELECTION_SLACK),
            ("first write", write, simulated.write_s, WRITE_SLACK),
        ] {
            let (Some(stated), Some(took)) = (stated, took) else {
                continue;
            };
            compared += 1;
            if took > stated.p99 + slack {
                let name = &lost.name;
                later.push(format!(
                    "manifest {number}, {name}, {what}: {took} s, {stated:?}"
                ));
            }
        }
    }
    println!("{compared} times, {} later: {later:#?}", later.len());
    assert!(compared > 20, "hardly anything was compared");
    // One sample in a hundred may exceed the 99th percentile.
    assert!(later.len() <= 1 + compared / 50, "{later:#?}");
}
