//! `quorate report`: what it prints and writes, and which requests it refuses.

#[cfg(feature = "reports")]
mod columns;

use serde_json::Value;
use std::path::Path;
use std::process::Output;

const GOOD: &str = "scenarios/manifests/three-clouds.yaml";
const POOR: &str = "scenarios/manifests/two-providers.yaml";

fn quorate(args: &[&str]) -> Output {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut command = crate::bare_program();
    command.args(args).current_dir(root);
    command.output().expect("the program starts")
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("text")
}

#[track_caller]
fn assert_screen(out: &str, verdict: &str) {
    assert!(out.starts_with(verdict), "{out}");
    let rows = |line: &str| line.chars().count().div_ceil(100).max(1);
    assert!(out.lines().map(rows).sum::<usize>() <= 30, "{out}");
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
        assert_screen(text(&short.stdout), verdict);
        let first = text(&short.stdout).lines().next().unwrap_or_default();
        assert!(
            line.len() != 3 || first.ends_with("It misses 3 of 4 objectives."),
            "{first}"
        );
        if line.len() == 2 {
            let full = quorate(&[line, &["--full"]].concat());
            let out = text(&full.stdout);
            assert!(
                out.starts_with(verdict) && out.contains("\nAssumptions\n"),
                "{out}"
            );
            assert_eq!(full.status, short.status);
        }
    }
}

#[test]
fn comment_without_a_change_is_one_line() {
    let output = quorate(&[
        "report",
        "--change",
        POOR,
        POOR,
        "--seeds",
        "0",
        "--comment",
        "-",
    ]);
    assert_eq!(
        text(&output.stdout),
        "**The change does not affect the infrastructure. The new design misses 3 of 4 objectives.**\n"
    );
}

#[test]
fn report_of_a_good_design_fits_a_screen() {
    let output = quorate(&["report", GOOD]);
    let out = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{out}");
    for expected in [
        "meets all 4 objectives",
        "DNS provider cf",
        "at least",
        "(p99)",
        "(mean)",
    ] {
        assert!(out.contains(expected), "{expected}: {out}");
    }
    assert_screen(out, "Cluster shop meets all 4 objectives.\n");
    assert_eq!(
        out,
        text(&quorate(&["report", GOOD]).stdout),
        "two runs print the same"
    );
}

#[test]
fn report_exits_with_1_if_objectives_are_missed() {
    let output = quorate(&["report", POOR, "--section", "overview"]);
    let out = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{out}");
    assert!(
        out.contains("misses") && out.contains("provider htz"),
        "{out}"
    );
}

#[test]
fn report_json_matches_its_schema() {
    let schema: Value = serde_json::from_slice(&quorate(&["schema", "report"]).stdout).unwrap();
    let line = [
        "report",
        GOOD,
        "scenarios/manifests/migrate-to.yaml",
        "--change",
        "--seeds",
        "1",
    ];
    let made = quorate(&[&line[..], &["--json", "-"]].concat());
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
    assert_eq!(made.status.code(), Some(0), "{made:?}");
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
    assert!(first.contains(">provider "), "{first}");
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
    assert!(header.contains(added), "{header}");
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
    assert_eq!(section.status.code(), Some(1));
    assert!(
        text(&section.stderr).contains("use one of overview, failures"),
        "{section:?}"
    );
    let nowhere = quorate(&["report", GOOD, "--html", "no/such/place/r.html"]);
    assert_eq!(nowhere.status.code(), Some(3));
    let three = quorate(&["report", "--change", GOOD, GOOD, GOOD]);
    assert_eq!(three.status.code(), Some(64));
    let alone = quorate(&["report", GOOD, "--change"]);
    assert_eq!(alone.status.code(), Some(64), "{alone:?}");
}

#[test]
fn report_uses_prices_of_the_users_tables() {
    let temp_dir = tempfile::tempdir().unwrap();
    let shown = quorate(&["data", "show", "machines", "--csv", "--provider", "hetzner"]);
    let ours = text(&shown.stdout);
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
