//! Why the guard for copies refuses a step, in words for people.

use quorate_manifest::text::list_names;
use quorate_model::call::{DatabaseRefusal, VolumeSystem, VolumeView};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::fmt;

/// Why a machine may not be drained, rebooted or destroyed now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataRefusal {
    /// The replicated storage could not be read, for this cause.
    Unread(String),
    /// It has the last copy of these volumes, or may have.
    LastReplica(BTreeSet<String>),
    /// It has these local volumes, which cannot be copied now.
    OnlyReplica(BTreeSet<String>),
    /// It has these local volumes, whose move has not begun or has not ended.
    AwaitsMove(BTreeSet<String>),
    /// It has these volumes of replicas of a database, which have to be replaced first.
    Unmoved(BTreeSet<String>),
    /// The database with this name cannot do without its replica there now.
    Database(String, DatabaseRefusal),
    /// Volumes would take no writes.
    Unwritable {
        /// The volumes.
        volumes: BTreeSet<String>,
        /// The good copies that each has elsewhere.
        left: u32,
        /// The copies that each needs.
        needed: u32,
    },
    /// Another copy of these volumes is being rebuilt.
    Rebuilding(BTreeSet<String>),
}

impl DataRefusal {
    /// Whether it ends by itself, so that a step can wait for that.
    #[must_use]
    pub fn passes(&self) -> bool {
        match self {
            Self::Database(
                _,
                DatabaseRefusal::Together
                | DatabaseRefusal::Several(_)
                | DatabaseRefusal::Down(_)
                | DatabaseRefusal::NoReadinessProbe,
            ) => false,
            Self::Rebuilding(_) | Self::Database(..) => true,
            _ => false,
        }
    }

    /// Whether only steps that come before can end it: a replica or a primary has come to the machine.
    #[must_use]
    pub fn needs_new_plan(&self) -> bool {
        matches!(
            self,
            Self::Unmoved(_) | Self::AwaitsMove(_) | Self::Database(_, DatabaseRefusal::Primary)
        )
    }

    /// Whether the remedy is an entry in `spec.volumes.mayLose` or `mayInterrupt`.
    #[must_use]
    pub fn lacks_consent(&self) -> bool {
        !matches!(
            self,
            Self::Rebuilding(_)
                | Self::AwaitsMove(_)
                | Self::Database(_, DatabaseRefusal::NoReadinessProbe)
        )
    }

    /// The refusal, and what the user can do about it.
    #[must_use]
    pub fn with_way_out(&self, machine: &ResourceId) -> String {
        let id = machine.as_str();
        let name = id.split_once('/').map_or(id, |(_, name)| name);
        match self {
            // It is unknown which claims have copies there, so naming them allows nothing.
            Self::Unread(_) => {
                format!("{self}; to discard the data, add {name} to spec.volumes.mayLose")
            }
            Self::LastReplica(_) | Self::Unmoved(_) => format!(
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
            Self::Unread(cause) => write!(
                f,
                "the node may have the last replica of a volume: the storage cannot be read \
                 ({cause})"
            ),
            Self::Unmoved(volumes) => {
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

/// A volume as people know it: its claims, or else its own name.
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
