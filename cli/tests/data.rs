//! `quorate data`: runs `check`, `show`, `update-from` and `refresh` as a user does.

mod coverage;
#[cfg(feature = "live")]
mod refresh;

use crate::harness::{assert_contains, assert_exit, code, err, out, quorate};
use std::fs;

const HEADER: &str =
    "provider,region,machine_type,price,per,spot_price,currency,date,source,evidence\n";

#[test]
fn data_check_accepts_the_included_tables() {
    let check = quorate(&["data", "check"]);
    assert_exit(&check, 0);
    let tables = "assumptions egress incidents machines prices rates";
    let listed = out(&check);
    for table in tables.split(' ') {
        assert!(listed.lines().any(|it| it.starts_with(table)), "{listed}");
    }
    let show = quorate(&["data", "show", "machines", "--provider", "hetzner"]);
    assert_exit(&show, 0);
    assert!(
        out(&show).contains("cx33") && !out(&show).contains("m5.large"),
        "{}",
        out(&show)
    );
    assert!(out(&show).ends_with("rows of machines.csv\n"));
    let json = quorate(&["data", "show", "rates", "--json"]);
    let rows: serde_json::Value = serde_json::from_str(out(&json)).unwrap();
    assert_eq!(rows[0]["base"], "EUR");
    assert_eq!(code(&quorate(&["data", "show", "prizes"])), 64);
    assert_eq!(
        code(&quorate(&["data", "show", "rates", "--provider", "aws"])),
        1
    );
}

#[test]
fn data_check_reports_every_error() {
    let dir = tempfile::tempdir().unwrap();
    let bad = format!("{HEADER}aws,eu-central-1,a,cheap,hour,,USD,2026,s,read\n");
    fs::write(dir.path().join("machines.csv"), bad).unwrap();
    fs::write(dir.path().join("prizes.csv"), "").unwrap();
    fs::write(dir.path().join("rtt.csv"), "measured by another command\n").unwrap();
    fs::write(dir.path().join("notes.txt"), "not a table").unwrap();
    let check = quorate(&["data", "check", dir.path().to_str().unwrap()]);
    assert_exit(&check, 1);
    assert!(err(&check).contains("notes.txt is not read"));
    let text = out(&check);
    assert_contains(text, "machines.csv:2, price: `cheap` is not a number");
    assert_contains(text, "prizes.csv:1: is not the name of a table");
    assert!(text.ends_with("2 mistakes\n"), "{text}");
    let nowhere = quorate(&["data", "check", "/nowhere/at/all"]);
    assert_eq!((code(&nowhere), out(&nowhere)), (1, ""));
}

#[test]
fn data_check_names_files_that_are_not_read() {
    let dir = tempfile::tempdir().unwrap();
    let own = dir.path().to_str().unwrap();
    let rows = format!("{HEADER}static,,rack,120,month,,EUR,2026-11,lease,measured\n");
    fs::write(dir.path().join("machines.csv.txt"), &rows).unwrap();
    fs::write(dir.path().join("README.md"), "where the prices are from").unwrap();
    let hidden = quorate(&["data", "check", own]);
    assert_exit(&hidden, 1);
    let text = out(&hidden);
    assert_contains(
        text,
        "machines.csv.txt:1: is not the name of a table; save it as CSV",
    );
    assert!(text.ends_with("1 mistake\n"), "{text}");

    fs::write(dir.path().join("MACHINES.CSV"), &rows).unwrap();
    let check = quorate(&["data", "check", own]);
    assert_exit(&check, 0);
    let warnings: Vec<&str> = err(&check).lines().collect();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(
        warnings[0].contains("machines.csv.txt is not read"),
        "{warnings:?}"
    );
    let show = quorate(&["data", "show", "machines", "--data", own, "--csv"]);
    assert!(out(&show).contains("static,,rack,120,"));
}

