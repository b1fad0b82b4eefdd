//! What a manifest removes permanently: machines with their disks, etcd members, and DNS names, whose absence resolvers
//! cache.
//!
//! A repair is not a removal, because the machine stays desired. Nor are the nodes that the engine releases by itself:
//! idle nodes of autoscaled pools, and surge nodes. `safeguards` decides when removals may start.

use super::Engine;
use super::candidate::PlanCandidate;
use super::surge::surge;
use crate::journal::Protection;
use crate::plan::Plan;
use quorate_model::call::{MachineState, ProviderResource, Verb};
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::random::mix;
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::topology::TopologyInputs;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of resources that one sentence names.
const MAX_LISTED_NAMES: usize = 8;

/// The removals of a plan, and of the plans that will follow it for the same manifest.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Removals {
    /// The removals that were allowed earlier.
    pub allowed: BTreeSet<ResourceId>,
    /// The removals that have not been allowed yet.
    pub new: BTreeSet<ResourceId>,
    /// The new removals that need a user's confirmation.
    pub protected: BTreeSet<ResourceId>,
    /// The confirmation code. It differs for each plan, cluster and machine, even for a later machine with the same
    /// name, so a code that is left in a manifest confirms nothing else.
    pub code: u64,
    /// Whether the task or the manifest confirms the removals with this code.
    pub is_confirmed: bool,
}

impl Removals {
    /// Returns a sentence that names the protected removals, if a user has yet to confirm them.
    #[must_use]
    pub fn unconfirmed(&self) -> Option<String> {
        (!self.protected.is_empty() && !self.is_confirmed).then(|| {
            let named = list_resources(&self.protected);
            format!("the plan removes {named}, which `protect` covers")
        })
    }

    /// What the user of `quorate run` can do about unconfirmed removals.
    #[must_use]
    pub fn fix_in_manifest(&self) -> String {
        let code = self.code;
        format!("revert the change, or confirm it with `confirm: \"{code:016x}\"` in `spec`")
    }
}

