//! One conformance suite for all provider adapters: simulated clouds, libvirt, static hosts and
//! real clouds get the same calls and must give the same answers.
//!
//! It polls as the engine does, and knows no provider: all differences are in the
//! [`ConformanceSample`].

mod emptiness;
mod life;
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
use quorate_model::resource::{Resource, ResourceId};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Switches a machine off, as a person would. The suite repeats it until the machine is shown as stopped.
pub type SwitchOff = Box<dyn Fn(&ProviderResource) -> BoxFuture<'static, ()> + Send + Sync>;

/// What the suite uses at one provider.
pub struct ConformanceSample<'a> {
    /// The cluster's own id: the target of a list call.
    pub cluster: ResourceId,
    /// The owner of what the adapter creates.
    pub owner: Owner,
    /// How calls name the adapter.
    pub lane: AdapterId,
    /// The resources to create, in order: a network before its machines.
    pub resources: Vec<Arc<Resource>>,
    /// Changed specs of some resources, for updates in place.
    pub updates: Vec<Arc<Resource>>,
    /// Resources that others need: a deletion must fail with [`ErrorClass::Busy`] and change
    /// nothing.
    pub in_use: Vec<ResourceId>,
    /// Resources that the provider must refuse, with the expected error class.
    pub refused: Vec<(Arc<Resource>, ErrorClass)>,
    /// An adapter for another owner in the same account, and resources of the same names.
    pub other_owner: Option<(&'a dyn ProviderAdapter, Vec<Arc<Resource>>)>,
    /// Without it, only machines that run are started.
    pub switch_off: Option<SwitchOff>,
    /// Public addresses of machines that the resources refer to.
    pub addresses: Vec<(ResourceId, Ipv4Addr)>,
    /// Tokens and private keys, which no answer may contain.
    pub secrets: Vec<String>,
    /// How long a resource may take to start or to disappear.
    pub timeout: Duration,
    /// The interval between two checks.
    pub poll: Duration,
}

/// Takes all resources of the sample through their whole life. Returns one sentence for each rule
/// that the adapter broke, so an empty list means success. Afterwards nothing of the suite is left,
/// unless the deletion itself failed.
pub async fn conform(provider: &dyn ProviderAdapter, sample: ConformanceSample<'_>) -> Vec<String> {
    conform_simulated(provider, sample, &|| {}).await
}

/// The same at a simulated cloud. `skip` moves its clock forward, and is called before a check is
/// repeated: what takes minutes there needs no real time.
pub async fn conform_simulated(
    provider: &dyn ProviderAdapter,
    sample: ConformanceSample<'_>,
    skip: &(dyn Fn() + Send + Sync),
) -> Vec<String> {
    let mut trial = ConformanceRun {
        sample,
        skip,
        failures: Vec::new(),
        next_key: 0x5eed_0001,
    };
    trial.starts_empty(provider).await;
    trial.leaves_other_owners_alone(provider).await;
    let made = trial.creation(provider).await;
    trial.listing(provider, &made).await;
    trial.updates(provider, &made).await;
    trial.starts_and_restarts(provider).await;
    trial.refusals(provider).await;
    trial.deletion(provider).await;
    trial.cannot_switch(provider, "is gone").await;
    trial.leaves_nothing_behind(provider).await;
    trial.failures
}

/// The class of a refusal.
fn class(outcome: &CallResult) -> Option<ErrorClass> {
    outcome.as_ref().err().map(|error| error.class)
}

struct ConformanceRun<'a> {
    sample: ConformanceSample<'a>,
    skip: &'a (dyn Fn() + Send + Sync),
    failures: Vec<String>,
    next_key: u64,
}

impl ConformanceRun<'_> {
    fn expect(&mut self, holds: bool, what: impl FnOnce() -> String) {
        if !holds {
            self.failures.push(what());
        }
    }

    fn key(&mut self) -> IdempotencyKey {
        self.next_key += 1;
        IdempotencyKey(self.next_key)
    }

    async fn ask(
        &mut self,
        provider: &dyn ProviderAdapter,
        verb: Verb,
        resource: &Arc<Resource>,
        key: IdempotencyKey,
    ) -> CallResult {
        let call = Call {
            adapter: self.sample.lane.clone(),
            verb,
            target: resource.id.clone(),
            kind: resource.spec.kind(),
            resource: Some(Arc::clone(resource)),
            key,
            addresses: self.sample.addresses.clone(),
            peers: PeerTable::default(),
            serial: None,
        };
        self.send(provider, call).await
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

    async fn read(&mut self, provider: &dyn ProviderAdapter, of: &Arc<Resource>) -> CallResult {
        let key = self.key();
        self.ask(provider, Verb::Await, of, key).await
    }

    async fn list(&mut self, provider: &dyn ProviderAdapter) -> Vec<ProviderResource> {
        let key = self.key();
        let call = Call {
            adapter: self.sample.lane.clone(),
            verb: Verb::List,
            target: self.sample.cluster.clone(),
            kind: quorate_model::resource::Kind::Machine,
            resource: None,
            key,
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        match self.send(provider, call).await {
            Ok(Reply::List(list)) => list,
            other => {
                self.failures.push(format!("list is answered by {other:?}"));
                Vec::new()
            }
        }
    }

    /// Waits until the next check.
    async fn pause(&self) {
        (self.skip)();
        tokio::time::sleep(self.sample.poll).await;
    }

    /// Polls until the resource is ready. `None` and a recorded failure if it takes too long.
    async fn until_running(
        &mut self,
        provider: &dyn ProviderAdapter,
        resource: &Arc<Resource>,
    ) -> Option<ProviderResource> {
        let since = Instant::now();
        loop {
            let outcome = self.read(provider, resource).await;
            if let Ok(Reply::Exists(observed)) = &outcome
                && observed.state == MachineState::Running
            {
                return Some(observed.clone());
            }
            if since.elapsed() >= self.sample.timeout {
                let id = &resource.id;
                self.failures
                    .push(format!("{id} does not start: {outcome:?}"));
                return None;
            }
            self.pause().await;
        }
    }

    /// Deletes the resource and polls until it is gone. Records a failure if it stays.
    async fn until_gone(&mut self, provider: &dyn ProviderAdapter, resource: &Arc<Resource>) {
        let (since, key) = (Instant::now(), self.key());
        loop {
            let deleted = self.ask(provider, Verb::Delete, resource, key).await;
            let observed = self.read(provider, resource).await;
            if deleted == Ok(Reply::Done) && observed == Ok(Reply::Absent) {
                return;
            }
            if since.elapsed() >= self.sample.timeout {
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
