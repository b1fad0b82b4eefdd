//! How long steps usually take, how long they may take, and whether they can be undone.
//!
//! Expected durations are medians. They are shown to users and determine which ready step starts first; they never
//! delay a step.

use super::{Reversibility, Step};
use quorate_manifest::time::Span;
use quorate_model::call::Verb;
use quorate_model::resource::Kind;

/// Returns the typical duration of a step.
#[must_use]
pub fn expected_duration(verb: Verb, kind: Kind) -> Span {
    let seconds = match (verb, kind) {
        (Verb::List | Verb::Probe | Verb::Read, _) => 1,
        // A Hetzner server runs about 22 s after its creation was accepted (community reports).
        (Verb::Await, _) => 25,
        (Verb::Create | Verb::Update, Kind::Network | Kind::Firewall | Kind::RecordSet) => 1,
        (Verb::Create | Verb::Update, Kind::Machine) => 3,
        // Boot, cloud-init and packages: 30 to 120 s.
        (Verb::Create, Kind::Host) => 90,
        (Verb::Update, Kind::Host) => 60,
        (Verb::Create | Verb::Update, Kind::Peer | Kind::FailoverAgent | Kind::Standby) => 3,
        (Verb::Create | Verb::Update, Kind::Links | Kind::ApiProxy) => 1,
        (Verb::Create | Verb::Update, Kind::LoadBalancer) => 8,
        // kubeadm on a lab of three libvirt networks: init 15 to 27 s, join 11 to 30 s.
        (Verb::Init, _) => 25,
        (Verb::AddLearner, _) => 10,
        (Verb::Promote | Verb::MoveLeader | Verb::RemoveMember, _) => 2,
        (Verb::Create | Verb::Update, Kind::ControlPlane) => 20,
        (Verb::Create | Verb::Update, Kind::Worker) => 15,
        (Verb::Create | Verb::Update, Kind::StoragePool) => 60,
        (Verb::Create | Verb::Update, Kind::EtcdMember | Kind::Addon) => 20,
        // A pod starts on every node.
        (Verb::Create | Verb::Update, Kind::ClusterDns) => 10,
        (Verb::Drain, _) => 60,
        (Verb::SwitchOver | Verb::Retire, _) => 15,
        (Verb::Start | Verb::Restart, _) => 3,
        (Verb::Evacuate | Verb::Evict | Verb::Detach, _)
        | (Verb::Create | Verb::Update, Kind::StorageNode) => 2,
        (Verb::Delete, Kind::Machine) => 10,
        (Verb::Delete, _) => 2,
    };
    Span::from_secs(seconds)
}

/// Returns the typical time to copy `bytes` of volume data to other machines. Assumes 125 MB/s, which is about the
/// throughput of a standard cloud disk and of a 1 Gbit/s link.
#[must_use]
pub fn copy_duration(bytes: u64) -> Span {
    Span::from_secs(10 + (bytes / 125_000_000).min(u64::from(u32::MAX)))
}

/// Returns the total time that a step may take, including retries.
#[must_use]
pub fn deadline(verb: Verb, kind: Kind) -> Span {
    let minutes = match (verb, kind) {
        (Verb::List | Verb::Read | Verb::Probe, _) => 1,
        // These deadlines are short, because a powered-off machine is started only after these steps have finished.
        (Verb::Evict | Verb::Detach, _) => 1,
        // Later plans continue to wait for the add-on.
        (_, Kind::Addon) => 3,
        (Verb::Create, Kind::Machine) => 20,
        (Verb::Create | Verb::Update, Kind::Host) => 20,
        // Other tools allow 15 min (kOps) or 30 min (Claudie) for a drain.
        (Verb::Drain | Verb::SwitchOver | Verb::Retire, _) => 15,
        _ => 10,
    };
    Span::from_secs(minutes * 60)
}

/// Whether a step can be undone.
#[must_use]
pub fn reversibility(verb: Verb, kind: Kind) -> Reversibility {
    match (verb, kind) {
        (Verb::List | Verb::Await | Verb::Probe | Verb::Read, _) => Reversibility::ReadOnly,
        (Verb::Delete, Kind::Machine | Kind::Host | Kind::StoragePool | Kind::StorageNode) => {
            Reversibility::Irreversible
        }
        (Verb::Init | Verb::Retire, _) => Reversibility::Irreversible,
        (
            Verb::RemoveMember
            | Verb::Drain
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach,
            _,
        ) => Reversibility::Costly,
        (Verb::Create, Kind::Machine | Kind::Host | Kind::ControlPlane | Kind::Worker) => {
            Reversibility::Costly
        }
        _ => Reversibility::Reversible,
    }
}

/// The expected duration of the whole plan: the longest chain of steps that wait for each other.
#[must_use]
pub fn critical_path(steps: &[Step]) -> Span {
    let mut ends: Vec<Span> = Vec::with_capacity(steps.len());
    for step in steps {
        let deps = step.after.iter().chain(&step.settled);
        let start = deps
            .map(|index| ends[*index as usize])
            .max()
            .unwrap_or_default();
        ends.push(start + step.expected);
    }
    ends.into_iter().max().unwrap_or_default()
}
