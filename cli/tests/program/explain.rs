//! `quorate explain`.

use crate::harness::{assert_exit, code, err, out, quorate};

fn run_explain(args: &[&str]) -> String {
    let output = quorate(&[&["explain"], args].concat());
    assert_exit(&output, 0);
    out(&output).to_owned()
}

#[test]
fn explain_shows_types_defaults_and_values() {
    for (field, shown) in [
        ("spec.nodePools", "FIELD: spec.nodePools <list of objects>"),
        ("spec.nodePools", "\n  provider <string> required\n"),
        ("spec.nodePools", "Values: control-plane, worker, load-"),
        (".spec.nodePools[2].roles", "  worker\n      Runs workloads"),
        ("spec.mesh", "keepalive <Duration, like 60s> default: 25s"),
        ("spec.providers.credentials", "exactly one of:\n  env <"),
        ("manifest.metadata", "FIELD: metadata <object> required"),
        ("scenario.phases.faults.do", "\n  net.partition\n"),
        ("dns.zones.records", "Values: A, AAAA, CNAME, TXT"),
        ("even-voters", "FINDING: even-voters"),
    ] {
        let text = run_explain(&[field]);
        assert!(text.contains(shown), "`{shown}` is not in:\n{text}");
    }
}

#[test]
fn explain_lists_all_levels_only_with_recursive() {
    let port = "\n        sshPort <integer>";
    assert!(run_explain(&["--recursive"]).contains(port));
    assert!(!run_explain(&[]).contains("sshPort"));
}

#[test]
fn explain_names_the_nearest_field() {
    for (expected, fix) in [
        ("spec.nodepools.count", "write `spec.nodePools`"),
        ("sepc.mesh", "write `spec.mesh`"),
        ("nodePools.hosts", "write `spec.nodePools.hosts`"),
        ("region", "`spec.nodePools.region` or `spec.orchestrator."),
        ("phases", "write `scenario.phases`"),
        ("node.kill", "write `scenario.phases.faults.do`"),
        ("even-voter", "write `even-voters`"),
        ("spec.mesh.xyzzy", "`quorate explain spec.mesh` lists"),
        ("\x1b[2Jxyzzy-xyzzy", "`quorate explain --recursive` lists"),
    ] {
        let output = quorate(&["explain", expected]);
        assert_eq!((code(&output), out(&output)), (1, ""), "{expected}");
        let text = err(&output);
        assert!(text.contains(fix) && !text.contains('\x1b'), "{text}");
    }
}

#[test]
fn explain_and_schema_know_the_second_name_of_a_field() {
    assert!(run_explain(&["spec.loadBalancers.listeners.port"]).contains("port <integer>"));
    assert!(err(&quorate(&["explain", "listeners"])).contains("`spec.loadBalancers.roles`"));
    assert!(out(&quorate(&["schema", "manifest"])).contains("\"listeners\": {"));
}
