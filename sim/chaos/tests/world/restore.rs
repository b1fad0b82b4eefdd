//! `etcd restore` in a scenario: two of three control plane nodes are lost permanently, the third starts a new cluster,
//! and the run reports how many acknowledged writes were lost.

use crate::inputs::{THREE_CLOUDS, load_manifest, prepare, read_scenario};
use crate::started;
use quorate_chaos::outcome::{ExpectationOutcome, RunOutcome, Verdict};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;

const TWO_LOST: &str = "{do: node.destroy, where: {pool: control-htz}},
                        {do: node.destroy, where: {pool: control-aws}}";

/// Returns the manifest with this snapshot interval.
fn cluster(snapshots: Span) -> Manifest {
    let mut manifest = load_manifest(THREE_CLOUDS);
    let kubernetes = manifest.spec.kubernetes.as_mut();
    let etcd = &mut kubernetes.expect("it has one").etcd;
    etcd.snapshots.every = Duration(snapshots);
    manifest
}

/// Runs ten writes per second: three minutes without a fault, two minutes after the loss, then the restore.
fn run(faults: &str, restore: &str, snapshots: Span, heals: bool) -> RunOutcome {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
          orchestrator: {{heals: {heals}}},
          clients: [{{name: kubectl, through: api/api, rate: 10/s, asks: write, connectTimeout: 3s}}],
          phases: [{{name: before, for: 3m}}, {{name: lost, for: 2m, faults: [{faults}]}},
                   {{name: restored, for: 15m, changes: [{{restore: {restore}}}]}},
                   {{name: after, for: 5m}}],
          expect: [{{measure: availability, of: kubectl, in: after, atLeast: 99%}},
                   {{measure: lost-writes, atMost: 9999}}]}}"
    );
    started::run(&prepare(read_scenario(&text), cluster(snapshots)), 1)
}

fn outcome<'a>(run: &'a RunOutcome, name: &str) -> &'a ExpectationOutcome {
    let mut all = run.expectations.iter();
    let found = all.find(|outcome| outcome.name.starts_with(name));
    found.unwrap_or_else(|| panic!("{name}: {:#?}", run.expectations))
}

/// Returns the number of writes lost by a restore on the surviving control plane node.
fn lost_writes(restore: &str, snapshots: Span, heals: bool) -> u64 {
    let run = run(TWO_LOST, restore, snapshots, heals);
    assert_eq!(run.verdict, Verdict::Pass, "{:#?}", run.expectations);
    let lost = outcome(&run, "acknowledged writes lost");
    lost.value.expect("it was counted")
}

#[test]
fn restore_loses_what_was_written_since_the_snapshot() {
    // The only snapshot predates the first client, which starts 90 s before the first phase.
    let hours = lost_writes("snapshot", Span::from_secs(6 * 3_600), true);
    assert!((2_400..3_000).contains(&hours), "{hours}");
    let minute = lost_writes("snapshot", Span::from_secs(60), true);
    assert!(minute < 800, "{minute}");
}

#[test]
fn restore_from_a_disk_loses_next_to_nothing() {
    let lost = lost_writes("disk", Span::from_secs(6 * 3_600), false);
    assert!(lost < 10, "{lost}");
}

#[test]
fn orchestrator_completes_the_restored_cluster() {
    let run = run(TWO_LOST, "snapshot", Span::from_secs(3_600), true);
    let quorum = run.series.quorum.last().expect("etcd was observed");
    assert_eq!((quorum.1, quorum.2), (3, 3), "{:#?}", run.notes);
    assert!(run.series.quorum.iter().any(|(_, voters, _)| *voters == 1));
}

#[test]
fn impossible_restore_makes_the_run_invalid() {
    let all = "{do: node.destroy, where: {role: control-plane}}";
    let one = "{do: node.destroy, where: {pool: control-aws}}";
    for (faults, why) in [
        (one, "it has a quorum"),
        (all, "no control plane node is left"),
    ] {
        let run = run(faults, "snapshot", Span::from_secs(3_600), false);
        assert_eq!(run.verdict, Verdict::Invalid, "{why}");
        let valid = outcome(&run, "the run is valid");
        assert!(valid.detail.contains(why), "{}", valid.detail);
    }
}
