//! Runs the shell commands of data sets, and ensures that no command is still running when a later step starts.
//!
//! Each command has a supervising shell and its own process group. The supervisor outlives a killed Quorate process,
//! enforces the timeout, and holds a lock that the next Quorate process waits for. Killing the orphaned command instead
//! would not stop the work that it has started on another computer.

use crate::messages::Messages;
use crate::secret_filter::SecretFilter;
use nix::sys::signal::{SigSet, SigmaskHow, Signal, killpg};
use nix::unistd::Pid;
use quorate_manifest::time::Span;
use quorate_state::random_u64;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::thread;
use std::time::{Duration, Instant};

/// The supervisor's standard input is the file that receives the exit code. The command does not inherit that file, so
/// a daemon cannot keep the lock. `kill 0` signals the supervisor's own process group.
const SUPERVISOR: &str = r#"(sleep "$2" && kill -s KILL 0) </dev/null &
sh -c "$1" </dev/null
echo $? >&0
kill -s KILL 0"#;

const LOCK_FILE: &str = "migration-command";
/// The file with the start times of the phases whose commands ran on this computer.
const PHASES_FILE: &str = "migration-phases";
const MAX_OUTPUT_BYTES: u64 = 1 << 20;

pub(super) struct Shell {
    pub(super) work_dir: PathBuf,
    /// A private directory for the lock and the output.
    pub(super) scratch_dir: PathBuf,
}

impl Shell {
    /// Waits for the command that a killed process has left running.
    pub(super) fn wait_for_orphan(&self, messages: Messages) -> io::Result<()> {
        let file = self.open(LOCK_FILE)?;
        if file.try_lock().is_err() {
            messages.line("waiting for a command of an interrupted switchover to end");
            file.lock()?;
        }
        file.unlock()
    }

    /// Records that the commands of a phase run on this computer, where the lock shows whether they have exited.
    pub(super) fn note_phase(&self, phase_start_ms: u64) -> io::Result<()> {
        self.open(PHASES_FILE)?
            .write_all(format!("{phase_start_ms}\n").as_bytes())
    }

    /// Whether the commands of the phase that started at this time ran on this computer.
    pub(super) fn ran_phase(&self, phase_start_ms: u64) -> bool {
        let noted = self.open(PHASES_FILE).and_then(read_text);
        noted.is_ok_and(|text| text.lines().any(|it| it.parse() == Ok(phase_start_ms)))
    }

    /// Runs a command and returns its output. The command's supervisor holds the lock only if `is_write` is true.
    pub(super) fn run(
        &self,
        script: &str,
        variables: [(&str, &str); 3],
        is_write: bool,
        limit: Span,
    ) -> io::Result<String> {
        let exit_code_file = if is_write {
            self.open(LOCK_FILE)?
        } else {
            self.temp_file()?
        };
        exit_code_file.lock()?;
        exit_code_file.set_len(0)?;
        // Output goes to files: with pipes, the command would fail halfway if Quorate were killed.
        let (stdout, stderr) = (self.temp_file()?, self.temp_file()?);
        let mut supervisor = Command::new("sh");
        supervisor
            .args(["-c", SUPERVISOR, "sh", script])
            .arg((limit.as_secs() + 1).to_string())
            .envs(variables)
            .current_dir(&self.work_dir)
            .stdin(exit_code_file.try_clone()?)
            .stdout(stdout.try_clone()?)
            .stderr(stderr.try_clone()?)
            .process_group(0);
        let mut child = spawn_unblocked(&mut supervisor)?;
        let deadline = Instant::now() + Duration::from_nanos(limit.0);
        while child.try_wait()?.is_none() {
            if Instant::now() >= deadline {
                killpg(Pid::from_raw(child.id() as i32), Signal::SIGKILL)?;
                child.wait()?;
                return Err(io::Error::other(format!("it timed out after {limit}")));
            }
            thread::sleep(Duration::from_millis(2));
        }
        let mut reason = match read_text(exit_code_file)?.trim() {
            "0" if is_write => return read_text(stdout),
            "0" => return read_text(stdout).map(|it| redact(script, it)),
            "" => "it was killed".to_owned(),
            code => format!("exit code {code}"),
        };
        let errors = SecretFilter::for_command(script).redact_text(&read_text(stderr)?);
        let words: Vec<_> = errors.split_whitespace().collect();
        if !words.is_empty() {
            reason = format!(
                "{reason} ({:.600})",
                words[words.len().saturating_sub(50)..].join(" ")
            );
        }
        Err(io::Error::other(reason))
    }

    fn open(&self, name: &str) -> io::Result<File> {
        File::options()
            .read(true)
            .append(true)
            .create(true)
            .mode(0o600)
            .open(self.scratch_dir.join(name))
    }

    fn temp_file(&self) -> io::Result<File> {
        let name = format!("output-{:016x}", random_u64());
        let file = self.open(&name)?;
        fs::remove_file(self.scratch_dir.join(name))?;
        Ok(file)
    }
}

/// Starts a command without this thread's signal mask, because the command may start a server that reloads on SIGHUP.
fn spawn_unblocked(command: &mut Command) -> io::Result<Child> {
    let blocked = SigSet::empty().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
    let child = command.spawn();
    blocked.thread_set_mask()?;
    child
}

/// Removes secrets from a query's output, because errors quote it. A Boolean or a replication position is left as is.
fn redact(script: &str, output: String) -> String {
    let response = output.trim();
    let is_number = |it: &str| u32::from_str_radix(it, 16).is_ok() || it.parse::<u128>().is_ok();
    if response.len() <= "false".len() || response.split('/').all(is_number) {
        output
    } else {
        SecretFilter::for_command(script).redact_text(&output)
    }
}

fn read_text(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_that_hangs_or_fails_has_no_output_and_releases_the_lock() {
        let dir = tempfile::tempdir().unwrap();
        let shell = Shell {
            work_dir: dir.path().into(),
            scratch_dir: dir.path().into(),
        };
        let run = |script: &str, ms| {
            let result = shell.run(script, [("A", "$(a) b"); 3], true, Span::from_ms(ms));
            result.unwrap_or_else(|error| error.to_string())
        };
        assert_eq!(run("echo 1; sleep 60", 20), "it timed out after 20ms");
        assert_eq!(
            run("echo 1; echo no >&2; exit 3", 60_000),
            "exit code 3 (no)"
        );
        assert_eq!(run("cat; echo \"$A\"", 60_000), "$(a) b\n");
    }
}
