//! The observed state of a resource, and its wording in text and in JSON.

use serde::{Serialize, Serializer};
use std::fmt::{self, Display};

/// What an observation shows about a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResourceState {
    Running,
    Exists,
    /// The user supplies the resource, such as an existing host, so no provider lists it.
    UserProvided,
    Creating,
    Stopped,
    Broken,
    Absent,
    Differs,
    /// It exists, but is not in the manifest.
    Surplus,
    /// Its provider does not respond.
    Unobserved,
    /// It is on a machine that could not be read.
    Unknown,
    /// It belongs on a machine that does not exist.
    MachineAbsent,
}

impl ResourceState {
    pub(super) fn is_healthy(self) -> bool {
        matches!(self, Self::Running | Self::Exists | Self::UserProvided)
    }

    /// Adds the resource's address.
    pub(super) fn at(self, address: impl Display) -> ObservedState {
        ObservedState {
            state: self,
            suffix: format!(" at {address}"),
        }
    }

    /// Adds the cause of the state.
    pub(super) fn because(self, cause: impl Display) -> ObservedState {
        ObservedState {
            state: self,
            suffix: format!(": {cause}"),
        }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Running => "runs",
            Self::Exists => "exists",
            Self::UserProvided => "your own",
            Self::Creating => "is being created",
            Self::Stopped => "stopped",
            Self::Broken => "broken",
            Self::Absent => "absent",
            Self::Differs => "differs",
            Self::Surplus => "exists, but is not in the manifest",
            Self::Unobserved => "could not be observed",
            Self::Unknown => "unknown",
            Self::MachineAbsent => "unknown: its machine does not exist",
        }
    }

    /// Returns the wording for JSON, which is unchanged since the first release.
    fn json_text(self) -> &'static str {
        match self {
            Self::Exists => "there",
            Self::UserProvided => "one's own",
            Self::Creating => "is being made",
            Self::Surplus => "there, and not in the manifest",
            Self::Unobserved => "cannot be looked at",
            Self::MachineAbsent => "unknown: its machine is not there",
            _ => self.text(),
        }
    }
}

/// A state with the address or the cause that is printed after it.
#[derive(Debug)]
pub(super) struct ObservedState {
    pub(super) state: ResourceState,
    suffix: String,
}

impl From<ResourceState> for ObservedState {
    fn from(state: ResourceState) -> Self {
        Self {
            state,
            suffix: String::new(),
        }
    }
}

impl Display for ObservedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.state.text(), self.suffix)
    }
}

impl Serialize for ObservedState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&format!("{}{}", self.state.json_text(), self.suffix))
    }
}