/// Lists the first few resources, and how many more there are.
pub(super) fn list_resources(resources: &BTreeSet<ResourceId>) -> String {
    let names = resources
        .iter()
        .take(MAX_LISTED_NAMES)
        .map(ResourceId::as_str);
    let names = names.collect::<Vec<_>>().join(", ");
    match resources.len().saturating_sub(MAX_LISTED_NAMES) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

impl Engine {
    /// The removals of a plan that this engine has just made.
    pub(super) fn removals(&self, candidate: &PlanCandidate, observed: &Observation) -> Removals {
        let (plan, desired) = (&candidate.plan, candidate.desired.as_ref());
        let removed = match desired {
            _ if !candidate.refused.is_empty() => BTreeSet::new(),
            Some(desired) => self.resources_to_remove(desired, plan, observed),
            None => {
                let removing = plan.steps.iter().filter(|step| step.removes_machine());
                removing.map(|step| step.resource.machine()).collect()
            }
        };
        let all_responded = observed.unreachable_providers().next().is_none();
        let mut allowed = self.journal.allowed_removals.clone();
        allowed.retain(|id| {
            let is_desired = desired.is_some_and(|desired| desired.get(id).is_some());
            !is_desired && (removed.contains(id) || !all_responded)
        });
        let new = &removed - &allowed;
        let protection = self.protection();
        let protected = new.iter().filter(|id| protection.covers(id));
        let keys = new.iter().map(|id| self.journal.key(id, Verb::Delete));
        let code = keys.fold(plan.fingerprint(), |code, key| mix(code ^ key.0));
        let in_manifest = self.task.manifest.spec.confirm.as_deref();
        let in_manifest = in_manifest.and_then(|text| u64::from_str_radix(text, 16).ok());
        let in_task = self.task.safeguards.as_ref().and_then(|it| it.confirmed);
        Removals {
            protected: protected.cloned().collect(),
            is_confirmed: [in_manifest, in_task].contains(&Some(code)),
            allowed,
            new,
            code,
        }
    }

    /// The combined protection of the journal and the manifest.
    pub(super) fn protection(&self) -> Protection {
        let has_machines = |pool: &str| self.journal.prepared.iter().any(|id| id.pool() == pool);
        let recorded = &self.journal.protection;
        recorded.after(&self.task.manifest, has_machines)
    }

    /// Machines and DNS records that exist but are not desired, even if this plan still blocks their removal, and the
    /// etcd members that the plan removes permanently.
    fn resources_to_remove(
        &self,
        desired: &Desired,
        plan: &Plan,
        observed: &Observation,
    ) -> BTreeSet<ResourceId> {
        let retired = self.scaling.retired();
        let listed = observed.listed().map(|(_, listed)| listed);
        let listed = listed.filter(|it| {
            it.kind == Kind::RecordSet || (it.kind == Kind::Machine && !self.is_dead(it))
        });
        let hosts = self.journal.prepared.difference(&self.journal.created);
        let unlisted = self.unlisted_surplus(observed);
        let existing = listed.map(|it| &it.id).chain(hosts).chain(unlisted);
        let undesired = existing.filter(|id| desired.get(id).is_none() && !retired.contains(id));
        let mut removed: BTreeSet<_> = undesired.cloned().collect();
        for (pool, surge) in &self.surge_counts {
            if removed.iter().filter(|id| id.pool() == pool).count() <= *surge as usize {
                removed.retain(|id| id.pool() != pool);
            }
        }
        for step in &plan.steps {
            let machine = step.resource.machine();
            if step.verb == Verb::RemoveMember
                && desired.get(&step.resource).is_none()
                && !observed.is_off(&machine)
            {
                let stays = desired.get(&machine).is_some();
                removed.insert(if stays {
                    step.resource.clone()
                } else {
                    machine
                });
            }
        }
        removed
    }

    /// Whether a machine will never run again: it has failed, or it is a spot instance that was reclaimed.
    fn is_dead(&self, machine: &ProviderResource) -> bool {
        let mut pools = self.task.manifest.spec.node_pools.iter();
        let is_spot = pools.any(|pool| pool.spot && pool.name == machine.id.pool());
        machine.state == MachineState::Error || (machine.state == MachineState::Stopped && is_spot)
    }

    /// The machines of pools that exceed the manifest's size, at providers whose list is unavailable. These count as
    /// removals too. Otherwise a manifest that omits a pool would need no notice period during an outage, and standbys
    /// would treat it as accepted.
    fn unlisted_surplus(&self, observed: &Observation) -> Vec<&ResourceId> {
        let unreachable: BTreeSet<_> = observed.unreachable_providers().map(|it| it.0).collect();
        if unreachable.is_empty() {
            return Vec::new();
        }
        let (spec, journal) = (&self.task.manifest.spec, &self.journal);
        let mut pools = BTreeMap::<&str, Vec<&ResourceId>>::new();
        for id in journal.peers.values().map(|peer| &peer.machine) {
            if journal.created.contains(id) && !journal.allowed_removals.contains(id) {
                pools.entry(id.pool()).or_default().push(id);
            }
        }
        let surge = spec.kubernetes.as_ref().map(|it| it.upgrade.max_surge);
        pools.retain(|name, machines| {
            let pool = spec.node_pools.iter().find(|pool| pool.name == *name);
            pool.is_none_or(|pool| {
                let limit = pool.node_range().1;
                let limit = limit + u64::from(surge.unwrap_or(0)) * u64::from(limit > 0);
                unreachable.contains(pool.provider.as_str()) && machines.len() as u64 > limit
            })
        });
        pools.into_values().flatten().collect()
    }

    /// Records how many surge nodes a plan adds, so that the same number may be removed again.
    pub(super) fn count_surge_nodes(&mut self, plan: &Plan, observed: &Observation) {
        for (pool, max_surge) in surge(&self.task.manifest, &TopologyInputs::default(), observed) {
            let added = plan.steps.iter().filter(|step| {
                (step.verb, step.kind) == (Verb::Create, Kind::Machine)
                    && step.resource.pool() == pool
                    && !self.journal.prepared.contains(&step.resource)
            });
            let added = max_surge.min(added.count() as u32);
            let count = self.surge_counts.entry(pool).or_default();
            *count = added.max(*count);
        }
    }
}
