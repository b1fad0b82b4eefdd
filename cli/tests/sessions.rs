//! Follows the advice of messages that are no findings.
//!
//! Each script in `sessions/` does what a user would: it provokes a message, reads its advice, follows it, and
//! runs the command again. It has a simulated cloud, an object store and the stand-in for ssh. `common.sh` has
//! their functions. `ci/checks/advice` runs those in `sessions/slow/`.

use crate::killed_applies::clouds::SimulatedClouds;
use crate::memory_bucket;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::{env, fs, thread};

/// The scripts that `QUORATE_SESSIONS` selects: a file or a directory in `sessions/`.
fn scripts() -> Vec<PathBuf> {
    let all = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sessions");
    let selected = all.join(env::var_os("QUORATE_SESSIONS").unwrap_or_default());
    if selected.is_file() {
        return vec![selected];
    }
    let paths = fs::read_dir(selected).unwrap().map(|it| it.unwrap().path());
    paths
        .filter(|it| it.extension().is_some_and(|end| end == "sh") && !it.ends_with("common.sh"))
        .collect()
}

/// Runs a script, and returns what it has printed if it fails.
fn failure_of(script: &Path) -> Option<String> {
    let clouds = SimulatedClouds::of(&["aws"], 1, "faults: []");
    let (dir, program) = (clouds.dir(), clouds.command(&[]));
    let ssh = include_str!("stopped_machines/ssh.sh");
    quorate_testing::write_program(&dir.join("bin/ssh"), ssh);
    std::os::unix::fs::symlink(program.get_program(), dir.join("bin/quorate")).unwrap();
    fs::write(dir.join("clouds"), clouds.addresses().next().unwrap()).unwrap();
    fs::write(dir.join("buckets"), memory_bucket::serve()).unwrap();
    let output = Command::new("bash")
        .arg(script)
        .current_dir(dir)
        .env_clear()
        .envs(program.get_envs().filter_map(|it| Some((it.0, it.1?))))
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    (!output.status.success()).then(|| format!("{}:\n{printed}", script.display()))
}

#[test]
fn advice_helps() {
    let scripts = scripts();
    assert!(!scripts.is_empty());
    let (waiting, failures) = (Mutex::new(scripts), Mutex::new(Vec::<String>::new()));
    let next = || waiting.lock().unwrap().pop();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(script) = next() {
                    let failure = failure_of(&script);
                    failures.lock().unwrap().extend(failure);
                }
            });
        }
    });
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
