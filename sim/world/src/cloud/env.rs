//! What the clouds need from the rest of the world, and what they report to it.

use super::{CloudFault, FaultScope};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{Call, CallId, CallResult, MachineReport};
use quorate_model::resource::{Kind, Resource, ResourceId};
use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The clouds' interface to the rest of the world.
pub trait CloudEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// Passes `event` to [`SimCloud::handle`](super::SimCloud::handle) after `delay`, which is never
    /// zero.
    fn after(&mut self, delay: Span, event: CloudEvent);
    /// Responds to a call, once and before its deadline.
    fn respond(&mut self, call: CallId, outcome: CallResult);
    /// The current one-way delay from the orchestrator to the machine, or `None` if it is unreachable.
    fn delay_to(&mut self, machine: &ResourceId) -> Option<Span>;
    /// Why a private machine cannot be reached through any jump node, if that is the case.
    fn jump_node_problem(&self, machine: &ResourceId) -> Option<String> {
        let _ = machine;
        None
    }
    /// The current fault of a machine's sshd, if any.
    fn ssh_fault(&self, machine: &ResourceId) -> Option<SshFault> {
        let _ = machine;
        None
    }
    /// Whether `machine` is running and exchanges packets with `peer`.
    fn is_connected_to(&self, machine: &ResourceId, peer: &ResourceId) -> bool {
        let _ = (machine, peer);
        false
    }
    /// Adds the state of the machine's node to a probe's report.
    fn complete_report(&self, machine: &ResourceId, report: &mut MachineReport) {
        let _ = (machine, report);
    }
    /// Reports a change that matters to the other models.
    fn changed(&mut self, change: CloudEffect);
    /// Reports an event for the timeline.
    fn note(&mut self, note: CloudNote);
}

/// Why the orchestrator cannot log in to a running machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SshFault {
    /// Connections time out.
    Down,
    /// The login is refused.
    RefusesKey,
}

/// A change in the clouds that matters to the other models.
#[derive(Debug, Clone, PartialEq)]
pub enum CloudEffect {
    /// A machine has booted: ssh responds, and its installed components start.
    MachineUp {
        /// The machine.
        machine: ResourceId,
        /// The machine's public address, or its private address if it has no public one.
        address: Ipv4Addr,
    },
    /// A machine is off; its disk is kept.
    MachineDown {
        /// The machine.
        machine: ResourceId,
        /// True for a power loss, false for a graceful shutdown.
        hard: bool,
    },
    /// A machine is paused and keeps its memory.
    MachinePaused {
        /// The machine.
        machine: ResourceId,
    },
    /// A paused machine runs again.
    MachineResumed {
        /// The machine.
        machine: ResourceId,
    },
    /// The provider will reclaim a spot machine.
    Reclaimed {
        /// The machine.
        machine: ResourceId,
        /// The time until the machine is reclaimed.
        notice: Span,
    },
    /// A machine and its disk are gone.
    MachineGone {
        /// The machine.
        machine: ResourceId,
        /// True if a request deleted the machine, false if the provider lost or reclaimed it.
        deleted: bool,
    },
    /// A component was installed on a machine, or updated to a new spec.
    Installed {
        /// The machine.
        machine: ResourceId,
        /// The component.
        resource: Arc<Resource>,
        /// The public addresses that were passed to the component.
        addresses: Vec<(ResourceId, Ipv4Addr)>,
    },
    /// A component was removed from a machine.
    Uninstalled {
        /// The machine.
        machine: ResourceId,
        /// The component's kind.
        kind: Kind,
        /// The component.
        resource: ResourceId,
    },
    /// The name servers now serve these addresses.
    Records {
        /// The record set.
        resource: Arc<Resource>,
        /// The addresses, in the order of the set's machines.
        addresses: Vec<(ResourceId, Ipv4Addr)>,
    },
    /// The name servers no longer serve the record set.
    RecordsGone {
        /// The record set.
        id: ResourceId,
    },
}

/// An event of the clouds for the timeline.
#[derive(Debug, Clone, PartialEq)]
pub enum CloudNote {
    /// The response to a request was lost.
    Lost {
        /// The request.
        call: Arc<Call>,
        /// Whether the request was executed.
        was_executed: bool,
    },
    /// A second resource with the same id was created.
    Duplicated {
        /// The id that both resources have.
        id: ResourceId,
    },
    /// A fault starts or ends.
    Fault {
        /// The affected part of the provider.
        scope: FaultScope,
        /// The fault.
        fault: CloudFault,
        /// True if the fault starts, false if it ends.
        is_active: bool,
    },
}

impl fmt::Display for CloudNote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost { call, was_executed } => {
                let how = if *was_executed { "" } else { " not" };
                write!(
                    f,
                    "{}: {} {} was{how} carried out and its response is lost",
                    call.adapter, call.verb, call.target
                )
            }
            Self::Duplicated { id } => write!(f, "{id} now exists twice"),
            Self::Fault {
                scope,
                fault,
                is_active,
            } => {
                let how = if *is_active { "begins" } else { "ends" };
                write!(f, "{scope}: {fault} {how}")
            }
        }
    }
}

/// A timer of the clouds, set by [`CloudEnv::after`]. Its first number identifies the request or the resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CloudEvent {
    /// A request has reached the provider or the machine.
    Arrive(u64),
    /// The work of a request on a machine is complete.
    WorkDone(u64),
    /// A response has reached the caller.
    Reply(u64),
    /// The provider has finished building a machine.
    Built(u64),
    /// A machine has booted for the nth time.
    Booted(u64, u32),
    /// A machine is gone.
    Deleted(u64),
    /// The nth version of a record set has reached the name servers.
    Published(u64, u32),
    /// The notice period of a spot machine has ended.
    Reclaim(u64),
}

impl CloudEvent {
    /// Encodes the event as a number for the run's trace hash. Different events get different numbers.
    #[must_use]
    pub fn number(self) -> u64 {
        let (tag, a, b) = match self {
            Self::Arrive(n) => (1, n, 0),
            Self::WorkDone(n) => (2, n, 0),
            Self::Reply(n) => (3, n, 0),
            Self::Built(n) => (4, n, 0),
            Self::Booted(n, boot) => (5, n, boot),
            Self::Deleted(n) => (6, n, 0),
            Self::Published(n, revision) => (7, n, revision),
            Self::Reclaim(n) => (8, n, 0),
        };
        (tag << 56) ^ (u64::from(b) << 40) ^ a
    }
}
