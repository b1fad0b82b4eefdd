//! The simulated clouds: they respond to calls to providers' APIs and to machines.
//!
//! A state machine like the engine: calls and events come in, and responses and changes go out through [`CloudEnv`]. A
//! request travels, is executed at one instant, and its response travels back; each of these three stages can fail.
//! This module does not depend on etcd, Kubernetes or the network model: it tells the world which machines are up and
//! what is installed on them, and the world does the rest.
//!
//! The driver enforces the deadlines of calls. A response that would arrive at its deadline or later is dropped here.

mod api;
mod creation;
mod env;
mod faults;
mod limit;
mod machine;
mod profile;
mod resources;
mod ssh;
#[cfg(test)]
mod tests;
mod truth;

pub use env::{CloudEffect, CloudEnv, CloudEvent, CloudNote, SshFault};
pub use faults::{ApiOutage, CloudFault, CloudFaultId, FaultScope};
pub use limit::{CountedRequests, RequestBucket, RequestLimit};
pub use machine::MachineFact;
pub use profile::{Idempotency, LognormalTime, ProviderProfile, profile, uses_containers};
pub use resources::MachinePower;
pub use truth::{CallerResult, OwnedResource};

use faults::CloudFaults;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError, Call, CallId, CallResult, ErrorClass, Verb};
use quorate_model::random::{Seed, SeededRng, hash_name, mix};
use quorate_model::resource::{Kind, ResourceId};
use resources::SimResources;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An account at a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimAccount {
    /// The provider instance's name.
    pub name: String,
    /// The kind of provider.
    pub kind: ProviderKind,
    /// The maximum number of machines, or `None` for no limit.
    pub quota: Option<u32>,
    /// Whether the account's machines are containers on one host, which boot faster.
    pub containers: bool,
}

#[derive(Debug, Clone)]
struct AccountState {
    account: SimAccount,
    profile: &'static ProviderProfile,
    buckets: Vec<RequestBucket>,
    /// The token bucket of the extra request limit that a [`CloudFault::Rate`] fault adds.
    fault_bucket: Option<RequestBucket>,
    /// Requests are refused until this time, because a limit was exceeded.
    refused_until: Time,
    /// The number of machines in any state, which is what a quota counts.
    machines: u32,
}

impl AccountState {
    fn new(account: SimAccount) -> Self {
        let profile = profile(account.kind, account.containers);
        Self {
            account,
            profile,
            buckets: profile
                .limits
                .iter()
                .copied()
                .map(RequestBucket::new)
                .collect(),
            fault_bucket: None,
            refused_until: Time::ZERO,
            machines: 0,
        }
    }
}

/// A request in flight.
#[derive(Debug, Clone)]
struct CloudRequest {
    /// The call to respond to, or `None` after the orchestrator died.
    caller: Option<CallId>,
    call: Arc<Call>,
    deadline: Time,
    rng: SeededRng,
    /// Half a round trip.
    one_way: Span,
    /// The response, once it is known.
    outcome: Option<CallResult>,
    /// Whether the request never arrived. The caller detects that locally, so the error response cannot be lost.
    failed_locally: bool,
    /// Whether a fault will drop the response.
    loses_response: bool,
    /// The machine that executes the request: its index in `SimResources::all`, and its boot count.
    machine: Option<(usize, u32)>,
}

/// All simulated providers with their machines.
#[derive(Debug, Clone)]
pub struct SimCloud {
    seed: Seed,
    accounts: Vec<AccountState>,
    resources: SimResources,
    faults: CloudFaults,
    requests: BTreeMap<u64, Box<CloudRequest>>,
    request_count: u64,
    /// The number of requests by adapter, resource and verb, so that each request gets its own random stream.
    requests_by_target: BTreeMap<(u64, u64, Verb), u64>,
    request_results: BTreeMap<(AdapterId, Verb, CallerResult), u64>,
}

/// The adapters' timeout for opening a TCP connection.
pub const CONNECT_TIMEOUT: Span = Span::from_secs(10);

