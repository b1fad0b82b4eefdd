//! A plan and its steps. Acyclic by construction: a step depends only on steps before it.

use super::reasons::{BlockCause, Deviation};
use crate::data_guard::{DataTolerance, Disruption};
use crate::quorum::{FailureTolerance, MemberChange};
use quorate_manifest::manifest::VolumeConsent;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, BlockingBudget, Verb, VolumeGroupView};
use quorate_model::random::{hash_name, mix};
use quorate_model::resource::{AddonSpec, Kind, Resource, ResourceId, ResourceSpec};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// What has to be done. A plan is complete: carrying it out needs no further decision.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Plan {
    /// The steps, in topological order.
    pub steps: Vec<Step>,
    /// Resources that differ from the desired state and are left alone, with the reason.
    pub held: Vec<BlockedResource>,
    /// Firewalls that were closed further at their provider, and stay so, with the difference.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closed: Vec<BlockedResource>,
    /// What needs maintenance that comes later, with the reason: outside the window, or after another
    /// machine. That is as desired.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub later: Vec<BlockedResource>,
    /// Add-ons, and objects of add-ons, that have left the manifest and stay in the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<BlockedResource>,
    /// Machines whose local volumes are lost, with the claims and the remedy. No step repairs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_volumes: Vec<BlockedResource>,
    /// The losses and outages that the steps can cause, each with what the user can do.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// etcd's failure tolerance before the first step; none without a cluster.
    #[serde(rename = "slack")]
    pub tolerance: Option<FailureTolerance>,
    /// The failure tolerance of the data before the first step; none without replicated volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_tolerance: Option<DataTolerance>,
    /// The manifest's exceptions to the guard for copies.
    #[serde(default, skip_serializing_if = "VolumeConsent::is_empty")]
    pub consent: VolumeConsent,
    /// The details of the steps that move local volumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_moves: Vec<PlannedMove>,
}

/// The move of a group of local volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedMove {
    /// The resource of its step.
    pub step: ResourceId,
    /// The volumes.
    pub group: VolumeGroupView,
    /// The machines that may get them.
    pub candidates: Vec<ResourceId>,
    /// The machine that will probably get them.
    pub expected_target: Option<ResourceId>,
}

impl Plan {
    /// The volume move that the step with this resource makes, if any.
    #[must_use]
    pub fn volume_move(&self, step: &ResourceId) -> Option<&PlannedMove> {
        self.volume_moves.iter().find(|it| it.step == *step)
    }

    /// Whether a step removes a voter of etcd that was not healthy when the plan was made.
    pub(crate) fn removes_unhealthy_voter(&self, step: usize) -> bool {
        let earlier = self.steps[..step].iter().rev().find_map(|it| it.tolerance);
        let both = earlier.or(self.tolerance).zip(self.steps[step].tolerance);
        both.is_some_and(|(before, after)| {
            after.voters < before.voters && after.healthy == before.healthy
        })
    }
}

/// A resource that differs from the desired state and is left alone on purpose.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockedResource {
    /// The resource.
    pub resource: ResourceId,
    /// The reason.
    pub reason: String,
    /// The reason as a type. It is not serialized.
    #[serde(skip)]
    pub cause: BlockCause,
}

impl BlockedResource {
    /// A resource whose cause is [`BlockCause::Other`].
    #[must_use]
    pub fn new(resource: ResourceId, reason: String) -> Self {
        Self {
            resource,
            reason,
            cause: BlockCause::Other,
        }
    }
}

