//! Measures planning reports, from a manifest to a whole report. Prints one line for one case;
//! `bench/report` runs each case in its own process, because peak memory belongs to a process.
//!
//! Cases: a manifest file, or a number of nodes: three control planes and load balancers in three
//! clouds, workers in all of them, ten pods a worker.

use quorate_bench::{clusters, median, peak_rss_bytes};
use quorate_manifest::manifest::{Manifest, load};
use quorate_planning::data::{DataDate, PlanningData};
use quorate_planning::report::{ReportOptions, report};
use serde_json::json;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;

fn cluster(nodes: u32) -> Manifest {
    let mut manifest = clusters::manifest_with_workloads(nodes);
    manifest["spec"]["resilience"] =
        json!({"survive": "provider", "rto": "120s", "availability": "99.9%"});
    serde_json::from_value(manifest).expect("a valid manifest")
}

fn run(name: &str, advice: bool, quick: bool) -> Option<String> {
    let manifest = match name.parse() {
        Ok(nodes @ 9..=100_000) => cluster(nodes),
        Ok(_) => return None,
        Err(_) => load(&std::fs::read(name).ok()?, None).manifest?,
    };
    let manifest = Arc::new(manifest);
    let data = PlanningData::built_in();
    let options = ReportOptions {
        seed: 1,
        today: DataDate("2026-11-22".to_owned()),
        advice,
        simulate: false,
    };
    // The first run includes tables that are parsed once in a process; so does a user's.
    let mut seconds = Vec::new();
    for _ in 0..3 {
        let begun = Instant::now();
        let made = report(&manifest, &data, &options, &mut |_, _, _| ()).ok()?;
        seconds.push(begun.elapsed().as_secs_f64());
        assert!(!made.sections().is_empty(), "a report says something");
        if quick || seconds[0] > 5.0 {
            break;
        }
    }
    let first = seconds[0];
    Some(format!(
        "{name} {advice} {first:.6} {:.6} {}",
        median(seconds),
        peak_rss_bytes()
    ))
}

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let name = args.next().unwrap_or_default();
    let (mut advice, mut quick, mut known) = (false, false, true);
    for arg in args {
        match arg.as_str() {
            "advice" => advice = true,
            "--quick" => quick = true,
            _ => known = false,
        }
    }
    match known.then(|| run(&name, advice, quick)).flatten() {
        Some(line) => {
            println!("{line}");
            ExitCode::SUCCESS
        }
        None => {
            eprintln!(
                "expected: a manifest's file or a number of nodes from 9 on, then `advice` for a \
                 report with advice and `--quick` for a single run"
            );
            ExitCode::FAILURE
        }
    }
}
