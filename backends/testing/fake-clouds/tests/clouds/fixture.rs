//! Helpers that start a vendor's fake cloud, and build adapters and calls for it. The submodules have the test cases
//! for all fake clouds, which know a vendor only by its [`VendorFixture`].

mod common_tests;
mod faults;
mod machines;
mod power;
mod resources;
mod response_fields;
mod suite;
mod tags;

pub(crate) use common_tests::conformance;
pub(crate) use resources::{tcp_port, with_spec};
pub(crate) use suite::MadeObjects;

use quorate_adapter_contract::{ProviderAdapter, ProviderInstance, Secret};
use quorate_fake_clouds::{
    CloudVendor, FakeCloud, FakeCloudSettings, VendorFault, VendorFaultVerb, serve,
};
use quorate_manifest::time::Span;
use quorate_manifest::units::Percent;
use quorate_model::call::{
    AdapterId, ApiError, Call, ErrorClass, IdempotencyKey, ProviderResource, Reply, Verb,
};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::Resource;
use quorate_providers::cloud::{CloudAdapter, VendorApi};
use quorate_vendor_http::http::ApiTimeouts;
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;

pub(crate) const TOKEN: &str = "hunter2-hunter2-hunter2";

const SSH_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home";

/// A vendor's fake cloud, and the resources to create there.
pub(crate) struct VendorFixture<V> {
    pub(crate) vendor: CloudVendor,
    /// The provider's type in manifests, which is also used as its name.
    pub(crate) kind: &'static str,
    pub(crate) region: &'static str,
    pub(crate) other_region: &'static str,
    pub(crate) machine_type: &'static str,
    pub(crate) image: &'static str,
    /// The fake cloud's kinds for machines, networks and firewalls. Only the creations of these kinds are compared.
    pub(crate) object_kinds: [&'static str; 3],
    /// Builds the provider's credentials from a token.
    pub(crate) secret: fn(&str) -> String,
    /// The environment variable with the user's token.
    pub(crate) token_name: &'static str,
    /// The names of objects that remain after all resources of the cluster are deleted.
    pub(crate) persistent: &'static [&'static str],
    pub(crate) adapter: PhantomData<V>,
}

pub(crate) async fn cloud(settings: FakeCloudSettings) -> FakeCloud {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    serve(listener, settings).await.unwrap()
}

impl<V: VendorApi> VendorFixture<V> {
    pub(crate) fn fast(&self, seed: u64) -> FakeCloudSettings {
        FakeCloudSettings {
            token: Some(TOKEN.to_owned()),
            speed: 300.0,
            // These adapters have no manifest, so a search needs a response from every region.
            regions: 2,
            seed,
            ..FakeCloudSettings::new(self.vendor)
        }
    }

    pub(crate) fn instance(&self, uid: u64, secret: Option<Secret>) -> ProviderInstance {
        let provider = serde_json::json!({"name": self.kind, "type": self.kind});
        let provider = serde_json::from_value(provider).unwrap();
        // Without a region, Exoscale's adapter lists all zones.
        let region = (self.vendor == CloudVendor::Exoscale).then(|| self.region.to_owned());
        ProviderInstance {
            regions: BTreeSet::from_iter(region),
            ssh_keys: vec![SSH_KEY.to_owned()],
            ..ProviderInstance::new("shop", uid, provider, secret)
        }
    }

    /// Returns an instance with the credentials that the fake cloud accepts.
    pub(crate) fn instance_with_token(&self, uid: u64) -> ProviderInstance {
        self.instance(uid, Some(Secret::new((self.secret)(TOKEN))))
    }

    fn adapter_with(&self, cloud: &FakeCloud, uid: u64, token: &str) -> CloudAdapter<V> {
        let instance = self.instance(uid, Some(Secret::new((self.secret)(token))));
        Self::adapter_of(cloud, instance)
    }

    /// Returns the adapter for an instance that a test has changed.
    pub(crate) fn adapter_of(cloud: &FakeCloud, instance: ProviderInstance) -> CloudAdapter<V> {
        let timeouts = ApiTimeouts {
            connect: Duration::from_secs(30),
            total: Duration::from_secs(60),
            // Do not wait for the vendor's real rate limit, because the fake cloud's clock runs faster.
            slot_wait: Duration::ZERO,
        };
        CloudAdapter::with_timeouts(instance, Some(cloud.endpoint()), timeouts).unwrap()
    }

    pub(crate) fn adapter(&self, cloud: &FakeCloud, uid: u64) -> CloudAdapter<V> {
        self.adapter_with(cloud, uid, TOKEN)
    }

