//! Recovery times of the failure table hold in the simulated world.

use crate::random_manifest::{drawn, numbers, random_manifest};
use crate::random_tables::is_short;
use quorate_model::domains::FailureDomain;
use quorate_model::random::Seed;
use quorate_planning::design::Design;
use quorate_planning::failures::failure_table_for_search;
use quorate_planning::recovery::Elections;
use quorate_planning::simulated_losses::{IntactCluster, simulate_loss};
use std::sync::Arc;

/// One loss of each is simulated.
const MANIFESTS: u64 = 40;

/// An election that is simulated in a whole cluster may take this much longer, in seconds.
const ELECTION_SLACK: f64 = 1.0;

/// Clients write twice a second on average, so the first write after a loss begins later, in seconds.
const NEXT_WRITE: f64 = 3.0;

#[test]
fn recovery_times_hold_in_simulations_of_random_manifests() {
    let (mut compared, mut later) = (0, Vec::new());
    let mut elections = Elections::default();
    for number in numbers(MANIFESTS) {
        let mut manifest = random_manifest(number);
        // Without such an objective the table has no times.
        manifest.spec.resilience.rto = Some("15m".parse().expect("a time"));
        let design = Design::of(&Arc::new(manifest)).expect("the mesh has room");
        let table = failure_table_for_search(&design, Seed(1), &mut elections, &mut |_, _| ());
        if is_short(&table.whole) {
            continue; // what is short from the start is no steady state to lose something from
        }
        let row_of = |domain: &FailureDomain| table.row_of(domain).expect("every domain has a row");
        // The leader may be lost, and the API remains.
        let recovers = |domain: &&FailureDomain| {
            let recovery = &row_of(domain).recovery;
            recovery.leader.is_some() && recovery.write.is_some()
        };
        let domains: Vec<&FailureDomain> = design.domains.iter().filter(recovers).collect();
        let Some(lost) = drawn(number, &domains) else {
            continue;
        };
        let row = row_of(lost);
        let mut cluster = IntactCluster::with_seed(number);
        let played = simulate_loss(&design.manifest, lost, row, &mut cluster);
        for (what, stated, took, slack) in [
            (
                "election",
                row.recovery.leader,
                played.leader_s,
                ELECTION_SLACK,
            ),
            (
                "first write",
                row.recovery.write,
                played.write_s,
                NEXT_WRITE,
            ),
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
    // One of a hundred may take longer than the 99th percentile.
    assert!(later.len() <= 1 + compared / 50, "{later:#?}");
}