impl SimCloud {
    /// Clouds in which nothing exists yet.
    #[must_use]
    pub fn new(seed: Seed, accounts: impl IntoIterator<Item = SimAccount>) -> Self {
        Self {
            seed,
            accounts: accounts.into_iter().map(AccountState::new).collect(),
            resources: SimResources::default(),
            faults: CloudFaults::default(),
            requests: BTreeMap::new(),
            request_count: 0,
            requests_by_target: BTreeMap::new(),
            request_results: BTreeMap::new(),
        }
    }

    /// Opens an account, unless one with this name exists.
    pub fn open_account(&mut self, account: SimAccount) {
        if self
            .accounts
            .iter()
            .all(|state| state.account.name != account.name)
        {
            self.accounts.push(AccountState::new(account));
        }
    }

    /// Accepts a call to a provider or to a machine. [`CloudEnv::respond`] gets the response before the deadline or
    /// never; in the latter case the driver responds with [`ErrorClass::Unknown`].
    ///
    /// # Panics
    /// If the call is for the cluster's adapter, or for an unknown provider.
    pub fn call(&mut self, env: &mut dyn CloudEnv, id: CallId, call: Arc<Call>, deadline: Time) {
        assert!(deadline >= env.now(), "the deadline of {id:?} is over");
        let (adapter, target) = (adapter_key(&call.adapter), call.target.stable_hash());
        let nth = self
            .requests_by_target
            .entry((adapter, target, call.verb))
            .or_insert(0);
        *nth += 1;
        let stream_key = mix(mix(adapter ^ target) ^ ((call.verb as u64) << 48) ^ *nth);
        let request_id = self.request_count;
        self.request_count += 1;
        let request = CloudRequest {
            caller: Some(id),
            call: Arc::clone(&call),
            deadline,
            rng: self.seed.stream_of(stream_key, "call"),
            one_way: Span::from_ms(1),
            outcome: None,
            failed_locally: false,
            loses_response: false,
            machine: None,
        };
        self.requests.insert(request_id, Box::new(request));
        match &call.adapter {
            AdapterId::Provider(name) => self.send(env, request_id, name),
            AdapterId::Machines if (call.verb, call.kind) == (Verb::Read, Kind::LoadBalancer) => {
                self.check_health(env, request_id);
            }
            AdapterId::Machines => self.connect(env, request_id),
            AdapterId::Cluster => panic!("{} {} is not for the clouds", call.verb, call.target),
        }
    }

    /// Handles a timer set by [`CloudEnv::after`].
    pub fn handle(&mut self, env: &mut dyn CloudEnv, event: CloudEvent) {
        match event {
            CloudEvent::Arrive(request_id) => {
                let call = Arc::clone(&self.requests[&request_id].call);
                match &call.adapter {
                    AdapterId::Provider(name) => self.arrive(env, request_id, name),
                    AdapterId::Machines => self.start_work(env, request_id),
                    AdapterId::Cluster => unreachable!("refused by Cloud::call"),
                }
            }
            CloudEvent::WorkDone(request_id) => self.end_work(env, request_id),
            CloudEvent::Reply(request_id) => self.deliver(env, request_id),
            CloudEvent::Built(serial) => self.on_built(env, serial as usize),
            CloudEvent::Booted(serial, boot) => self.on_booted(env, serial as usize, boot),
            CloudEvent::Deleted(serial) => self.on_deleted(env, serial as usize),
            CloudEvent::Published(serial, revision) => {
                self.on_published(env, serial as usize, revision);
            }
            CloudEvent::Reclaim(serial) => self.remove_machine(env, serial as usize),
        }
    }

    /// Handles the orchestrator's death: the clouds still execute its requests, but drop the responses.
    pub fn drop_callers(&mut self) {
        for request in self.requests.values_mut() {
            request.caller = None;
        }
    }

    /// Starts a fault.
    ///
    /// # Panics
    /// If there is no such provider.
    pub fn inject_fault(
        &mut self,
        env: &mut dyn CloudEnv,
        scope: FaultScope,
        fault: CloudFault,
    ) -> CloudFaultId {
        self.account_index(&scope.provider);
        env.note(CloudNote::Fault {
            scope: scope.clone(),
            fault,
            is_active: true,
        });
        self.faults.start(scope, fault)
    }

