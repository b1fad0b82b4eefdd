//! Requests to stop a run, which come from the process's signals or from a test.

use std::fmt;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// A request to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM.
    Terminate,
    /// The terminal or the output has closed. A hangup never counts as the second request, which would abort running
    /// calls, because it often accompanies another request: Ctrl-C also terminates the reader of a pipe.
    Hangup,
    /// The service or `quorate recover` ends the run in order to start another. This never counts as the second request
    /// either, because no user has sent it.
    Restart,
}

impl fmt::Display for StopRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Interrupt => "interrupt",
            Self::Terminate => "termination",
            Self::Hangup => "hangup",
            Self::Restart => "restart",
        })
    }
}

/// A channel of stop requests. If it is closed, no request will come.
pub type StopRequests = mpsc::UnboundedReceiver<StopRequest>;

/// The channels that wait for a hangup, or `None` after the hangup has happened.
fn hangup_listeners() -> MutexGuard<'static, Option<Vec<mpsc::UnboundedSender<StopRequest>>>> {
    static LISTENERS: Mutex<Option<Vec<mpsc::UnboundedSender<StopRequest>>>> =
        Mutex::new(Some(Vec::new()));
    LISTENERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sends one [`StopRequest::Hangup`] to each current and future channel of [`process_signals`].
pub fn hang_up() {
    for listener in hangup_listeners().take().unwrap_or_default() {
        let _ended = listener.send(StopRequest::Hangup);
    }
}

/// Whether [`hang_up`] has been called.
#[must_use]
pub fn has_hung_up() -> bool {
    hangup_listeners().is_none()
}

/// Returns a channel that receives this process's future SIGINT and SIGTERM signals, and [`hang_up`]. SIGHUP is left to
/// the caller, because `quorate run` reloads its manifest on that signal.
///
/// # Errors
/// If the operating system refuses a handler.
///
/// # Panics
/// Outside a tokio runtime.
pub fn process_signals() -> io::Result<StopRequests> {
    let (sender, signals) = mpsc::unbounded_channel();
    let kinds = [
        (SignalKind::interrupt(), StopRequest::Interrupt),
        (SignalKind::terminate(), StopRequest::Terminate),
    ];
    for (kind, request) in kinds {
        let mut arrivals = signal(kind)?;
        let sender = sender.clone();
        tokio::spawn(async move {
            while arrivals.recv().await.is_some() && sender.send(request).is_ok() {}
        });
    }
    match hangup_listeners().as_mut() {
        Some(listeners) => listeners.push(sender),
        None => sender
            .send(StopRequest::Hangup)
            .expect("the receiver exists"),
    }
    Ok(signals)
}
