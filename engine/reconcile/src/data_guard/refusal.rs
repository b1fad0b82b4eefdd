//! The reasons for which the data guard refuses a step, and their messages.

use quorate_manifest::text::list_names;
use quorate_model::call::{DatabaseRefusal, VolumeSystem, VolumeView};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::fmt;

/// Why a machine may not be drained, rebooted or destroyed now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataRefusal {
    /// The replicated storage could not be read, for the given reason.
    Unreadable(String),
    /// The machine has, or may have, the last replica of these volumes.
    LastReplica(BTreeSet<String>),
    /// The machine has the only copy of these local volumes, and they cannot be moved now.
    OnlyReplica(BTreeSet<String>),
    /// The machine has these local volumes, whose move has not started or has not finished.
    AwaitsMove(BTreeSet<String>),
    /// The machine has these volumes of database replicas, which have to be replaced first.
    DatabaseReplica(BTreeSet<String>),
    /// The named database currently needs its replica on the machine.
    Database(String, DatabaseRefusal),
    /// Volumes would stop accepting writes.
    Unwritable {
        /// The volumes.
        volumes: BTreeSet<String>,
        /// The number of healthy replicas that each volume has on other machines.
        left: u32,
        /// The number of replicas that each volume needs to accept writes.
        needed: u32,
    },
    /// Another replica of these volumes is being rebuilt.
    Rebuilding(BTreeSet<String>),
}

impl DataRefusal {
    /// Whether the refusal clears by itself, so that a step can wait for it.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Database(
                _,
                DatabaseRefusal::AllOnMachine
                | DatabaseRefusal::Several(_)
                | DatabaseRefusal::Down(_)
                | DatabaseRefusal::NoReadinessProbe,
            ) => false,
            Self::Rebuilding(_) | Self::Database(..) => true,
            _ => false,
        }
    }

    /// Whether only a new plan can clear the refusal, because a replica or a primary has moved to the machine.
    #[must_use]
    pub fn needs_new_plan(&self) -> bool {
        matches!(
            self,
            Self::DatabaseReplica(_)
                | Self::AwaitsMove(_)
                | Self::Database(_, DatabaseRefusal::Primary)
        )
    }

    /// Whether the remedy is an entry in `spec.volumes.mayLose` or `mayInterrupt`.
    #[must_use]
    pub fn needs_permission(&self) -> bool {
        !matches!(
            self,
            Self::Rebuilding(_)
                | Self::AwaitsMove(_)
                | Self::Database(_, DatabaseRefusal::NoReadinessProbe)
        )
    }

    /// Formats the refusal together with what the user can do about it.
    #[must_use]
    pub fn with_remedy(&self, machine: &ResourceId) -> String {
        let id = machine.as_str();
        let name = id.split_once('/').map_or(id, |(_, name)| name);
        match self {
            // It is unknown which claims have replicas on the machine, so listing claims would allow nothing.
            Self::Unreadable(_) => {
                format!("{self}; to discard the data, add {name} to spec.volumes.mayLose")
            }
            Self::LastReplica(_) | Self::DatabaseReplica(_) => format!(
                "{self}; to discard the data, add {name} or the PersistentVolumeClaims to \
                 spec.volumes.mayLose"
            ),
            Self::OnlyReplica(_) => format!(
                "{self}; Quorate can move a local volume only while its node is Ready; to \
                 discard the data, add {name} or the PersistentVolumeClaims to \
                 spec.volumes.mayLose"
            ),
            Self::Unwritable { .. } => format!(
                "{self}; to accept that, add {name} or the PersistentVolumeClaims to \
                 spec.volumes.mayInterrupt"
            ),
            Self::Database(_, DatabaseRefusal::NoReadinessProbe) => self.to_string(),
            Self::Database(..) => format!(
                "{self}; to accept the risk, add {name} to spec.volumes.mayInterrupt for a \
                 drain, or to mayLose for its removal"
            ),
            Self::Rebuilding(_) | Self::AwaitsMove(_) => self.to_string(),
        }
    }
}

impl fmt::Display for DataRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreadable(cause) => write!(
                f,
                "the node may have the last replica of a volume: the storage cannot be read \
                 ({cause})"
            ),
            Self::DatabaseReplica(volumes) => {
                let volumes = list_names(volumes);
                write!(f, "the node has a database replica in {volumes}")
            }
            Self::AwaitsMove(volumes) => {
                let volumes = list_names(volumes);
                write!(
                    f,
                    "the node has the data of {volumes}, which has to move first"
                )
            }
            Self::Database(name, refusal) => f.write_str(&refusal.describe(name)),
            Self::LastReplica(volumes) | Self::OnlyReplica(volumes) => {
                let volumes = list_names(volumes);
                write!(f, "the node has the last replica of {volumes}")
            }
            Self::Unwritable {
                volumes,
                left,
                needed,
            } => write!(
                f,
                "without this node, {} would not be writable (healthy replicas elsewhere: \
                 {left}, needed: {needed})",
                list_names(volumes)
            ),
            Self::Rebuilding(volumes) => {
                let volumes = list_names(volumes);
                write!(f, "another replica of {volumes} is being rebuilt")
            }
        }
    }
}

/// Returns the names by which users know a volume: its claims, or else its own name.
#[must_use]
pub fn describe_volume(volume: &VolumeView) -> Vec<String> {
    let name = &volume.name;
    match volume.system {
        VolumeSystem::CephMonitors => vec!["Ceph's monitors".to_owned()],
        _ if !volume.claims.is_empty() => volume.claims.clone(),
        VolumeSystem::Ceph => vec![format!("Ceph's pool {name}")],
        VolumeSystem::Local | VolumeSystem::Longhorn => vec![format!("the volume {name}")],
    }
}
