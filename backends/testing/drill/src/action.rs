//! What a drill does to one machine, and what undoes it. Data only: an injector carries it out.

use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use quorate_world::fault::FaultProcess;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// A machine of libvirt on this host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalDomain {
    /// The URI of libvirt's driver.
    pub uri: String,
    /// Its name there.
    pub name: String,
    /// It is a container: this host sees its processes.
    pub container: bool,
}

/// A process of this host. The kernel reuses numbers; its start tells it from a later process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostProcess {
    /// Its number.
    pub pid: u32,
    /// When it started, in clock ticks since the host booted (`proc_pid_stat(5)`, field 22).
    pub began: u64,
}

/// The packets that are dropped at one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BlockedTraffic {
    /// All but ssh.
    Everything,
    /// From and to these addresses.
    Both(Vec<Ipv4Addr>),
    /// From these addresses.
    From(Vec<Ipv4Addr>),
}

/// A fault of one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DrillAction {
    /// Its power is cut.
    PowerCut(LocalDomain),
    /// Its power is cut, and it starts again at once.
    Reset(LocalDomain),
    /// Its own operating system restarts it.
    Reboot(ResourceId),
    /// It is paused.
    Pause(LocalDomain),
    /// Packets are dropped.
    Block {
        /// Where.
        at: MachineNetwork,
        /// Names the block, unique on all machines for all drills.
        key: String,
        /// Which packets.
        traffic: BlockedTraffic,
        /// It ends by itself after this time, even if this process is dead.
        expires_after: Span,
    },
    /// Packets that it sends are delayed or lost.
    Delay {
        /// Where.
        at: MachineNetwork,
        /// Names the delay, as above.
        key: String,
        /// The address of the network interface.
        own: Ipv4Addr,
        /// To these addresses; if none are given, to all but ssh.
        towards: Vec<Ipv4Addr>,
        /// Arguments of `tc-netem(8)`.
        netem: String,
        /// It ends by itself after this time.
        expires_after: Span,
    },
    /// A process of this host is paused.
    PauseHostProcess(HostProcess),
    /// A process is killed by SIGKILL.
    KillProcess {
        /// Where.
        at: MachineNetwork,
        /// Which.
        process: FaultProcess,
    },
    /// A process is paused.
    PauseProcess {
        /// Where.
        at: MachineNetwork,
        /// Which.
        process: FaultProcess,
        /// Names the pause, as above.
        key: String,
        /// It is resumed by itself after this time.
        expires_after: Span,
    },
}

/// A machine, and how to run a command in its network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MachineNetwork {
    /// Which.
    pub machine: ResourceId,
    /// Its container on this host, if it is one: commands enter its network without ssh.
    pub container: Option<LocalDomain>,
}

/// What undoes a fault. Undo lists of earlier releases have the same texts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub enum UndoAction {
    /// Starts a machine.
    #[serde(rename = "start")]
    StartMachine(LocalDomain),
    /// Resumes a machine.
    #[serde(rename = "resume")]
    ResumeMachine(LocalDomain),
    /// Waits until a machine answers.
    #[serde(rename = "await")]
    AwaitMachine {
        /// Which.
        machine: ResourceId,
    },
    /// Ends a block.
    #[serde(rename = "raze")]
    Unblock {
        /// Where.
        at: MachineNetwork,
        /// Which.
        key: String,
    },
    /// Ends a delay.
    #[serde(rename = "mend")]
    Undelay {
        /// Where.
        at: MachineNetwork,
        /// Which.
        key: String,
        /// The address of the network interface.
        own: Ipv4Addr,
    },
    /// Resumes a process of this host.
    #[serde(rename = "thaw")]
    ResumeHostProcess(HostProcess),
    /// Waits until a process runs.
    #[serde(rename = "back")]
    AwaitProcess {
        /// Where.
        at: MachineNetwork,
        /// Which.
        process: FaultProcess,
    },
    /// Resumes a process.
    #[serde(rename = "go")]
    ResumeProcess {
        /// Where.
        at: MachineNetwork,
        /// Which.
        process: FaultProcess,
        /// Names its pause.
        key: String,
    },
}

impl DrillAction {
    /// What undoes it.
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
            Self::Delay { at, key, own, .. } => UndoAction::Undelay {
                at: at.clone(),
                key: key.clone(),
                own: *own,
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

    /// Whether it is over without being undone.
    #[must_use]
    pub fn ends_at_once(&self) -> bool {
        matches!(self, Self::Reset(_) | Self::Reboot(_))
    }
}
