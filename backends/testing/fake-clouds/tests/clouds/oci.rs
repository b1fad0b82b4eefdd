//! Tests OCI's adapters for machines, DNS records and prices against its fake cloud.

use crate::fixture::{self, TOKEN, VendorFixture, call, fault_at, observe, with_spec};
use quorate_adapter_contract::{ProviderAdapter, Secret};
use quorate_dns::hosted::{ClusterZones, HostedAdapter, OciDns};
use quorate_fake_clouds::{CloudVendor, FakeCloud, VendorFaultId};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::resource::{FirewallRules, Resource, ResourceId, ResourceSpec};
use quorate_providers::oci::{OciAdapter, OciApi};
use quorate_providers::prices::{MachineItem, PriceQuery, list_prices};
use quorate_testing::conformance::{ConformanceSample, conform};
use quorate_vendor_http::http::{ApiTimeouts, Authorize};
use quorate_vendor_http::oci::{OciAccount, OciService, OciSigner};
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use std::marker::PhantomData;
use std::net::Ipv4Addr;
use std::sync::Arc;

const FIXTURE: VendorFixture<OciApi> = VendorFixture {
    vendor: CloudVendor::Oci,
    kind: "oci",
    region: "eu-frankfurt-1",
    other_region: "eu-milan-1",
    machine_type: "VM.Standard.E4.Flex 2/8",
    image: "Canonical-Ubuntu-24.04",
    object_kinds: ["instance", "vcn", "networkSecurityGroup"],
    secret: |token| login(token).to_string(),
    token_name: "OCI_CLI_PROFILE",
    persistent: &[],
    adapter: PhantomData,
};

const DOMAINS: [&str; 2] = ["hsVQ:EU-FRANKFURT-1-AD-1", "hsVQ:EU-FRANKFURT-1-AD-2"];

fixture::conformance!(FIXTURE);

fn login(token: &str) -> Value {
    json!({
        "tenancyocid": "tenancy", "userocid": "ann", "compartmentocid": "shop",
        "keyfingerprint": token, "privatekey": quorate_testing::RSA_KEY, "region": "eu-frankfurt-1",
    })
}

pub(crate) async fn signed(request: RequestBuilder) -> RequestBuilder {
    let (client, request) = request.build_split();
    let mut request = request.unwrap();
    let signer = OciSigner::new(&login(TOKEN).to_string()).unwrap();
    signer.authorize(&mut request).await.unwrap();
    RequestBuilder::from_parts(client, request)
}

/// Returns a client for direct requests that bypass the adapter.
fn console(cloud: &FakeCloud, login: &Value) -> OciService {
    let instance = FIXTURE.instance(1, Some(Secret::new(login.to_string())));
    let account = OciAccount::new(&instance, Some(cloud.endpoint()), ApiTimeouts::default());
    account.unwrap().open("iaas", None).unwrap()
}

fn machine(fields: Value) -> Arc<Resource> {
    with_spec(&FIXTURE.machine("shop/w/1"), fields)
}

async fn create(cloud: &FakeCloud, ours: &OciAdapter, desired: &Arc<Resource>) -> String {
    let created = observe(ours, Verb::Create, desired).await;
    cloud.skip(Span::from_secs(600));
    created.provider_id
}

fn fail(cloud: &FakeCloud, status: u16, method: &str, path: &str) -> VendorFaultId {
    let mut error = fault_at(VendorFaultVerb::Error, method, path);
    error.status = Some(status);
    cloud.inject(error)
}

#[tokio::test]
async fn a_sold_out_type_or_domain_falls_back() {
    let fixed = VendorFixture {
        machine_type: "VM.Standard2.1",
        ..FIXTURE
    };
    fixed.a_sold_out_type_falls_back_to("VM.Standard2.2").await;
    FIXTURE.a_sold_out_zone_falls_back(DOMAINS).await;
}

#[tokio::test]
async fn the_shape_determines_the_ocpus_and_the_image() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let api = console(&cloud, &login(TOKEN));
    for (series, ocpus, image) in [("E4", 2.0, 2), ("A1", 4.0, 1)] {
        let name = format!("VM.Standard.{series}.Flex 4/12");
        let desired = machine(json!({"machine_type": name, "zone": DOMAINS[1], "spot": true}));
        create(&cloud, &ours, &desired).await;
        let shown = api.list("/instances", &[]).await.unwrap().remove(0);
        assert_eq!(shown["shapeConfig"]["ocpus"], ocpus);
        assert_eq!(shown["availabilityDomain"], DOMAINS[1]);
        assert_eq!(
            shown["sourceDetails"]["imageId"],
            format!("ocid1.image.oc1.eu-frankfurt-1.{image}")
        );
        assert!(shown["preemptibleInstanceConfig"].is_object());
        ours.call(&call(Verb::Delete, &desired)).await.unwrap();
        cloud.skip(Span::from_secs(600));
    }
}

