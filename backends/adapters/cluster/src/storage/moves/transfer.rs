//! Runs rsync between the two nodes of a move. rsync continues even while Quorate is not running.

use super::record::{MoveRecord, paths};
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use quorate_hosts::{JobRunner, MachineJob};
use quorate_manifest::text::plain;
use quorate_model::call::{ApiError, ErrorClass, MovePhase};
use quorate_node::VolumeBinding::{self, Source, Target};
use std::time::Duration;

const CONTROL: &str = include_str!("../../../scripts/volume_transfer.sh");
const SENDER: &str = include_str!("../../../scripts/volume_sender.sh");
const RECEIVER: &str = include_str!("../../../scripts/volume_receiver.sh");

/// How long one job waits for a copy to finish.
const WAIT_SECONDS: u64 = 15;
const JOB_TIMEOUT: Duration = Duration::from_secs(45);

pub(super) enum CopyProgress {
    /// The number of bytes that the current pass has read.
    Running(u64),
    Done,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Starts or continues the copy for the move's current state. After an error, the next call restarts the copy.
    pub(super) async fn copy_volumes(
        &self,
        record: &MoveRecord,
        addresses: &PublicAddresses,
    ) -> Result<CopyProgress, ApiError> {
        let (source, target) = (&record.source.machine, &record.target.machine);
        let receive = job(record, "receive local volumes", "receive", Target);
        let output = self
            .run(
                target,
                addresses,
                receive.with("Q_PROGRAM", RECEIVER.to_owned()),
            )
            .await?;
        let endpoint = output.stdout.trim().split_once(' ');
        let Some((port, secret)) = endpoint.filter(|(port, _)| port.parse::<u16>().is_ok()) else {
            return Err(ApiError::new(
                ErrorClass::Retryable,
                format!("{target} has not started rsync"),
            ));
        };
        let send = job(record, "send local volumes", "send", Source)
            .with("Q_PROGRAM", SENDER.to_owned())
            .with("Q_PORT", port.to_owned())
            .with("Q_SECRET", secret.to_owned())
            .with(
                "Q_COPY",
                format!("{} {}", record.state.round, phase_name(record.state.phase)),
            )
            .with("Q_SECONDS", WAIT_SECONDS.to_string());
        let output = self.run(source, addresses, send).await?;
        let line = output.stdout.trim();
        match line.split_once(' ').unwrap_or((line, "")) {
            ("running", bytes) => Ok(CopyProgress::Running(bytes.parse().unwrap_or(0))),
            ("done", _) => {
                let flush = job(record, "flush local volumes", "flush", Target);
                self.run(target, addresses, flush.with("Q_SECRET", secret.to_owned()))
                    .await?;
                Ok(CopyProgress::Done)
            }
            (_, why) => Err(ApiError::new(
                ErrorClass::Retryable,
                format!("the copy has failed: {}", plain(why)),
            )),
        }
    }

    /// Stops rsync on both nodes and, if `discard_copy` is set, deletes the copy on the target. Returns whether this
    /// succeeded on the target. A node that is down must not block the move, and its rsync exits by itself.
    pub(super) async fn end_transfer(
        &self,
        record: &MoveRecord,
        discard_copy: bool,
        addresses: &PublicAddresses,
    ) -> bool {
        let stop = |machine, action, side| {
            let job = job(record, "end the transfer of local volumes", action, side);
            tokio::time::timeout(
                Duration::from_secs(WAIT_SECONDS),
                self.run(machine, addresses, job),
            )
        };
        let action = if discard_copy { "discard" } else { "release" };
        let (_, target_result) = tokio::join!(
            stop(&record.source.machine, "release", Source),
            stop(&record.target.machine, action, Target),
        );
        matches!(target_result, Ok(Ok(_)))
    }
}

/// The name of a phase. The source node stores the name and starts a new copy if it differs, so the names must not
/// change between releases.
fn phase_name(phase: MovePhase) -> &'static str {
    match phase {
        MovePhase::Copying => "Copying",
        MovePhase::Stopping => "Stopping",
        MovePhase::Syncing => "Syncing",
        MovePhase::Binding => "Binding",
        MovePhase::Starting => "Starting",
    }
}

fn job(
    record: &MoveRecord,
    title: &'static str,
    action: &str,
    side: VolumeBinding,
) -> MachineJob<'static> {
    let final_volumes =
        (record.state.phase == MovePhase::Syncing).then(|| record.view().volumes.join(" "));
    MachineJob::changing(title, &[CONTROL], JOB_TIMEOUT)
        .with("Q_DO", action.to_owned())
        .with("Q_ROUND", record.state.round.to_string())
        .with("Q_ID", record.id.to_string())
        .with("Q_PATHS", paths(&record.volumes_for(side)))
        .with("Q_SOURCE", record.source.mesh_address.to_string())
        .with("Q_TARGET", record.target.mesh_address.to_string())
        .with("Q_FINAL", final_volumes.unwrap_or_default())
}
