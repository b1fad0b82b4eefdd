//! Faults, as every world takes them. These types define how they are decoded, and their JSON Schema.
//!
//! A world reads what a fault does and whom it hits. When it begins and ends is up to the caller.

mod target;

pub use target::{FaultTarget, TargetCandidate, TargetPick, retain_places};

use quorate_engine::manifest::Role;
use quorate_engine::units::{Duration, Percent, Rate};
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
    /// The machines that it hits.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    pub target: Option<FaultTarget>,
    /// For faults of the network: the two sides.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub between: Vec<FaultTarget>,
    /// For partitions: in both directions. If false, packets of the second side do not reach the first.
    #[serde(default = "default_true")]
    pub symmetric: bool,
    /// Its beginning, from the start of the phase.
    #[serde(default)]
    pub at: Duration,
    /// It repeats at this interval, from `at` to the end of the phase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<Duration>,
    /// The intervals are random, with the mean of `every`.
    #[serde(default)]
    pub poisson: bool,
    /// It waits until this holds; `at` counts from then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<FaultCondition>,
    /// Its duration; by default until the end of the phase.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub duration: Option<Duration>,
    /// For outages of providers and of their DNS: the parts that fail, by default both.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub planes: Vec<ProviderPlane>,
    /// For errors, lost replies and packet loss: the share that fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<Percent>,
    /// For delays: the added time in each direction; for slow APIs: the added time of an answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub add: Option<Duration>,
    /// For delays: a random time up to this is added, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter: Option<Duration>,
    /// For slow disks and processors: how many times as long everything takes there, from 2 to
    /// 10000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub factor: Option<u32>,
    /// For throttles: the allowed rate of requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// For quotas: the allowed number of machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// For faults of processes and certificates: the process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub process: Option<FaultProcess>,
    /// For crashes of the orchestrator: the entry of its journal at which it crashes. By default each seed
    /// crashes at another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entry: Option<u32>,
    /// For faults of procedures: the change before which it comes, counted from 1 on all nodes from the beginning of
    /// the fault. By default the number of the seed, so that each seed tries another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<NonZeroU32>,
    /// It outlasts its phase, and ends when this later phase begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasts_until: Option<String>,
    /// The run counts even if this fault finds no target, or what it waits for never holds.
    #[serde(default, skip_serializing_if = "is_false")]
    pub optional: bool,
    /// It draws its random targets and times like the fault at this place: `0/2` is the third one of
    /// the first phase. By default its own place. So it keeps them if faults before it are removed.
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
    /// The place that names its random draws, for the fault with this number in a phase.
    #[must_use]
    pub fn draw_place(&self, phase: usize, number: usize) -> String {
        let own = || format!("{phase}/{number}");
        self.drawn_as.clone().unwrap_or_else(own)
    }

    /// Whether an outage takes down the provider's control plane, and its data plane.
    #[must_use]
    pub fn planes_down(&self) -> (bool, bool) {
        let down = |plane| self.planes.is_empty() || self.planes.contains(&plane);
        (down(ProviderPlane::Control), down(ProviderPlane::Data))
    }

    /// Whether its effect lasts until it ends.
    #[must_use]
    pub fn lasts(&self) -> bool {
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

    /// Whether it can make nodes NotReady. Nodes need no DNS and no load balancer to reach API
    /// servers.
    #[must_use]
    pub fn reaches_nodes(&self) -> bool {
        match self.verb {
            FaultVerb::ApiThrottle
            | FaultVerb::ApiError
            | FaultVerb::LostReply
            | FaultVerb::Quota
            | FaultVerb::StockOut
            | FaultVerb::ApiSlow
            | FaultVerb::PodsPartition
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
    /// A provider's API answers a share of requests with 5xx.
    #[serde(rename = "provider.api-error")]
    ApiError,
    /// A share of replies of a provider's API is lost; the request may have been carried out.
    #[serde(rename = "provider.lost-reply")]
    LostReply,
    /// A provider allows a limited number of machines.
    #[serde(rename = "provider.quota")]
    Quota,
    /// A provider has no machines left.
    #[serde(rename = "provider.stock-out")]
    StockOut,
    /// A provider's API answers later, by `add`. It has carried the request out by then, so a call
    /// past its deadline may have had its effect.
    #[serde(rename = "provider.api-slow")]
    ApiSlow,
    /// The machine's power is cut; it starts again at the end of the fault. Its provider shows it as
    /// running, and no restart helps.
    #[serde(rename = "node.kill")]
    NodeKill,
    /// The machine is shut down, and its provider shows it as stopped. It starts again at the end of the
    /// fault, unless the orchestrator has started it.
    #[serde(rename = "node.stop")]
    NodeStop,
    /// The machine is paused, as if it hung, and resumed at the end of the fault. A restart by the
    /// orchestrator ends that earlier.
    #[serde(rename = "node.pause")]
    NodePause,
    /// The machine restarts.
    #[serde(rename = "node.reboot")]
    NodeReboot,
    /// The machine asks for a reboot, as after a security update of its kernel. The orchestrator reboots it
    /// in the maintenance window of the manifest.
    #[serde(rename = "node.reboot-required")]
    RebootRequired,
    /// The machine and its disk are lost for good.
    #[serde(rename = "node.destroy")]
    NodeDestroy,
    /// A process is killed by SIGKILL; its supervisor restarts it.
    #[serde(rename = "process.kill")]
    ProcessKill,
    /// A process is paused and keeps its connections; it is resumed at the end of the fault.
    #[serde(rename = "process.pause")]
    ProcessPause,
    /// Synced writes to the machine's disk take `factor` times as long. Members of etcd wait for
    /// them.
    #[serde(rename = "disk.slow")]
    DiskSlow,
    /// Everything that the machine computes takes `factor` times as long: the answers of its API
    /// server and pods, the messages of its etcd member, the start of containers, kubelet's lease.
    #[serde(rename = "cpu.slow")]
    CpuSlow,
    /// The certificate of a process expires, and is renewed at the end of the fault. The orchestrator
    /// renews those of `etcd` and `kube-apiserver` earlier. Connections that exist last, new ones are
    /// refused: those to `kube-apiserver`, and those between members of `etcd`. API servers refuse
    /// every request of a `kubelet`.
    #[serde(rename = "certificate.expire")]
    CertificateExpire,
    /// The pods' network (CNI) of a machine fails: its pods and those of other machines do not
    /// reach each other. The node stays Ready.
    #[serde(rename = "pods.partition")]
    PodsPartition,
    /// Pods of the `workload` in `where` are deleted without a grace period; `pick` chooses among them.
    #[serde(rename = "pod.kill")]
    PodKill,
    /// All packets are lost.
    #[serde(rename = "net.partition")]
    Partition,
    /// Packets are delayed.
    #[serde(rename = "net.delay")]
    Delay,
    /// A share of packets is lost.
    #[serde(rename = "net.loss")]
    Loss,
    /// A DNS provider answers no queries and accepts no changes.
    #[serde(rename = "dns.outage")]
    DnsOutage,
    /// The orchestrator crashes, and continues from its journal.
    #[serde(rename = "orchestrator.crash")]
    OrchestratorCrash,
    /// The same in the middle of its work on a node, such as a join or an upgrade: before its change number `step` of
    /// a file, a process or an object.
    #[serde(rename = "procedure.crash")]
    ProcedureCrash,
    /// The node loses its power before such a change, and boots again. The phases of kubeadm count, too.
    #[serde(rename = "procedure.reboot")]
    ProcedureReboot,
    /// A provider's API refuses every request, as it does when credentials have expired.
    #[serde(rename = "provider.login-refused")]
    ApiLoginRefused,
    /// The machine runs, and its sshd refuses Quorate's key.
    #[serde(rename = "node.login-refused")]
    LoginRefused,
    /// The machine runs, and its sshd does not answer. A restart does not help.
    #[serde(rename = "node.ssh-down")]
    SshDown,
    /// The file of `quorate run` has `count: 0` for the `pool` in `where`, and is corrected at the end of the fault.
    /// Like all faults of the operator, it needs `orchestrator.safeguards`.
    #[serde(rename = "operator.drop-pool")]
    DropPool,
    /// `quorate run` is restarted with the credentials of an empty account at the `provider` in `where`.
    #[serde(rename = "operator.wrong-account")]
    WrongAccount,
    /// The operator stops `quorate run` or `quorate apply` with Ctrl-C, and starts `quorate run` again at the end of
    /// the fault. A standby works meanwhile, if the manifest has one.
    #[serde(rename = "operator.interrupt")]
    Interrupt,
    /// The operator runs `quorate apply`. The process that has the state gets 20 s to give it away.
    #[serde(rename = "operator.apply")]
    Apply,
    /// The same with a copy of the state from before an earlier plan.
    #[serde(rename = "operator.old-state")]
    OldState,
}

impl FaultVerb {
    /// Whether it is something that the operator does.
    #[must_use]
    pub fn is_of_operator(self) -> bool {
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
    /// The member on a control plane. kubelet restarts it at once; if it crashes again within ten
    /// minutes, after 10 s, 20 s, 40 s and so on up to 5 minutes.
    Etcd,
    /// The API server on a control plane; kubelet restarts it likewise.
    KubeApiserver,
    /// The agent of a node; systemd restarts it after 2 s. Pods keep running.
    Kubelet,
    /// HAProxy on a load balancer; systemd restarts it after 100 ms.
    Haproxy,
    /// Name servers of a provider of type `builtin` in `where`; systemd restarts them after 100 ms.
    /// `pick` selects some of them.
    NameServer,
}

impl FaultProcess {
    /// The length of a table by process.
    pub(crate) const COUNT: usize = Self::NameServer as usize + 1;

    /// Whether machines with this role run it.
    #[must_use]
    pub fn runs_on(self, role: Role) -> bool {
        match self {
            Self::Etcd | Self::KubeApiserver => role == Role::ControlPlane,
            Self::Kubelet => role != Role::LoadBalancer,
            Self::Haproxy => role == Role::LoadBalancer,
            Self::NameServer => false,
        }
    }

    /// Whether it has a certificate of its own. Load balancers forward TLS without ending it.
    #[must_use]
    pub fn has_certificate(self) -> bool {
        match self {
            Self::Etcd | Self::KubeApiserver | Self::Kubelet => true,
            Self::Haproxy | Self::NameServer => false,
        }
    }

    /// Its name in scenarios.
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
    /// Its API.
    Control,
    /// Its machines and their network, and its name servers.
    Data,
}

/// A condition that a fault waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Condition")]
pub enum FaultCondition {
    /// The cluster is as desired.
    Converged,
    /// The orchestrator is carrying out a plan.
    Changing,
    /// etcd has no leader.
    Leaderless,
    /// etcd has a learner that is not a voter yet.
    LearnerInFlight,
}
