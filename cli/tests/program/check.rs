//! `quorate check`.

use super::{BROKEN, GOOD, SCENARIO, with_input};
use crate::harness::{WorkDir, assert_contains, assert_exit, code, err, out, quorate};

#[test]
fn check_accepts_a_valid_manifest() {
    let output = quorate(&["check", GOOD]);
    assert_exit(&output, 0);
    assert_contains(out(&output), "1 file checked: no errors");
}

#[test]
fn check_reports_position_and_fix_of_each_error() {
    let output = with_input(&["check", "-"], BROKEN.as_bytes());
    assert_exit(&output, 1);
    insta::assert_snapshot!("broken", out(&output));
    assert!(
        !out(&output).contains('\x1b'),
        "no colour without a terminal"
    );
}

/// The error for a renamed pool recommends this layout.
#[test]
fn check_accepts_an_empty_pool_beside_the_one_that_replaces_it() {
    let original = include_str!("../../../scenarios/manifests/three-clouds.yaml");
    for (name, machine_type, role) in [
        ("control-htz", "cx33", "control-plane"),
        ("workers-htz", "cx43", "worker"),
        ("lb-htz", "cx23", "load-balancer"),
    ] {
        let with_old_pool = format!(
            "  nodePools:\n    - {{ name: {name}, provider: htz, region: fsn1, image: ubuntu-24.04, \
             machineType: {machine_type}, count: 0, roles: [{role}] }}\n"
        );
        let renamed = original.replace(name, "successor");
        let advised = renamed.replace("  nodePools:\n", &with_old_pool);
        let output = with_input(&["check", "-"], advised.as_bytes());
        let stdout = out(&output);
        assert_exit(&output, 0);
        assert_contains(stdout, "warning[pool-empty]");
    }
}

#[test]
fn check_prints_json() {
    let output = with_input(&["check", "--json", "-"], BROKEN.as_bytes());
    assert_exit(&output, 1);
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(report["errors"].as_u64().unwrap() >= 1);
    let first = &report["files"][0]["diagnostics"][0];
    assert_eq!(first["severity"], "error");
    assert_eq!(first["span"]["line"], 17);
}

#[test]
fn check_reports_each_unreadable_file() {
    let missing = quorate(&["check", "no/such/file.yaml"]);
    assert_exit(&missing, 1);
    assert_contains(out(&missing), "error[file-unreadable]");
    let huge = with_input(&["check", "-"], &vec![b'#'; (4 << 20) + 1]);
    assert_exit(&huge, 1);
    assert_contains(out(&huge), "error[file-too-large]");
    let binary = with_input(&["check", "-"], &[0xff, 0xfe, 0x00, 0x80]);
    assert_exit(&binary, 1);
    assert_contains(out(&binary), "(standard input):1:1");
}

#[cfg(target_os = "linux")]
#[test]
fn endless_file_is_refused() {
    let output = quorate(&["check", "/dev/zero"]);
    assert_exit(&output, 1);
    assert_contains(out(&output), "error[file-too-large]");
}

#[test]
fn missing_manifest_of_a_scenario_is_reported_with_its_path() {
    let scenario = "apiVersion: quorate.dev/v1\nkind: Scenario\nname: lost\n\
        manifest: no/such/manifest.yaml\nphases:\n- name: p\n  for: 1m\n\
        expect:\n- measure: elections\n  atMost: 1\n";
    let output = with_input(&["check", "-"], scenario.as_bytes());
    assert_exit(&output, 1);
    assert_contains(out(&output), "4 | manifest: no/such/manifest.yaml");
}

#[test]
fn check_validates_the_meaning_of_a_scenario() {
    assert_eq!(code(&quorate(&["check", SCENARIO])), 0);
    let scenario = format!(
        "apiVersion: quorate.dev/v1\nkind: Scenario\nname: idle\nmanifest: {GOOD}\n\
         phases:\n- name: p\n  for: 1m\nexpect: []\n"
    );
    let output = with_input(&["check", "-"], scenario.as_bytes());
    assert_exit(&output, 1);
    assert_contains(out(&output), "error[nothing-expected]");
}

#[test]
fn only_the_owner_can_read_the_log() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    quorate(&["check", GOOD, "--log", log.to_str().unwrap()]);
    let mode = std::fs::metadata(log).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn check_validates_dns_files() {
    let file = "zones:\n- zone: example.test\n  records:\n  \
                - { name: www, type: A, values: [192.0.2.1] }\n";
    for (text, exit, expected) in [
        (file.to_owned(), 0, "1 file checked: no errors"),
        (file.replace(".1]", ".300]"), 1, "error[dns-config]"),
        (file.replace(".1]", ".300]"), 1, "(standard input):4:"),
        (file.replace("zones:", "zone:"), 1, "`zones`"),
    ] {
        let output = with_input(&["check", "-"], text.as_bytes());
        assert_exit(&output, exit);
        assert_contains(out(&output), expected);
    }
}

