//! An operator's mistakes and broken logins cost no machine, and intended changes are still carried out.

use crate::inputs::{load_manifest, prepare, read_scenario};
use crate::started;
use quorate_chaos::outcome::Verdict;

const CLUSTER: &str = include_str!("../../../../ci/searches/operator-mistakes.yaml");

/// Returns the timeline of a run with these faults. The run must pass.
fn timeline(faults: &str) -> String {
    timeline_of(CLUSTER, faults)
}

fn timeline_of(cluster: &str, faults: &str) -> String {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, orchestrator: {{safeguards: {{}}}},
          phases: [{{name: faults, for: 25m, faults: [{faults}]}}, {{name: healed, for: 1h, until: converged}}],
          expect: [{{measure: lost-writes, atMost: 0}}]}}"
    );
    let run = started::run(&prepare(read_scenario(&text), load_manifest(cluster)), 1);
    let notes = run.notes.iter().map(|note| format!("{}\n", note.text));
    let notes: String = notes.collect();
    assert_eq!(run.verdict, Verdict::Pass, "{notes}{:#?}", run.expectations);
    notes
}

const EDGE: &str = "where: {pool: edge}";

#[test]
fn machine_without_ssh_stays_while_it_shows_any_other_sign_of_life() {
    for (verb, reason) in [
        ("node.login-refused", "Quorate cannot log in"),
        ("node.ssh-down", "a peer has had a WireGuard handshake"),
    ] {
        let notes = timeline(&format!("{{do: {verb}, {EDGE}}}"));
        assert!(notes.contains(reason), "{notes}");
        assert!(!notes.contains("restart edge/1"), "{notes}");
    }
    let notes = timeline(&format!("{{do: node.kill, {EDGE}}}"));
    assert!(notes.contains("delete edge/1"), "{notes}");
}

#[test]
fn load_balancer_without_ssh_and_mesh_stays_while_it_accepts_connections() {
    let role = "{ name: web, kind: ingress, port: 443 }";
    let cluster =
        format!("{CLUSTER}  loadBalancers: [{{ name: web, pools: [edge], roles: [{role}] }}]\n");
    let apart = "between: [{pool: edge}, {role: control-plane}]}, \
                 {do: net.partition, between: [{pool: edge}, {role: worker}]";
    let faults = format!("{{do: node.ssh-down, {EDGE}}}, {{do: net.partition, {apart}}}");
    let notes = timeline_of(&cluster, &faults);
    assert!(notes.contains("but passes its health check"), "{notes}");
    assert!(!notes.contains("restart edge/1"), "{notes}");
}

#[test]
fn standby_takes_no_manifest_that_was_stopped_during_its_notice() {
    let slip =
        format!("{{do: operator.drop-pool, {EDGE}, at: 1m}}, {{do: operator.interrupt, at: 3m}}");
    // While the pool's provider cannot be listed, the repair of another machine must not get the manifest accepted.
    let outage = "{do: provider.login-refused, where: {provider: b}, for: 5m}, \
                  {do: node.destroy, where: {pool: w-a}, at: 55s}";
    for faults in [slip.clone(), format!("{slip}, {outage}")] {
        let notes = timeline(&faults);
        assert!(notes.contains("a standby takes over"), "{notes}");
        assert!(!notes.contains("delete edge/1"), "{notes}");
    }
    let notes = timeline(&format!("{{do: operator.drop-pool, {EDGE}}}"));
    assert!(notes.contains("delete edge/1"), "{notes}");
}

#[test]
fn old_state_and_wrong_account_change_nothing() {
    let notes = timeline(
        "{do: operator.old-state, at: 1m}, {do: operator.wrong-account, where: {provider: a}, at: 5m}",
    );
    assert!(notes.contains("with an outdated state"), "{notes}");
    assert!(notes.contains("another account or project"), "{notes}");
    assert!(!notes.contains("plan of"), "{notes}");
}
