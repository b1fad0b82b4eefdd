//! A process that deletes the test's cluster if this one ends without having done so, also by SIGKILL.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// Its input ends without a line when this process dies. The state's lock may last a moment longer, and a
/// machine that was just ordered may not be listed yet.
const SCRIPT: &str = r#"trap '' HUP
read -r _ && exit
for _ in 1 2 3; do sleep 5; "$0" destroy --state "$1" --yes --no-progress && exit; done"#;

pub(super) struct Watchdog(Child);

impl Watchdog {
    /// Starts it for the state in this folder, where it also writes its log.
    pub(super) fn start(state: &Path) -> io::Result<Self> {
        let log = File::create(state.join("cleanup.log"))?;
        let mut command = Command::new("sh");
        command
            .args(["-c", SCRIPT])
            .arg(std::env::current_exe()?)
            .arg(state);
        command
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log);
        // Signals for this command's group do not reach it.
        command.process_group(0).spawn().map(Self)
    }

    /// Ends it without a deletion.
    pub(super) fn dismiss(mut self) {
        // If it has gone already, there is nothing to end.
        if let Some(mut input) = self.0.stdin.take() {
            drop(writeln!(input));
        }
        drop(self.0.wait());
    }
}
