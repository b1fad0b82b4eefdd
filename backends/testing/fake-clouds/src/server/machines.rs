//! Keeps the machines of a host in sync with the servers of the simulated cloud.

use super::FakeCloudState;
use crate::machines::{MachineChange, MachineHost, next_change};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the cloud is checked for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts or stops one machine at a time until the server closes, and then stops all machines.
pub(super) async fn sync_machines(shared: Arc<FakeCloudState>, host: Arc<dyn MachineHost>) {
    let mut closing = shared.closing.clone();
    let mut running = BTreeSet::new();
    let mut is_closed = false;
    loop {
        let desired = if is_closed {
            Vec::new()
        } else {
            let now = shared.clock.now();
            shared.model().vendor.at(now).machines()
        };
        match next_change(desired, &running) {
            Some(MachineChange::Start(machine)) => {
                host.start(&machine).await;
                running.insert(machine.id);
            }
            Some(MachineChange::Stop(id)) => {
                host.stop(&id).await;
                running.remove(&id);
            }
            None if is_closed => return,
            None => {
                tokio::select! {
                    () = tokio::time::sleep(POLL_INTERVAL) => {}
                    // An error means that the handle was dropped.
                    _ = closing.wait_for(|closing| *closing) => is_closed = true,
                }
            }
        }
    }
}