/// One step of a plan.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The resource that it changes or reads.
    pub resource: ResourceId,
    /// The kind of that resource.
    pub kind: Kind,
    /// What it does.
    pub verb: Verb,
    /// The adapter that carries it out.
    #[serde(rename = "lane")]
    pub adapter: AdapterId,
    /// The desired resource, where the verb needs it.
    pub desired: Option<Arc<Resource>>,
    /// The reason in a few words, such as `absent` or `not in the manifest`.
    pub reason: String,
    /// The reason as a type, if the resource is absent or differs. It is not serialized.
    #[serde(skip)]
    pub deviation: Option<Deviation>,
    /// Indices of the steps that must succeed first, in order. Each is below the step's own index.
    pub after: Vec<u32>,
    /// Indices of the steps that must end first, whether they succeed or fail. So one lost machine
    /// can delay later steps, and never blocks them.
    pub settled: Vec<u32>,
    /// Whether it can be undone.
    pub reversible: Reversibility,
    /// How long it usually takes.
    pub expected: Span,
    /// How long it may take in all, retries included.
    pub deadline: Span,
    /// The membership change that it makes, if any. Then the quorum guard is asked first.
    pub change: Option<MemberChange>,
    /// etcd's failure tolerance after it, if it changes the membership.
    #[serde(rename = "slack")]
    pub tolerance: Option<FailureTolerance>,
    /// What it waits for, if it is an [`Verb::Await`], waits for the storage, or makes mesh links.
    pub until: Option<WaitCondition>,
    /// For a drain: disruption budgets that would hold it up now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub budgets: Vec<BlockingBudget>,
    /// What it does to the copies of data on its machine, if anything. Then the guard for copies is
    /// asked first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<Box<DataEffect>>,
}

/// What a step does to the copies of data on its machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataEffect {
    /// What the guard for copies is asked about.
    pub disruption: Disruption,
    /// The failure tolerance of the data after it, if its machine has copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tolerance: Option<DataTolerance>,
    /// The claims that lose their data, as the manifest allows. Only the step that deletes or resets
    /// the machine has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<String>,
    /// The claims that take no writes for a while, as the manifest allows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interrupted: Vec<String>,
}

impl Step {
    /// Names the step in its plan: `create shop/htz-cp/1`.
    #[must_use]
    pub fn title(&self) -> String {
        [self.verb.name(), self.resource.as_str()].join(" ")
    }

    /// Makes a deviation the reason of this step.
    pub(super) fn set_deviation(&mut self, deviation: Deviation) {
        self.reason = deviation.to_string();
        self.deviation = Some(deviation);
    }

    /// Whether it deletes a machine, or resets a static host.
    #[must_use]
    pub fn removes_machine(&self) -> bool {
        self.verb == Verb::Delete && matches!(self.kind, Kind::Machine | Kind::Host)
    }

    /// Whether a group of local volumes has left its machine after it.
    #[must_use]
    pub fn moves_volumes(&self) -> bool {
        self.verb == Verb::Evacuate && self.resource.moved_volume().is_some()
    }

    /// Whether a node that was drained takes pods again after it: an upgrade or a reboot.
    #[must_use]
    pub fn ends_drain(&self) -> bool {
        let upgrades =
            matches!(self.kind, Kind::Worker | Kind::ControlPlane) && self.desired.is_some();
        self.verb == Verb::Update && (upgrades || self.resource.is_system())
    }

    /// The add-on that it applies.
    pub(crate) fn addon(&self) -> Option<&AddonSpec> {
        match &self.desired.as_ref()?.spec {
            ResourceSpec::Addon(addon) => Some(addon),
            _ => None,
        }
    }

    /// Adds everything that matters for carrying it out to a hash.
    fn add_to_fingerprint(&self, hash: u64) -> u64 {
        let desired = self.desired.as_ref();
        let spec = desired.map_or(0, |desired| desired.spec.fingerprint());
        let own = mix(self.resource.stable_hash() ^ (self.verb as u64)) ^ spec;
        // With the length of each list, so that equal steps in two lists cannot be confused.
        let needs = |hash: u64, list: &[u32]| {
            let length = mix(hash ^ list.len() as u64);
            list.iter()
                .fold(length, |hash, step| mix(hash ^ u64::from(*step)))
        };
        let hash = needs(needs(mix(hash ^ own), &self.after), &self.settled);
        let lost = self.data.iter().flat_map(|data| &data.lost);
        let lost = lost.chain(self.addon().into_iter().flat_map(|it| &it.deletes));
        let hash = lost.fold(hash, |hash, name| mix(hash ^ hash_name(name)));
        mix(hash ^ self.until.map_or(0, WaitCondition::fingerprint))
    }
}

/// Whether a step can be undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reversibility {
    /// It changes nothing.
    ReadOnly,
    /// Another plan can undo it without loss.
    Reversible,
    /// Undoing it takes a while, and loses nothing.
    Costly,
    /// What it removes is lost.
    Irreversible,
}

