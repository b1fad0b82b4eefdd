//! End-to-end tests of manifests that extend others. The files come from `docs/guides/provisioning.md`.

use crate::harness::{WorkDir, assert_contains, text};
use std::process::Output;

const PAGE: &str = include_str!("../../docs/guides/provisioning.md");

/// A directory `clusters` with a file for each YAML block of the page that starts with a file name.
struct Environments(WorkDir);

impl Environments {
    fn new() -> Self {
        let all = Self(WorkDir::new());
        for block in PAGE.split("```yaml\n# ").skip(1) {
            let (name, rest) = block.split_once('\n').unwrap();
            all.write(name, rest.split_once("```").unwrap().0);
        }
        all
    }

    fn write(&self, name: &str, text: &str) {
        self.0.write(&format!("clusters/{name}"), text);
    }

    fn read(&self, name: &str) -> String {
        self.0.read(&format!("clusters/{name}"))
    }

    fn run(&self, line: &str) -> Output {
        let mut command = self.0.command(line);
        if line.contains("staging") {
            command.env("QUORATE_VAR_ZONE", "example.org");
        }
        command.output().unwrap()
    }

    /// The file and the line of the first result in the SARIF of a run.
    fn sarif_location(&self, arguments: &str) -> (String, usize) {
        let output = self.run(&format!(
            "chaos {arguments} --seeds 1 --sarif clusters/sarif"
        ));
        assert!(!output.status.success(), "{}", text(&output));
        let sarif = self.0.json("clusters/sarif");
        let place = &sarif["runs"][0]["results"][0]["locations"][0]["physicalLocation"];
        let file = place["artifactLocation"]["uri"].as_str().unwrap();
        let line = place["region"]["startLine"].as_u64().unwrap();
        (file.to_owned(), line as usize)
    }
}

fn line_of(text: &str, part: &str) -> usize {
    text.lines().position(|line| line.contains(part)).unwrap() + 1
}

#[test]
fn rendered_manifest_has_the_same_plan_as_its_files() {
    let all = Environments::new();
    for name in ["production", "staging"] {
        let printed = text(&all.run(&format!("check clusters/{name}.yaml")));
        assert_contains(&printed, "no errors, no warnings");
    }
    let rendered = String::from_utf8(all.run("render clusters/staging.yaml").stdout).unwrap();
    assert!(
        rendered.contains("zone: example.org") && !rendered.contains("batch"),
        "{rendered}"
    );
    all.write("flat.yaml", &rendered);
    let plans = ["staging", "flat", "production"].map(|name| {
        all.run(&format!("plan --offline --json clusters/{name}.yaml"))
            .stdout
    });
    assert!(plans[0] == plans[1] && plans[0] != plans[2]);
    let job = all.run("chaos clusters/staging.yaml --kubernetes quorate --shards 2");
    assert_contains(&text(&job), "path: clusters/base.yaml");
}

#[test]
fn errors_and_failures_are_shown_at_the_line_of_the_base() {
    let all = Environments::new();
    let base = all.read("base.yaml");
    all.write("base.yaml", &base.replace("region: fsn1", "region: 1"));
    let line = line_of(&base, "region: fsn1");
    let printed = text(&all.run("plan --offline clusters/staging.yaml"));
    assert_contains(&printed, &format!("clusters/base.yaml:{line}:"));
    assert_contains(&printed, "region: 1");
    let expected = ("clusters/base.yaml".to_owned(), line);
    assert_eq!(all.sarif_location("clusters/staging.yaml"), expected);

    all.write("base.yaml", &base.replace("count: 3", "count: 1"));
    let (file, line) = all.sarif_location("clusters/production.yaml --failure node-control");
    assert!(file == "clusters/base.yaml" && line > 1, "{file}:{line}");
}

#[test]
fn extends_stays_inside_the_repository_unless_a_flag_allows_more() {
    let all = Environments::new();
    let clusters = all.0.join("clusters");
    std::fs::rename(clusters.join("base.yaml"), all.0.join("base.yaml")).unwrap();
    std::os::unix::fs::symlink("../base.yaml", clusters.join("base.yaml")).unwrap();
    let renders = |flags: &str| {
        let output = all.run(&format!("render clusters/staging.yaml{flags}"));
        let is_refused = text(&output).contains("outside the Git repository");
        assert_ne!(output.status.success(), is_refused, "{}", text(&output));
        output.status.success()
    };
    assert!(renders(""), "there is no repository");
    std::fs::create_dir(clusters.join(".git")).unwrap();
    assert!(!renders(""));
    assert!(renders(" --extends-anywhere"));
}

#[test]
fn no_output_quotes_a_base_that_is_not_a_manifest() {
    let all = Environments::new();
    for secret in [
        "{\"private_key\": \"hunter2\"}",
        "hunter2",
        "[http]\n\ta = b: hunter2",
        "A=1\nB=hunter2",
    ] {
        all.write("base.yaml", secret);
        let printed = text(&all.run("chaos clusters/staging.yaml --md clusters/summary.md"));
        let all_text = printed + &all.read("summary.md");
        assert!(
            all_text.contains("not a Quorate manifest or a part of one")
                && !all_text.contains("hunter2"),
            "{all_text}"
        );
    }
}
