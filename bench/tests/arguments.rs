//! Each program refuses arguments that it does not know.
//!
//! Because of this file, `cargo test --workspace` also builds the programs, so `.ci/run` can then run all benchmarks
//! with `bench/run --quick` without building anything again.

use std::process::Command;

const PROGRAMS: [&str; 7] = [
    env!("CARGO_BIN_EXE_etcd"),
    env!("CARGO_BIN_EXE_executor"),
    env!("CARGO_BIN_EXE_model"),
    env!("CARGO_BIN_EXE_outage"),
    env!("CARGO_BIN_EXE_plan"),
    env!("CARGO_BIN_EXE_report"),
    env!("CARGO_BIN_EXE_slow-disk"),
];

#[test]
fn unknown_argument_prints_the_usage() {
    for program in PROGRAMS {
        let run = Command::new(program).arg("nonsense").output();
        let run = run.expect("it was built");
        let stderr = String::from_utf8_lossy(&run.stderr);
        assert!(
            !run.status.success() && stderr.contains("expected:"),
            "{program}: {stderr}"
        );
    }
}
