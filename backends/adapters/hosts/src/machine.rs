//! One machine during a call: runs jobs on it and collects their notes for the user.

use crate::packages::PackageTar;
use crate::{JobOutput, JobRunner, MachineJob, SshDestination};
use quorate_model::call::{ApiError, StateSerial};
use quorate_model::resource::ResourceId;
use std::sync::{Mutex, PoisonError};

pub(crate) struct RemoteMachine<'a, R> {
    pub(crate) runner: &'a R,
    pub(crate) machine: ResourceId,
    pub(crate) destination: SshDestination,
    /// The expected content of the machine's owner marker: the cluster's name and UID, and the machine's ID.
    pub(crate) owner: String,
    /// The run and plan that jobs record on the machine. Quorate uses this record to detect an outdated copy of the
    /// state.
    pub(crate) serial: Option<StateSerial>,
    pub(crate) distro_packages: Option<&'a PackageTar>,
    /// The notes for the user that the jobs have printed so far.
    pub(crate) notes: Mutex<Vec<String>>,
}

impl<R: JobRunner> RemoteMachine<'_, R> {
    /// Runs a job and keeps its notes.
    pub(crate) async fn run(&self, job: MachineJob<'_>) -> Result<JobOutput, ApiError> {
        let mut job = job.with("Q_OWNER", self.owner.clone());
        if let Some(StateSerial { run, plan }) = self.serial {
            job = job.with("Q_SERIAL", format!("{run} {plan:016x}"));
        }
        let output = self
            .runner
            .run(&self.machine, &self.destination, &job)
            .await?;
        output.notes().into_iter().for_each(|note| self.note(note));
        Ok(output)
    }

    pub(crate) fn note(&self, note: String) {
        let mut notes = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        // A repeated job prints its notes again.
        if !notes.contains(&note) {
            notes.push(note);
        }
    }

    pub(crate) fn into_notes(self) -> Vec<String> {
        let notes = self.notes.into_inner();
        notes.unwrap_or_else(PoisonError::into_inner)
    }
}
