//! Shared test setup for all vendors: a model of the API behind a server on loopback, and the conformance suite that
//! runs against it.

use super::{call, owner, record, sample, site};
use quorate_adapter_contract::{PreflightProblem, ProviderAdapter as _, ProviderInstance};
use quorate_dns::hosted::{ClusterZones, HostedAdapter, HostedZoneApi};
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_testing::conformance::conform;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use serde_json::Value;
use std::sync::{Arc, Mutex};

/// The zone that each model has.
pub(crate) const ZONE: &str = "example.test";

/// The token that each model accepts.
pub(crate) const TOKEN: &str = "t0ken-of-the-account";

/// A model of a vendor's API.
pub(crate) trait VendorModel: Default + Send + 'static {
    /// Returns an account that does not have the zone yet.
    fn without_zone() -> Self;

    /// Responds to a request that has the correct token.
    fn respond(&mut self, request: &ReceivedRequest) -> FakeReaction;

    /// Returns all stored records.
    fn records(&self) -> Vec<Value>;
}

/// A vendor with one account.
pub(crate) struct Vendor<M> {
    pub(crate) server: FakeHttpServer,
    pub(crate) model: Arc<Mutex<M>>,
}

/// The constructor of a vendor's client.
pub(crate) type OpenApi<A> = fn(&ProviderInstance, Option<String>) -> Result<A, PreflightProblem>;

impl<M: VendorModel> Vendor<M> {
    pub(crate) async fn start(model: M) -> Self {
        let model = Arc::new(Mutex::new(model));
        let shared = Arc::clone(&model);
        let server = FakeHttpServer::start(move |request| {
            let sent = request.headers.get("authorization");
            if sent.is_none_or(|sent| *sent != format!("Bearer {TOKEN}")) {
                return FakeReaction::json(401, &Value::Null);
            }
            shared.lock().unwrap().respond(request)
        });
        Self {
            server: server.await,
            model,
        }
    }

    pub(crate) fn adapter<A: HostedZoneApi>(&self, uid: u64, open: OpenApi<A>) -> HostedAdapter<A> {
        self.adapter_with(uid, open, &[])
    }

    pub(crate) fn adapter_with<A: HostedZoneApi>(
        &self,
        uid: u64,
        open: OpenApi<A>,
        creatable_zones: &[String],
    ) -> HostedAdapter<A> {
        let url = self.server.url();
        let site = site("cloudflare", uid, &url, Some(TOKEN));
        let api = open(&site, Some(url)).unwrap();
        let zones = ClusterZones::new(&[ZONE.to_owned()], &["gone.test".to_owned()]);
        let zones = zones.unwrap().with_to_create(creatable_zones);
        HostedAdapter::new(api, owner(uid), zones)
    }

    /// Runs the conformance suite, and asserts that it leaves the account unchanged.
    pub(crate) async fn run_conformance<A: HostedZoneApi>(&self, open: OpenApi<A>) {
        let before = self.model.lock().unwrap().records();
        let other = self.adapter(2, open);
        let secrets = vec![TOKEN.to_owned()];
        let failures = conform(&self.adapter(1, open), sample(&other, secrets)).await;
        assert_eq!(failures, Vec::<String>::new());
        assert_eq!(self.model.lock().unwrap().records(), before);
    }

    /// Returns the requests of the conformance suite and of the creation of a zone.
    pub(crate) async fn all_requests<A: HostedZoneApi>(open: OpenApi<A>) -> Vec<ReceivedRequest> {
        let vendor = Self::start(M::default()).await;
        vendor.run_conformance(open).await;
        let other = Self::start(M::without_zone()).await;
        other.assert_creates_zone(open).await;
        [vendor.server.requests(), other.server.requests()].concat()
    }

    /// Creates a record set in a zone that does not exist at the provider yet.
    pub(crate) async fn assert_creates_zone<A: HostedZoneApi>(&self, open: OpenApi<A>) {
        let resource = record("www.example.test", ZONE, 60, &[1]);
        let create = call(Verb::Create, &resource, true);
        let refused = self.adapter(1, open).call(&create).await.unwrap_err();
        assert_eq!(refused.class, ErrorClass::Invalid, "{refused}");
        crate::assert_advice(&self.adapter(1, open), &resource, "set `createZone`").await;
        let adapter = self.adapter_with(1, open, &[ZONE.to_owned()]);
        assert_eq!(adapter.preflight(&[resource]).await.problems, []);
        let made = adapter.call(&create).await;
        assert!(matches!(made, Ok(Reply::Exists(_))), "{made:?}");
    }
}

/// Returns the items of the requested page, its number, and the number of pages.
pub(crate) fn page<'a>(all: &'a [Value], request: &ReceivedRequest) -> (&'a [Value], usize, usize) {
    const PER_PAGE: usize = 3;
    let number = request.query.get("page");
    let number: usize = number.map_or(1, |number| number.parse().unwrap());
    let mut pages = all.chunks(PER_PAGE);
    let count = pages.len();
    (pages.nth(number - 1).unwrap_or_default(), number, count)
}
