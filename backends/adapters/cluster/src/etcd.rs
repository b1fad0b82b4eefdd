//! etcd: members, snapshots, and restoration after a lost quorum.
//!
//! Requests go to the JSON gateway of a member. The engine decides which members there should be.

mod gateway;
mod healthy_since;
mod membership_change;
mod needed_keys;
mod observe;
mod restore;
mod restore_progress;
mod saved_stream;
mod snapshot;
mod snapshot_dir;
mod survey;

pub(crate) use gateway::{EtcdError, EtcdGateway, ListedMember, MemberStatus};
pub(crate) use healthy_since::HealthySince;
pub(crate) use needed_keys::needed_keys;
#[cfg(test)]
pub(crate) use needed_keys::tests::snapshot as test_snapshot;
pub use restore_progress::RestoreProgress;
pub use snapshot::TakenSnapshot;
pub use snapshot_dir::{SnapshotDamage, SnapshotDir, StoredSnapshot, verify_snapshot};
pub use survey::{SurveyedMachine, SurvivingMember};

use std::time::Duration;

/// The timeout for reading the status of a member.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests;
