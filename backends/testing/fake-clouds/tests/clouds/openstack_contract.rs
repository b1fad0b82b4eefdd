//! Checks a request and the fake cloud's response against the samples of Nova's own tests. A proxy in front of the
//! fake cloud records them.

use quorate_adapter_contract::{ProviderAdapter, ProviderInstance, Secret};
use quorate_fake_clouds::{CloudVendor, FakeCloudSettings, serve};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Call, IdempotencyKey, Reply, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{OpenPort, Resource, ResourceId, ResourceSpec};
use quorate_providers::cloud::{ObjectFilter, VendorApi as _};
use quorate_providers::openstack::{OpenStackAdapter, OpenStackApi};
use quorate_testing::fake_server::{FakeHttpServer, forward_unchanged};
use quorate_testing::nova::sample;
use quorate_testing::openapi::specs_dir;
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::block_in_place;

fn adapter(endpoint: String) -> OpenStackAdapter {
    let account = json!({"username": "a", "password": "b", "project_name": "p"});
    let provider = serde_json::from_value(json!({"name": "os", "type": "openstack"})).unwrap();
    let secret = Secret::new(account.to_string());
    let instance = ProviderInstance {
        ssh_keys: vec![
            "ssh-ed25519 \
             AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home"
                .to_owned(),
        ],
        ..ProviderInstance::new("shop", 1, provider, Some(secret))
    };
    OpenStackAdapter::new(instance, Some(endpoint)).unwrap()
}

fn desired_resources() -> [Resource; 3] {
    let region = "RegionOne".to_owned();
    let network = ResourceSpec::Network {
        region: region.clone(),
        cidr: "10.0.0.0/24".parse().unwrap(),
    };
    let firewall = ResourceSpec::Firewall {
        region: region.clone(),
        mesh_port: 51_820,
        public_ports: Vec::new(),
        ssh: OpenPort::ssh(),
        roles: Vec::new(),
    };
    let machine = ResourceSpec::Machine {
        zone: region.clone(),
        region,
        machine_type: "m1.small".to_owned(),
        image: "debian-12".to_owned(),
        spot: false,
        system_disk_gib: None,
        roles: Vec::new(),
        existing: None,
        creation: Default::default(),
    };
    [
        ("shop/network.os/RegionOne", network),
        ("shop/firewall.os/RegionOne", firewall),
        ("shop/cp/1", machine),
    ]
    .map(|(id, spec)| Resource {
        id: ResourceId::new(id),
        provider: "os".to_owned(),
        spec,
    })
}

/// Returns the adapter's request to create a server, and the server as the fake cloud shows it.
async fn created_server() -> (Value, Value) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let settings = FakeCloudSettings {
        speed: 300.0,
        ..FakeCloudSettings::new(CloudVendor::OpenStack)
    };
    let cloud = serve(listener, settings).await.unwrap();
    let to = cloud.address();
    let proxy =
        FakeHttpServer::start(move |request| block_in_place(|| forward_unchanged(request, to)))
            .await;
    let adapter = adapter(format!("http://{}/identity/v3", proxy.address));
    for resource in desired_resources() {
        let call = Call {
            adapter: AdapterId::Provider(Arc::from("os")),
            verb: Verb::Create,
            target: resource.id.clone(),
            kind: resource.spec.kind(),
            resource: Some(Arc::new(resource)),
            key: IdempotencyKey(7),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        let response = adapter.call(&call).await;
        assert!(matches!(response, Ok(Reply::Exists(_))), "{response:?}");
    }
    cloud.skip(Span::from_secs(600));
    let collection = OpenStackApi::MACHINES;
    let servers = adapter
        .search(&collection, ObjectFilter::Ours)
        .await
        .unwrap();
    let requests = proxy.requests();
    let mut posts = requests.iter().filter(|it| it.method == "POST");
    let post = posts.find(|it| it.path == "/compute/v2.1/servers").unwrap();
    assert_eq!(post.headers["openstack-api-version"], "compute 2.47");
    (post.body["server"].clone(), servers[0].body.clone())
}

/// The fields of `ours` that `theirs` does not have.
fn unknown_fields(ours: &Value, theirs: &[Value]) -> Vec<String> {
    let names = ours.as_object().unwrap().keys();
    let unknown = names.filter(|name| theirs.iter().all(|other| other.get(name).is_none()));
    unknown.cloned().collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn servers_match_novas_samples() {
    let Some(dir) = specs_dir("openstack") else {
        return;
    };
    let (request, shown) = created_server().await;
    let names = ["v2.47/server-create-req", "v2.42/server-create-req"];
    let samples = names.map(|name| sample(&dir, name)["server"].clone());
    // Nova has the sample with a key pair in another directory.
    assert_eq!(unknown_fields(&request, &samples), ["key_name"]);
    let mut wrong = request.clone();
    wrong["user-data"] = json!("x");
    assert_eq!(unknown_fields(&wrong, &samples).len(), 2);

    let theirs = sample(&dir, "v2.47/server-get-resp")["server"].clone();
    assert_eq!(
        unknown_fields(&shown, std::slice::from_ref(&theirs)),
        Vec::<String>::new()
    );
    assert_eq!(
        unknown_fields(&shown["flavor"], std::slice::from_ref(&theirs["flavor"])),
        Vec::<String>::new()
    );
}
