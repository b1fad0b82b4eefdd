//! Watches the configuration file, and loads it when it changes.

use super::state::DnsServerState;
use super::{ConfigRefused, DnsServerEvent, format_diagnostics};
use crate::config;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How often the file is read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Loads the file when its content changes, and on request. `last_text` is the content that was last read.
pub(super) async fn watch_file(path: PathBuf, mut last_text: Vec<u8>, shared: Arc<DnsServerState>) {
    let mut was_unreadable = false;
    loop {
        let is_requested = tokio::select! {
            () = shared.stopped() => return,
            () = shared.reload.notified() => true,
            () = tokio::time::sleep(POLL_INTERVAL) => false,
        };
        let text = match tokio::fs::read(&path).await {
            Ok(text) => text,
            Err(error) => {
                // Report an unreadable file once, and again for each reload request.
                if is_requested || !was_unreadable {
                    let problem = format!("{} cannot be read: {error}", path.display());
                    shared.emit(&DnsServerEvent::Refused(ConfigRefused {
                        problems: vec![problem],
                    }));
                }
                was_unreadable = true;
                continue;
            }
        };
        was_unreadable = false;
        if text == last_text && !is_requested {
            continue;
        }
        match config::load(&text) {
            Ok((file, zones)) => shared.load(file, zones),
            Err(errors) => {
                let problems = format_diagnostics(&errors);
                shared.emit(&DnsServerEvent::Refused(ConfigRefused { problems }));
            }
        }
        last_text = text;
    }
}
