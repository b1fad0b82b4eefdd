//! Tests the adapter for DNS providers with an HTTP API, using in-memory zones.

use super::{
    TAKEN_FIX, assert_advice, assert_creates, call, machine, owner, record, sample, send_call,
};
use quorate_adapter_contract::ProviderAdapter;
use quorate_dns::hosted::{
    ClusterZones, HostedAdapter, HostedRecordSet, HostedZone, HostedZoneApi, MachinesAndDns,
};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::call::{ApiError, ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::resource::Kind;
use quorate_name_server::check::{CheckProtocol, HealthCheck};
use quorate_name_server::config;
use quorate_name_server::serve::{
    DnsServerEvent, DnsServerHandle, DnsServerSettings, ZoneSource, serve,
};
use quorate_testing::conformance::conform;
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use quorate_testing::{Loopback, wait_until};
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::{Arc, Mutex, MutexGuard};

const ZONE: &str = "example.test";

/// One account with one zone, which all its adapters share.
#[derive(Clone, Default)]
struct MemoryZone {
    sets: Arc<Mutex<Vec<HostedRecordSet>>>,
    /// The next attempt to create a record of this type fails.
    failing_kind: Arc<Mutex<Option<&'static str>>>,
}

impl MemoryZone {
    fn sets(&self) -> MutexGuard<'_, Vec<HostedRecordSet>> {
        self.sets.lock().unwrap()
    }

    fn adapter(&self, uid: u64) -> HostedAdapter<Self> {
        self.adapter_with(uid, BTreeMap::new())
    }

    fn adapter_with(&self, uid: u64, checks: BTreeMap<String, HealthCheck>) -> HostedAdapter<Self> {
        let zones = ClusterZones::new(&[ZONE.to_owned()], &["gone.test".to_owned()]);
        let zones = zones.unwrap().with_checks(checks);
        HostedAdapter::new(self.clone(), owner(uid), zones)
    }

    /// The sorted addresses of the zone's only A record set.
    fn addresses(&self) -> Vec<String> {
        let sets = self.sets();
        let set = sets.iter().find(|set| set.kind == "A");
        let mut values = set.map_or_else(Vec::new, |set| set.values.clone());
        values.sort_unstable();
        values
    }

    fn put(&self, name: &str, kind: &str, value: &str) {
        self.sets().push(HostedRecordSet {
            name: name.to_owned(),
            kind: kind.to_owned(),
            ttl_s: 300,
            values: vec![value.to_owned()],
            ids: Vec::new(),
        });
    }

    fn kinds_at(&self, name: &str) -> Vec<String> {
        let sets = self.sets();
        let here = sets.iter().filter(|set| set.name == name);
        here.map(|set| set.kind.clone()).collect()
    }

    fn take(&self, old: &HostedRecordSet) -> Result<(), ApiError> {
        let mut sets = self.sets();
        let at = sets.iter().position(|set| set == old);
        let at = at.ok_or_else(|| ApiError::new(ErrorClass::NotFound, "no such record set"))?;
        sets.remove(at);
        Ok(())
    }
}

impl HostedZoneApi for MemoryZone {
    const PROVIDER: &'static str = "Memory";

    async fn zone(&self, name: &str) -> Result<Option<HostedZone>, ApiError> {
        Ok((name == ZONE).then(|| HostedZone {
            id: "1".to_owned(),
            name: name.to_owned(),
        }))
    }

    async fn record_sets(
        &self,
        _: &HostedZone,
        _: Option<&str>,
    ) -> Result<Vec<HostedRecordSet>, ApiError> {
        Ok(self.sets().clone())
    }

    async fn create(&self, _: &HostedZone, new: &HostedRecordSet) -> Result<(), ApiError> {
        let broken = self
            .failing_kind
            .lock()
            .unwrap()
            .take_if(|kind| *kind == new.kind);
        if broken.is_some() {
            return Err(ApiError::new(ErrorClass::Unknown, "no answer"));
        }
        if self.kinds_at(&new.name).contains(&new.kind) {
            return Err(ApiError::new(ErrorClass::Exists, "there is one"));
        }
        self.sets().push(new.clone());
        Ok(())
    }

    async fn replace(
        &self,
        _: &HostedZone,
        old: &HostedRecordSet,
        new: &HostedRecordSet,
    ) -> Result<(), ApiError> {
        self.take(old)?;
        self.sets().push(new.clone());
        Ok(())
    }

    async fn delete(&self, _: &HostedZone, old: &HostedRecordSet) -> Result<(), ApiError> {
        self.take(old)
    }
}

#[tokio::test]
async fn hosted_dns_passes_provider_conformance() {
    let account = MemoryZone::default();
    account.put(ZONE, "NS", "ns1.example.test");
    let other = account.adapter(2);
    let broken = conform(&account.adapter(1), sample(&other, Vec::new())).await;
    assert_eq!(broken, Vec::<String>::new());
    assert_eq!(account.sets().len(), 1);
}