impl fmt::Display for Reversibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::ReadOnly => "read-only",
            Self::Reversible => "reversible",
            Self::Costly => "costly",
            Self::Irreversible => "irreversible",
        })
    }
}

/// What a step waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WaitCondition {
    /// The machine runs and has its public address, or its private address if it is private.
    Running,
    /// The resource no longer exists.
    Absent,
    /// This time has passed since the step began. No call is made.
    Elapsed(Span),
    /// Another step has changed the mesh. Only for links that are correct until then; no call is
    /// made before.
    #[serde(rename = "outdated")]
    MeshChanged,
    /// All copies of data have moved away from the machine. The step reads the cluster.
    Evacuated,
    /// The replicated storage can make a volume. The step reads the cluster.
    StorageUsable,
    /// The machine is switched off or gone. Else the step fails at once.
    Off,
    /// The databases that gave up a replica on the machine have all their replicas again. The step reads the cluster.
    Replicated,
}

impl WaitCondition {
    /// The move of data away from a machine whose end this is.
    #[must_use]
    pub fn ends(self) -> Option<Disruption> {
        match self {
            Self::Evacuated => Some(Disruption::Evacuate),
            Self::Replicated => Some(Disruption::Retire),
            _ => None,
        }
    }

    /// Never 0, which stands for a step that waits for nothing.
    fn fingerprint(self) -> u64 {
        match self {
            Self::Running => 1,
            Self::Absent => 2,
            Self::MeshChanged => 3,
            Self::Evacuated => 4,
            Self::StorageUsable => 5,
            Self::Off => 6,
            Self::Replicated => 7,
            Self::Elapsed(span) => mix(span.0) | 1 << 63,
        }
    }
}

impl Plan {
    /// A hash that is equal for plans with the same steps in the same order, with equal needs and
    /// waits.
    #[must_use]
    pub fn fingerprint(&self) -> u64 {
        let steps = self.steps.iter();
        steps.fold(self.steps.len() as u64, |hash, step| {
            step.add_to_fingerprint(hash)
        })
    }

    /// Whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(name: &str) -> Step {
        Step {
            resource: ResourceId::new(name),
            kind: Kind::Machine,
            verb: Verb::Await,
            adapter: AdapterId::Machines,
            desired: None,
            reason: String::new(),
            deviation: None,
            after: Vec::new(),
            settled: Vec::new(),
            reversible: Reversibility::ReadOnly,
            expected: Span::ZERO,
            deadline: Span::ZERO,
            change: None,
            tolerance: None,
            until: None,
            budgets: Vec::new(),
            data: None,
        }
    }

    #[test]
    fn plan_fingerprint_covers_steps_needs_and_waits() {
        let steps = ["shop/w/1", "shop/w/2", "shop/w/3"].map(step);
        let changed = |change: fn(&mut Step)| {
            let mut steps = steps.to_vec();
            change(&mut steps[2]);
            let plan = Plan {
                steps,
                ..Plan::default()
            };
            plan.fingerprint()
        };
        let variants: [fn(&mut Step); 13] = [
            |_| {},
            |step| step.resource = ResourceId::new("shop/w/4"),
            |step| step.verb = Verb::Delete,
            |step| step.after = vec![0],
            |step| step.after = vec![1],
            |step| step.settled = vec![0],
            |step| step.settled = vec![0, 1],
            |step| (step.after, step.settled) = (vec![0], vec![1]),
            |step| step.until = Some(WaitCondition::Running),
            |step| step.until = Some(WaitCondition::Absent),
            |step| step.until = Some(WaitCondition::MeshChanged),
            |step| step.until = Some(WaitCondition::Elapsed(Span::from_secs(1))),
            |step| step.until = Some(WaitCondition::Elapsed(Span::from_secs(2))),
        ];
        let prints = variants.map(changed);
        for (at, print) in prints.iter().enumerate() {
            assert!(!prints[..at].contains(print), "variant {at}");
            assert_eq!(*print, changed(variants[at]), "variant {at}, again");
        }
        // Reasons are for people, and do not count.
        assert_eq!(changed(|step| step.reason = "why".to_owned()), prints[0]);
    }
}
