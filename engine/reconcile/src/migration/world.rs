//! What the migration procedure needs from a real or a simulated world.

use super::record::SwitchoverEntry;
use quorate_manifest::manifest::{MigratedDataSet, SwitchoverCommands};
use quorate_manifest::time::{Span, Time};
use quorate_model::traffic::{BalancerTraffic, ClusterSide, TrafficShare};

/// Why a step of the procedure did not succeed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MigrationError {
    /// A command or a check has failed. The procedure can react to that.
    #[error("{0}")]
    Failed(String),
    /// This process must not act any more, for example because it no longer holds the lock on the state.
    #[error("{0}")]
    Interrupted(String),
    /// The user has asked to stop.
    #[error("stopped on request")]
    Stopped,
}

impl MigrationError {
    /// Adds consequences or advice to a failure.
    pub(super) fn with_note(self, note: &str) -> Self {
        match self {
            Self::Failed(why) => Self::Failed(format!("{why}; {note}")),
            other => other,
        }
    }
}

/// The result of a step.
pub type MigrationResult<T> = Result<T, MigrationError>;

/// Moves a [`MigrationError::Failed`] into the inner result, for the caller to handle. The other errors stay in the
/// outer result, and end the procedure.
pub(super) fn catch_failure<T>(result: MigrationResult<T>) -> MigrationResult<Result<T, String>> {
    match result {
        Err(MigrationError::Failed(why)) => Ok(Err(why)),
        other => other.map(Ok),
    }
}

/// One of the commands of a data set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataCommand {
    /// Reads whether a side accepts writes.
    Writable,
    /// Makes a side read-only.
    StopWrites,
    /// Reads the replication position.
    Position,
    /// Makes a side writable.
    Promote,
    /// Makes a side a replica.
    Follow,
}

impl DataCommand {
    /// The name of the command's field in the manifest.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Writable => "writable",
            Self::StopWrites => "stopWrites",
            Self::Position => "position",
            Self::Promote => "promote",
            Self::Follow => "follow",
        }
    }

    /// The shell command line, which is empty if the manifest omits it.
    #[must_use]
    pub fn line(self, commands: &SwitchoverCommands) -> &str {
        match self {
            Self::Writable => &commands.writable,
            Self::StopWrites => &commands.stop_writes,
            Self::Position => &commands.position,
            Self::Promote => &commands.promote,
            Self::Follow => commands.follow.as_deref().unwrap_or_default(),
        }
    }

    /// Whether the command changes nothing.
    #[must_use]
    pub fn is_read_only(self) -> bool {
        matches!(self, Self::Writable | Self::Position)
    }
}

/// A request to all load balancers at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BalancerCall {
    /// Reads the share, the health and the connections.
    Read,
    /// Sets the share unless a newer one is in force. The response need not list the listeners.
    Set(TrafficShare),
    /// Sets the new cluster's share to 0, with at least this epoch. The response need not list the listeners.
    TakeBack(u64),
    /// Closes the connections to a side that has no share.
    Close(ClusterSide),
}

/// The name of each load balancer, with its response or the reason why there is none.
pub type BalancerResponses = Vec<(String, Result<BalancerTraffic, String>)>;

/// The environment of the procedure. Each method returns when its work is done.
pub trait MigrationWorld {
    /// The time since the Unix epoch. It never goes back within a process.
    fn now(&self) -> Time;
    /// Lets time pass.
    fn sleep(&mut self, span: Span);
    /// Fails if the user has asked to stop. It is never called while writes are paused.
    fn check_stop(&mut self) -> MigrationResult<()>;
    /// Reports progress.
    fn announce(&mut self, text: &str);
    /// The switchover entries of this and all earlier processes.
    fn journal(&self) -> &[SwitchoverEntry];
    /// Makes an entry durable.
    fn append(&mut self, entry: SwitchoverEntry) -> MigrationResult<()>;
    /// Runs a command and returns its output. A command that fails can still take effect for up to `limit` afterwards.
    fn run(
        &mut self,
        set: &MigratedDataSet,
        command: DataCommand,
        side: ClusterSide,
        limit: Span,
    ) -> MigrationResult<String>;
    /// The newest share that any process has recorded.
    fn recorded_share(&self) -> TrafficShare;
    /// Makes a share durable, unless a newer one is recorded.
    fn record_share(&mut self, share: TrafficShare) -> MigrationResult<()>;
    /// Calls the load balancers in parallel.
    fn call(&mut self, call: BalancerCall) -> MigrationResult<BalancerResponses>;
}
