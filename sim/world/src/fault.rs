//! The fault types that every world accepts. They define how faults are decoded, and their JSON Schema.
//!
//! A world reads a fault's effect and target. The caller decides when the fault starts and ends.

mod target;

pub use target::{FaultTarget, TargetCandidate, TargetPick, retain_positions};

use quorate_manifest::manifest::Role;
use quorate_manifest::units::{Duration, Percent, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;

/// A fault that is injected.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Fault {
    /// The kind of the fault.
    #[serde(rename = "do")]
    pub verb: FaultVerb,
    /// The machines that the fault affects.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    pub target: Option<FaultTarget>,
    /// For network faults: the two sides.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub between: Vec<FaultTarget>,
    /// For network faults: whether both directions are affected. If false, only packets from the
    /// second side to the first are.
    #[serde(default = "default_true")]
    pub symmetric: bool,
    /// When the fault starts, measured from the start of the phase.
    #[serde(default)]
    pub at: Duration,
    /// Repeats the fault at this interval, from `at` to the end of the phase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<Duration>,
    /// Makes the intervals random, with `every` as their mean.
    #[serde(default)]
    pub poisson: bool,
    /// Delays the fault until this condition is true. `at` is measured from that moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<FaultCondition>,
    /// How long the fault lasts. Defaults to the rest of the phase.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub duration: Option<Duration>,
    /// For provider and DNS outages: the parts that fail. Defaults to both.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub planes: Vec<ProviderPlane>,
    /// For API errors, lost responses and packet loss: the percentage that fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<Percent>,
    /// For packet loss: affects only packets of more than this many bytes, from 200 to 1499. With
    /// `share: 100%`, this simulates a path whose MTU is too small.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub larger_than: Option<u32>,
    /// For network delays: the added latency in each direction. For slow APIs: the added response
    /// time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub add: Option<Duration>,
    /// For network delays: the maximum random latency that is added on top of `add`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Duration>,
    /// For slow disks and CPUs: the slowdown factor, from 2 to 10000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub factor: Option<u32>,
    /// For API throttling: the allowed request rate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// For quotas: the allowed number of machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// For process and certificate faults: the affected process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub process: Option<FaultProcess>,
    /// For orchestrator crashes: the journal entry at which the orchestrator crashes. By default,
    /// each seed uses a different entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<u32>,
    /// For `procedure.crash` and `procedure.reboot`: the change before which the fault occurs.
    /// Changes are counted from 1 across all nodes, from the start of the fault. Defaults to the
    /// seed, so that each seed tests a different change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<NonZeroU32>,
    /// The name of a later phase. The fault continues until that phase begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasts_until: Option<String>,
    /// Keeps the run valid even if the fault finds no target, or what it waits for never happens.
    #[serde(default, skip_serializing_if = "is_false")]
    pub optional: bool,
    /// Chooses random targets and times as if the fault were at this position: `0/2` is the third
    /// fault of the first phase. This keeps the choices the same when earlier faults are removed.
    /// Defaults to the fault's own position.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drawn_as: Option<String>,
}

fn default_true() -> bool {
    true
}

fn is_false(value: &bool) -> bool {
    !*value
}

impl Fault {
    /// The key from which the fault's random choices are derived: `drawn_as`, or else `phase/index`, its position.
    #[must_use]
    pub fn draw_position(&self, phase: usize, index: usize) -> String {
        let position = || format!("{phase}/{index}");
        self.drawn_as.clone().unwrap_or_else(position)
    }

    /// Whether an outage takes down the provider's control plane, and whether it takes down its data plane.
    #[must_use]
    pub fn planes_down(&self) -> (bool, bool) {
        let down = |plane| self.planes.is_empty() || self.planes.contains(&plane);
        (down(ProviderPlane::Control), down(ProviderPlane::Data))
    }

    /// Whether the fault's effect persists until the fault ends, instead of happening once.
    #[must_use]
    pub fn is_persistent(&self) -> bool {
        !matches!(
            self.verb,
            FaultVerb::ProcessKill
                | FaultVerb::PodKill
                | FaultVerb::NodeReboot
                | FaultVerb::RebootRequired
                | FaultVerb::NodeDestroy
                | FaultVerb::OrchestratorCrash
                | FaultVerb::Apply
                | FaultVerb::OldState
        )
    }

