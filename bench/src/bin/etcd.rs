//! Compares the etcd model's elections with the Raft paper, formulas and real etcd, and the model's write latency on
//! slow disks with that of real etcd.
//!
//! Prints one row for each compared value. Nothing is timed and the seed is fixed, so the output is deterministic.

use quorate_bench::is_quick;
use quorate_world::etcd::comparison::{election_table, fig16_table, slow_disk_table};

const SEED: u64 = 1;
const TRIALS: usize = 10_000;
const WRITES: u64 = 1_000;
const QUICK_COUNT: usize = 100;

fn main() -> Result<(), String> {
    let quick = is_quick(std::env::args().skip(1))?;
    let (trials, writes) = if quick {
        (QUICK_COUNT, QUICK_COUNT as u64)
    } else {
        (TRIALS, WRITES)
    };
    let mut rows = fig16_table(SEED, trials);
    rows.extend(election_table(SEED, trials));
    rows.extend(slow_disk_table(SEED, writes));
    let show = |value: Option<f64>| match value {
        None => "never".to_owned(),
        Some(share) if share < 1.0 => format!("{share:.3}"),
        Some(value) => format!("{value:.1}"),
    };
    println!(
        "{:<46} {:<52} {:>10} {:>10}",
        "source", "what", "theirs", "ours"
    );
    for row in rows {
        let (theirs, ours) = (show(row.theirs), show(row.ours));
        println!(
            "{:<46} {:<52} {theirs:>10} {ours:>10}",
            row.source, row.label
        );
    }
    Ok(())
}