#[tokio::test]
async fn a_repeated_call_completes_a_creation() {
    for kind in ["TXT", "A"] {
        let account = MemoryZone::default();
        let adapter = account.adapter(1);
        let resource = record("www.example.test", ZONE, 30, &[1, 2]);
        *account.failing_kind.lock().unwrap() = Some(kind);
        let create = call(Verb::Create, &resource, true);
        let error = adapter.call(&create).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Unknown, "{kind}");
        let created = adapter.call(&create).await;
        let Ok(Reply::Exists(created)) = created else {
            panic!("{kind}: {created:?}");
        };
        assert_ne!(created.fingerprint, 0, "{kind}");
        let seen = send_call(&adapter, Verb::Await, &resource).await;
        assert_eq!(seen, Ok(Reply::Exists(created)), "{kind}");
        // Delete without a spec, as for a record set that is no longer in any manifest.
        let deleted = adapter.call(&call(Verb::Delete, &resource, false)).await;
        assert_eq!(deleted, Ok(Reply::Done), "{kind}");
        assert!(account.sets().is_empty(), "{kind}");
    }
}

#[tokio::test]
async fn records_of_others_are_kept_and_changes_are_repaired() {
    let account = MemoryZone::default();
    let adapter = account.adapter(1);
    account.put("taken.example.test", "MX", "10 mail.example.test");
    let taken = record("taken.example.test", ZONE, 30, &[1]);
    let refused = send_call(&adapter, Verb::Create, &taken).await;
    assert_eq!(refused.unwrap_err().class, ErrorClass::Exists);
    let no_zone = record("www.other.test", "other.test", 30, &[1]);
    let problems = adapter
        .preflight(&[Arc::clone(&taken), no_zone])
        .await
        .problems;
    assert_eq!(problems.len(), 2, "{problems:?}");
    assert_eq!(account.kinds_at("taken.example.test"), ["MX"]);
    assert_advice(&adapter, &taken, TAKEN_FIX).await;

    let resource = record("www.example.test", ZONE, 30, &[1, 2]);
    send_call(&adapter, Verb::Create, &resource).await.unwrap();
    let of_www = |set: &&mut HostedRecordSet| set.kind == "A";
    account.sets().iter_mut().find(of_www).unwrap().values.pop();
    let seen = send_call(&adapter, Verb::Await, &resource).await;
    assert!(matches!(seen, Ok(Reply::Exists(seen)) if seen.fingerprint == 0));
    let repaired = send_call(&adapter, Verb::Update, &resource).await;
    assert_eq!(repaired, Ok(Reply::Done));
    assert_eq!(account.addresses(), ["192.0.2.1", "192.0.2.2"]);
    account.sets().retain(|set| set.kind != "MX");
    assert_creates(&adapter, &taken).await;
}

#[test]
fn advice_shows_a_valid_zone() {
    let zones = |name: &str| ClusterZones::new(&[name.to_owned()], &[]).map(drop);
    let fix = zones("a..b").unwrap_err().fix;
    assert_eq!(zones(fix.split('`').nth(1).unwrap()), Ok(()));
}

#[tokio::test]
async fn wildcards_have_an_owner_like_other_names() {
    let account = MemoryZone::default();
    let adapter = account.adapter(1);
    let resource = record("*.example.test", ZONE, 60, &[1]);
    send_call(&adapter, Verb::Create, &resource).await.unwrap();
    assert_eq!(account.kinds_at("*.example.test"), ["A"]);
    assert_eq!(account.kinds_at("_quorate._any.example.test"), ["TXT"]);
    // Without a spec, the record set is found through its ownership record.
    let deleted = adapter.call(&call(Verb::Delete, &resource, false)).await;
    assert_eq!(deleted, Ok(Reply::Done));
    assert!(account.sets().is_empty());
}

