//! What the tests of all vendors share: a model of the API behind a server on loopback, and the
//! conformance suite in front of it.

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
pub(crate) trait VendorModel: Send + 'static {
    /// Answers a request that has the right token.
    fn answer(&mut self, request: &ReceivedRequest) -> FakeReaction;

    /// All records that it has.
    fn records(&self) -> Vec<Value>;
}

/// A vendor with one account.
pub(crate) struct Vendor<M> {
    pub(crate) server: FakeHttpServer,
    pub(crate) model: Arc<Mutex<M>>,
}

/// How a vendor's client is made.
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
            shared.lock().unwrap().answer(request)
        });
        Self {
            server: server.await,
            model,
        }
    }

    pub(crate) fn adapter<A: HostedZoneApi>(&self, uid: u64, open: OpenApi<A>) -> HostedAdapter<A> {
        self.adapter_with(uid, open, &[])
    }

    /// `new` are the zones that may be created.
    pub(crate) fn adapter_with<A: HostedZoneApi>(
        &self,
        uid: u64,
        open: OpenApi<A>,
        new: &[String],
    ) -> HostedAdapter<A> {
        let url = self.server.url();
        let site = site("cloudflare", uid, &url, Some(TOKEN));
        let api = open(&site, Some(url)).unwrap();
        let zones = ClusterZones::new(&[ZONE.to_owned()], &["gone.test".to_owned()]);
        HostedAdapter::new(api, owner(uid), zones.unwrap().with_new(new))
    }

    /// Runs the conformance suite. It leaves the account as it was.
    pub(crate) async fn conforms<A: HostedZoneApi>(&self, open: OpenApi<A>) {
        let before = self.model.lock().unwrap().records();
        let other = self.adapter(2, open);
        let secrets = vec![TOKEN.to_owned()];
        let broken = conform(&self.adapter(1, open), sample(&other, secrets)).await;
        assert_eq!(broken, Vec::<String>::new());
        assert_eq!(self.model.lock().unwrap().records(), before);
    }

    /// Creates a name in a zone that the provider does not have yet.
    pub(crate) async fn creates_a_zone<A: HostedZoneApi>(&self, open: OpenApi<A>) {
        let resource = record("www.example.test", ZONE, 60, &[1]);
        let create = call(Verb::Create, &resource, true);
        let refused = self.adapter(1, open).call(&create).await.unwrap_err();
        assert_eq!(refused.class, ErrorClass::Invalid, "{refused}");
        crate::advises(&self.adapter(1, open), &resource, "set `createZone`").await;
        let adapter = self.adapter_with(1, open, &[ZONE.to_owned()]);
        assert_eq!(adapter.preflight(&[resource]).await.problems, []);
        let made = adapter.call(&create).await;
        assert!(matches!(made, Ok(Reply::Exists(_))), "{made:?}");
    }
}

/// The part of a list that a page shows, the page's number, and how many there are.
pub(crate) fn page<'a>(all: &'a [Value], request: &ReceivedRequest) -> (&'a [Value], usize, usize) {
    const PER_PAGE: usize = 3;
    let number = request.query.get("page");
    let number: usize = number.map_or(1, |number| number.parse().unwrap());
    let mut pages = all.chunks(PER_PAGE);
    let count = pages.len();
    (pages.nth(number - 1).unwrap_or_default(), number, count)
}
