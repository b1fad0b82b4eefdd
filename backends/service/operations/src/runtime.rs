//! The asynchronous runtime of operations, and how a user stops them.

use crate::error::OperationError;
use crate::messages::Messages;
use crate::open_files;
use nix::sys::signal::{SigSet, Signal};
use quorate_driver::{StopRequests, hang_up, process_signals};
use std::io;
use std::process::Command;
use std::sync::{LazyLock, Once};
use std::thread;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// How long cancelled tasks may take to clean up.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// Whether this process was started with SIGHUP ignored, as by `nohup`. No safe and portable function reads a signal's
/// disposition, so a child process, which inherits it, sends itself SIGHUP. Must be evaluated before SIGHUP is blocked
/// or handled.
static IGNORES_SIGHUP: LazyLock<bool> = LazyLock::new(|| {
    let child = Command::new("/bin/sh")
        .args(["-c", "kill -s HUP $$"])
        .output();
    child.is_ok_and(|it| it.status.success())
});

/// Runs read-only work in its own runtime, until the work finishes or the user stops it.
pub fn until_stopped<T>(
    messages: Messages,
    work: impl Future<Output = T>,
) -> Result<T, OperationError> {
    block_on(async { unless_stopped(messages, &mut signals()?, work).await })
}

/// Runs read-only work until it finishes or the user stops it. A stop drops the work immediately.
pub async fn unless_stopped<T>(
    messages: Messages,
    signals: &mut StopRequests,
    work: impl Future<Output = T>,
) -> Result<T, OperationError> {
    tokio::select! {
        biased;
        Some(_) = signals.recv() => {
            messages.write("\nStopped: nothing was changed.\n");
            Err(OperationError::Stopped)
        }
        done = work => Ok(done),
    }
}

/// Listens for signals from now on. If that fails, the command must not start, because the user
/// could not stop it safely.
pub fn signals() -> Result<StopRequests, OperationError> {
    command_signals().map_err(|error| {
        OperationError::Failed(format!("cannot listen for signals: {error}").into())
    })
}

/// Listens for the stop requests of a command: the usual signals, and SIGHUP unless it runs under `nohup`.
pub fn command_signals() -> io::Result<StopRequests> {
    if !*IGNORES_SIGHUP {
        let mut hangups = signal(SignalKind::hangup())?;
        tokio::spawn(async move {
            if hangups.recv().await.is_some() {
                hang_up();
            }
        });
    }
    process_signals()
}

/// Runs a future to completion. Does not wait for its blocking threads, such as DNS lookups.
pub fn block_on<T>(work: impl Future<Output = T>) -> T {
    let runtime = runtime();
    let output = runtime.block_on(work);
    runtime.shutdown_timeout(CLEAN_UP_TIMEOUT);
    output
}

/// Shields child processes from Ctrl-C and SIGHUP. A terminal sends these to all of its processes, so ssh would exit
/// and abort remote jobs that Quorate has to wait for. Children inherit the signal mask of the thread that starts them,
/// so only one thread receives the signals, and it starts no children. A child that unblocks the signals, as Go
/// programs do, needs its own process group.
fn keep_terminal_signals_from_children() {
    static RECEIVER: Once = Once::new();
    RECEIVER.call_once(|| {
        LazyLock::force(&IGNORES_SIGHUP);
        thread::spawn(|| {
            loop {
                thread::park();
            }
        });
    });
    let blocked = SigSet::from_iter([Signal::SIGINT, Signal::SIGHUP]).thread_block();
    blocked.expect("a thread may block its own signals");
}

/// A runtime whose child processes receive neither Ctrl-C nor SIGHUP.
pub fn runtime() -> tokio::runtime::Runtime {
    keep_terminal_signals_from_children();
    open_files::raise_limit();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    runtime.expect("the system can start threads")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_can_open_more_files_than_macos_allows_by_default() {
        const CHILD: &str = "QUORATE_TEST_LOW_LIMIT";
        if std::env::var_os(CHILD).is_some() {
            let open = |_| std::fs::File::open("/dev/null").unwrap();
            let files: Vec<_> = block_on(async { (0..500).map(open).collect() });
            println!("opened {} files", files.len());
            return;
        }
        // The limit applies to the whole process, so the test runs again in a child process.
        let output = Command::new("sh")
            .args([
                "-c",
                r#"ulimit -S -n 256 && exec "$0" --nocapture can_open_more_files"#,
            ])
            .arg(std::env::current_exe().unwrap())
            .env(CHILD, "yes")
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&output.stdout).contains("opened 500 files"),
            "{output:?}"
        );
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn children_do_not_receive_ctrl_c_or_sighup() {
        let outputs = block_on(async {
            let child = || Command::new("cat").arg("/proc/self/status").output();
            let spawned = tokio::spawn(async move { child() }).await;
            [child(), spawned.expect("it does not panic")]
        });
        for output in outputs {
            let text = String::from_utf8(output.unwrap().stdout).unwrap();
            let blocked = text.lines().find_map(|line| line.strip_prefix("SigBlk:"));
            let blocked = u64::from_str_radix(blocked.unwrap().trim(), 16).unwrap();
            for signal in [Signal::SIGINT, Signal::SIGHUP] {
                assert_ne!(blocked & 1 << (signal as u32 - 1), 0, "{blocked:x}");
            }
        }
    }
}
