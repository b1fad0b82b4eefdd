//! One conformance suite for all provider adapters: simulated clouds, libvirt, static hosts and real clouds get the
//! same calls and must give the same responses.
//!
//! The suite polls as the engine does, and knows no provider: all differences are in the [`ConformanceSample`].

mod empty_account;
mod lifecycle;
mod power;
mod refusals;
#[cfg(test)]
mod tests;

use quorate_adapter_contract::{BoxFuture, Owner, ProviderAdapter};
use quorate_model::call::{
    AdapterId, Call, CallResult, ErrorClass, IdempotencyKey, MachineState, ProviderResource, Reply,
    Verb,
};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{Kind, Resource, ResourceId};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Powers a machine off, as a user would. The suite repeats this until the machine is shown as stopped.
pub type SwitchOff = Box<dyn Fn(&ProviderResource) -> BoxFuture<'static, ()> + Send + Sync>;

/// The resources and settings that the suite uses at one provider.
pub struct ConformanceSample<'a> {
    /// The cluster's own ID, which is the target of a list call.
    pub cluster: ResourceId,
    /// The owner of the resources that the adapter creates.
    pub owner: Owner,
    /// The adapter's ID in calls.
    pub adapter_id: AdapterId,
    /// The resources to create, in order: a network before its machines.
    pub resources: Vec<Arc<Resource>>,
    /// Changed specs of some resources, for updates in place.
    pub updates: Vec<Arc<Resource>>,
    /// Resources that others depend on. Deleting one must fail with [`ErrorClass::Busy`] and change nothing.
    pub in_use: Vec<ResourceId>,
    /// Resources that the provider must refuse, with the expected error class.
    pub refused: Vec<(Arc<Resource>, ErrorClass)>,
    /// An adapter for another owner in the same account, and resources with the same names.
    pub other_owner: Option<(&'a dyn ProviderAdapter, Vec<Arc<Resource>>)>,
    /// Powers a machine off. With `None`, the suite tests the start call only on a machine that is already running.
    pub switch_off: Option<SwitchOff>,
    /// Public addresses of machines that the resources refer to.
    pub addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// Tokens and private keys, which no response may contain.
    pub secrets: Vec<String>,
    /// How long a resource may take to start or to disappear.
    pub timeout: Duration,
    /// The polling interval.
    pub poll: Duration,
}

/// Takes all resources of the sample through their lifecycle. Returns one message for each rule that the adapter
/// violated, so an empty list means success. Afterwards the suite's resources are gone, unless a deletion failed.
pub async fn conform(provider: &dyn ProviderAdapter, sample: ConformanceSample<'_>) -> Vec<String> {
    conform_simulated(provider, sample, &|| {}).await
}

/// Like [`conform`], for a simulated cloud. `skip` advances the cloud's clock and is called before each repeated check,
/// so that simulated minutes need no real time.
pub async fn conform_simulated(
    provider: &dyn ProviderAdapter,
    sample: ConformanceSample<'_>,
    skip: &(dyn Fn() + Send + Sync),
) -> Vec<String> {
    let mut run = ConformanceRun {
        sample,
        skip,
        failures: Vec::new(),
        next_key: 0x5eed_0001,
    };
    run.starts_empty(provider).await;
    run.leaves_other_owners_alone(provider).await;
    let created = run.check_creation(provider).await;
    run.check_listing(provider, &created).await;
    run.check_updates(provider, &created).await;
    run.starts_and_restarts(provider).await;
    run.check_refusals(provider).await;
    run.check_deletion(provider).await;
    run.check_cannot_start(provider, "is gone").await;
    run.leaves_nothing_behind(provider).await;
    run.failures
}

fn error_class(outcome: &CallResult) -> Option<ErrorClass> {
    outcome.as_ref().err().map(|error| error.class)
}

