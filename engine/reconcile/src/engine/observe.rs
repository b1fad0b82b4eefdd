//! Makes an observation, as a plan of read-only steps that uses the same executor, limits and errors as other plans.
//!
//! The first half queries the providers for their lists and the cluster for its state. The second half queries each
//! machine for what is installed. An error is part of the observation, and never means that something is absent.

mod private_machines;

use super::renewals::forget_resolved;
use super::scale::scaled_pools;
use super::{Engine, EnginePhase, Mode};
use crate::exec::{Executor, ExecutorInput, ExecutorSetup};
use crate::plan::{Plan, Reversibility, Step};
use crate::seam::{Effect, EngineExit};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, ApiError, ChartPreview, ErrorClass, MachineState, PodsView, ProviderResource, Reply,
    Verb,
};
use quorate_model::jump_nodes::{is_in_private_pool, is_private};
use quorate_model::mesh::MachineAddresses;
use quorate_model::observation::{History, Observation};
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::scheduling::has_evicting_taints;
use quorate_model::topology::static_hosts;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How long an observation waits for one response, including retries.
const RESPONSE_TIMEOUT: Span = Span::from_secs(15);

/// The number of machines whose pods can be listed within `RESPONSE_TIMEOUT`.
const SMALL_CLUSTER: usize = 30;

/// The extra time to list pods, per machine beyond `SMALL_CLUSTER`. A page of 500 pods takes a second or two.
const TIME_FOR_PODS: Span = Span::from_ms(200);

/// An observation in progress.
#[derive(Debug, Clone)]
pub(super) struct ObservationRun {
    pub(super) executor: Executor,
    plan: Arc<Plan>,
    observed: Observation,
    /// Whether this is the second half: the providers and the cluster have responded, and machines are being queried.
    queries_machines: bool,
}

pub(super) fn read_step(verb: Verb, adapter: AdapterId, resource: ResourceId, kind: Kind) -> Step {
    Step {
        resource,
        kind,
        verb,
        adapter,
        desired: None,
        reason: "observe the current state".to_owned(),
        deviation: None,
        after: Vec::new(),
        settled: Vec::new(),
        reversible: Reversibility::ReadOnly,
        expected: Span::from_secs(1),
        deadline: RESPONSE_TIMEOUT,
        change: None,
        tolerance: None,
        until: None,
        budgets: Vec::new(),
        data: None,
    }
}

impl Engine {
    /// Starts an observation by querying all providers, and the cluster if there may be one.
    pub(super) fn observe(&mut self, now: Time, out: &mut Vec<Effect>) {
        let name = &self.task.manifest.metadata.name;
        let may_have_cluster =
            self.journal.first_control_plane.is_some() && self.task.mode != Mode::Destroy;
        let mut steps = Vec::new();
        for provider in &self.task.manifest.spec.providers {
            if provider.kind != ProviderKind::Static {
                let id = ResourceId::new(format!("{name}/provider.{}", provider.name));
                let adapter = AdapterId::Provider(provider.name.as_str().into());
                steps.push(read_step(Verb::List, adapter, id, Kind::Machine));
            }
        }
        if may_have_cluster {
            let manifest = &self.task.manifest;
            let needs_pods =
                scaled_pools(manifest).next().is_some() || has_evicting_taints(manifest);
            let target = if needs_pods { PodsView::TARGET } else { "etcd" };
            let id = ResourceId::new(format!("{name}/{target}"));
            let extra_machines = self.journal.prepared.len().saturating_sub(SMALL_CLUSTER);
            let mut deadline = RESPONSE_TIMEOUT + TIME_FOR_PODS.times(extra_machines as u64);
            // The response includes the dry runs of changed charts. A slow one must not make the cluster unreachable.
            if manifest.spec.addons.iter().any(|it| it.chart.is_some()) {
                deadline += ChartPreview::TIMEOUT;
            }
            steps.push(Step {
                deadline,
                ..read_step(Verb::Read, AdapterId::Cluster, id, Kind::EtcdMember)
            });
        }
        self.start_observation(now, steps, Observation::default(), false, out);
    }

