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

/// The steps that bring a world to its desired state. Executing a plan requires no further decisions.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Plan {
    /// The steps, in topological order.
    pub steps: Vec<Step>,
    /// Resources that differ from the desired state but whose changes are blocked, with the reason.
    #[serde(rename = "held")]
    pub blocked: Vec<BlockedResource>,
    /// Firewalls that were made stricter at their provider and are left that way, with the difference.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub closed: Vec<BlockedResource>,
    /// Resources whose changes are postponed, with the reason, such as a closed maintenance window or another machine
    /// that goes first. They do not count as differing from the desired state.
    #[serde(rename = "later", default, skip_serializing_if = "Vec::is_empty")]
    pub postponed: Vec<BlockedResource>,
    /// Add-ons and their objects that were removed from the manifest but are kept in the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<BlockedResource>,
    /// Machines whose local volumes are lost, with the claims and the remedy. No step repairs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_volumes: Vec<BlockedResource>,
    /// The losses and outages that the steps can cause, each with a remedy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// etcd's failure tolerance before the first step; `None` without a cluster.
    #[serde(rename = "slack")]
    pub tolerance: Option<FailureTolerance>,
    /// The failure tolerance of the data before the first step; `None` without replicated volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_tolerance: Option<DataTolerance>,
    /// The manifest's exceptions to the data guard.
    #[serde(
        rename = "consent",
        default,
        skip_serializing_if = "VolumeConsent::is_empty"
    )]
    pub permissions: VolumeConsent,
    /// The details of the steps that move local volumes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volume_moves: Vec<PlannedMove>,
}

/// The move of a group of local volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedMove {
    /// The resource id of the step that performs the move.
    pub step: ResourceId,
    /// The volumes.
    pub group: VolumeGroupView,
    /// The machines that may receive the volumes.
    pub candidates: Vec<ResourceId>,
    /// The machine that will probably receive the volumes.
    pub expected_target: Option<ResourceId>,
}

impl Plan {
    /// Returns the volume move that the step with this resource id performs, if any.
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

/// A resource that differs from the desired state and is deliberately left unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockedResource {
    /// The resource.
    pub resource: ResourceId,
    /// The reason.
    pub reason: String,
    /// The reason in structured form. It is not serialized.
    #[serde(skip)]
    pub cause: BlockCause,
}

impl BlockedResource {
    /// Creates an entry whose cause is [`BlockCause::Other`].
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
    /// The resource that the step changes or reads.
    pub resource: ResourceId,
    /// The kind of that resource.
    pub kind: Kind,
    /// The operation.
    pub verb: Verb,
    /// The adapter that executes the step.
    #[serde(rename = "lane")]
    pub adapter: AdapterId,
    /// The desired resource, where the verb needs it.
    pub desired: Option<Arc<Resource>>,
    /// The reason in a few words, such as `absent` or `not in the manifest`.
    pub reason: String,
    /// The reason in structured form, if the resource is absent or differs. It is not serialized.
    #[serde(skip)]
    pub deviation: Option<Deviation>,
    /// Indices of the steps that must succeed first, in order. Each is below the step's own index.
    pub after: Vec<u32>,
    /// Indices of the steps that must finish first, whether they succeed or fail. With this kind of dependency, a lost
    /// machine can delay later steps but never blocks them.
    pub settled: Vec<u32>,
    /// Whether the step can be undone.
    pub reversible: Reversibility,
    /// The step's typical duration.
    pub expected: Span,
    /// The total time that the step may take, including retries.
    pub deadline: Span,
    /// The etcd membership change that the step makes, if any. The quorum guard must allow it first.
    pub change: Option<MemberChange>,
    /// etcd's failure tolerance after the step, if it changes the membership.
    #[serde(rename = "slack")]
    pub tolerance: Option<FailureTolerance>,
    /// The awaited condition, if the step is a [`Verb::Await`], waits for the storage system, or creates mesh links.
    pub until: Option<WaitCondition>,
    /// For a drain, the disruption budgets that would currently block it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub budgets: Vec<BlockingBudget>,
    /// The step's effect on the volume replicas on its machine, if any. The data guard must allow it first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<Box<DataEffect>>,
}

/// The effect of a step on the volume replicas on its machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataEffect {
    /// The disruption that the data guard must allow.
    pub disruption: Disruption,
    /// The failure tolerance of the data after the step, if its machine has volume replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tolerance: Option<DataTolerance>,
    /// The claims that lose their data, as the manifest allows. Set only for the step that deletes or resets the
    /// machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost: Vec<String>,
    /// The claims that are temporarily not writable, as the manifest allows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub interrupted: Vec<String>,
}