struct ConformanceRun<'a> {
    sample: ConformanceSample<'a>,
    skip: &'a (dyn Fn() + Send + Sync),
    failures: Vec<String>,
    next_key: u64,
}

impl ConformanceRun<'_> {
    fn expect(&mut self, is_met: bool, message: impl FnOnce() -> String) {
        if !is_met {
            self.failures.push(message());
        }
    }

    fn new_key(&mut self) -> IdempotencyKey {
        self.next_key += 1;
        IdempotencyKey(self.next_key)
    }

    async fn request(
        &mut self,
        provider: &dyn ProviderAdapter,
        verb: Verb,
        resource: &Arc<Resource>,
        key: IdempotencyKey,
    ) -> CallResult {
        let call = Call {
            kind: resource.spec.kind(),
            resource: Some(Arc::clone(resource)),
            addresses: self.sample.addresses.clone(),
            ..self.call_without_spec(verb, &resource.id, key)
        };
        self.send(provider, call).await
    }

    fn call_without_spec(&self, verb: Verb, target: &ResourceId, key: IdempotencyKey) -> Call {
        Call {
            adapter: self.sample.adapter_id.clone(),
            verb,
            target: target.clone(),
            kind: Kind::Machine,
            resource: None,
            key,
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        }
    }

    async fn send(&mut self, provider: &dyn ProviderAdapter, call: Call) -> CallResult {
        let outcome = provider.call(&call).await;
        let shown = format!("{outcome:?}");
        let leaks = self.sample.secrets.iter().any(|s| shown.contains(s));
        self.expect(!leaks, || {
            format!("the answer to {} {} shows a secret", call.verb, call.target)
        });
        outcome
    }

    async fn read(
        &mut self,
        provider: &dyn ProviderAdapter,
        resource: &Arc<Resource>,
    ) -> CallResult {
        let key = self.new_key();
        self.request(provider, Verb::Await, resource, key).await
    }

    async fn list(&mut self, provider: &dyn ProviderAdapter) -> Vec<ProviderResource> {
        let key = self.new_key();
        let call = self.call_without_spec(Verb::List, &self.sample.cluster, key);
        match self.send(provider, call).await {
            Ok(Reply::List(list)) => list,
            other => {
                self.failures.push(format!("list is answered by {other:?}"));
                Vec::new()
            }
        }
    }

    /// Advances a simulated cloud's clock, and sleeps for one polling interval.
    async fn pause(&self) {
        (self.skip)();
        tokio::time::sleep(self.sample.poll).await;
    }

    /// Polls until the resource is running. After the timeout, records a failure and returns `None`.
    async fn until_running(
        &mut self,
        provider: &dyn ProviderAdapter,
        resource: &Arc<Resource>,
    ) -> Option<ProviderResource> {
        let start = Instant::now();
        loop {
            let outcome = self.read(provider, resource).await;
            if let Ok(Reply::Exists(observed)) = &outcome
                && observed.state == MachineState::Running
            {
                return Some(observed.clone());
            }
            if start.elapsed() >= self.sample.timeout {
                let id = &resource.id;
                self.failures
                    .push(format!("{id} does not start: {outcome:?}"));
                return None;
            }
            self.pause().await;
        }
    }

    /// Deletes the resource and polls until it is gone. After the timeout, records a failure.
    async fn delete_and_wait(&mut self, provider: &dyn ProviderAdapter, resource: &Arc<Resource>) {
        let (start, key) = (Instant::now(), self.new_key());
        loop {
            let deleted = self.request(provider, Verb::Delete, resource, key).await;
            let observed = self.read(provider, resource).await;
            if deleted == Ok(Reply::Done) && observed == Ok(Reply::Absent) {
                return;
            }
            if start.elapsed() >= self.sample.timeout {
                self.failures.push(format!(
                    "{} was deleted ({deleted:?}) and still exists: {observed:?}",
                    resource.id
                ));
                return;
            }
            self.pause().await;
        }
    }
}
