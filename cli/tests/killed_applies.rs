//! Kills `apply` at random instants, while it makes machines at AWS, Google Cloud and Azure at once. The
//! simulated APIs lose answers, fail, throttle, and show changes late. One more `apply` has to make what an
//! undisturbed one makes: nothing is missing, and nothing is there twice. `destroy` then leaves nothing.
//!
//! Machines refuse every login, so an `apply` ends with them. `QUORATE_KILLS=200` sets the number of kills.

pub(crate) mod clouds;

use crate::simulated_cluster::text;
use clouds::SimulatedClouds;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Kills at the same time, each with clouds of its own. Most of the time all of them wait.
const SIDE_BY_SIDE: u64 = 16;

/// An undisturbed `apply` prints so many lines after its plan: networks, firewalls, machines, refused logins.
const LINES: u64 = 12;

/// What came of one kill.
struct KilledApply {
    /// How many things the clouds had then.
    left: usize,
    /// Why the next `apply` did not make everything; empty if it did.
    incomplete: String,
    /// Things that are there too often after it.
    duplicates: Vec<String>,
    /// Things that are there after `destroy`.
    orphans: Vec<String>,
    /// How often each kind of fault struck.
    faults: BTreeMap<String, u64>,
}

impl KilledApply {
    fn is_repaired(&self) -> bool {
        self.incomplete.is_empty() && self.duplicates.is_empty() && self.orphans.is_empty()
    }
}

/// Kills an `apply` after a random number of its lines, and a random time after that.
fn kill_apply(clouds: &SimulatedClouds, number: u64) {
    let mut rng = Seed(number).stream("apply", "kill");
    let steps = rng.below(LINES) as usize;
    let pause = rng.between(Span::ZERO, Span::from_ms(300));
    let mut apply = clouds.command(&["apply", "shop.yaml", "--yes", "--full"]);
    let mut apply = apply.stderr(Stdio::piped()).spawn().unwrap();
    let _watchdog = quorate_testing::Watchdog::start(&apply);
    let printed = BufReader::new(apply.stderr.take().unwrap()).lines();
    let mut printed = printed.map_while(Result::ok);
    let after_plan = printed
        .by_ref()
        .skip_while(|line| !line.starts_with("Expected duration"));
    after_plan.take(1 + steps).for_each(drop);
    std::thread::sleep(Duration::from_nanos(pause.0));
    apply.kill().unwrap();
    apply.wait().unwrap();
}

/// Applies until every machine was made and refuses the login.
fn apply_to_the_end(clouds: &SimulatedClouds) -> Result<(), String> {
    let apply = clouds.command(&["apply", "shop.yaml", "--yes"]);
    until_logins(apply, clouds::MACHINES).map(drop)
}

/// Runs an `apply` until so many machines refuse the login, and returns what it has printed.
pub(crate) fn until_logins(mut apply: Command, machines: usize) -> Result<String, String> {
    let mut apply = apply.stderr(Stdio::piped()).spawn().unwrap();
    let (mut refused, mut all) = (BTreeSet::new(), String::new());
    let _watchdog = quorate_testing::Watchdog::start(&apply);
    let printed = BufReader::new(apply.stderr.take().unwrap()).lines();
    for line in printed.map_while(Result::ok) {
        let host = line.split_once("/host FAILED");
        let machine = host.and_then(|(before, _)| before.split_whitespace().next_back());
        let is_last = machine.is_some_and(|machine| refused.insert(machine.to_owned()))
            && refused.len() == machines;
        if is_last {
            let id = apply.id().to_string();
            let sent = Command::new("kill").args(["-s", "INT", &id]).status();
            assert!(sent.unwrap().success());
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

/// What `all` has more often than `other`.
fn surplus(all: &[String], other: &[String]) -> Vec<String> {
    let mut rest = other.to_vec();
    let mut more = all.to_vec();
    more.retain(|thing| match rest.iter().position(|it| it == thing) {
        Some(index) => {
            rest.swap_remove(index);
            false
        }
        None => true,
    });
    more
}

fn kill_and_repair(number: u64, whole: &[String]) -> KilledApply {
    let clouds = SimulatedClouds::start(number, &clouds::faults());
    kill_apply(&clouds, number);
    let left = clouds.things().len();
    let repaired = apply_to_the_end(&clouds);
    let made = clouds.things();
    let missing = surplus(whole, &made);
    let destroyed = clouds.command(&["destroy", "shop.yaml", "--yes"]).output();
    let destroyed = destroyed.unwrap();
    let mut orphans = clouds.things();
    if !destroyed.status.success() {
        orphans.push(text(&destroyed));
    }
    KilledApply {
        left,
        incomplete: match repaired {
            Err(printed) => printed,
            Ok(()) if missing.is_empty() => String::new(),
            Ok(()) => format!("missing: {missing:?}"),
        },
        duplicates: surplus(&made, whole),
        orphans,
        faults: clouds.strikes(),
    }
}

/// A row for each state of the clouds at the kill, and the faults.
fn print_table(kills: &BTreeMap<u64, KilledApply>, whole: usize, took: Duration) {
    println!(
        "{:<24} {:>5} {:>10} {:>11} {:>8}",
        "the clouds had then", "kills", "converged", "duplicates", "orphans"
    );
    for (name, from, to) in [
        ("nothing", 0, 1),
        ("a part", 1, whole),
        ("everything", whole, usize::MAX),
    ] {
        let row = kills.values();
        let row: Vec<_> = row.filter(|kill| (from..to).contains(&kill.left)).collect();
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
    let whole = undisturbed.things();
    let (next, kills) = (AtomicU64::new(1), Mutex::new(BTreeMap::new()));
    let begun = Instant::now();
    std::thread::scope(|scope| {
        for _ in 0..count.min(SIDE_BY_SIDE) {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number > count {
                        break;
                    }
                    let kill = kill_and_repair(number, &whole);
                    kills.lock().unwrap().insert(number, kill);
                }
            });
        }
    });
    let kills = kills.into_inner().unwrap();
    print_table(&kills, whole.len(), begun.elapsed());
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
