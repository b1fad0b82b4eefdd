//! Requests to stop a run: signals of the process, or a test's own.

use std::fmt;
use std::io;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

/// A request to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopRequest {
    /// Ctrl-C.
    Interrupt,
    /// SIGTERM.
    Terminate,
}

impl fmt::Display for StopRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Interrupt => "interrupt",
            Self::Terminate => "termination",
        })
    }
}

/// A channel with requests to stop. A closed one means that none will come.
pub type StopRequests = mpsc::UnboundedReceiver<StopRequest>;

/// SIGINT and SIGTERM of this process from now on.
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
    Ok(signals)
}