    fn start_observation(
        &mut self,
        now: Time,
        steps: Vec<Step>,
        observed: Observation,
        queries_machines: bool,
        out: &mut Vec<Effect>,
    ) {
        let plan = Arc::new(Plan {
            steps,
            ..Plan::default()
        });
        let executor = Executor::new(ExecutorSetup {
            plan: Arc::clone(&plan),
            limits: self.task.limits.clone(),
            addresses: self.machine_addresses(&observed),
            seed: self.task.seed,
            run: self.journal.runs + 1,
            first_call: self.next_call,
        });
        self.phase = EnginePhase::Observing(Box::new(ObservationRun {
            executor,
            plan,
            observed,
            queries_machines,
        }));
        self.handle_input(now, ExecutorInput::Start, out);
    }

    /// The addresses of all machines: from the providers' lists, or from the manifest for static hosts.
    pub(super) fn machine_addresses(
        &self,
        observed: &Observation,
    ) -> BTreeMap<ResourceId, MachineAddresses> {
        let machines = observed
            .listed()
            .filter(|(_, observed)| observed.kind == Kind::Machine);
        // A public machine that has released its public address must not be mistaken for a private one.
        let keeps_private = |listed: &ProviderResource| {
            listed.address.is_some()
                || is_in_private_pool(&self.task.manifest, &listed.id)
                || self.journal.peers.get(&listed.id).is_some_and(is_private)
        };
        let pair = |observed: &ProviderResource| MachineAddresses {
            public: observed.address,
            private: observed.private.filter(|_| keeps_private(observed)),
        };
        let mut addresses: BTreeMap<_, _> = machines
            .map(|(_, observed)| (observed.id.clone(), pair(observed)))
            .collect();
        // The journal has the addresses of static hosts that are no longer in the manifest.
        for peer in self.journal.peers.values() {
            addresses
                .entry(peer.machine.clone())
                .or_insert(MachineAddresses {
                    public: peer.public,
                    private: peer.private,
                });
        }
        for (id, _, host) in static_hosts(&self.task.manifest) {
            let address = host.address.parse().ok();
            let pair = MachineAddresses {
                public: address,
                private: address,
            };
            addresses.insert(id, pair);
        }
        addresses
    }

    /// Handles the end of one half of the observation: starts the second half, or completes the observation.
    pub(super) fn advance_observation(&mut self, now: Time, out: &mut Vec<Effect>) {
        let EnginePhase::Observing(run) = std::mem::replace(&mut self.phase, EnginePhase::New)
        else {
            panic!("an observation was under way")
        };
        self.next_call = run.executor.next_call();
        if self.cancelled {
            return self.finish(EngineExit::Cancelled, out);
        }
        let probe = |id: ResourceId| read_step(Verb::Probe, AdapterId::Machines, id, Kind::Machine);
        let is_second_half = run.queries_machines;
        let mut observed = self.collect_responses(*run);
        if is_second_half {
            return self.complete_observation(now, observed, out);
        }
        if !self.journal.initialised && matches!(observed.cluster, Some(Err(_))) {
            // `kubeadm init` was started but may have failed. Treat the cluster as absent, so that the plan repeats it.
            observed.cluster = None;
        }
        if self.task.mode == Mode::Destroy {
            // Only static hosts have to be reset, because machines at providers are deleted.
            let steps = self.static_machines().into_iter().map(probe).collect();
            return self.start_observation(now, steps, observed, true, out);
        }
        let mut machines: Vec<ResourceId> = observed
            .usable_machines()
            .filter(|machine| machine.state == MachineState::Running)
            .map(|machine| machine.id.clone())
            .collect();
        machines.extend(static_hosts(&self.task.manifest).map(|(id, _, _)| id));
        // A machine may respond although its provider does not.
        machines.extend(self.journal.prepared.iter().cloned());
        // The address that a stopped machine has released may belong to someone else by now.
        let listed = observed.listed().map(|(_, listed)| listed);
        let stopped = listed.filter(|it| it.state == MachineState::Stopped && it.address.is_none());
        let without_address: BTreeSet<_> = stopped.map(|listed| &listed.id).collect();
        machines.retain(|machine| !without_address.contains(machine));
        machines.sort_unstable();
        machines.dedup();
        let mut steps: Vec<_> = machines.into_iter().map(probe).collect();
        steps.extend(self.life_sign_queries(&observed));
        self.start_observation(now, steps, observed, true, out);
    }