#[tokio::test]
async fn preflight_checks_sizes_and_limits() {
    let mut settings = FIXTURE.fast(2);
    settings.machine_quota = Some(2);
    let (cloud, ours) = FIXTURE.start_with(settings).await;
    // Claudie's policies do not allow this request.
    fail(&cloud, 404, "GET", "/tenancies/*");
    for (size, expected) in [
        ("", "no such type"),
        (" 3/8", "no such type"),
        (" 6/8", "need 3 OCPUs"),
        (" 4/8", "[]"),
    ] {
        let name = format!("VM.Standard.E4.Flex{size}");
        let desired = machine(json!({"machine_type": name, "zone": DOMAINS[0]}));
        let problems = format!("{:?}", ours.preflight(&[desired]).await.problems);
        assert!(problems.contains(expected), "{problems}");
    }
}

#[tokio::test]
async fn a_deletion_removes_the_machines_own_volumes_and_no_others() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let api = console(&cloud, &login(TOKEN));
    let desired = machine(json!({"creation": {"disks_gib": [200, 50]}}));
    let id = create(&cloud, &ours, &desired).await;
    assert_eq!(cloud.machines()[0].disks_gib, [200, 50]);
    let body = json!({"compartmentId": "shop", "displayName": "database", "sizeInGBs": 50});
    let foreign = api.send(Method::POST, "/volumes", &body).await.unwrap();
    let body = json!({"type": "paravirtualized", "instanceId": id, "volumeId": foreign["id"]});
    api.send(Method::POST, "/volumeAttachments", &body)
        .await
        .unwrap();
    for resource in [desired, FIXTURE.firewall(&[]), FIXTURE.network()] {
        ours.call(&call(Verb::Delete, &resource)).await.unwrap();
        cloud.skip(Span::from_secs(600));
        assert_eq!(
            json!(api.list("/volumes", &[]).await.unwrap()),
            json!([foreign])
        );
    }
}

#[tokio::test]
async fn a_volume_that_outlives_its_machine_is_reported_and_kept() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let api = console(&cloud, &login(TOKEN));
    let desired = machine(json!({"creation": {"disks_gib": [50]}}));
    let path = format!("/instances/{}", create(&cloud, &ours, &desired).await);
    let kept = async || match ours.call(&call(Verb::List, &desired)).await {
        Ok(Reply::List(all)) => all[0].fields.get(ProviderResource::KEPT_DISKS).cloned(),
        other => panic!("{other:?}"),
    };
    assert_eq!(kept().await, None);
    api.send(Method::DELETE, &path, &Value::Null).await.unwrap();
    cloud.skip(Span::from_secs(600));
    // The replacement has the same retry token, and its own volume.
    create(&cloud, &ours, &desired).await;
    let path = format!("/volumes/{}", kept().await.unwrap());
    for resource in [&desired, &FIXTURE.firewall(&[])] {
        ours.call(&call(Verb::Delete, resource)).await.unwrap();
        cloud.skip(Span::from_secs(600));
    }
    let deletion = call(Verb::Delete, &FIXTURE.network());
    let refused = ours.call(&deletion).await.unwrap_err();
    assert!(refused.detail.contains("rename it"), "{refused}");
    api.send(Method::PUT, &path, &json!({"displayName": "mine"}))
        .await
        .unwrap();
    ours.call(&deletion).await.unwrap();
    assert_eq!(cloud.objects().len(), 1);
}

#[tokio::test]
async fn a_new_vcn_is_completed_with_a_route_and_no_open_port() {
    let cloud = fixture::cloud(FIXTURE.fast(2)).await;
    let (ours, network) = (FIXTURE.adapter(&cloud, 1), FIXTURE.network());
    let id = fail(&cloud, 500, "PUT", "/securityLists/*");
    ours.call(&call(Verb::Create, &network)).await.unwrap_err();
    let observed = ours.call(&call(Verb::Await, &network)).await;
    assert_eq!(observed, Ok(Reply::Absent));
    cloud.remove_fault(id);
    ours.call(&call(Verb::Update, &network)).await.unwrap();
    let api = console(&cloud, &login(TOKEN));
    let lists = api.list("/securityLists", &[]).await.unwrap();
    assert_eq!(lists[0]["ingressSecurityRules"], json!([]));
    let tables = api.list("/routeTables", &[]).await.unwrap();
    assert_eq!(tables[0]["routeRules"][0]["destination"], "0.0.0.0/0");
}

#[tokio::test]
async fn preflight_refuses_more_rules_than_a_group_holds() {
    let (_cloud, ours) = FIXTURE.with_network().await;
    let firewall = |ports: u16| FIXTURE.firewall(&Vec::from_iter(100..100 + ports));
    assert_eq!(ours.preflight(&[firewall(28)]).await.problems, []);
    let problems = ours.preflight(&[firewall(29)]).await.problems;
    assert!(problems[0].what.contains("needs 122 rules"), "{problems:?}");
}

#[tokio::test]
async fn many_rules_take_several_requests_and_pages() {
    let (_cloud, ours) = FIXTURE.with_network().await;
    let desired = FIXTURE.firewall(&Vec::from_iter(80..90));
    ours.call(&call(Verb::Update, &desired)).await.unwrap();
    let shown = observe(&ours, Verb::Await, &desired).await;
    assert_eq!(
        shown.fields["rules"],
        FirewallRules::of(&desired.spec).unwrap().to_text()
    );
}

