//! The actions that a drill performs on one machine, and the actions that undo them. An injector executes both.

use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use quorate_world::fault::FaultProcess;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// A libvirt domain on this host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalDomain {
    /// The URI of libvirt's driver.
    pub uri: String,
    /// The domain's name in libvirt.
    pub name: String,
    /// Whether the domain is a container, whose processes are visible on this host.
    pub container: bool,
}

/// A process on this host. The kernel reuses PIDs, so the start time distinguishes it from a later process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostProcess {
    /// The process ID.
    pub pid: u32,
    /// The start time, in clock ticks since the host booted (`proc_pid_stat(5)`, field 22).
    #[serde(rename = "began")]
    pub start_time: u64,
}

/// The packets that are dropped at one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlockedTraffic {
    /// All packets except SSH.
    Everything,
    /// Packets from and to these addresses.
    Both(Vec<Ipv4Addr>),
    /// Packets from these addresses.
    From(Vec<Ipv4Addr>),
}

/// A fault to inject on one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DrillAction {
    /// Cuts the machine's power.
    PowerCut(LocalDomain),
    /// Cuts the machine's power, and starts it again immediately.
    Reset(LocalDomain),
    /// Reboots the machine through its operating system.
    Reboot(ResourceId),
    /// Pauses the machine.
    Pause(LocalDomain),
    /// Drops packets.
    Block {
        /// The target machine.
        at: MachineNetwork,
        /// Identifies the block. Unique across all machines and drills.
        key: String,
        /// The packets to drop.
        traffic: BlockedTraffic,
        /// The block expires after this time, even if this process has died.
        expires_after: Span,
    },
    /// Delays or drops packets that the machine sends.
    Delay {
        /// The target machine.
        at: MachineNetwork,
        /// Identifies the delay. Unique across all machines and drills.
        key: String,
        /// The address of the machine's network interface.
        own_address: Ipv4Addr,
        /// The affected destinations. If empty, all traffic except SSH is affected.
        destinations: Vec<Ipv4Addr>,
        /// Arguments of `tc-netem(8)`.
        netem: String,
        /// The delay expires after this time.
        expires_after: Span,
    },
    /// Pauses a process on this host.
    PauseHostProcess(HostProcess),
    /// Kills a process with SIGKILL.
    KillProcess {
        /// The target machine.
        at: MachineNetwork,
        /// The process to kill.
        process: FaultProcess,
    },
    /// Pauses a process.
    PauseProcess {
        /// The target machine.
        at: MachineNetwork,
        /// The process to pause.
        process: FaultProcess,
        /// Identifies the pause. Unique across all machines and drills.
        key: String,
        /// The process is resumed automatically after this time.
        expires_after: Span,
    },
}

/// A machine, and how to run a command in its network namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineNetwork {
    /// The machine's ID.
    pub machine: ResourceId,
    /// The machine's container on this host, if any. Commands then enter its network namespace without SSH.
    pub container: Option<LocalDomain>,
}

/// An action that undoes a fault. The serialized names are those that earlier releases stored on disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub enum UndoAction {
    /// Starts a machine.
    #[serde(rename = "start")]
    StartMachine(LocalDomain),
    /// Resumes a machine.
    #[serde(rename = "resume")]
    ResumeMachine(LocalDomain),
    /// Waits until a machine responds.
    #[serde(rename = "await")]
    AwaitMachine {
        /// The machine to wait for.
        machine: ResourceId,
    },
    /// Removes a packet block.
    #[serde(rename = "raze")]
    Unblock {
        /// The target machine.
        at: MachineNetwork,
        /// The key of the block.
        key: String,
    },
    /// Removes a delay.
    #[serde(rename = "mend")]
    Undelay {
        /// The target machine.
        at: MachineNetwork,
        /// The key of the delay.
        key: String,
        /// The address of the machine's network interface.
        #[serde(rename = "own")]
        own_address: Ipv4Addr,
    },
    /// Resumes a process on this host.
    #[serde(rename = "thaw")]
    ResumeHostProcess(HostProcess),
    /// Waits until a process is running.
    #[serde(rename = "back")]
    AwaitProcess {
        /// The target machine.
        at: MachineNetwork,
        /// The process to wait for.
        process: FaultProcess,
    },
    /// Resumes a process.
    #[serde(rename = "go")]
    ResumeProcess {
        /// The target machine.
        at: MachineNetwork,
        /// The process to resume.
        process: FaultProcess,
        /// The key of the pause.
        key: String,
    },
}

impl DrillAction {
    /// Returns the action that undoes this fault.
    #[must_use]
    pub fn undo(&self) -> UndoAction {
        match self {
            Self::PowerCut(domain) | Self::Reset(domain) => {
                UndoAction::StartMachine(domain.clone())
            }
            Self::Reboot(machine) => UndoAction::AwaitMachine {
                machine: machine.clone(),
            },
            Self::Pause(domain) => UndoAction::ResumeMachine(domain.clone()),
            Self::Block { at, key, .. } => UndoAction::Unblock {
                at: at.clone(),
                key: key.clone(),
            },
            Self::Delay {
                at,
                key,
                own_address,
                ..
            } => UndoAction::Undelay {
                at: at.clone(),
                key: key.clone(),
                own_address: *own_address,
            },
            Self::PauseHostProcess(process) => UndoAction::ResumeHostProcess(process.clone()),
            Self::KillProcess { at, process } => UndoAction::AwaitProcess {
                at: at.clone(),
                process: *process,
            },
            Self::PauseProcess {
                at, process, key, ..
            } => UndoAction::ResumeProcess {
                at: at.clone(),
                process: *process,
                key: key.clone(),
            },
        }
    }

    /// Returns whether the fault ends by itself, without being undone.
    #[must_use]
    pub fn is_one_shot(&self) -> bool {
        matches!(self, Self::Reset(_) | Self::Reboot(_))
    }
}
