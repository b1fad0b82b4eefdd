//! `quorate report`: what it prints and writes, and which requests it refuses.

#[cfg(feature = "reports")]
mod columns;

use crate::harness::{assert_contains, assert_exit, err, out, quorate, split};
use serde_json::Value;

const GOOD: &str = "scenarios/manifests/three-clouds.yaml";
const POOR: &str = "scenarios/manifests/two-providers.yaml";

#[track_caller]
fn assert_screen(printed: &str, verdict: &str) {
    assert!(printed.starts_with(verdict), "{printed}");
    let rows = |line: &str| line.chars().count().div_ceil(100).max(1);
    assert!(printed.lines().map(rows).sum::<usize>() <= 30, "{printed}");
}

#[test]
fn every_summary_begins_with_its_verdict_and_fits_a_screen() {
    let dump = "scenarios/dumps/shop.yaml";
    let lost = "The cluster does not survive 2 of 9 required failures.\n";
    let change = ["report", "--change", "--seeds", "0", GOOD, POOR];
    let cases: [(&[&str], &str); 5] = [
        (
            &["report", POOR],
            "Cluster shop misses 3 of 4 objectives.\n",
        ),
        (&["report", GOOD, POOR], "The second design costs "),
        (&change, "The change "),
        (&["report", dump], lost),
        (&["chaos", dump], lost),
    ];
    for (line, verdict) in cases {
        let short = quorate(line);
        assert_screen(out(&short), verdict);
        let first = out(&short).lines().next().unwrap_or_default();
        assert!(
            line.len() != 3 || first.ends_with("It misses 3 of 4 objectives."),
            "{first}"
        );
        if line.len() == 2 {
            let full = quorate(&[line, &["--full"]].concat());
            let printed = out(&full);
            assert!(
                printed.starts_with(verdict) && printed.contains("\nAssumptions\n"),
                "{printed}"
            );
            assert_eq!(full.status, short.status);
        }
    }
}

#[test]
fn comment_without_a_change_is_one_line() {
    let change = ["report", "--change", POOR, POOR, "--seeds", "0"];
    let output = quorate(&[&change[..], &["--comment", "-"]].concat());
    assert_eq!(
        out(&output),
        "**The change does not affect the infrastructure. The new design misses 3 of 4 objectives.**\n"
    );
}

#[test]
fn report_of_a_good_design_fits_a_screen() {
    let output = quorate(&["report", GOOD]);
    let printed = out(&output);
    assert_exit(&output, 0);
    for expected in [
        "meets all 4 objectives",
        "DNS provider cf",
        "at least",
        "(p99)",
        "(mean)",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    assert_screen(printed, "Cluster shop meets all 4 objectives.\n");
    assert_eq!(
        printed,
        out(&quorate(&["report", GOOD])),
        "two runs print the same"
    );
}

#[test]
fn report_exits_with_1_if_objectives_are_missed() {
    let output = quorate(&["report", POOR, "--section", "overview"]);
    let printed = out(&output);
    assert_exit(&output, 1);
    assert!(
        printed.contains("misses") && printed.contains("provider htz"),
        "{printed}"
    );
}

#[test]
fn report_json_matches_its_schema() {
    let schema: Value = serde_json::from_slice(&quorate(&["schema", "report"]).stdout).unwrap();
    let moved = "scenarios/manifests/migrate-to.yaml";
    let line = format!("report {GOOD} {moved} --change --seeds 1 --json -");
    let made = quorate(&split(&line));
    let json: Value = serde_json::from_slice(&made.stdout).expect("stdout has only JSON");
    let validator = jsonschema::validator_for(&schema).expect("a schema");
    let wrong: Vec<String> = validator
        .iter_errors(&json)
        .map(|e| e.to_string())
        .collect();
    assert_eq!(wrong, Vec::<String>::new());
    assert_eq!(json["reports"].as_array().map(Vec::len), Some(2));
    let change = &json["change"];
    assert_eq!(change["problems"], Value::Array(Vec::new()));
    assert_eq!(change["played"]["done"], 1, "{change:#}");
    assert_eq!(change["played"]["lost_writes"], 0);
    let failed = change["played"]["failed"].as_array().unwrap();
    assert!(
        failed.iter().all(|of| of[2].as_u64() > Some(0)),
        "no requests: {failed:?}"
    );
}

#[test]
fn report_page_is_complete_and_loads_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (html, md, csv) = (path("r.html"), path("r.md"), path("csv"));
    let made = quorate(&["report", GOOD, "--html", &html, "--md", &md, "--csv", &csv]);
    assert_exit(&made, 0);
    let page = std::fs::read_to_string(&html).unwrap();
    assert!(page.starts_with("<!DOCTYPE html>") && page.contains("Content-Security-Policy"));
    for part in [
        "Loss of any provider",
        "provider aws lost",
        "class=\"chip pod lost\"",
    ] {
        assert!(page.contains(part), "{part}");
    }
    let first = page.split("<option").nth(1).expect("a failure");
    assert_contains(first, ">provider ");
    assert!(!page.contains("src=\"http") && !page.contains("@import"));
    assert!(std::fs::read_to_string(&md).unwrap().contains("| "));
    let tables = std::fs::read_dir(&csv).unwrap().count();
    assert!(tables > 10, "{tables} tables");
}

