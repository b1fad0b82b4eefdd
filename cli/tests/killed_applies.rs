//! Kills `apply` at random moments while it creates machines at AWS, Google Cloud and Azure. The simulated APIs lose
//! responses, fail, throttle, and show changes late. One more `apply` must create the same resources as an undisturbed
//! run, with none missing or duplicated. `destroy` must then leave nothing behind.
//!
//! Machines refuse every login, so an `apply` stops at the logins. `QUORATE_KILLS=200` sets the number of kills.

pub(crate) mod clouds;

use crate::harness::{kill, lines_of, send_signal, text};
use clouds::SimulatedClouds;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The number of kills that are tested in parallel, each with its own clouds. They spend most of their time waiting.
const PARALLEL_KILLS: u64 = 16;

/// The line count of an undisturbed `apply` after its plan: networks, firewalls, machines, refused logins.
const LINES: u64 = 12;

/// The outcome of one kill.
struct KilledApply {
    /// The number of resources in the clouds after the kill.
    resources_at_kill: usize,
    /// Why the next `apply` did not create everything. Empty if it did.
    incomplete: String,
    /// The duplicate resources after the next `apply`.
    duplicates: Vec<String>,
    /// The resources that remain after `destroy`.
    orphans: Vec<String>,
    /// How often each kind of fault was triggered.
    faults: BTreeMap<String, u64>,
}

impl KilledApply {
    fn is_repaired(&self) -> bool {
        self.incomplete.is_empty() && self.duplicates.is_empty() && self.orphans.is_empty()
    }
}

/// Kills an `apply` after a random number of output lines, plus a random delay.
fn kill_apply(clouds: &SimulatedClouds, number: u64) {
    let mut rng = Seed(number).stream("apply", "kill");
    let steps = rng.below(LINES) as usize;
    let pause = rng.between(Span::ZERO, Span::from_ms(300));
    let mut apply = clouds.command(&["apply", "shop.yaml", "--yes", "--full"]);
    let mut apply = apply.stderr(Stdio::piped()).spawn().unwrap();
    let _watchdog = quorate_testing::Watchdog::start(&apply);
    let mut printed = lines_of(apply.stderr.take());
    let after_plan = printed
        .by_ref()
        .skip_while(|line| !line.starts_with("Expected duration"));
    after_plan.take(1 + steps).for_each(drop);
    std::thread::sleep(Duration::from_nanos(pause.0));
    kill(&mut apply);
}

/// Runs `apply` until every machine has been created and has refused the login.
fn apply_to_the_end(clouds: &SimulatedClouds) -> Result<(), String> {
    let apply = clouds.command(&["apply", "shop.yaml", "--yes"]);
    until_logins(apply, clouds::MACHINES).map(drop)
}

/// Runs an `apply` until `machines` machines have refused the login, and returns its output.
pub(crate) fn until_logins(mut apply: Command, machines: usize) -> Result<String, String> {
    let mut apply = apply.stderr(Stdio::piped()).spawn().unwrap();
    let (mut refused, mut all) = (BTreeSet::new(), String::new());
    let _watchdog = quorate_testing::Watchdog::start(&apply);
    for line in lines_of(apply.stderr.take()) {
        let host = line.split_once("/host FAILED");
        let machine = host.and_then(|(before, _)| before.split_whitespace().next_back());
        let is_last = machine.is_some_and(|machine| refused.insert(machine.to_owned()))
            && refused.len() == machines;
        if is_last {
            send_signal(&apply, "INT");
        }
        all.push_str(&line);
        all.push('\n');
    }
    apply.wait().unwrap();
    if refused.len() == machines {
        Ok(all)
    } else {
        Err(all)
    }
}

/// Returns the multiset difference of `all` and `other`.
fn surplus(all: &[String], other: &[String]) -> Vec<String> {
    let mut rest = other.to_vec();
    let mut more = all.to_vec();
    more.retain(|object| match rest.iter().position(|it| it == object) {
        Some(index) => {
            rest.swap_remove(index);
            false
        }
        None => true,
    });
    more
}

fn kill_and_repair(number: u64, expected: &[String]) -> KilledApply {
    let clouds = SimulatedClouds::start(number, &clouds::faults());
    kill_apply(&clouds, number);
    let resources_at_kill = clouds.resources().len();
    let repaired = apply_to_the_end(&clouds);
    let created = clouds.resources();
    let missing = surplus(expected, &created);
    let destroyed = clouds.run(&["destroy", "shop.yaml", "--yes"]);
    let mut orphans = clouds.resources();
    if !destroyed.status.success() {
        orphans.push(text(&destroyed));
    }
    KilledApply {
        resources_at_kill,
        incomplete: match repaired {
            Err(printed) => printed,
            Ok(()) if missing.is_empty() => String::new(),
            Ok(()) => format!("missing: {missing:?}"),
        },
        duplicates: surplus(&created, expected),
        orphans,
        faults: clouds.fault_hits(),
    }
}

/// Prints a row for each state of the clouds at the time of the kill, followed by the faults.
fn print_table(kills: &BTreeMap<u64, KilledApply>, expected: usize, took: Duration) {
    println!(
        "{:<24} {:>5} {:>10} {:>11} {:>8}",
        "the clouds had then", "kills", "converged", "duplicates", "orphans"
    );
    for (name, from, to) in [
        ("nothing", 0, 1),
        ("a part", 1, expected),
        ("everything", expected, usize::MAX),
    ] {
        let row = kills.values();
        let row: Vec<_> = row
            .filter(|kill| (from..to).contains(&kill.resources_at_kill))
            .collect();
        println!(
            "{name:<24} {:>5} {:>10} {:>11} {:>8}",
            row.len(),
            row.iter().filter(|kill| kill.incomplete.is_empty()).count(),
            row.iter().map(|kill| kill.duplicates.len()).sum::<usize>(),
            row.iter().map(|kill| kill.orphans.len()).sum::<usize>(),
        );
    }
    let mut faults = BTreeMap::<&str, u64>::new();
    for (name, struck) in kills.values().flat_map(|kill| &kill.faults) {
        *faults.entry(name).or_default() += struck;
    }
    println!("in {} s, with these faults: {faults:?}", took.as_secs());
}

#[test]
#[ignore = "waits for answers that may be late: half a minute"]
fn one_more_apply_repairs_what_a_killed_one_left() {
    let count = std::env::var("QUORATE_KILLS");
    let count: u64 = count.map_or(3, |count| count.parse().expect("QUORATE_KILLS is a number"));
    let undisturbed = SimulatedClouds::start(0, "faults: []");
    apply_to_the_end(&undisturbed).expect("without faults nothing fails");
    let expected = undisturbed.resources();
    let (next, kills) = (AtomicU64::new(1), Mutex::new(BTreeMap::new()));
    let started = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..count.min(PARALLEL_KILLS) {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number > count {
                        break;
                    }
                    let kill = kill_and_repair(number, &expected);
                    kills.lock().unwrap().insert(number, kill);
                }
            });
        }
    });
    let kills = kills.into_inner().unwrap();
    print_table(&kills, expected.len(), started.elapsed());
    let wrong = kills.iter().filter(|(_, kill)| !kill.is_repaired());
    let wrong = wrong.map(|(number, kill)| {
        let KilledApply {
            incomplete,
            duplicates,
            orphans,
            ..
        } = kill;
        format!("kill {number}: duplicates {duplicates:?}, orphans {orphans:?}, {incomplete}\n")
    });
    let wrong: String = wrong.collect();
    assert!(wrong.is_empty(), "{wrong}");
}