impl Step {
    /// Returns the step's title, such as `create shop/htz-cp/1`.
    #[must_use]
    pub fn title(&self) -> String {
        [self.verb.name(), self.resource.as_str()].join(" ")
    }

    /// Records a deviation as the reason for this step.
    pub(super) fn set_deviation(&mut self, deviation: Deviation) {
        self.reason = deviation.to_string();
        self.deviation = Some(deviation);
    }

    /// Whether the step deletes a machine or resets an existing host.
    #[must_use]
    pub fn removes_machine(&self) -> bool {
        self.verb == Verb::Delete && matches!(self.kind, Kind::Machine | Kind::Host)
    }

    /// Whether the step moves a group of local volumes off its machine.
    #[must_use]
    pub fn moves_volumes(&self) -> bool {
        self.verb == Verb::Evacuate && self.resource.moved_volume().is_some()
    }

    /// Whether the step uncordons a drained node, as an upgrade or a reboot does.
    #[must_use]
    pub fn ends_drain(&self) -> bool {
        let upgrades =
            matches!(self.kind, Kind::Worker | Kind::ControlPlane) && self.desired.is_some();
        self.verb == Verb::Update && (upgrades || self.resource.is_system())
    }

    /// Returns the add-on that the step applies, if any.
    pub(crate) fn addon(&self) -> Option<&AddonSpec> {
        match &self.desired.as_ref()?.spec {
            ResourceSpec::Addon(addon) => Some(addon),
            _ => None,
        }
    }

    /// Mixes everything that affects the step's execution into `hash`.
    fn add_to_fingerprint(&self, hash: u64) -> u64 {
        let desired = self.desired.as_ref();
        let spec = desired.map_or(0, |desired| desired.spec.fingerprint());
        let identity = mix(self.resource.stable_hash() ^ (self.verb as u64)) ^ spec;
        // Each list's length is hashed too, so that moving a step to the other list changes the hash.
        let mix_dependencies = |hash: u64, list: &[u32]| {
            let length = mix(hash ^ list.len() as u64);
            list.iter()
                .fold(length, |hash, step| mix(hash ^ u64::from(*step)))
        };
        let hash = mix_dependencies(
            mix_dependencies(mix(hash ^ identity), &self.after),
            &self.settled,
        );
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
    /// The step changes nothing.
    ReadOnly,
    /// Another plan can undo the step without loss.
    Reversible,
    /// Undoing the step takes a while, but loses nothing.
    Costly,
    /// Whatever the step removes is lost permanently.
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

/// The condition that a step waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WaitCondition {
    /// The machine is running and has its public address, or its private address if it is a private node.
    Running,
    /// The resource no longer exists.
    Absent,
    /// This time has passed since the step started. No call is made.
    Elapsed(Span),
    /// Another step has changed the mesh. This is used for mesh links that are correct until then, so the step makes no
    /// call unless the mesh changes.
    #[serde(rename = "outdated")]
    MeshChanged,
    /// All volume replicas have moved off the machine. The step reads the cluster.
    Evacuated,
    /// The replicated storage can provision a volume. The step reads the cluster.
    StorageUsable,
    /// The machine is powered off or deleted. Otherwise the step fails immediately.
    Off,
    /// The databases that removed a replica from the machine are fully replicated again. The step reads the cluster.
    Replicated,
}

impl WaitCondition {
    /// Returns the data movement that is complete once this condition is met, if any.
    #[must_use]
    pub fn completed_disruption(self) -> Option<Disruption> {
        match self {
            Self::Evacuated => Some(Disruption::Evacuate),
            Self::Replicated => Some(Disruption::Retire),
            _ => None,
        }
    }

    /// Returns a hash of the condition. It is never 0, which stands for a step that waits for nothing.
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
    /// Returns a hash that is equal for plans with the same steps, order, dependencies and wait conditions.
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
    use crate::tests::{id, step};

    #[test]
    fn plan_fingerprint_covers_steps_dependencies_and_waits() {
        let wait = |name| step(id(name), Verb::Await, AdapterId::Machines, &[]);
        let steps = ["w/1", "w/2", "w/3"].map(wait);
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
        let fingerprints = variants.map(changed);
        for (at, fingerprint) in fingerprints.iter().enumerate() {
            assert!(!fingerprints[..at].contains(fingerprint), "variant {at}");
            assert_eq!(*fingerprint, changed(variants[at]), "variant {at}, again");
        }
        // Reasons are only for display, and do not affect the fingerprint.
        assert_eq!(
            changed(|step| step.reason = "why".to_owned()),
            fingerprints[0]
        );
    }
}