const THREE_CLOUDS: &str = include_str!("../../../scenarios/manifests/three-clouds.yaml");

fn with_single_pods(count: usize) -> String {
    let workloads = (1..=count).map(|it| {
        format!("    - {{ name: app{it}, replicas: 1, requests: {{ cpu: 1m, memory: 1Mi }} }}\n")
    });
    let workloads = Vec::from_iter(workloads).concat();
    THREE_CLOUDS.replace("  workloads:\n", &format!("  workloads:\n{workloads}"))
}

#[test]
fn repeated_warning_is_printed_once_with_its_subjects() {
    let manifest = with_single_pods(14);
    let run = |args: &[&str]| with_input(args, manifest.as_bytes());
    let times = |text: &str| text.matches("warning[workload-single-pod]").count();
    let brief = run(&["check", "-"]);
    let stdout = out(&brief);
    assert!(
        stdout.starts_with("Validation passed. 1 file checked: no errors, 14 warnings"),
        "{stdout}"
    );
    assert_eq!(times(stdout), 1);
    assert!(
        (1..=14).all(|it| stdout.contains(&format!("`app{it}`"))),
        "{stdout}"
    );
    assert_eq!(times(out(&run(&["check", "-", "--full"]))), 14);

    let plan = run(&["plan", "-", "--offline"]);
    assert_eq!(err(&plan).lines().count(), 2, "{}", err(&plan));
    assert!(err(&plan).ends_with("(and 13 more)\nFor details, run `quorate check -`.\n"));
}

#[test]
fn errors_come_before_the_warnings_of_earlier_files() {
    for more in [&[][..], &["--full"]] {
        let line = [&["check", "-", "missing.yaml"], more].concat();
        let output = with_input(&line, with_single_pods(1).as_bytes());
        let stdout = out(&output);
        assert!(stdout.starts_with("Validation failed."), "{stdout}");
        assert!(
            stdout.find("error[").unwrap() < stdout.find("warning[").unwrap(),
            "{stdout}"
        );
    }
}

#[test]
fn check_of_the_longest_examples_fits_on_a_screen() {
    for example in [
        "",
        "lab-losses.yaml",
        "workers-off.yaml",
        "manifests/claudie-shop.yaml",
        "dumps/shop.yaml",
    ] {
        let output = quorate(&["check", &format!("scenarios/{example}")]);
        let lines = out(&output).lines().map(|it| it.len().div_ceil(100).max(1));
        assert!(lines.sum::<usize>() <= 30, "{}", out(&output));
    }
}

#[test]
fn check_of_a_directory_counts_what_it_skips() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().to_str().unwrap();
    let write = |name: &str, text: &str| std::fs::write(temp_dir.path().join(name), text).unwrap();
    let expect = |exit: i32, words: &str| {
        let output = quorate(&["check", dir, "--full"]);
        assert_exit(&output, exit);
        assert_contains(out(&output), words);
    };
    write("values.yaml", "zones: [a, b]");
    expect(1, "contains no manifest");
    std::fs::create_dir(temp_dir.path().join("eu")).unwrap();
    std::os::unix::fs::symlink(dir, temp_dir.path().join("loop")).unwrap();
    write("base.yaml", "spec: { protect: true }");
    write(
        "eu/shop.yml",
        &format!("{THREE_CLOUDS}extends: ../base.yaml\n"),
    );
    expect(
        0,
        "1 file checked: no errors, no warnings.\nSkipped 2 paths",
    );
    expect(0, &format!("skipped: {dir}/values.yaml"));
    write("broken.yaml", "apiVersion: quorate.dev/v1\nspec: [");
    expect(1, "broken.yaml:");
}

#[test]
fn scenario_in_a_directory_hides_no_error_of_its_manifest() {
    let dir = WorkDir::new();
    let scenario = include_str!("../../../scenarios/two-provider-trap.yaml");
    let manifest = include_str!("../../../scenarios/manifests/two-providers.yaml");
    dir.write("a.yaml", &scenario.replace("manifests/", ""));
    dir.write("two-providers.yaml", manifest);
    let output = quorate(&["check", dir.path().to_str().unwrap()]);
    assert_contains(out(&output), "2 files checked: 1 error");
}

#[test]
fn claudie_manifest_gets_no_hint_about_fields_that_it_cannot_have() {
    let output = quorate(&["check", "--full", "scenarios/manifests/claudie-shop.yaml"]);
    assert!(!out(&output).contains("hint:"), "{}", out(&output));
}