#[test]
fn data_check_reads_files_of_spreadsheets() {
    let dir = tempfile::tempdir().unwrap();
    let own = dir.path().to_str().unwrap();
    let rows = "static;;rack;69,49;month;;EUR;01.12.2026;Möbel;read\r\n";
    let text = format!("{}{rows}", HEADER.replace(',', ";"));
    let utf_16 = text.encode_utf16().flat_map(u16::to_le_bytes);
    let bytes: Vec<u8> = [0xff, 0xfe].into_iter().chain(utf_16).collect();
    fs::write(dir.path().join("machines.csv"), bytes).unwrap();
    let show = quorate(&["data", "show", "machines", "--data", own, "--csv"]);
    let row = "static,,rack,69.49,month,,EUR,2026-12-01,Möbel,read";
    assert!(out(&show).contains(row), "{}{}", out(&show), err(&show));

    let ansi = text.replace('ö', "?").into_bytes();
    let ansi: Vec<u8> = ansi
        .into_iter()
        .map(|byte| if byte == b'?' { 0xf6 } else { byte })
        .collect();
    fs::write(dir.path().join("machines.csv"), ansi).unwrap();
    let check = quorate(&["data", "check", own]);
    assert_exit(&check, 1);
    assert_contains(
        out(&check),
        "machines.csv:2: is not UTF-8, but probably Windows-1252",
    );
    assert!(out(&check).ends_with("\n1 mistake\n"), "{}", out(&check));
}

#[test]
fn data_update_shows_writes_and_applies_changes() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("own");
    let (file, own) = (dir.path().join("new.csv"), data.to_str().unwrap());
    let rows = format!(
        "{HEADER}hetzner,fsn1,cx33,9.99,month,,EUR,2026-11-01,own bill,measured\n\
         static,,rack,120,month,,EUR,2026-11-01,\"lease, power\",measured\n"
    );
    fs::write(&file, rows).unwrap();
    let update = |more: &[&str]| {
        let mut args = vec!["data", "update-from", file.to_str().unwrap(), "--data", own];
        args.extend(more);
        quorate(&args)
    };
    let unnamed = update(&["--yes"]);
    assert_exit(&unnamed, 1);
    assert_contains(err(&unnamed), "--table");

    let refused = update(&["--table", "machines"]);
    assert_eq!(code(&refused), 130, "there is no terminal to ask");
    assert_contains(out(&refused), "hetzner fsn1 cx33: price 8.49 -> 9.99");
    assert_contains(out(&refused), "static rack: new, price 120");
    assert!(!data.exists(), "nothing is written without confirmation");

    assert_eq!(code(&update(&["--table", "machines", "--yes"])), 0);
    let again = update(&["--table", "machines", "--yes"]);
    assert_contains(out(&again), "nothing to change");
    let written = fs::read_to_string(data.join("machines.csv")).unwrap();
    assert_eq!(
        written.lines().count(),
        3,
        "only the rows of the user: {written}"
    );
    assert!(written.contains("\"lease, power\""));
    assert_eq!(
        fs::read_dir(&data).unwrap().count(),
        1,
        "no temporary file is left"
    );

    let show = quorate(&["data", "show", "machines", "--data", own, "--csv"]);
    assert!(out(&show).contains("hetzner,fsn1,cx33,9.99,"));
    assert_eq!(code(&quorate(&["data", "check", own])), 0);
}

#[test]
fn data_update_reads_a_generated_price_list() {
    let dir = tempfile::tempdir().unwrap();
    let (list, own) = (dir.path().join("list.go"), dir.path().join("own"));
    let go = "var p = map[string]map[string]float64{\n\t\"eu-central-1\": {\n\
        \t\t\"m5.large\": 0.123000, \"z1d.unheard\": 9.0,\n\t},\n}\n";
    fs::write(&list, go).unwrap();
    let (list, data) = (list.to_str().unwrap(), own.to_str().unwrap());
    let update_from = |file: &str, date: &str| {
        let command = ["data", "update-from", file, "--data", data, "--yes"];
        let origin = ["--provider", "aws", "--date", date, "--source", "a list"];
        quorate(&[command, origin].concat())
    };
    let update = update_from(list, "2026-11-02");
    assert_exit(&update, 0);
    let change = "aws eu-central-1 m5.large: price 0.115 -> 0.123, spot_price";
    assert_contains(out(&update), change);
    assert_eq!(code(&update_from(list, "yesterday")), 1);
    assert!(own.join("machines.csv").exists());
    let nothing = dir.path().join("nothing.go");
    fs::write(&nothing, "package pricing\n").unwrap();
    let empty = update_from(nothing.to_str().unwrap(), "2026-11-02");
    assert_exit(&empty, 1);
    assert_contains(err(&empty), "has no prices");
}