    /// Runs once all responses have arrived. Adds what only the journal knows, and decides what to do.
    fn complete_observation(
        &mut self,
        now: Time,
        mut observed: Observation,
        out: &mut Vec<Effect>,
    ) {
        let prepared = self.journal.prepared.clone();
        self.unreachable.observe(now, &prepared, &observed);
        self.addons.observe(&observed);
        forget_resolved(&mut self.failed_renewals, &prepared, &observed);
        let repair_timeout = self.task.repair_timeout;
        observed.history = History {
            lost: self.unreachable.lost(now, repair_timeout),
            revivals: self.unreachable.revivals(now, repair_timeout),
            refused_starts: self.unreachable.refused_starts(now),
            failed_renewals: self.failed_renewals.clone(),
            failed_addons: self.addons.failed(now, self.task.mode),
            prepared,
            created: self.journal.created.clone(),
            peers: self.journal.peers.clone(),
            first_control_plane: self.journal.first_control_plane.clone(),
            initialised: self.journal.initialised,
        };
        self.find_mismatches(&mut observed);
        self.decide(now, observed, out);
    }

    fn collect_responses(&self, run: ObservationRun) -> Observation {
        let summary = run.executor.finished().expect("it has ended");
        let mut observed = run.observed;
        let mut responses: BTreeMap<u32, Reply> = summary.replies.iter().cloned().collect();
        let failed = summary.failed.iter();
        let failed: BTreeMap<_, _> = failed
            .map(|(title, error)| (title.as_str(), error))
            .collect();
        let mut life_responses = Vec::new();
        for (index, step) in run.plan.steps.iter().enumerate() {
            let response = responses.remove(&(index as u32)).ok_or_else(|| {
                let error = failed.get(step.title().as_str()).copied().cloned();
                error.unwrap_or_else(|| {
                    ApiError::new(ErrorClass::Retryable, "the request was not sent")
                })
            });
            match (&step.adapter, response) {
                (AdapterId::Provider(name), Ok(Reply::List(list))) => {
                    observed.providers.insert(name.to_string(), Ok(list));
                }
                (AdapterId::Provider(name), Err(error)) => {
                    observed.providers.insert(name.to_string(), Err(error));
                }
                (AdapterId::Cluster, Ok(Reply::Cluster(view))) => observed.cluster = Some(Ok(view)),
                (AdapterId::Cluster, Err(error)) => observed.cluster = Some(Err(error)),
                (AdapterId::Machines, response) if step.verb == Verb::Read => {
                    life_responses.push((step, response));
                }
                (AdapterId::Machines, Ok(Reply::Machine(view))) => {
                    observed.machines.insert(step.resource.clone(), Ok(view));
                }
                (AdapterId::Machines, Err(error)) => {
                    observed.machines.insert(step.resource.clone(), Err(error));
                }
                (_, Ok(reply)) => panic!("{} was answered with {reply:?}", step.title()),
            }
        }
        if run.queries_machines {
            observed.life_signs = self.life_signs(&observed, &life_responses);
            private_machines::note_missing_routes(&self.journal.peers, &mut observed);
        }
        observed
    }
}
