//! Tests the program on a system where nothing else is installed.

use crate::harness::{WorkDir, assert_contains, exits_with};

#[test]
fn examples_need_nothing_but_the_program() {
    let dir = WorkDir::new();
    let run = |line: &str, code: i32| exits_with(code, dir.command(line).env_clear());
    assert_contains(&run("examples", 0), "manifests/three-clouds.yaml");

    run("examples demo", 0);
    let scenario = "demo/one-way-partition.yaml";
    let manifest = "demo/manifests/three-clouds.yaml";
    run(&format!("check {scenario} {manifest}"), 0);
    run(&format!("chaos {scenario} --seeds=1"), 0);

    assert_contains(&run("examples demo", 1), "exists already");
}
