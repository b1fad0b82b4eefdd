//! Reads of single machines: many steps wait for one each, and share a list.
//!
//! A few machines are asked for one by one. If many are waited for, all reads of a moment get their answer
//! from one list of all our machines. It is sent after the last of them began, so no answer is older than
//! its question.

use super::{CloudAdapter, CloudObject, ObjectFilter, VendorApi};
use quorate_model::call::ApiError;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// So many machines are asked for one by one.
const FEW: usize = 4;

/// A machine is waited for if it was asked for within this time.
const WAITED: Duration = Duration::from_secs(10);

/// The shortest time between two lists.
const GAP: Duration = Duration::from_secs(1);

/// Reads that begin together do so within this time.
const TOGETHER: Duration = Duration::from_millis(50);

/// What an adapter knows of reads: which there were, and the last list for them.
#[derive(Default)]
pub(super) struct MachineReads {
    waited: Mutex<WaitedMachines>,
    /// Who holds it makes the next list, and the others wait for that.
    last: tokio::sync::Mutex<Option<SharedList>>,
}

#[derive(Default)]
struct WaitedMachines {
    asked: BTreeMap<ResourceId, Instant>,
    /// The number of all our machines, as last listed.
    listed: usize,
}

struct SharedList {
    sent: Instant,
    machines: Result<Arc<BTreeMap<ResourceId, CloudObject>>, ApiError>,
}

impl SharedList {
    fn find(&self, id: &ResourceId) -> Result<Option<CloudObject>, ApiError> {
        let machines = self.machines.as_ref().map_err(ApiError::clone)?;
        Ok(machines.get(id).cloned())
    }
}

impl MachineReads {
    /// Notes how long a list is.
    pub(super) fn listed(&self, machines: usize) {
        let mut waited = self.waited.lock().unwrap_or_else(PoisonError::into_inner);
        waited.listed = machines;
    }

    /// Whether a list for all costs less than one request for each machine that is waited for. This one is
    /// among them from now on.
    fn are_many(&self, id: &ResourceId, per_page: usize) -> bool {
        let mut waited = self.waited.lock().unwrap_or_else(PoisonError::into_inner);
        waited.asked.retain(|_, at| at.elapsed() < WAITED);
        waited.asked.insert(id.clone(), Instant::now());
        let pages = waited.listed / per_page + 1;
        waited.asked.len() > FEW.max(pages)
    }
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Our machine with this id.
    pub(super) async fn read_machine(
        &self,
        id: &ResourceId,
    ) -> Result<Option<CloudObject>, ApiError> {
        // Some vendors choose the size of pages.
        let per_page = V::PER_PAGE.parse().unwrap_or(usize::MAX);
        if !self.reads.are_many(id, per_page) {
            return self.find(Kind::Machine, id).await;
        }
        let asked = Instant::now();
        let mut last = self.reads.last.lock().await;
        if let Some(list) = last.as_ref().filter(|list| list.sent >= asked) {
            return list.find(id);
        }
        let next = last.as_ref().map_or(asked, |list| list.sent + GAP);
        sleep_until(next.max(asked + TOGETHER)).await;
        let sent = Instant::now();
        let found = self.search(&V::MACHINES, ObjectFilter::Ours).await;
        let list = last.insert(SharedList {
            sent,
            machines: found.map(|machines| {
                self.reads.listed(machines.len());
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
