//! Measures planning reports, from a manifest to a complete report. Prints one line for one case; `bench/report` runs
//! each case in its own process, because peak memory is measured per process.
//!
//! A case is a manifest file or a number of nodes. A number stands for a cluster with three control plane nodes and
//! three load balancers in three clouds, workers in all of them, and ten pods per worker.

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

fn run(case: &str, advice: bool, quick: bool) -> Option<String> {
    let manifest = match case.parse() {
        Ok(nodes @ 9..=100_000) => cluster(nodes),
        Ok(_) => return None,
        Err(_) => load(&std::fs::read(case).ok()?, None).manifest?,
    };
    let manifest = Arc::new(manifest);
    let data = PlanningData::built_in();
    let options = ReportOptions {
        seed: 1,
        today: DataDate("2026-11-22".to_owned()),
        advice,
        simulate: false,
    };
    // The first run includes parsing the planning data, which happens once per process, as it does for a user.
    let mut seconds = Vec::new();
    for _ in 0..3 {
        let start = Instant::now();
        let result = report(&manifest, &data, &options, &mut |_, _, _| ()).ok()?;
        seconds.push(start.elapsed().as_secs_f64());
        assert!(!result.sections().is_empty(), "a report says something");
        if quick || seconds[0] > 5.0 {
            break;
        }
    }
    let first_s = seconds[0];
    Some(format!(
        "{case} {advice} {first_s:.6} {:.6} {}",
        median(seconds),
        peak_rss_bytes()
    ))
}

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let case = args.next().unwrap_or_default();
    let (mut advice, mut quick, mut is_valid) = (false, false, true);
    for arg in args {
        match arg.as_str() {
            "advice" => advice = true,
            "--quick" => quick = true,
            _ => is_valid = false,
        }
    }
    match is_valid.then(|| run(&case, advice, quick)).flatten() {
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
