//! Keeps the machines of a host as the servers of the simulated cloud.

use super::FakeCloudState;
use crate::machines::{MachineChange, MachineHost, next_change};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long a change of the cloud may stay unnoticed.
const PERIOD: Duration = Duration::from_millis(100);

/// Changes one machine at a time until the server closes, and then stops all.
pub(super) async fn follow(shared: Arc<FakeCloudState>, host: Arc<dyn MachineHost>) {
    let mut closing = shared.closing.clone();
    let mut running = BTreeSet::new();
    let mut closed = false;
    loop {
        let wanted = if closed {
            Vec::new()
        } else {
            let now = shared.clock.now();
            shared.world().vendor.at(now).machines()
        };
        match next_change(wanted, &running) {
            Some(MachineChange::Start(machine)) => {
                host.start(&machine).await;
                running.insert(machine.id);
            }
            Some(MachineChange::Stop(id)) => {
                host.stop(&id).await;
                running.remove(&id);
            }
            None if closed => return,
            None => {
                tokio::select! {
                    () = tokio::time::sleep(PERIOD) => {}
                    // An error means that the handle was dropped.
                    _ = closing.wait_for(|closing| *closing) => closed = true,
                }
            }
        }
    }
}
