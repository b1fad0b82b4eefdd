//! Why the guard for copies refuses a step, in words for people.

use quorate_model::call::{ReplicaState, ReplicaView, VolumeSystem, VolumeView};
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;
use std::fmt;

/// So many volumes are named in a sentence.
const MOST_NAMED: usize = 3;

/// Why a machine may not be drained, rebooted or destroyed now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyRefusal {
    /// The replicated storage could not be read, for this cause.
    Unread(String),
    /// It has the last copy of these volumes, or may have.
    LastCopy(BTreeSet<String>),
    /// It has these local volumes, which are not known as replicas of a database.
    OnlyCopy(BTreeSet<String>),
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

/// Why a database cannot do without a replica now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DatabaseRefusal {
    /// All its replicas are on the machine.
    Together,
    /// So many of them are on the machine, and a drain would stop them at once.
    Several(u32),
    /// It has a replica on this machine, which does not work.
    Down(ResourceId),
    /// This replica is not current. None: one is missing.
    Behind(Option<ReplicaView>),
    /// Its state cannot be relied on, for this cause.
    Unsettled(String),
    /// No node could take the successor, for this cause.
    NoSuccessor(String),
    /// The replica is the primary.
    Primary,
}

impl DatabaseRefusal {
    fn describe(&self, database: &str) -> String {
        match self {
            Self::Together => format!("the node has all replicas of the database {database}"),
            Self::Several(count) => format!(
                "the node has {count} replicas of the database {database}, and only one may be \
                 down at a time"
            ),
            Self::Down(machine) => {
                format!("the database {database} has a replica on {machine}, which is not ready")
            }
            Self::Behind(None) => format!("the database {database} lacks a replica"),
            Self::Behind(Some(ReplicaView { name, state, .. })) => {
                let state = match state {
                    ReplicaState::CatchingUp => "is catching up",
                    ReplicaState::Retiring => "is being removed",
                    _ => "is not known to be up to date",
                };
                format!("the replica {name} of the database {database} {state}")
            }
            Self::Unsettled(why) => format!("the database {database} is not stable: {why}"),
            Self::NoSuccessor(why) => {
                format!("no node can take a new replica of the database {database}: {why}")
            }
            Self::Primary => format!("the node has the primary of the database {database}"),
        }
    }
}

impl CopyRefusal {
    /// Whether it ends by itself, so that a step can wait for that.
    #[must_use]
    pub fn passes(&self) -> bool {
        match self {
            Self::Database(
                _,
                DatabaseRefusal::Together | DatabaseRefusal::Several(_) | DatabaseRefusal::Down(_),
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
            Self::Unmoved(_) | Self::Database(_, DatabaseRefusal::Primary)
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
            Self::LastCopy(_) | Self::Unmoved(_) => format!(
                "{self}; to discard the data, add {name} or the PersistentVolumeClaims to \
                 spec.volumes.mayLose"
            ),
            Self::OnlyCopy(_) => format!(
                "{self}; if the StatefulSet replicates the data, give it the annotation \
                 quorate.dev/replicas-needed, and Quorate moves one replica at a time; to \
                 discard the data, add {name} or the PersistentVolumeClaims to \
                 spec.volumes.mayLose"
            ),
            Self::Unwritable { .. } => format!(
                "{self}; to accept that, add {name} or the PersistentVolumeClaims to \
                 spec.volumes.mayInterrupt"
            ),
            Self::Database(..) => format!(
                "{self}; to accept the risk, add {name} to spec.volumes.mayInterrupt for a \
                 drain, or to mayLose for its removal"
            ),
            Self::Rebuilding(_) => self.to_string(),
        }
    }
}

impl fmt::Display for CopyRefusal {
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
            Self::Database(name, refusal) => f.write_str(&refusal.describe(name)),
            Self::LastCopy(volumes) | Self::OnlyCopy(volumes) => {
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

/// `a`, `a and b`, `a, b, c and 2 more`.
#[must_use]
pub fn list_names(names: &BTreeSet<String>) -> String {
    let mut named: Vec<_> = names.iter().take(MOST_NAMED).cloned().collect();
    if names.len() > MOST_NAMED {
        named.push(format!("{} more", names.len() - MOST_NAMED));
    }
    match named.split_last() {
        None => String::new(),
        Some((only, [])) => only.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}