#[tokio::test]
async fn a_refreshed_session_token_is_used() {
    let cloud = fixture::cloud(FIXTURE.fast(2)).await;
    let (file, mut session) = (tempfile::NamedTempFile::new().unwrap(), login("unused"));
    session["security_token_file"] = json!(file.path());
    let api = console(&cloud, &session);
    for token in ["expired", TOKEN] {
        std::fs::write(&file, format!("{token}\n")).unwrap();
        assert_eq!(api.list("/vcns", &[]).await.is_ok(), token == TOKEN);
    }
}

fn dns(cloud: &FakeCloud, uid: u64) -> HostedAdapter<OciDns> {
    let instance = FIXTURE.instance(uid, Some(Secret::new(login(TOKEN).to_string())));
    let api = OciDns::new(&instance, Some(cloud.endpoint())).unwrap();
    let zones = ClusterZones::new(&["example.test".to_owned()], &[]).unwrap();
    HostedAdapter::new(api, instance.owner, zones)
}

fn addresses() -> Vec<(ResourceId, Ipv4Addr)> {
    let machine = |n: u8| ResourceId::new(format!("shop/lb/{n}"));
    let address = |n| (machine(n), Ipv4Addr::new(192, 0, 2, n));
    (1..=2).map(address).collect()
}

fn record(machines: usize) -> Arc<Resource> {
    let addresses = addresses().into_iter().take(machines);
    Arc::new(Resource {
        id: ResourceId::new("shop/dns.oci/www.example.test"),
        provider: "oci".to_owned(),
        spec: ResourceSpec::RecordSet {
            zone: "example.test".to_owned(),
            name: "www.example.test".to_owned(),
            ttl_s: 60,
            machines: addresses.map(|it| it.0).collect(),
            check: None,
        },
    })
}

#[tokio::test]
async fn dns_conforms() {
    let cloud = fixture::cloud(FIXTURE.fast(2)).await;
    let other = dns(&cloud, 2);
    let sample = ConformanceSample {
        resources: vec![record(2)],
        updates: vec![record(1)],
        in_use: Vec::new(),
        refused: Vec::new(),
        other_owner: Some((&other as &dyn ProviderAdapter, vec![record(2)])),
        addresses: addresses(),
        ..FIXTURE.sample(None)
    };
    assert_eq!(conform(&dns(&cloud, 1), sample).await, Vec::<String>::new());
}

#[tokio::test]
async fn a_404_alone_never_counts_as_gone() {
    let (cloud, ours) = FIXTURE.with_network().await;
    let (dns_adapter, instance) = (dns(&cloud, 1), FIXTURE.machine("shop/w/1"));
    create(&cloud, &ours, &instance).await;
    let mut creation = call(Verb::Create, &record(2));
    creation.addresses = addresses();
    dns_adapter.call(&creation).await.unwrap();
    let cases: [(&dyn ProviderAdapter, _, &[&str]); 4] = [
        (&dns_adapter, record(2), &["/zones*", "/zones/*"]),
        (&ours, instance, &["/instances*"]),
        (&ours, FIXTURE.firewall(&[]), &["/networkSecurityGroups*"]),
        (&ours, FIXTURE.network(), &["/vcns*"]),
    ];
    let attempts = [
        ("GET", Verb::List),
        ("GET", Verb::Await),
        ("GET", Verb::Delete),
        ("DELETE", Verb::Delete),
    ];
    for (adapter, resource, paths) in cases {
        for path in paths {
            for (method, verb) in attempts {
                let id = fail(&cloud, 404, method, path);
                let outcome = adapter.call(&call(verb, &resource)).await;
                let class = outcome.map_err(|it| it.class);
                assert_eq!(class, Err(ErrorClass::Auth), "{method} {path}");
                cloud.remove_fault(id);
            }
        }
        adapter.call(&call(Verb::Delete, &resource)).await.unwrap();
        cloud.skip(Span::from_secs(600));
    }
    assert_eq!(cloud.objects(), []);
}

#[tokio::test]
async fn a_price_is_the_sum_of_ocpus_and_memory() {
    let cloud = fixture::cloud(FIXTURE.fast(2)).await;
    let items = ["VM.Standard.E4.Flex 4/16", "VM.Standard.A1.Flex 2/8"].map(|name| MachineItem {
        region: FIXTURE.region.to_owned(),
        machine_type: name.to_owned(),
    });
    let query = PriceQuery {
        machines: items.clone().into(),
        ..PriceQuery::default()
    };
    let listed = list_prices(&FIXTURE.instance(1, None), Some(cloud.endpoint()), &query).await;
    let machines = listed.unwrap().unwrap().machines;
    assert!((machines[&items[0]].price - 0.074).abs() < 1e-9);
    assert_eq!(machines.len(), 1, "the list has no parts for A1");
}
