//! Lets the node that initializes the cluster get its mesh agent first.
//!
//! Concurrent uploads share one uplink, so they all finish late. Other nodes cannot join before `kubeadm init` has
//! finished, so their uploads run one at a time until then.

use quorate_model::resource::ResourceId;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, timeout_at};

/// After this time, no upload waits for another one, so a stalled machine cannot block the rest.
const HEAD_START: Duration = Duration::from_secs(40);

/// The order of the uploads of the mesh agent.
#[derive(Default)]
pub(crate) struct UploadOrder {
    /// The node pool whose machines never wait.
    pub(crate) first_pool: Option<String>,
    /// The end of that pool's head start, which begins with its first upload.
    until: OnceLock<Instant>,
    turn: Mutex<()>,
}

impl UploadOrder {
    /// Waits until the upload to a machine can start. The caller keeps the result during the upload.
    pub(crate) async fn turn(&self, machine: &ResourceId) -> Option<MutexGuard<'_, ()>> {
        if self.first_pool.as_deref()? == machine.pool() {
            self.until.get_or_init(|| Instant::now() + HEAD_START);
            return self.turn.try_lock().ok();
        }
        let until = *self.until.get()?;
        timeout_at(until, self.turn.lock()).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;
    use std::task::{Context, Waker};

    fn waits(order: &UploadOrder, machine: &ResourceId) -> bool {
        let turn = pin!(order.turn(machine));
        turn.poll(&mut Context::from_waker(Waker::noop()))
            .is_pending()
    }

    #[tokio::test]
    async fn uploads_take_turns_only_during_the_head_start_of_the_first_pool() {
        let (first, worker) = (ResourceId::new("shop/cp/1"), ResourceId::new("shop/w/1"));
        let mut order = UploadOrder {
            first_pool: Some("cp".to_owned()),
            ..UploadOrder::default()
        };
        assert!(order.turn(&worker).await.is_none());
        for machine in [&first, &worker] {
            let _turn = order.turn(machine).await;
            assert!(waits(&order, &worker));
            assert!(!waits(&order, &first));
        }
        order.until = OnceLock::from(Instant::now());
        let _stalled = order.turn(&first).await;
        assert!(order.turn(&worker).await.is_none());
    }
}
