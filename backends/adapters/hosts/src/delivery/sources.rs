//! Tracks which machines have a program, and chooses the source for the next machine. Does not run any job.

use crate::destination::SshDestination;
use crate::host_keys::HostKeyStore;
use crate::machine::RemoteMachine;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// After this many failed copies, the program is uploaded directly to the machine.
const COPY_ATTEMPTS: usize = 3;

/// The programs that each machine has. A program is identified by the path of its archive.
pub(crate) struct ProgramSources {
    machines: Mutex<BTreeMap<ResourceId, StoredPrograms>>,
    host_keys: Arc<dyn HostKeyStore>,
    /// Increases whenever a transfer advances.
    progress: AtomicU64,
}

/// The program archives on one machine.
struct StoredPrograms {
    destination: SshDestination,
    /// The host key that was pinned for this entry. If it differs now, the address may belong to another machine.
    host_key: Option<String>,
    complete: BTreeSet<String>,
    /// Uploads that have started but not finished.
    partial: BTreeSet<String>,
    /// The sources from which this machine could not copy.
    failed_sources: Vec<ResourceId>,
    /// Whether a [`Reservation`] of this machine exists.
    is_reserved: bool,
}

/// The next action for a machine that needs a program.
pub(super) enum DeliveryAction<'a> {
    Done,
    Wait,
    UploadTo(Reservation<'a>),
    CopyFrom(Reservation<'a>),
}

/// A machine that takes part in no other transfer until this value is dropped.
pub(super) struct Reservation<'a> {
    sources: &'a ProgramSources,
    pub(super) machine: ResourceId,
    pub(super) destination: SshDestination,
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if let Some(stored) = self.sources.lock().get_mut(&self.machine) {
            stored.is_reserved = false;
        }
    }
}

impl ProgramSources {
    pub(crate) fn new(host_keys: Arc<dyn HostKeyStore>) -> Self {
        Self {
            machines: Mutex::default(),
            host_keys,
            progress: AtomicU64::new(0),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ResourceId, StoredPrograms>> {
        self.machines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update<R, T>(
        &self,
        remote: &RemoteMachine<'_, R>,
        change: impl FnOnce(&mut StoredPrograms) -> T,
    ) -> T {
        let mut machines = self.lock();
        let stored = machines.entry(remote.machine.clone());
        change(stored.or_insert_with(|| StoredPrograms {
            destination: remote.destination.clone(),
            host_key: self.host_keys.get(&remote.machine),
            complete: BTreeSet::new(),
            partial: BTreeSet::new(),
            failed_sources: Vec::new(),
            is_reserved: false,
        }))
    }

    pub(crate) fn forget(&self, machine: &ResourceId) {
        self.lock().remove(machine);
    }

    /// Records the archives that `scripts/probe.sh` has listed.
    pub(crate) fn observe<R>(&self, remote: &RemoteMachine<'_, R>, probe: &str) {
        for file in probe.lines().filter_map(|it| it.strip_prefix("archive ")) {
            // `scripts/receive.sh` names a partial upload `PATH.CHECKSUM.part`.
            let upload = file
                .strip_suffix(".part")
                .and_then(|it| it.rsplit_once('.'));
            self.update(remote, |stored| match upload {
                Some((path, _checksum)) => stored.partial.insert(path.to_owned()),
                None => stored.complete.insert(file.to_owned()),
            });
        }
    }

    /// Records that a program is missing on a machine, and returns [`Self::progress`].
    pub(super) fn request<R>(&self, remote: &RemoteMachine<'_, R>, path: &str) -> u64 {
        self.lock().retain(|machine, stored| {
            stored.host_key == self.host_keys.get(machine)
                && (*machine != remote.machine || stored.destination == remote.destination)
        });
        self.update(remote, |stored| stored.complete.remove(path));
        self.progress()
    }

    /// Records that a machine has a complete copy of a program.
    pub(super) fn add<R>(&self, remote: &RemoteMachine<'_, R>, path: &str) {
        self.update(remote, |stored| {
            stored.partial.remove(path);
            stored.complete.insert(path.to_owned());
            stored.failed_sources.clear();
        });
        self.note_progress();
    }

    /// Records a failed copy, and returns whether it was the machine's last attempt.
    pub(super) fn copy_failed<R>(
        &self,
        remote: &RemoteMachine<'_, R>,
        source: &ResourceId,
    ) -> bool {
        self.update(remote, |stored| {
            stored.failed_sources.push(source.clone());
            stored.failed_sources.len() == COPY_ATTEMPTS
        })
    }

    pub(super) fn note_progress(&self) {
        self.progress.fetch_add(1, Relaxed);
    }

    pub(super) fn progress(&self) -> u64 {
        self.progress.load(Relaxed)
    }

    /// Chooses how `remote` gets the program: a copy from another machine if possible, otherwise an upload.
    pub(super) fn next_action<R>(
        &self,
        remote: &RemoteMachine<'_, R>,
        path: &str,
    ) -> DeliveryAction<'_> {
        let (is_done, failed) = self.update(remote, |it| {
            (it.complete.contains(path), it.failed_sources.clone())
        });
        if is_done {
            return DeliveryAction::Done;
        }
        let mut machines = self.lock();
        let may_copy = failed.len() < COPY_ATTEMPTS;
        let holders = machines
            .iter()
            .filter(|(_, it)| may_copy && it.complete.contains(path));
        // A source in the same node pool is close, and causes no egress costs.
        let source = holders.min_by_key(|(id, it)| {
            (
                failed.contains(id),
                it.is_reserved,
                id.pool() != remote.machine.pool(),
            )
        });
        let partial_upload = machines
            .iter()
            .find(|(_, it)| may_copy && it.partial.contains(path));
        let is_copy = source.is_some();
        let machine = source
            .or(partial_upload)
            .map_or(&remote.machine, |(id, _)| id)
            .clone();
        let Some(stored) = machines.get_mut(&machine).filter(|it| !it.is_reserved) else {
            return DeliveryAction::Wait;
        };
        stored.is_reserved = true;
        let reservation = Reservation {
            sources: self,
            machine,
            destination: stored.destination.clone(),
        };
        if is_copy {
            return DeliveryAction::CopyFrom(reservation);
        }
        stored.partial.insert(path.to_owned());
        DeliveryAction::UploadTo(reservation)
    }
}