/// Starts a name server on loopback that acts as a resolver and reports `example.test` as delegated to `server`.
async fn delegated_to(server: &str) -> DnsServerHandle {
    let text = format!(r#"{{"zones": [{{"zone": "{ZONE}", "nameServers": ["{server}"]}}]}}"#);
    let settings = DnsServerSettings {
        listen: vec!["127.0.0.1:0".parse().unwrap()],
        source: ZoneSource::Given(config::load(text.as_bytes()).unwrap().0),
        status: None,
        workers: 1,
    };
    serve(settings, Arc::new(|_: &DnsServerEvent| {}))
        .await
        .unwrap()
}

#[tokio::test]
async fn former_zones_say_whether_they_are_still_delegated_here() {
    let account = MemoryZone::default();
    account.put(ZONE, "NS", "ns1.here.test.");
    let resource = record("www.example.test", ZONE, 60, &[1]);
    let create = call(Verb::Create, &resource, true);
    account.adapter(1).call(&create).await.unwrap();
    for (server, delegated) in [("ns1.here.test", "true"), ("ns1.there.test", "false")] {
        let resolver = delegated_to(server).await;
        let at = resolver.addresses()[0].to_string();
        let zones = ClusterZones::new(&[], &[ZONE.to_owned()]).unwrap();
        let zones = zones.with_resolver(Some(at));
        let adapter = HostedAdapter::new(account.clone(), owner(1), zones);
        let Ok(Reply::List(all)) = adapter.call(&call(Verb::List, &resource, false)).await else {
            panic!("a list is answered by a list");
        };
        let shown = all[0].fields.get(ProviderResource::DELEGATED);
        assert_eq!(shown.map(String::as_str), Some(delegated), "{server}");
        resolver.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_addresses_leave_the_answer_and_the_last_one_stays() {
    const PORT: u16 = 8_443;
    let (one, two) = (Loopback::reserve(), Loopback::reserve());
    let ms = |n| Duration(Span::from_ms(n));
    let check = HealthCheck {
        interval: ms(20),
        timeout: ms(400),
        threshold: 2,
        rank_port: Some(7_447),
        ..HealthCheck::new(CheckProtocol::Tcp, PORT)
    };
    let account = MemoryZone::default();
    let checks = BTreeMap::from([("www.example.test".to_owned(), check)]);
    let adapter = Arc::new(account.adapter_with(1, checks));
    let resource = record("www.example.test", ZONE, 60, &[1, 2]);
    let call_with_spec = |verb| {
        let mut call = call(verb, &resource, true);
        call.addresses = vec![(machine(1), one.ip()), (machine(2), two.ip())];
        call
    };
    adapter.call(&call_with_spec(Verb::Create)).await.unwrap();
    let both = account.addresses();
    assert_eq!(both.len(), 2);

    let first = TcpListener::bind(one.port(PORT)).unwrap();
    let watching = tokio::spawn(Arc::clone(&adapter).watch(Arc::new(|_: &str| {})));
    let only_first = [one.ip().to_string()];
    wait_until("the dead address is left out", || {
        account.addresses() == only_first
    });
    // The engine sees no drift, and its own updates also omit the address.
    let seen = adapter.call(&call_with_spec(Verb::Await)).await;
    assert!(matches!(seen, Ok(Reply::Exists(seen)) if seen.fingerprint != 0));
    adapter.call(&call_with_spec(Verb::Update)).await.unwrap();
    assert_eq!(account.addresses(), only_first);
    // An adapter that runs no health checks expects the name to have all addresses.
    let seen = account.adapter(1).call(&call_with_spec(Verb::Await)).await;
    assert!(matches!(seen, Ok(Reply::Exists(seen)) if seen.fingerprint == 0));

    let second = TcpListener::bind(two.port(PORT)).unwrap();
    wait_until("the address is back", || account.addresses() == both);
    let rank = FakeHttpServer::start_at(two.port(7_447), |_| {
        FakeReaction::Respond(200, vec![("quorate-rank", "1".to_owned())], String::new())
    })
    .await;
    wait_until("the demoted address is left out", || {
        account.addresses() == only_first
    });
    drop(first);
    let only_second = [two.ip().to_string()];
    wait_until("the other one is left out", || {
        account.addresses() == only_second
    });
    drop(rank);
    drop(second);
    wait_until("all are dead, so all stay", || account.addresses() == both);
    watching.abort();
}

#[tokio::test]
async fn each_call_gets_to_the_adapter_of_its_kind() {
    let (machines, names) = (MemoryZone::default(), MemoryZone::default());
    let both = MachinesAndDns::new(Arc::new(machines.adapter(1)), Arc::new(names.adapter(1)));
    let resource = record("www.example.test", ZONE, 30, &[1]);
    let create = call(Verb::Create, &resource, true);
    both.call(&create).await.unwrap();
    assert_eq!((machines.sets().len(), names.sets().len()), (0, 2));
    let mut delete = call(Verb::Delete, &resource, false);
    delete.kind = Kind::Machine;
    both.call(&delete).await.unwrap();
    assert_eq!(names.sets().len(), 2);
    let Ok(Reply::List(all)) = both.call(&call(Verb::List, &resource, false)).await else {
        panic!("a list is answered by a list");
    };
    assert_eq!(all.len(), 1);
    assert_eq!(both.owners().await, Ok(vec![owner(1)]));
}

#[tokio::test]
async fn advice_on_unusable_names_helps() {
    let adapter = MemoryZone::default().adapter(1);
    super::unusable_names::invalid_and_reserved(&adapter).await;
    super::unusable_names::too_long(&adapter).await;
}