    /// Ends a fault. Returns false if it had already ended.
    pub fn end_fault(&mut self, env: &mut dyn CloudEnv, id: CloudFaultId) -> bool {
        let Some((scope, fault)) = self.faults.end(id) else {
            return false;
        };
        env.note(CloudNote::Fault {
            scope: scope.clone(),
            fault,
            is_active: false,
        });
        true
    }

    /// The number of requests or machines that a fault has affected so far.
    #[must_use]
    pub fn fault_hits(&self, id: CloudFaultId) -> u64 {
        self.faults.hits(id)
    }

    fn account_index(&self, name: &str) -> usize {
        let found = self.accounts.iter().position(|o| o.account.name == name);
        found.unwrap_or_else(|| panic!("no provider is called {name}"))
    }

    /// The random stream for one resource. `nth` distinguishes successive resources with the same id.
    fn rng(&self, account: usize, id: &ResourceId, nth: u64, purpose: &str) -> SeededRng {
        let provider = hash_name(&self.accounts[account].account.name);
        self.seed
            .stream_of(mix(mix(provider ^ id.stable_hash()) ^ nth), purpose)
    }

    /// Sends the response to a request, which arrives after `delay`.
    fn reply(&mut self, env: &mut dyn CloudEnv, request_id: u64, delay: Span, outcome: CallResult) {
        let request = self.requests.get_mut(&request_id).expect("it is under way");
        assert!(request.outcome.is_none(), "one answer for each request");
        request.outcome = Some(outcome);
        env.after(delay.max(Span::from_ms(1)), CloudEvent::Reply(request_id));
    }

    /// Fails a request that was never received. The caller detects this after `delay`.
    fn fail(&mut self, env: &mut dyn CloudEnv, request_id: u64, delay: Span, detail: &str) {
        let request = self.requests.get_mut(&request_id).expect("it is under way");
        request.failed_locally = true;
        let error = ApiError::new(ErrorClass::Retryable, detail);
        self.reply(env, request_id, delay, Err(error));
    }

    /// Drops a request without a response to the caller.
    fn lose(&mut self, env: &mut dyn CloudEnv, request_id: u64, was_executed: bool) {
        let request = self.requests.remove(&request_id).expect("it is under way");
        self.count(&request.call, CallerResult::NoResponse);
        let call = request.call;
        env.note(CloudNote::Lost { call, was_executed });
    }

    fn deliver(&mut self, env: &mut dyn CloudEnv, request_id: u64) {
        let request = &self.requests[&request_id];
        let (call, failed_locally) = (Arc::clone(&request.call), request.failed_locally);
        let is_late = env.now() >= request.deadline;
        let was_executed = matches!(request.outcome, Some(Ok(_)));
        let is_lost =
            is_late || request.loses_response || (!failed_locally && self.is_cut_off(&call));
        let recipient = self.requests[&request_id].caller.filter(|_| !is_lost);
        let Some(caller) = recipient else {
            return self.lose(env, request_id, was_executed);
        };
        let request = self.requests.remove(&request_id).expect("it is under way");
        let outcome = request.outcome.expect("an answer travels");
        let result = match &outcome {
            Ok(_) => CallerResult::Succeeded,
            Err(error) => CallerResult::Failed(error.class),
        };
        self.count(&request.call, result);
        env.respond(caller, outcome);
    }

    fn count(&mut self, call: &Call, result: CallerResult) {
        let key = (call.adapter.clone(), call.verb, result);
        *self.request_results.entry(key).or_insert(0) += 1;
    }
}

/// A stable number for an adapter, which is part of the key of a request's random stream.
fn adapter_key(adapter: &AdapterId) -> u64 {
    match adapter {
        AdapterId::Provider(name) => hash_name(name),
        AdapterId::Machines => 1,
        AdapterId::Cluster => 2,
    }
}