    /// Whether the fault can make nodes NotReady. Nodes need neither DNS nor a load balancer to reach API servers.
    #[must_use]
    pub fn affects_node_readiness(&self) -> bool {
        match self.verb {
            FaultVerb::ApiThrottle
            | FaultVerb::ApiError
            | FaultVerb::LostReply
            | FaultVerb::Quota
            | FaultVerb::StockOut
            | FaultVerb::ApiSlow
            | FaultVerb::PodsPartition
            | FaultVerb::NoForwarding
            | FaultVerb::PodKill
            | FaultVerb::DnsOutage
            | FaultVerb::ProcedureCrash
            | FaultVerb::ApiLoginRefused
            | FaultVerb::LoginRefused
            | FaultVerb::SshDown
            | FaultVerb::DropPool
            | FaultVerb::WrongAccount
            | FaultVerb::Interrupt
            | FaultVerb::Apply
            | FaultVerb::OldState
            | FaultVerb::OrchestratorCrash => false,
            FaultVerb::ProcessKill | FaultVerb::ProcessPause | FaultVerb::CertificateExpire => self
                .process
                .is_some_and(|one| one.runs_on(Role::ControlPlane) || one.runs_on(Role::Worker)),
            FaultVerb::ProviderOutage
            | FaultVerb::NodeKill
            | FaultVerb::NodeStop
            | FaultVerb::NodePause
            | FaultVerb::NodeReboot
            | FaultVerb::RebootRequired
            | FaultVerb::NodeDestroy
            | FaultVerb::ProcedureReboot
            | FaultVerb::DiskSlow
            | FaultVerb::CpuSlow
            | FaultVerb::Partition
            | FaultVerb::Delay
            | FaultVerb::Loss => true,
        }
    }
}

/// The kind of a fault.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum FaultVerb {
    /// A provider, or a part of it, fails. If it serves DNS zones, an outage of the whole provider
    /// includes them.
    #[serde(rename = "provider.outage")]
    ProviderOutage,
    /// A provider's API accepts fewer requests.
    #[serde(rename = "provider.api-throttle")]
    ApiThrottle,
    /// A provider's API responds to a percentage of requests with a 5xx error.
    #[serde(rename = "provider.api-error")]
    ApiError,
    /// A percentage of the responses from a provider's API is lost. The request may still have
    /// taken effect.
    #[serde(rename = "provider.lost-reply")]
    LostReply,
    /// A provider allows a limited number of machines.
    #[serde(rename = "provider.quota")]
    Quota,
    /// A provider has no capacity for new machines.
    #[serde(rename = "provider.stock-out")]
    StockOut,
    /// Responses from a provider's API are delayed by `add`. The request is processed before the
    /// delay, so a call that times out may still have taken effect.
    #[serde(rename = "provider.api-slow")]
    ApiSlow,
    /// The machine loses power, and boots again when the fault ends. Its provider reports it as
    /// running, and a restart does not help.
    #[serde(rename = "node.kill")]
    NodeKill,
    /// The machine is shut down, and its provider shows it as stopped. It starts again at the end of the
    /// fault, unless the orchestrator has started it.
    #[serde(rename = "node.stop")]
    NodeStop,
    /// The machine hangs, and resumes when the fault ends. A restart by the orchestrator ends the
    /// fault early.
    #[serde(rename = "node.pause")]
    NodePause,
    /// The machine restarts.
    #[serde(rename = "node.reboot")]
    NodeReboot,
    /// The machine requires a reboot, as it does after a kernel security update. The orchestrator
    /// reboots it in the manifest's maintenance window.
    #[serde(rename = "node.reboot-required")]
    RebootRequired,
    /// The machine and its disk are permanently lost.
    #[serde(rename = "node.destroy")]
    NodeDestroy,
    /// A process is killed by SIGKILL; its supervisor restarts it.
    #[serde(rename = "process.kill")]
    ProcessKill,
    /// A process is paused and keeps its connections; it is resumed at the end of the fault.
    #[serde(rename = "process.pause")]
    ProcessPause,
    /// Synced writes to the machine's disk take `factor` times as long, which slows down its etcd
    /// member.
    #[serde(rename = "disk.slow")]
    DiskSlow,
    /// All CPU work on the machine takes `factor` times as long: responses from its API server and
    /// pods, messages from its etcd member, container starts, and the kubelet's lease renewals.
    #[serde(rename = "cpu.slow")]
    CpuSlow,
    /// The certificate of a process expires, and is renewed when the fault ends. The orchestrator
    /// renews the certificates of `etcd` and `kube-apiserver` earlier. Existing connections stay
    /// open, but new connections to `kube-apiserver` or between `etcd` members are refused. If the
    /// certificate of a `kubelet` expires, API servers reject all its requests.
    #[serde(rename = "certificate.expire")]
    CertificateExpire,
    /// The pod network (CNI) of a node fails, so its pods and the pods of other nodes cannot reach
    /// each other. The node stays Ready.
    #[serde(rename = "pods.partition")]
    PodsPartition,
    /// A node stops forwarding packets, as with `net.ipv4.ip_forward=0`. Its node ports do not
    /// respond, and its pods are cut off from other nodes. The node stays Ready.
    #[serde(rename = "node.no-forwarding")]
    NoForwarding,
    /// Pods of the `workload` in `where` are deleted without a grace period; `pick` chooses among them.
    #[serde(rename = "pod.kill")]
    PodKill,
    /// A network partition drops all packets between the two sides.
    #[serde(rename = "net.partition")]
    Partition,
    /// Packets are delayed.
    #[serde(rename = "net.delay")]
    Delay,
    /// A percentage of packets is lost. Losing all packets is the same as `net.partition`.
    #[serde(rename = "net.loss")]
    Loss,
    /// A DNS provider stops responding to queries and accepts no changes.
    #[serde(rename = "dns.outage")]
    DnsOutage,
    /// The orchestrator crashes, and continues from its journal.
    #[serde(rename = "orchestrator.crash")]
    OrchestratorCrash,
    /// The orchestrator crashes during a procedure on a node, such as a join or an upgrade. The
    /// crash occurs before a change to a file, process or object; `step` selects the change.
    #[serde(rename = "procedure.crash")]
    ProcedureCrash,
    /// A node loses power during a procedure, before the change that `step` selects, and boots
    /// again. Each kubeadm phase also counts as a change.
    #[serde(rename = "procedure.reboot")]
    ProcedureReboot,
    /// A provider's API refuses every request, as it does when credentials have expired.
    #[serde(rename = "provider.login-refused")]
    ApiLoginRefused,
    /// The machine keeps running, but its SSH server rejects Quorate's key.
    #[serde(rename = "node.login-refused")]
    LoginRefused,
    /// The machine keeps running, but its SSH server does not respond. A restart does not help.
    #[serde(rename = "node.ssh-down")]
    SshDown,
    /// The operator sets `count: 0` for the `pool` in `where` in the manifest that `quorate run`
    /// watches, and corrects it when the fault ends. All operator faults require
    /// `orchestrator.safeguards`.
    #[serde(rename = "operator.drop-pool")]
    DropPool,
    /// `quorate run` is restarted with the credentials of an empty account at the `provider` in `where`.
    #[serde(rename = "operator.wrong-account")]
    WrongAccount,
    /// The operator stops `quorate run` or `quorate apply` with Ctrl-C, and starts `quorate run`
    /// again when the fault ends. If the manifest has a standby, it takes over in the meantime.
    #[serde(rename = "operator.interrupt")]
    Interrupt,
    /// The operator runs `quorate apply`. The process that has locked the state gets 20 s to
    /// release it.
    #[serde(rename = "operator.apply")]
    Apply,
    /// The operator runs `quorate apply` with an outdated copy of the state, taken before an
    /// earlier plan.
    #[serde(rename = "operator.old-state")]
    OldState,
}

