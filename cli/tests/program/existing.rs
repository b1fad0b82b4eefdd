//! `chaos` and `report` with the dump of a cluster.

use super::{GOOD, with_input};
use crate::harness::{assert_exit, assert_has, err, quorate, split};

const DUMP: &str = "scenarios/dumps/shop.yaml";

#[track_caller]
fn expect(args: &[&str], code: i32, part: &str) {
    assert_has(&assert_exit(&quorate(args), code), part);
}

/// Like [`expect`], for `quorate chaos` with the dump and `flags`.
#[track_caller]
fn expect_chaos(flags: &str, code: i32, part: &str) {
    expect(&split(&format!("chaos {DUMP} {flags}")), code, part);
}

#[test]
fn dump_gets_verdicts_and_exit_codes() {
    expect_chaos("", 1, "pods.example.com");
    expect_chaos(
        "--survive node",
        0,
        "Not survived, but not required: zone eu-west-1a lost",
    );
    expect_chaos("--survive node --full", 0, "no, not required");
    expect_chaos("--survive node --rto 2m", 1, "later than 2m");
    expect_chaos("--ignore policy --ignore shop/orders", 0, "9 survived");
    expect_chaos(
        "--survive node,region --ignore policy,shop/orders",
        3,
        "label for its region",
    );
    expect_chaos("--sarif -", 1, "failure-not-survived");
    expect_chaos("--junit -", 1, r#"name="losses" tests="10" failures="2""#);
    #[cfg(feature = "reports")]
    expect(&["report", DUMP, "--section", "drains"], 0, "shop/mailer");
}

#[test]
fn advice_to_ignore_the_named_workloads_helps() {
    let mut args = vec!["chaos", DUMP];
    expect(&args, 1, "use `--ignore NAMESPACE/NAME`");
    for workload in ["shop/orders", "policy/admission"] {
        expect(&args, 1, &format!("Deployment {workload} loses all"));
        args.extend(["--ignore", workload]);
    }
    expect(&args, 0, "9 survived");
}

#[test]
fn flags_that_cannot_apply_are_refused() {
    expect_chaos("--swarm 3", 64, "`--swarm` needs");
    expect(&["chaos", GOOD, "--rto", "1m"], 64, "spec.resilience");
    expect(&["chaos", DUMP, GOOD], 64, "pass it on its own");
    expect_chaos("--failure zone-x", 3, "no failure `zone-x`");
}

#[test]
fn unusable_objects_are_refused_without_their_content() {
    for (input, message) in [
        (
            "apiVersion: v1\nkind: Secret\ndata: {a: hunter2}\n",
            "kubectl get nodes,pods,",
        ),
        (
            r#"{"apiVersion": "v1", "items": [{"data": "hunter2"#,
            "cut off",
        ),
    ] {
        let output = with_input(&["chaos", "-"], input.as_bytes());
        let text = err(&output);
        assert_exit(&output, 3);
        assert!(
            text.contains(message) && !text.contains("hunter2"),
            "{text}"
        );
    }
}
