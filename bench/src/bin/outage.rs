//! Measures a scenario in a large cluster: ten minutes, during five of which one of three providers is down. Prints one
//! line for one size; `bench/outage` runs each size in its own process, because peak memory is measured per process.
//!
//! The time covers one seed of `quorate chaos`, including the creation of the cluster and of its workloads, with ten
//! pods per worker.

use quorate_bench::{clusters, cpu_time, peak_rss_bytes};
use quorate_chaos::outcome::Verdict;
use quorate_chaos::run::PreparedScenario;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Manifest;
use serde_json::json;
use std::collections::BTreeMap;
use std::process::ExitCode;

fn scenario() -> Scenario {
    let text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "outage", "manifest": "cluster",
        "clients": [
            {"name": "shoppers", "through": "web/https", "rate": "40/s", "connectTimeout": "3s"},
            {"name": "kubectl", "through": "api/api", "rate": "5/s", "asks": "write",
             "connectTimeout": "3s"},
        ],
        "phases": [{"name": "a provider is lost", "for": "10m", "faults": [
            {"do": "provider.outage", "where": {"provider": "htz"}, "at": "1m", "for": "5m"},
        ]}],
        "expect": [
            {"measure": "availability", "of": "shoppers", "atLeast": "90%"},
            {"measure": "availability", "of": "kubectl", "atLeast": "90%"},
        ],
    });
    serde_json::from_value(text).expect("a valid scenario")
}

fn run(nodes: u32) -> Result<String, String> {
    let manifest = clusters::manifest_with_workloads(nodes);
    let manifest: Manifest = serde_json::from_value(manifest).expect("a valid manifest");
    let manifests = BTreeMap::from([("cluster".to_owned(), manifest)]);
    let prepared = PreparedScenario::new(scenario(), &manifests);
    let cpu_start = cpu_time();
    let outcome = prepared.run(1);
    let cpu_s = (cpu_time() - cpu_start).as_secs_f64();
    if outcome.verdict != Verdict::Pass {
        let missed = outcome.expectations.iter();
        let missed = missed.filter(|it| it.verdict != Verdict::Pass);
        let missed = missed.map(|it| format!("\n{}: {}", it.name, it.detail));
        return Err(format!("the run failed:{}", missed.collect::<String>()));
    }
    let simulated_s = outcome.simulated.0 as f64 / 1e9;
    let (events, hash) = (outcome.events, outcome.trace_hash);
    Ok(format!(
        "{nodes} {simulated_s:.0} {cpu_s:.6} {events} {} {hash}",
        peak_rss_bytes()
    ))
}

fn main() -> ExitCode {
    let mut args = std::env::args().skip(1);
    let nodes = args.next().and_then(|text| text.parse().ok());
    let line = match (nodes, args.next()) {
        (Some(nodes @ 9..=2_000), None) => run(nodes),
        _ => Err("expected: the number of nodes, 9 to 2000".to_owned()),
    };
    match line {
        Ok(line) => {
            println!("{line}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}