impl FaultVerb {
    /// Whether the fault is an action of the operator.
    #[must_use]
    pub fn is_operator_action(self) -> bool {
        matches!(
            self,
            Self::DropPool | Self::WrongAccount | Self::Interrupt | Self::Apply | Self::OldState
        )
    }
}

/// A process that can be killed or paused. The certificates of etcd, kube-apiserver and kubelet can
/// expire.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Process")]
pub enum FaultProcess {
    /// The etcd member on a control plane node. The kubelet restarts it immediately. If it crashes
    /// again within ten minutes, the kubelet backs off for 10 s, 20 s, 40 s and so on, up to 5
    /// minutes.
    Etcd,
    /// The API server on a control plane node. The kubelet restarts it with the same backoff as
    /// etcd.
    KubeApiserver,
    /// The kubelet of a node; systemd restarts it after 2 s. Pods keep running.
    Kubelet,
    /// HAProxy on a load balancer; systemd restarts it after 100 ms.
    Haproxy,
    /// Name servers of a provider of type `builtin` in `where`; systemd restarts them after 100 ms.
    /// `pick` selects some of them.
    NameServer,
}

impl FaultProcess {
    /// The number of variants, which is the length of a per-process table.
    pub(crate) const COUNT: usize = Self::NameServer as usize + 1;

    /// Whether machines with this role run the process.
    #[must_use]
    pub fn runs_on(self, role: Role) -> bool {
        match self {
            Self::Etcd | Self::KubeApiserver => role == Role::ControlPlane,
            Self::Kubelet => role != Role::LoadBalancer,
            Self::Haproxy => role == Role::LoadBalancer,
            Self::NameServer => false,
        }
    }

    /// Whether the process has its own certificate. Load balancers forward TLS without terminating it.
    #[must_use]
    pub fn has_certificate(self) -> bool {
        match self {
            Self::Etcd | Self::KubeApiserver | Self::Kubelet => true,
            Self::Haproxy | Self::NameServer => false,
        }
    }

    /// The name of the process in scenarios.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::KubeApiserver => "kube-apiserver",
            Self::Kubelet => "kubelet",
            Self::Haproxy => "haproxy",
            Self::NameServer => "name-server",
        }
    }
}

/// A part of a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Plane")]
pub enum ProviderPlane {
    /// The provider's API.
    Control,
    /// The provider's machines, network and name servers.
    Data,
}

/// A condition that a fault waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Condition")]
pub enum FaultCondition {
    /// The cluster matches its manifest.
    Converged,
    /// The orchestrator is applying a plan.
    Changing,
    /// etcd has no leader.
    Leaderless,
    /// etcd has a learner that is not a voter yet.
    LearnerInFlight,
}