    /// Starts a fast cloud, and returns it with an adapter for it.
    pub(crate) async fn start(&self, seed: u64) -> (FakeCloud, CloudAdapter<V>) {
        self.start_with(self.fast(seed)).await
    }

    pub(crate) async fn start_with(
        &self,
        settings: FakeCloudSettings,
    ) -> (FakeCloud, CloudAdapter<V>) {
        let cloud = cloud(settings).await;
        let ours = self.adapter(&cloud, 1);
        (cloud, ours)
    }

    fn leftovers(&self, cloud: &FakeCloud) -> Vec<String> {
        let names = cloud.objects().into_iter().map(|it| it.name);
        names
            .filter(|name| !self.persistent.contains(&name.as_str()))
            .collect()
    }
}

pub(crate) fn call(verb: Verb, resource: &Arc<Resource>) -> Call {
    Call {
        adapter: AdapterId::Provider(Arc::from(resource.provider.as_str())),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: Some(Arc::clone(resource)),
        key: IdempotencyKey(1),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    }
}

/// Makes a call for each resource in order, and repeats the call while the cloud is busy.
pub(crate) async fn call_each(
    cloud: &FakeCloud,
    ours: &dyn ProviderAdapter,
    verb: Verb,
    resources: &[Arc<Resource>],
) {
    for resource in resources {
        for attempt in 1.. {
            let outcome = ours.call(&call(verb, resource)).await;
            cloud.skip(Span::from_secs(600));
            let Err(error) = outcome else { break };
            let is_transient = matches!(error.class, ErrorClass::Busy | ErrorClass::Retryable);
            assert!(
                is_transient && attempt < 6,
                "{verb} {}: {error}",
                resource.id
            );
        }
    }
}

/// Creates each resource in order, without waiting for the cloud.
pub(crate) async fn create_all(ours: &dyn ProviderAdapter, resources: &[Arc<Resource>]) {
    for resource in resources {
        ours.call(&call(Verb::Create, resource)).await.unwrap();
    }
}

/// Makes a call that must find or create the resource, and returns what the vendor shows.
pub(crate) async fn observe(
    ours: &dyn ProviderAdapter,
    verb: Verb,
    resource: &Arc<Resource>,
) -> ProviderResource {
    match ours.call(&call(verb, resource)).await {
        Ok(Reply::Exists(shown)) => shown,
        other => panic!("{verb} {}: {other:?}", resource.id),
    }
}

/// Makes a call that must fail, and returns its error.
pub(crate) async fn call_error(
    ours: &dyn ProviderAdapter,
    verb: Verb,
    resource: &Arc<Resource>,
) -> ApiError {
    ours.call(&call(verb, resource)).await.unwrap_err()
}

/// Lists all resources of the provider of `any`.
pub(crate) async fn list(
    ours: &dyn ProviderAdapter,
    any: &Arc<Resource>,
) -> Result<Vec<ProviderResource>, ApiError> {
    match ours.call(&call(Verb::List, any)).await? {
        Reply::List(all) => Ok(all),
        other => panic!("{other:?} is not a list"),
    }
}

/// Lists all resources, in the order of their IDs.
async fn sorted_list(
    ours: &dyn ProviderAdapter,
    any: &Arc<Resource>,
) -> Result<Vec<ProviderResource>, ApiError> {
    let mut all = list(ours, any).await?;
    all.sort_by(|one, other| one.id.cmp(&other.id));
    Ok(all)
}

pub(crate) fn fault(verb: VendorFaultVerb) -> VendorFault {
    VendorFault::new(verb)
}

/// A fault that affects the requests with this method and path.
pub(crate) fn fault_at(verb: VendorFaultVerb, method: &str, path: &str) -> VendorFault {
    let mut fault = fault(verb);
    fault.requests.method = Some(method.to_owned());
    fault.requests.path = Some(path.to_owned());
    fault
}

/// A fault that affects only the first matching request. If it loses the reply, the request is executed.
pub(crate) fn fault_once(verb: VendorFaultVerb, method: &str, path: &str) -> VendorFault {
    VendorFault {
        times: Some(1),
        done: Some(true),
        ..fault_at(verb, method, path)
    }
}

/// A fault that affects this share of requests.
pub(crate) fn share(verb: VendorFaultVerb, percent: &str) -> VendorFault {
    let share: Percent = serde_json::from_value(serde_json::json!(percent)).unwrap();
    VendorFault {
        share: Some(share),
        ..fault(verb)
    }
}
