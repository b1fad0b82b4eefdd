//! Tests `--data` with measured round-trip times.

use super::GOOD;
use crate::harness::{WorkDir, assert_contains, assert_exit, out, quorate, split};

#[test]
fn measured_round_trips_override_the_included_ones() {
    let temp_dir = WorkDir::new();
    let dir = temp_dir.path().to_str().unwrap();
    let missing = quorate(&["check", GOOD, "--data", dir]);
    assert_exit(&missing, 1);
    assert_contains(out(&missing), "quorate measure rtt");
    let header = quorate_model::catalog::COLUMNS;
    let write = |rows: &str| temp_dir.write("rtt.csv", &format!("{header}\n{rows}\n"));
    write("hetzner,fsn1,aws,nowhere\nhetzner,,aws,eu-central-1,-3,,p50,today,me,measured");
    let bad = quorate(&["check", GOOD, "--data", dir]);
    assert_exit(&bad, 1);
    for expected in [
        "4 fields",
        "the region is missing",
        "rtt_ms is `-3`",
        "date is `today`",
    ] {
        assert!(out(&bad).contains(expected), "{expected}: {}", out(&bad));
    }
    write("hetzner,fsn1,aws,eu-central-1,130,0.5,p50,2026-11-22,measured,measured");
    let good = quorate(&["check", GOOD, "--data", dir]);
    assert_exit(&good, 0);
    let timing = "a heartbeat every 150ms and an election timeout of 1.5s: computed from 130ms measured \
         between";
    assert_contains(out(&good), timing);
    let plan = quorate(&["plan", "--offline", GOOD, "--data", dir]);
    assert_contains(out(&plan), "etcd has a heartbeat every 150ms");
    assert!(!out(&quorate(&["plan", "--offline", GOOD])).contains("heartbeat"));

    let replay = |data: &[&str]| {
        let line = split("replay scenarios/leader-churn.yaml --seed 1 --lines 5");
        let output = quorate(&[&line[..], data].concat());
        out(&output).to_owned()
    };
    let (with, without) = (replay(&["--data", dir]), replay(&[]));
    let named = "measured  fsn1 - eu-central-1: 130ms (p50, measured, 2026-11-22)\n";
    assert_contains(&with, named);
    let hash = |text: &str| -> Vec<String> {
        let long = |word: &&str| word.len() == 16 && word.bytes().all(|b| b.is_ascii_hexdigit());
        text.split_whitespace()
            .filter(long)
            .map(str::to_owned)
            .collect()
    };
    assert!(!hash(&with).is_empty(), "{with}");
    assert_ne!(
        hash(&with),
        hash(&without),
        "another network gives another run"
    );
}