#[test]
fn report_csv_has_a_currency_for_each_price() {
    let dir = tempfile::tempdir().unwrap();
    quorate(&["report", GOOD, "--csv", dir.path().to_str().unwrap()]);
    let price = std::fs::read_to_string(dir.path().join("price.csv")).unwrap();
    let header = price.lines().next().unwrap();
    assert!(header.starts_with("Item,Part,Provider,Quantity,Normal month,"));
    let added = ",Price of,Quantity: unit,Normal month: unit,Without ";
    assert_contains(header, added);
    // Returns an item's quantity unit, and the currency and lower-bound flag of its price in a normal month.
    let notes = |item: &str| {
        let names = [
            "Quantity: unit",
            "Normal month: unit",
            "Normal month: at least",
        ];
        let line = price.lines().find(|line| line.starts_with(item)).unwrap();
        // Split from the end, because an item's name may contain commas.
        let cells: Vec<&str> = line.rsplit(',').collect();
        let columns: Vec<&str> = header.rsplit(',').collect();
        names.map(|name| cells[columns.iter().position(|column| *column == name).unwrap()])
    };
    assert_eq!(notes("control-htz: "), ["machine-months", "EUR", ""]);
    assert_eq!(notes("control-aws: "), ["machine-months", "USD", ""]);
    assert_eq!(notes("Total in USD"), ["", "USD", "yes"]);
}

#[test]
fn report_refuses_impossible_requests_first() {
    let section = quorate(&["report", GOOD, "--section", "weather"]);
    assert_exit(&section, 1);
    assert!(
        err(&section).contains("use one of overview, failures"),
        "{section:?}"
    );
    let nowhere = quorate(&["report", GOOD, "--html", "no/such/place/r.html"]);
    assert_exit(&nowhere, 3);
    let three = quorate(&["report", "--change", GOOD, GOOD, GOOD]);
    assert_exit(&three, 64);
    let alone = quorate(&["report", GOOD, "--change"]);
    assert_exit(&alone, 64);
}

#[test]
fn report_uses_prices_of_the_users_tables() {
    let temp_dir = tempfile::tempdir().unwrap();
    let shown = quorate(&["data", "show", "machines", "--csv", "--provider", "hetzner"]);
    let ours = out(&shown);
    let header = ours.lines().next().unwrap();
    let row = ours
        .lines()
        .find(|line| line.contains(",cx43,"))
        .expect("cx43 has a price");
    let monthly = |data: &[&str]| {
        let line = [&["report", GOOD, "--json", "-"], data].concat();
        let json: Value = serde_json::from_slice(&quorate(&line).stdout).unwrap();
        json["reports"][0]["price"]["normal"]["together"]
            .as_f64()
            .unwrap()
    };
    let price = header
        .split(',')
        .position(|name| name == "price")
        .expect("a price");
    let mut cells: Vec<&str> = row.split(',').collect();
    cells[price] = "1000";
    let text = format!("{header}\n{}\n", cells.join(","));
    std::fs::write(temp_dir.path().join("machines.csv"), text).unwrap();
    let dir = temp_dir.path().to_str().unwrap();
    let (before, after) = (monthly(&[]), monthly(&["--data", dir]));
    assert!(
        after > before + 1_500.0,
        "{before} {after}: two machines cost 1000 each"
    );
}
