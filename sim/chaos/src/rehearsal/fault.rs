//! The failures of a rehearsal, and the steps at which each can happen.

/// The kind of a step of the procedure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepKind {
    /// Writes a journal entry or a traffic share to the state.
    Record,
    /// Runs a read-only database command.
    Read,
    /// Runs a command that changes a database.
    Change,
    /// Calls the load balancers.
    Balancer,
}

/// A failure that a rehearsal injects; [`Fault::text`] describes each one. The last four faults persist until the
/// operator repairs them. The others affect one step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    KilledBefore,
    KilledAfter,
    KilledAndReversed,
    KilledDuring,
    Fails,
    Hangs,
    DoesNothing,
    LosesResponse,
    ActsLate,
    ReplicationLags,
    ReplicationBreaks,
    Unhealthy,
    Unreachable,
}

impl Fault {
    pub(super) const ALL: [Self; 13] = [
        Self::KilledBefore,
        Self::KilledAfter,
        Self::KilledAndReversed,
        Self::KilledDuring,
        Self::Fails,
        Self::Hangs,
        Self::DoesNothing,
        Self::LosesResponse,
        Self::ActsLate,
        Self::ReplicationLags,
        Self::ReplicationBreaks,
        Self::Unhealthy,
        Self::Unreachable,
    ];

    pub(super) fn text(self) -> &'static str {
        match self {
            Self::KilledBefore => "Quorate is killed before a step",
            Self::KilledAfter => "Quorate is killed after a step",
            Self::KilledAndReversed => "Quorate is killed and then told to switch back",
            Self::KilledDuring => "Quorate is killed, and its command acts late",
            Self::Fails => "A command fails",
            Self::Hangs => "A command hangs",
            Self::DoesNothing => "A command succeeds without effect or output",
            Self::LosesResponse => "A step takes effect, but its response is lost",
            Self::ActsLate => "A command fails, and acts late",
            Self::ReplicationLags => "Replication lags",
            Self::ReplicationBreaks => "Replication breaks",
            Self::Unhealthy => "The new cluster fails its health checks",
            Self::Unreachable => "A load balancer is unreachable",
        }
    }

    pub(super) fn applies_to(self, step: StepKind, has_data: bool, has_traffic: bool) -> bool {
        match self {
            Self::KilledBefore | Self::KilledAfter => true,
            Self::Fails | Self::Hangs | Self::DoesNothing => {
                matches!(step, StepKind::Read | StepKind::Change)
            }
            Self::LosesResponse => matches!(step, StepKind::Change | StepKind::Balancer),
            Self::KilledDuring | Self::ActsLate => step == StepKind::Change,
            Self::KilledAndReversed | Self::ReplicationLags | Self::ReplicationBreaks => has_data,
            Self::Unhealthy | Self::Unreachable => has_traffic,
        }
    }
}
