//! Structured reasons in a plan. Code that acts on a reason matches on these types, never on the text of a message.

use crate::data_guard::DataRefusal;
use quorate_model::resource::ResourceId;
use std::fmt;

/// How a resource deviates from the manifest. Its text is the reason of the step that corrects it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Deviation {
    /// The resource does not exist. The value names the side effects of its creation, if there are any.
    Absent(Option<String>),
    /// The resource has a different spec. The value names the differences, if they are known.
    Differs(Option<String>),
}

impl fmt::Display for Deviation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (summary, details) = match self {
            Self::Absent(details) => ("absent", details),
            Self::Differs(details) => ("differs from the manifest", details),
        };
        match details {
            Some(details) => write!(f, "{summary}: {details}"),
            None => f.write_str(summary),
        }
    }
}

/// Why the changes to a resource are blocked.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum BlockCause {
    /// The provider with this name did not list its resources.
    UnreachableProvider(String),
    /// Data would be lost or unavailable, and neither `spec.volumes.mayLose` nor `mayInterrupt` allows that.
    MissingVolumePermission,
    /// A cause that only the message describes.
    #[default]
    Other,
}

/// A cause, and the message that explains it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BlockReason {
    pub(super) cause: BlockCause,
    pub(super) message: String,
}

impl BlockReason {
    /// Converts the data guard's refusal to disrupt a machine.
    pub(super) fn from_refusal(refusal: &DataRefusal, machine: &ResourceId) -> Self {
        let cause = if refusal.needs_permission() {
            BlockCause::MissingVolumePermission
        } else {
            BlockCause::Other
        };
        let message = refusal.with_remedy(machine);
        Self { cause, message }
    }

    pub(super) fn map_message(self, change: impl FnOnce(String) -> String) -> Self {
        Self {
            cause: self.cause,
            message: change(self.message),
        }
    }
}

impl From<String> for BlockReason {
    fn from(message: String) -> Self {
        let cause = BlockCause::Other;
        Self { cause, message }
    }
}

impl From<&str> for BlockReason {
    fn from(message: &str) -> Self {
        Self::from(message.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::DatabaseRefusal;
    use std::collections::BTreeSet;

    #[test]
    fn cause_is_missing_permission_if_the_message_asks_for_permission() {
        let volumes = || BTreeSet::from(["shop/db".to_owned()]);
        let database = |refusal| DataRefusal::Database("shop/db".to_owned(), refusal);
        for refusal in [
            DataRefusal::Unreadable("timed out".to_owned()),
            DataRefusal::LastReplica(volumes()),
            DataRefusal::OnlyReplica(volumes()),
            DataRefusal::AwaitsMove(volumes()),
            DataRefusal::DatabaseReplica(volumes()),
            DataRefusal::Rebuilding(volumes()),
            DataRefusal::Unwritable {
                volumes: volumes(),
                left: 1,
                needed: 2,
            },
            database(DatabaseRefusal::AllOnMachine),
            database(DatabaseRefusal::NoReadinessProbe),
        ] {
            let reason = BlockReason::from_refusal(&refusal, &ResourceId::new("shop/w/1"));
            assert_eq!(
                reason.cause == BlockCause::MissingVolumePermission,
                reason.message.contains("spec.volumes.may"),
                "{refusal}"
            );
        }
    }
}
