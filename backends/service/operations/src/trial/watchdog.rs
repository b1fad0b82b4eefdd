//! A process that deletes the test cluster if Quorate exits without deleting it, even after SIGKILL.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// The script exits if it reads a line. If this process dies, the script reads EOF instead, and destroys the cluster.
/// It retries, because the state's lock may last a moment longer, and a machine that was just ordered may not be listed
/// yet.
const SCRIPT: &str = r#"trap '' HUP
read -r _ && exit
for _ in 1 2 3; do sleep 5; "$0" destroy --state "$1" --yes --no-progress && exit; done"#;

pub(super) struct Watchdog(Child);

impl Watchdog {
    /// Starts the watchdog for the state in this directory, where it also writes its log.
    pub(super) fn start(state_dir: &Path) -> io::Result<Self> {
        let log = File::create(state_dir.join("cleanup.log"))?;
        let mut command = Command::new("sh");
        command
            .args(["-c", SCRIPT])
            .arg(std::env::current_exe()?)
            .arg(state_dir);
        command
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log);
        // Signals sent to this command's process group must not reach the watchdog.
        command.process_group(0).spawn().map(Self)
    }

    /// Stops the watchdog without deleting anything.
    pub(super) fn dismiss(mut self) {
        // If the watchdog has already exited, there is nothing to stop.
        if let Some(mut input) = self.0.stdin.take() {
            drop(writeln!(input));
        }
        drop(self.0.wait());
    }
}
