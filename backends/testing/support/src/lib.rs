//! Helpers that tests of several crates share: stand-in programs, reserved loopback addresses, timeouts, and reports of
//! skipped tests.
//!
//! The feature `http-server` adds an HTTP server, and `certificates` adds certificates. `vendor-apis` adds checks
//! against the vendors' API descriptions, and the conformance suite of provider adapters. Only that feature depends on
//! other crates of Quorate.

#[cfg(feature = "certificates")]
pub mod certificates;
#[cfg(feature = "vendor-apis")]
pub mod conformance;
#[cfg(feature = "vendor-apis")]
pub mod discovery;
#[cfg(feature = "http-server")]
pub mod fake_server;
#[cfg(feature = "vendor-apis")]
pub mod nova;
#[cfg(feature = "vendor-apis")]
pub mod openapi;
mod skips;

pub use skips::{NO_SPECS, skip, skip_outside};

use std::ffi::OsStr;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// An RSA private key in PEM format, for tests only. It is public, and protects nothing.
pub const RSA_KEY: &str = include_str!("rsa_key.pem");

/// How long a test waits for a condition, on a machine that may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The port that reserves an address. It is outside Linux's range of ephemeral ports.
const RESERVING_PORT: u16 = 20_999;

/// Writes a script as an executable file, and creates its parent directories. A child process does the writing: a file
/// that this process has open for writing can be inherited by a child that another thread starts, and Linux does not
/// execute a file that is open for writing ("text file busy").
///
/// # Panics
/// If the file cannot be written.
pub fn write_program(path: &Path, script: &str) {
    let write = r#"mkdir -p "${0%/*}" && printf '%s\n' "$1" >"$0" && chmod 755 "$0""#;
    run_shell(write, path, script.as_ref());
}

/// Copies a program in a child process, for the same reason as [`write_program`].
///
/// # Panics
/// If it cannot be copied.
pub fn copy_program(from: &Path, to: &Path) {
    run_shell(r#"cp "$1" "$0""#, to, from.as_ref());
}

/// Runs a script with `$0` and `$1`.
fn run_shell(script: &str, path: &Path, argument: &OsStr) {
    let status = Command::new("sh")
        .args(["-c", script])
        .arg(path)
        .arg(argument)
        .status();
    let status = status.expect("there is a shell");
    assert!(status.success(), "{} cannot be written", path.display());
}

/// A loopback address that no other test uses until this value is dropped. A server may bind any of its ports except
/// 20999; connections to ports without a server are refused.
#[derive(Debug)]
pub struct Loopback {
    ip: Ipv4Addr,
    _reserved: TcpListener,
}

impl Loopback {
    /// Reserves an address.
    ///
    /// # Panics
    /// If all addresses of 127.1.0.0/16 are reserved.
    #[must_use]
    pub fn reserve() -> Self {
        // Tests start at different addresses, so that few addresses have to be tried.
        let first = std::process::id() as u16;
        for offset in 0..=u16::MAX {
            let [high, low] = first.wrapping_add(offset).to_be_bytes();
            let ip = Ipv4Addr::new(127, 1, high, low);
            if let Ok(reserved) = TcpListener::bind((ip, RESERVING_PORT)) {
                return Self {
                    ip,
                    _reserved: reserved,
                };
            }
        }
        panic!("every address of 127.1.0.0/16 is reserved");
    }

    /// The address.
    #[must_use]
    pub fn ip(&self) -> Ipv4Addr {
        self.ip
    }

    /// Returns the address with a port. The port must be below 32768, where Linux's ephemeral ports start.
    #[must_use]
    pub fn port(&self, port: u16) -> SocketAddr {
        assert!(port < 32_768 && port != RESERVING_PORT, "port {port}");
        (self.ip, port).into()
    }
}

/// Waits until a condition is true. `what` names the condition in the panic message.
///
/// # Panics
/// If the condition is not true within three minutes.
pub fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Deadline::start(what);
    while !condition() {
        deadline.check();
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A timeout for a blocking wait on a child process or its output. Unless the watchdog is dropped within ten minutes,
/// it kills the process, which ends the wait, and fails the test.
#[derive(Debug)]
#[must_use = "it watches only until it is dropped"]
pub struct Watchdog {
    dropped: mpsc::Sender<()>,
    has_killed: Option<JoinHandle<bool>>,
}

impl Watchdog {
    /// Starts to watch a process.
    pub fn start(child: &Child) -> Self {
        // The timeout is long because `apply` alone waits up to three minutes for a machine to boot.
        Self::with_timeout(child, Duration::from_secs(600))
    }

    fn with_timeout(child: &Child, timeout: Duration) -> Self {
        let kill = format!("kill -s KILL {}", child.id());
        let (dropped, receiver) = mpsc::channel();
        let has_killed = Some(std::thread::spawn(move || {
            let is_late = receiver.recv_timeout(timeout).is_err();
            if is_late {
                drop(Command::new("sh").args(["-c", &kill]).status());
            }
            is_late
        }));
        Self {
            dropped,
            has_killed,
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // After the timeout, the receiver is gone.
        let _ = self.dropped.send(());
        let thread = self.has_killed.take();
        let has_killed = thread.is_some_and(|it| it.join().unwrap_or(true));
        assert!(
            !has_killed || std::thread::panicking(),
            "a process was killed because the test waited too long for it"
        );
    }
}

/// A timeout for a loop that cannot use [`wait_until`], such as an asynchronous loop.
#[derive(Debug)]
pub struct Deadline<'a> {
    what: &'a str,
    started_at: Instant,
}

impl<'a> Deadline<'a> {
    /// Starts to wait. `what` names the condition.
    #[must_use]
    pub fn start(what: &'a str) -> Self {
        let started_at = Instant::now();
        Self { what, started_at }
    }

    /// Fails the test if it has waited too long.
    ///
    /// # Panics
    /// After three minutes.
    #[track_caller]
    pub fn check(&self) {
        let Self { what, started_at } = self;
        let in_time = started_at.elapsed() < TIMEOUT;
        assert!(in_time, "after three minutes, not yet: {what}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpStream;

    #[test]
    fn written_programs_run_while_other_threads_start_processes() {
        let dir = std::env::temp_dir().join(format!("quorate-testing-{}", std::process::id()));
        let running = std::sync::atomic::AtomicBool::new(true);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while running.load(std::sync::atomic::Ordering::Relaxed) {
                    Command::new("true").status().unwrap();
                }
            });
            for number in 0..200 {
                let path = dir.join(format!("bin/{number}"));
                write_program(&path, "#!/bin/sh\necho \"it's $1\"");
                let output = Command::new(&path).arg("so").output();
                assert_eq!(output.expect("it runs").stdout, b"it's so\n");
            }
            running.store(false, std::sync::atomic::Ordering::Relaxed);
        });
        std::fs::remove_dir_all(dir).unwrap();
    }

    #[test]
    #[should_panic(expected = "waited too long")]
    fn watchdog_ends_a_wait_and_fails_the_test() {
        let mut child = Command::new("sleep").arg("600").spawn().unwrap();
        let _watchdog = Watchdog::with_timeout(&child, Duration::from_millis(10));
        assert_eq!(child.wait().unwrap().code(), None);
    }

    #[test]
    fn reserved_addresses_differ_and_refuse_connections() {
        let (one, other) = (Loopback::reserve(), Loopback::reserve());
        assert_ne!(one.ip(), other.ip());
        let refused = TcpStream::connect(one.port(9)).unwrap_err();
        assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
        TcpListener::bind(one.port(6443)).unwrap();
    }
}
