//! Batches reads of single machines, so that many waiting steps share one list request.
//!
//! A few machines are queried individually. If many are being polled, concurrent reads are served from one list of all
//! our machines. That list is requested after the last of these reads started, so no response is older than its
//! request.

use super::{CloudAdapter, CloudObject, ObjectFilter, VendorApi};
use quorate_model::call::ApiError;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Up to this many machines are queried individually.
const INDIVIDUAL_READS_MAX: usize = 4;

/// A machine counts as being polled if it was read within this time.
const POLL_WINDOW: Duration = Duration::from_secs(10);

const MIN_LIST_INTERVAL: Duration = Duration::from_secs(1);

/// How long a read waits for concurrent reads that can share its list.
const BATCH_DELAY: Duration = Duration::from_millis(50);

/// An adapter's recent reads of machines, and the last list that served them.
#[derive(Default)]
pub(super) struct MachineReads {
    polled: Mutex<PolledMachines>,
    /// The holder of this lock requests the next list, while other reads wait for it.
    last_list: tokio::sync::Mutex<Option<SharedList>>,
}

#[derive(Default)]
struct PolledMachines {
    last_read: BTreeMap<ResourceId, Instant>,
    /// The number of our machines in the last list.
    machine_count: usize,
}

struct SharedList {
    sent_at: Instant,
    machines: Result<Arc<BTreeMap<ResourceId, CloudObject>>, ApiError>,
}

impl SharedList {
    fn find(&self, id: &ResourceId) -> Result<Option<CloudObject>, ApiError> {
        let machines = self.machines.as_ref().map_err(ApiError::clone)?;
        Ok(machines.get(id).cloned())
    }
}

impl MachineReads {
    pub(super) fn set_machine_count(&self, count: usize) {
        let mut polled = self.polled.lock().unwrap_or_else(PoisonError::into_inner);
        polled.machine_count = count;
    }

    /// Records that `id` is being polled, and returns whether one list costs less than a request per polled machine.
    fn should_batch(&self, id: &ResourceId, per_page: usize) -> bool {
        let mut polled = self.polled.lock().unwrap_or_else(PoisonError::into_inner);
        polled.last_read.retain(|_, at| at.elapsed() < POLL_WINDOW);
        polled.last_read.insert(id.clone(), Instant::now());
        let pages = polled.machine_count / per_page + 1;
        polled.last_read.len() > INDIVIDUAL_READS_MAX.max(pages)
    }
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Reads our machine with this ID.
    pub(super) async fn read_machine(
        &self,
        id: &ResourceId,
    ) -> Result<Option<CloudObject>, ApiError> {
        // Some vendors choose the page size themselves.
        let per_page = V::PER_PAGE.parse().unwrap_or(usize::MAX);
        if !self.reads.should_batch(id, per_page) {
            return self.find(Kind::Machine, id).await;
        }
        let started_at = Instant::now();
        let mut last = self.reads.last_list.lock().await;
        if let Some(list) = last.as_ref().filter(|list| list.sent_at >= started_at) {
            return list.find(id);
        }
        let earliest = last
            .as_ref()
            .map_or(started_at, |list| list.sent_at + MIN_LIST_INTERVAL);
        sleep_until(earliest.max(started_at + BATCH_DELAY)).await;
        let sent_at = Instant::now();
        let found = self.search(&V::MACHINES, ObjectFilter::Ours).await;
        let list = last.insert(SharedList {
            sent_at,
            machines: found.map(|machines| {
                self.reads.set_machine_count(machines.len());
                let owned = machines.into_iter().filter_map(|machine| {
                    let id = machine.ownership.as_ref()?.id.clone();
                    Some((id, machine))
                });
                Arc::new(owned.collect())
            }),
        });
        list.find(id)
    }
}
