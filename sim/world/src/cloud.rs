//! The simulated clouds: they answer calls to providers' APIs and to machines.
//!
//! A state machine like the engine: calls and events come in, answers and changes go out through
//! [`CloudEnv`]. A request travels, is carried out at one instant, and its answer travels back;
//! each of the three can fail. Must not know etcd, Kubernetes or packets: it tells the world which
//! machines are up and what is installed on them, and the world does the rest.
//!
//! The driver keeps the deadlines of calls: an answer that would arrive at its deadline or later is
//! dropped here.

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
pub use profile::{Idempotency, LognormalTime, ProviderProfile, containers, profile};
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
    /// The most machines it may have; `None`: no limit.
    pub quota: Option<u32>,
    /// Its machines are containers on one host, which boot faster.
    pub containers: bool,
}

#[derive(Debug, Clone)]
struct OpenAccount {
    account: SimAccount,
    profile: &'static ProviderProfile,
    buckets: Vec<RequestBucket>,
    /// The bucket of a request limit that a fault imposes.
    imposed_bucket: Option<RequestBucket>,
    /// Requests are refused until then, because a limit was exceeded.
    refused_until: Time,
    /// Machines that exist in any state, as a quota counts them.
    machines: u32,
}

impl OpenAccount {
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
            imposed_bucket: None,
            refused_until: Time::ZERO,
            machines: 0,
        }
    }
}

/// A request under way.
#[derive(Debug, Clone)]
struct CloudRequest {
    /// `None` after the orchestrator died.
    caller: Option<CallId>,
    call: Arc<Call>,
    deadline: Time,
    rng: SeededRng,
    /// Half a round trip.
    one_way: Span,
    /// The answer, once there is one.
    outcome: Option<CallResult>,
    /// The request never arrived: the caller notices that itself, so this answer cannot be lost.
    local: bool,
    /// A fault will lose the answer.
    lost: bool,
    /// The machine that works on it, and the number of its boot.
    machine: Option<(usize, u32)>,
}

/// All simulated providers with their machines.
#[derive(Debug, Clone)]
pub struct SimCloud {
    seed: Seed,
    accounts: Vec<OpenAccount>,
    resources: SimResources,
    faults: CloudFaults,
    requests: BTreeMap<u64, Box<CloudRequest>>,
    requests_made: u64,
    /// Requests so far by adapter, resource and verb: each gets random draws of its own.
    asked: BTreeMap<(u64, u64, Verb), u64>,
    request_ends: BTreeMap<(AdapterId, Verb, CallerResult), u64>,
}

/// The adapters give up a TCP connection after this time.
pub const CONNECT_TIMEOUT: Span = Span::from_secs(10);

impl SimCloud {
    /// Clouds in which nothing exists yet.
    #[must_use]
    pub fn new(seed: Seed, accounts: impl IntoIterator<Item = SimAccount>) -> Self {
        Self {
            seed,
            accounts: accounts.into_iter().map(OpenAccount::new).collect(),
            resources: SimResources::default(),
            faults: CloudFaults::default(),
            requests: BTreeMap::new(),
            requests_made: 0,
            asked: BTreeMap::new(),
            request_ends: BTreeMap::new(),
        }
    }

    /// Opens an account, unless one with this name exists.
    pub fn open_account(&mut self, account: SimAccount) {
        if self
            .accounts
            .iter()
            .all(|open| open.account.name != account.name)
        {
            self.accounts.push(OpenAccount::new(account));
        }
    }

    /// Takes a call to a provider or to a machine. [`CloudEnv::answer`] gets the answer before the
    /// deadline, or never; then the driver answers [`ErrorClass::Unknown`].
    ///
    /// # Panics
    /// If the call is for the cluster's adapter, or for an unknown provider.
    pub fn call(&mut self, env: &mut dyn CloudEnv, id: CallId, call: Arc<Call>, deadline: Time) {
        assert!(deadline >= env.now(), "the deadline of {id:?} is over");
        let (adapter, target) = (adapter_number(&call.adapter), call.target.stable_hash());
        let nth = self.asked.entry((adapter, target, call.verb)).or_insert(0);
        *nth += 1;
        let entity = mix(mix(adapter ^ target) ^ ((call.verb as u64) << 48) ^ *nth);
        let number = self.requests_made;
        self.requests_made += 1;
        let request = CloudRequest {
            caller: Some(id),
            call: Arc::clone(&call),
            deadline,
            rng: self.seed.stream_of(entity, "call"),
            one_way: Span::from_ms(1),
            outcome: None,
            local: false,
            lost: false,
            machine: None,
        };
        self.requests.insert(number, Box::new(request));
        match &call.adapter {
            AdapterId::Provider(name) => self.send(env, number, name),
            AdapterId::Machines if (call.verb, call.kind) == (Verb::Read, Kind::LoadBalancer) => {
                self.check_health(env, number);
            }
            AdapterId::Machines => self.connect(env, number),
            AdapterId::Cluster => panic!("{} {} is not for the clouds", call.verb, call.target),
        }
    }

