//! Requests to the service from outside: signals, and changes of the manifest's files.

use crate::settings::ManifestFile;
use quorate_driver::{StopRequest, process_signals};
use quorate_manifest::time::{Span, Time};
use quorate_reconcile::engine::SettlingFile;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::Instant;

const FILE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The longest time from a file's last change until the service reloads it.
pub(crate) const RELOAD_DELAY_MAX: Span = Span(SettlingFile::QUIET_PERIOD.0 + Span::from_secs(5).0);

pub(crate) enum ServiceRequest {
    Stop(StopRequest),
    Reload,
}

/// Listens for signals, and watches the manifest file, if there is one, and the files that it extends.
pub(crate) fn watch_requests(
    file: Option<Arc<dyn ManifestFile>>,
    sender: UnboundedSender<ServiceRequest>,
) -> std::io::Result<()> {
    let mut stops = process_signals()?;
    let hangups = signal(SignalKind::hangup())?;
    if let Some(file) = file {
        tokio::spawn(watch_file(file, hangups, sender.clone()));
    }
    tokio::spawn(async move {
        while let Some(signal) = stops.recv().await {
            if sender.send(ServiceRequest::Stop(signal)).is_err() {
                return;
            }
        }
    });
    Ok(())
}

/// Requests a reload once the file has changed and then stayed unchanged for a while. SIGHUP signals that the file is
/// complete, and requests a reload immediately.
async fn watch_file(
    manifest: Arc<dyn ManifestFile>,
    mut hangups: Signal,
    sender: UnboundedSender<ServiceRequest>,
) {
    let read = async || {
        let manifest = Arc::clone(&manifest);
        let read = tokio::task::spawn_blocking(move || manifest.bytes());
        read.await.ok().flatten()
    };
    let started = Instant::now();
    let mut file = SettlingFile::new(read().await);
    loop {
        tokio::select! {
            _ = hangups.recv() => file = SettlingFile::new(read().await),
            () = tokio::time::sleep(FILE_CHECK_INTERVAL) => {
                let now = Time(started.elapsed().as_nanos() as u64);
                if !file.is_settled(now, read().await) {
                    continue;
                }
            }
        }
        if sender.send(ServiceRequest::Reload).is_err() {
            return;
        }
    }
}
