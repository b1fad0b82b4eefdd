//! Why the guard for copies refuses a step, in words for people.

use crate::call::{VolumeSystem, VolumeView};
use crate::resource::ResourceId;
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

impl CopyRefusal {
    /// Whether it ends by itself, so that a step can wait for that.
    #[must_use]
    pub fn passes(&self) -> bool {
        matches!(self, Self::Rebuilding(_))
    }

    /// The refusal, and what the user can do about it.
    #[must_use]
    pub fn with_way_out(&self, machine: &ResourceId) -> String {
        let id = machine.as_str();
        let name = id.split_once('/').map_or(id, |(_, name)| name);
        match self {
            Self::Unread(_) | Self::LastCopy(_) => format!(
                "{self}; to give these data up, name {name} or the claims in spec.volumes.mayLose"
            ),
            Self::Unwritable { .. } => format!(
                "{self}; to accept that, name {name} or the claims in spec.volumes.mayInterrupt"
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
                "it may have the last copy of a volume: the storage cannot be read ({cause})"
            ),
            Self::LastCopy(volumes) => {
                let volumes = list_names(volumes);
                write!(f, "it has the last copy of {volumes}")
            }
            Self::Unwritable {
                volumes,
                left,
                needed,
            } => write!(
                f,
                "without it {} would take no writes (good copies elsewhere: {left}, needed: {needed})",
                list_names(volumes)
            ),
            Self::Rebuilding(volumes) => {
                let volumes = list_names(volumes);
                write!(f, "another copy of {volumes} is being rebuilt")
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