    /// Handles a timer set by [`CloudEnv::after`].
    pub fn handle(&mut self, env: &mut dyn CloudEnv, event: CloudEvent) {
        match event {
            CloudEvent::Arrive(number) => {
                let call = Arc::clone(&self.requests[&number].call);
                match &call.adapter {
                    AdapterId::Provider(name) => self.arrive(env, number, name),
                    AdapterId::Machines => self.begin_work(env, number),
                    AdapterId::Cluster => unreachable!("refused by Cloud::call"),
                }
            }
            CloudEvent::WorkDone(number) => self.end_work(env, number),
            CloudEvent::Reply(number) => self.deliver(env, number),
            CloudEvent::Built(serial) => self.built(env, serial as usize),
            CloudEvent::Booted(serial, boot) => self.booted(env, serial as usize, boot),
            CloudEvent::Deleted(serial) => self.deleted(env, serial as usize),
            CloudEvent::Published(serial, revision) => {
                self.published(env, serial as usize, revision);
            }
            CloudEvent::Reclaim(serial) => self.remove_machine(env, serial as usize),
        }
    }

    /// The orchestrator died: the clouds still carry its requests out, and drop the answers.
    pub fn drop_callers(&mut self) {
        for request in self.requests.values_mut() {
            request.caller = None;
        }
    }

    /// Begins a fault.
    ///
    /// # Panics
    /// If there is no such provider.
    pub fn inject_fault(
        &mut self,
        env: &mut dyn CloudEnv,
        scope: FaultScope,
        fault: CloudFault,
    ) -> CloudFaultId {
        self.account(&scope.provider);
        env.note(CloudNote::Fault {
            scope: scope.clone(),
            fault,
            on: true,
        });
        self.faults.begin(scope, fault)
    }

    /// Ends a fault; false if it had ended already.
    pub fn end_fault(&mut self, env: &mut dyn CloudEnv, id: CloudFaultId) -> bool {
        let Some((scope, fault)) = self.faults.end(id) else {
            return false;
        };
        env.note(CloudNote::Fault {
            scope: scope.clone(),
            fault,
            on: false,
        });
        true
    }

    /// How many requests or machines a fault has hit so far.
    #[must_use]
    pub fn fault_hits(&self, id: CloudFaultId) -> u64 {
        self.faults.hits(id)
    }

    fn account(&self, name: &str) -> usize {
        let found = self.accounts.iter().position(|o| o.account.name == name);
        found.unwrap_or_else(|| panic!("no provider is called {name}"))
    }

    /// Random draws for one resource; `nth` distinguishes resources that had the same id in turn.
    fn rng(&self, account: usize, id: &ResourceId, nth: u64, purpose: &str) -> SeededRng {
        let provider = hash_name(&self.accounts[account].account.name);
        self.seed
            .stream_of(mix(mix(provider ^ id.stable_hash()) ^ nth), purpose)
    }

    /// Sends the answer to a request back; it arrives after `delay`.
    fn reply(&mut self, env: &mut dyn CloudEnv, number: u64, delay: Span, outcome: CallResult) {
        let request = self.requests.get_mut(&number).expect("it is under way");
        assert!(request.outcome.is_none(), "one answer for each request");
        request.outcome = Some(outcome);
        env.after(delay.max(Span::from_ms(1)), CloudEvent::Reply(number));
    }

    /// The request was never received: the caller notices that after `delay`.
    fn fail(&mut self, env: &mut dyn CloudEnv, number: u64, delay: Span, detail: &str) {
        let request = self.requests.get_mut(&number).expect("it is under way");
        request.local = true;
        let error = ApiError::new(ErrorClass::Retryable, detail);
        self.reply(env, number, delay, Err(error));
    }

    /// The caller gets no answer to this request.
    fn lose(&mut self, env: &mut dyn CloudEnv, number: u64, done: bool) {
        let request = self.requests.remove(&number).expect("it is under way");
        self.count(&request.call, CallerResult::Unheard);
        let call = request.call;
        env.note(CloudNote::Lost { call, done });
    }

    fn deliver(&mut self, env: &mut dyn CloudEnv, number: u64) {
        let request = &self.requests[&number];
        let (call, local) = (Arc::clone(&request.call), request.local);
        let late = env.now() >= request.deadline;
        let done = matches!(request.outcome, Some(Ok(_)));
        let unheard = late || request.lost || (!local && self.cut_off(&call));
        let heard = self.requests[&number].caller.filter(|_| !unheard);
        let Some(caller) = heard else {
            return self.lose(env, number, done);
        };
        let request = self.requests.remove(&number).expect("it is under way");
        let outcome = request.outcome.expect("an answer travels");
        let ended = match &outcome {
            Ok(_) => CallerResult::Answered,
            Err(error) => CallerResult::Failed(error.class),
        };
        self.count(&request.call, ended);
        env.answer(caller, outcome);
    }

    fn count(&mut self, call: &Call, ended: CallerResult) {
        let key = (call.adapter.clone(), call.verb, ended);
        *self.request_ends.entry(key).or_insert(0) += 1;
    }
}

fn adapter_number(adapter: &AdapterId) -> u64 {
    match adapter {
        AdapterId::Provider(name) => hash_name(name),
        AdapterId::Machines => 1,
        AdapterId::Cluster => 2,
    }
}
