//! Follows the advice of messages that are not findings.
//!
//! Each script in `sessions/` acts like a user: it provokes a message, reads its advice, follows it, and runs the
//! command again. It gets a simulated cloud, an object store and a fake ssh. `common.sh` has the shared functions.
//! `ci/checks/advice` runs the scripts in `sessions/slow/`.

use crate::killed_applies::clouds::SimulatedClouds;
use crate::memory_bucket;
use crate::stopped_machines::with_machines;
use std::collections::BTreeSet;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

/// How long a whole script may take. Each of its waits has a shorter deadline, in `common.sh`.
const TIMEOUT: Duration = Duration::from_secs(20 * 60);

/// The exit code of `skip` in `common.sh`.
const SKIPPED: i32 = 77;

/// Declares a test for each script of a directory, and one that fails if the list is incomplete.
/// The test `a_b` runs `a-b.sh`.
macro_rules! sessions {
    ($directory:literal, $run:path, ignored: $ignored:tt, $($name:ident,)*) => {
        $(
            #[test]
            #[cfg_attr($ignored, ignore = "takes minutes: run ci/checks/advice")]
            fn $name() {
                $run(&script($directory, stringify!($name)));
            }
        )*

        #[test]
        fn every_script_has_a_test() {
            let tested = [$(script($directory, stringify!($name))),*];
            assert_eq!(scripts($directory), BTreeSet::from(tested));
        }
    };
}

sessions! {
    "tests/sessions", run, ignored: false,
    addon_inputs, claudie, credentials, drills, hangups, mesh, options, paths, preflight,
    release_files, renames, servers, state, tables, unfinished,
}

mod slow {
    use super::*;

    sessions! {
        "tests/sessions/slow", run_if_requested, ignored: true,
        api_timeout, as_root, backups, blocked_address, blocked_host, cloud_logins, failed_steps,
        full_mesh, https, inventory, leftovers, listing, mesh_timeout, prices, reports, restore,
        secrets, ssh_login, standbys, workstation,
    }

    /// On its own, `--ignored` is meant for the tests that need root or external programs, which are much faster.
    fn run_if_requested(script: &Path) {
        match env::var_os("QUORATE_SLOW_SESSIONS") {
            Some(_) => run(script),
            None => quorate_testing::skip_outside("ci/checks/advice", "a slow session"),
        }
    }
}

fn script(directory: &str, test: &str) -> PathBuf {
    let file = format!("{}.sh", test.replace('_', "-"));
    [env!("CARGO_MANIFEST_DIR"), directory, &file]
        .iter()
        .collect()
}

fn scripts(directory: &str) -> BTreeSet<PathBuf> {
    let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(directory)).unwrap();
    entries
        .map(|it| it.unwrap().path())
        .filter(|it| it.extension().is_some_and(|end| end == "sh") && !it.ends_with("common.sh"))
        .collect()
}

/// Runs a script, and shows its output if it fails.
fn run(script: &Path) {
    let clouds = SimulatedClouds::of(&["aws"], 1, "faults: []");
    let (dir, program) = (clouds.dir(), clouds.command(&[]));
    with_machines(&clouds);
    std::os::unix::fs::symlink(program.get_program(), dir.join("bin/quorate")).unwrap();
    fs::write(dir.join("buckets"), memory_bucket::serve()).unwrap();
    // A pipe would stay open for as long as any process that the script has left behind.
    let log = tempfile::NamedTempFile::new().unwrap();
    let mut shell = Command::new("bash")
        .arg(script)
        .current_dir(dir)
        .env_clear()
        .envs(program.get_envs().filter_map(|it| Some((it.0, it.1?))))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(fs::File::options().append(true).open(&log).unwrap())
        .process_group(0)
        .spawn()
        .unwrap();
    let status = wait_or_terminate(&mut shell);
    let printed = fs::read(&log).unwrap();
    let printed = String::from_utf8_lossy(&printed);
    let status = status.unwrap_or_else(|| panic!("no end after {TIMEOUT:?}:\n{printed}"));
    match printed.rsplit_once("SKIPPED: ") {
        Some((_, reason)) if status.code() == Some(SKIPPED) => quorate_testing::skip(reason),
        _ => assert!(status.success(), "{status}:\n{printed}"),
    }
}

/// Returns the exit status of a script, or `None` if its process group had to be terminated.
fn wait_or_terminate(shell: &mut Child) -> Option<ExitStatus> {
    let started = Instant::now();
    while started.elapsed() < TIMEOUT {
        if let Some(status) = shell.try_wait().unwrap() {
            return Some(status);
        }
        thread::sleep(Duration::from_millis(50));
    }
    let terminate = format!("kill -TERM -- -{}", shell.id());
    Command::new("bash")
        .args(["-c", &terminate])
        .status()
        .unwrap();
    let _watchdog = quorate_testing::Watchdog::start(shell);
    shell.wait().unwrap();
    None
}
