//! Watches the configuration file, and loads it when it changes.

use super::state::DnsServerState;
use super::{ConfigRefused, DnsServerEvent, lines};
use crate::config;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How often the file is read.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Loads the file when its content changes, and on request. `known` is the content that is served.
pub(super) async fn watch_file(path: PathBuf, mut known: Vec<u8>, shared: Arc<DnsServerState>) {
    let mut unreadable = false;
    loop {
        let asked = tokio::select! {
            () = shared.stopped() => return,
            () = shared.reload.notified() => true,
            () = tokio::time::sleep(POLL_INTERVAL) => false,
        };
        let text = match tokio::fs::read(&path).await {
            Ok(text) => text,
            Err(error) => {
                // Reported once, and again for each request to reload.
                if asked || !unreadable {
                    let problem = format!("{} cannot be read: {error}", path.display());
                    shared.tell(&DnsServerEvent::Refused(ConfigRefused {
                        problems: vec![problem],
                    }));
                }
                unreadable = true;
                continue;
            }
        };
        unreadable = false;
        if text == known && !asked {
            continue;
        }
        match config::load(&text) {
            Ok((file, zones)) => shared.load(file, zones),
            Err(all) => {
                let problems = lines(&all);
                shared.tell(&DnsServerEvent::Refused(ConfigRefused { problems }));
            }
        }
        known = text;
    }
}
