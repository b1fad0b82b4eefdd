//! Tests that `plan`, `apply` and `providers test` print the account of each login, and stop if an account is wrong.

use crate::harness::{assert_contains, assert_exit, out, split, text};
use crate::killed_applies::clouds::{MACHINES, SimulatedClouds};
use crate::killed_applies::until_logins;

#[test]
fn accounts_are_named_and_remembered_and_a_refused_login_comes_first() {
    let clouds = SimulatedClouds::start(1, "faults: []");
    let run = |line: &str, variables: &[(&str, &str)]| {
        let mut command = clouds.command(&split(line));
        command.envs(variables.iter().copied()).output().unwrap()
    };
    let named = [
        "aws uses the account 123456789012.",
        "gcp uses the project ",
        "az uses the subscription ",
    ];
    let apply = ["apply", "shop.yaml", "--yes", "--agent", "shop.yaml"];
    let applied = until_logins(clouds.command(&apply), MACHINES).unwrap();
    let others = ["plan shop.yaml", "providers test shop.yaml"].map(|it| text(&run(it, &[])));
    for printed in others.iter().chain([&applied]) {
        assert!(named.iter().all(|it| printed.contains(it)), "{printed}");
    }

    let exported = run("state export --state .quorate/shop", &[]);
    std::fs::write(clouds.dir().join("state.json"), exported.stdout).unwrap();
    clouds.expect("state import state.json --state copy", 0);
    let other = [("GOOGLE_CLOUD_PROJECT", "sandbox")];
    let objects = clouds.resources();
    for line in [
        "plan shop.yaml",
        "plan shop.yaml --state copy",
        "apply shop.yaml --yes",
        "destroy shop.yaml --yes",
    ] {
        let output = run(line, &other);
        let first = "error: provider gcp: the login is for the project sandbox, but the cluster is in the project ";
        let printed = assert_exit(&output, 1);
        assert!(printed.starts_with(first), "{line}: {printed}");
        assert_eq!(out(&output), "", "{line}");
    }
    assert_eq!(clouds.resources(), objects);

    // The AWS CLI, which would assume this role, fails.
    let role = [
        ("AWS_ACCESS_KEY_ID", ""),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", "token"),
    ];
    quorate_testing::write_program(&clouds.dir().join("bin/aws"), "#!/bin/sh\nexit 1");
    let output = run("plan shop.yaml", &role);
    let printed = assert_exit(&output, 1);
    assert!(printed.starts_with("error: provider aws: "), "{printed}");
    assert_eq!(out(&output), "");
    let without = text(&run("apply shop.yaml --lost-provider aws", &role));
    assert_contains(&without, "Provider gcp uses");
}
