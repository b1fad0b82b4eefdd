//! Turns an observation into a plan, and starts its execution.
//!
//! This module makes the plan, asks `safeguards` whether it may start, and runs the plan check. It depends neither on
//! how the observation was made nor on how steps are executed.

use super::candidate::PlanCandidate;
use super::unreachable_providers::block_unreachable_providers;
use super::{Engine, EnginePhase, Mode, Removals, ScalingStatus, quorum_policy};
use crate::exec::{Executor, ExecutorInput, ExecutorSetup, QuorumRules, RunLimits};
use crate::journal::JournalEntry;
use crate::plan::{Plan, destroy, plan};
use crate::seam::{Effect, EngineExit, Notice};
use quorate_manifest::time::Time;
use quorate_model::etcd_version::etcd_version;
use quorate_model::fixed_settings::changed_observed_settings;
use quorate_model::graph::Desired;
use quorate_model::mesh::MachineAddresses;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::{MeshFull, TopologyInputs, static_hosts};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Engine {
    /// Plans on a clone of the engine, so that neither the journal nor the pool sizes change.
    pub(super) fn plan_dry_run(
        &self,
        now: Time,
        mode: Mode,
        observed: &mut Observation,
    ) -> Result<(PlanCandidate, Removals), MeshFull> {
        let mut engine = self.clone();
        engine.task.mode = mode;
        let candidate = engine.make_plan(now, observed, &mut Vec::new())?;
        let removals = engine.removals(&candidate, observed);
        Ok((candidate, removals))
    }

    /// Makes a plan for a complete observation, checks it, and starts executing it.
    pub(super) fn decide(&mut self, now: Time, mut observed: Observation, out: &mut Vec<Effect>) {
        if self.lists_may_lag(&observed) {
            self.list_checked_again = true;
            return self.rest(now + self.task.limits.longest_settle(), out);
        }
        if self.task.mode == Mode::Observe {
            self.observation = Some(observed);
            return self.finish(EngineExit::Converged, out);
        }
        if !self.may_plan(now, &observed, out) {
            self.observation = Some(observed);
            return;
        }
        let candidate = match self.make_plan(now, &mut observed, out) {
            Ok(candidate) => candidate,
            Err(mesh_full) => {
                return self.fail_round("resolve the mesh", &mesh_full.to_string(), now, out);
            }
        };
        let plan = &candidate.plan;
        let blocked = plan
            .blocked
            .iter()
            .map(|blocked| format!("{}: {}", blocked.resource, blocked.reason));
        out.push(Effect::Notify(Notice::Planned {
            steps: plan.steps.len() as u32,
            blocked: blocked.collect(),
        }));
        if plan.is_empty() {
            self.observation = Some(observed);
            return self.handle_empty_plan(now, &candidate.plan, out);
        }
        let problems: Vec<_> = candidate.problems(&observed);
        let addresses = self.machine_addresses(&observed);
        self.count_surge_nodes(plan, &observed);
        self.observation = Some(observed);
        if !problems.is_empty() {
            let texts: Vec<_> = problems.iter().map(ToString::to_string).collect();
            let text = texts.join("; ");
            out.push(Effect::Notify(Notice::Refused { problems: texts }));
            return self.fail_round("check the plan", &text, now, out);
        }
        self.start_execution(now, candidate, addresses, out);
    }

    /// Whether to observe once more before trusting the providers' lists. `Apply` and `Keep` do not need this, because
    /// they observe again after each plan anyway.
    fn lists_may_lag(&self, observed: &Observation) -> bool {
        let is_missing = match self.task.mode {
            Mode::Destroy => self.has_unlisted_resources(observed),
            Mode::Observe => self.mismatches.iter().any(|it| !it.is_other_state()),
            Mode::Apply | Mode::Keep { .. } => false,
        };
        is_missing && !self.list_checked_again
    }

    /// Whether a resource that Quorate created is not listed: it is either gone, or so new that the provider does not
    /// show it yet.
    fn has_unlisted_resources(&self, observed: &Observation) -> bool {
        let listed: BTreeSet<_> = observed
            .listed()
            .map(|(_, resource)| &resource.id)
            .collect();
        let all_responded = observed.providers.values().all(Result::is_ok);
        // Providers do not list what is installed on machines.
        let mut created = self.journal.created.iter().filter(|id| id.at_provider());
        all_responded && created.any(|id| !listed.contains(id))
    }

    /// Adds what only the journal knows to the observation, and makes a plan.
    fn make_plan(
        &mut self,
        now: Time,
        observed: &mut Observation,
        out: &mut Vec<Effect>,
    ) -> Result<PlanCandidate, MeshFull> {
        self.confirm_creations(observed, out);
        if self.task.mode == Mode::Destroy {
            self.expected.clear();
            return Ok(PlanCandidate {
                desired: None,
                plan: destroy(observed, &self.static_machines()),
                quorum: self.task.limits.guard,
                refused: Vec::new(),
                scaling: ScalingStatus::default(),
            });
        }
        let refused = changed_observed_settings(observed, &self.task.manifest);
        if !refused.is_empty() {
            return self.refuse(refused, observed);
        }
        self.confirm_tag_updates(observed, out);
        self.confirm_preparations(observed, out);
        self.confirm_init(observed, out);
        self.pin_ca(observed, out);
        let desired = self.autoscale(now, observed, out)?;
        self.update_peers(&desired, observed, false, out);
        observed.history.peers = self.journal.peers.clone();
        let force = self.task.limits.guard.policy.force;
        let mut plan = self.plan(&desired, observed);
        self.tags
            .add_to(&mut plan, (&desired, observed), now, self.task.mode);
        Ok(PlanCandidate {
            plan,
            quorum: QuorumRules {
                version: etcd_version(&self.task.manifest),
                policy: quorum_policy(&desired, observed, force),
            },
            desired: Some(desired),
            refused,
            scaling: self.scaling.status().clone(),
        })
    }

    /// Runs the autoscaler on the observed pods, and returns the resulting desired state.
    fn autoscale(
        &mut self,
        now: Time,
        observed: &Observation,
        out: &mut Vec<Effect>,
    ) -> Result<Desired, MeshFull> {
        let cancellations = self.scaling.observe(now, observed, &self.task.manifest);
        out.extend(cancellations.into_iter().map(Effect::Notify));
        let desired = self.desired(observed, out)?;
        let notices = self.scaling.adjust(now, observed, &desired);
        if notices.is_empty() {
            return Ok(desired);
        }
        out.extend(notices.into_iter().map(Effect::Notify));
        self.desired(observed, out).or_else(|mesh_full| {
            // The mesh is full. Cancel the new nodes, so that repairs can continue.
            for machine in self.scaling.ordered() {
                if desired.topology.node(&machine).is_none() {
                    let notice = self
                        .scaling
                        .cancel_order(now, machine, &mesh_full.to_string());
                    out.extend(notice.map(Effect::Notify));
                }
            }
            self.desired(observed, out)
        })
    }

    /// Returns the plan for an observation. If the last plan was empty and nothing has changed since, it is reused.
    fn plan(&mut self, desired: &Desired, observed: &Observation) -> Plan {
        if let Some((previous, plan)) = &self.idle_plan
            && previous.is_same(desired)
            && self.observation.as_ref() == Some(observed)
        {
            return plan.clone();
        }
        let mut plan = plan(desired, observed);
        block_unreachable_providers(&mut plan, observed);
        self.idle_plan = plan.is_empty().then(|| (desired.clone(), plan.clone()));
        plan
    }

    /// Static hosts on which Quorate may have installed something.
    pub(super) fn static_machines(&self) -> BTreeSet<ResourceId> {
        let declared = static_hosts(&self.task.manifest).map(|(id, _, _)| id);
        let prepared = self
            .journal
            .prepared
            .difference(&self.journal.created)
            .cloned();
        declared.chain(prepared).collect()
    }

    /// Resolves the manifest for the machines that exist, and records new mesh addresses.
    pub(super) fn desired(
        &mut self,
        observed: &Observation,
        out: &mut Vec<Effect>,
    ) -> Result<Desired, MeshFull> {
        let inputs = self.topology_inputs(observed);
        let desired = self
            .resolved
            .desired(&self.task.manifest, inputs, observed)?;
        for (machine, address) in desired.topology.allocated.clone() {
            self.record(JournalEntry::Allocated { machine, address }, out);
        }
        let at_providers = desired
            .resources()
            .filter(|resource| resource.spec.kind().at_provider());
        self.expected = at_providers.map(|resource| resource.id.clone()).collect();
        Ok(desired)
    }

    /// The inputs from the journal and from earlier scaling decisions that determine the desired nodes.
    fn topology_inputs(&self, observed: &Observation) -> TopologyInputs {
        TopologyInputs {
            addresses: self.journal.addresses.clone(),
            sizes: self.scaling.sizes(),
            // `ResolvedCluster::desired` fills in the next three fields from the observation.
            gone: BTreeSet::new(),
            surge: BTreeMap::new(),
            networks: BTreeMap::new(),
            retired: self.scaling.retired(),
            existing: &self.journal.prepared | &self.scaling.ordered(),
            unfiltered: self.unfiltered_machines(observed),
        }
    }

    fn start_execution(
        &mut self,
        now: Time,
        candidate: PlanCandidate,
        addresses: BTreeMap<ResourceId, MachineAddresses>,
        out: &mut Vec<Effect>,
    ) {
        let limits = RunLimits {
            guard: candidate.quorum,
            ..self.task.limits.clone()
        };
        let denied = self
            .denials
            .plan_started(now, &candidate.plan, self.task.mode);
        let mut executor = Executor::new(ExecutorSetup {
            plan: Arc::new(candidate.plan),
            limits,
            addresses,
            seed: self.task.seed,
            run: self.journal.runs + 1,
            first_call: self.next_call,
        });
        if matches!(self.task.mode, Mode::Keep { .. }) {
            executor.yield_to_repairs();
        }
        executor.fail_without_call(denied);
        executor.set_optional_machines(self.scaling.ordered());
        self.phase = EnginePhase::Changing(Box::new(executor));
        self.handle_input(now, ExecutorInput::Start, out);
    }
}
