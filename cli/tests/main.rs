//! All tests are modules of one program, so that they are linked only once.

mod advice;
mod answer;
mod data;
mod environments;
mod goldens;
mod imported;
mod init;
mod installed;
mod killed_applies;
mod landing_zones;
mod live;
mod logins;
mod memory_bucket;
mod migration;
mod names;
mod objects;
mod outages;
mod program;
mod providers;
mod recover;
mod report;
mod review;
mod search;
mod sessions;
mod shared_state;
mod simulated_cluster;
mod slips;
mod standby;
mod stopped_machines;
mod suite;
mod support;

use std::process::Command;

/// Returns a command for the program that is isolated from the user's cloud accounts, settings and terminal width.
fn bare_program() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.env_clear().env("HOME", "/nonexistent");
    for name in ["PATH", "TMPDIR"] {
        command.envs(std::env::var_os(name).map(|value| (name, value)));
    }
    command
}
