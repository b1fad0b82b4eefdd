//! Checks our requests against DigitalOcean's OpenAPI document. A proxy in front of the fake cloud records them.

use quorate_adapter_contract::{ProviderAdapter, ProviderInstance, Secret};
use quorate_fake_clouds::{FakeCloudSettings, serve};
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Call, IdempotencyKey, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{OpenPort, Resource, ResourceId, ResourceSpec};
use quorate_providers::digitalocean::DigitalOceanAdapter;
use quorate_testing::fake_server::{FakeHttpServer, ReceivedRequest, forward};
use quorate_testing::openapi::{read, specs_folder, violations};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::block_in_place;

const KEY_LINE: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home";

fn adapter(endpoint: String) -> DigitalOceanAdapter {
    let provider = json!({"name": "do", "type": "digitalocean"});
    let provider = serde_json::from_value(provider).unwrap();
    let instance = ProviderInstance {
        ssh_keys: vec![KEY_LINE.to_owned()],
        ..ProviderInstance::new("shop", 1, provider, Some(Secret::new("t")))
    };
    DigitalOceanAdapter::new(instance, Some(endpoint)).unwrap()
}

fn wanted(public_ports: &[u16]) -> [Arc<Resource>; 3] {
    let region = "fra1".to_owned();
    let network = ResourceSpec::Network {
        region: region.clone(),
        cidr: "10.0.0.0/24".parse().unwrap(),
    };
    let firewall = ResourceSpec::Firewall {
        region: region.clone(),
        mesh_port: 51_820,
        public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
        ssh: OpenPort::ssh(),
        roles: Vec::new(),
    };
    let machine = ResourceSpec::Machine {
        zone: region.clone(),
        region,
        machine_type: "s-2vcpu-4gb".to_owned(),
        image: "debian-12-x64".to_owned(),
        spot: false,
        system_disk_gib: None,
        roles: Vec::new(),
        existing: None,
        creation: Default::default(),
    };
    let ids = ["shop/network.do/fra1", "shop/firewall.do/fra1", "shop/cp/1"];
    let mut specs = [network, firewall, machine].into_iter();
    ids.map(|id| {
        Arc::new(Resource {
            id: ResourceId::new(id),
            provider: "do".to_owned(),
            spec: specs.next().unwrap(),
        })
    })
}

/// All requests that the adapter can send.
async fn all_requests() -> Vec<ReceivedRequest> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let settings = FakeCloudSettings {
        speed: 300.0,
        ..FakeCloudSettings::new(quorate_fake_clouds::CloudVendor::DigitalOcean)
    };
    let cloud = serve(listener, settings).await.unwrap();
    let to = cloud.address();
    let fake = FakeHttpServer::start(move |request| block_in_place(|| forward(request, to))).await;
    let adapter = adapter(fake.url());
    let ask = async |verb: Verb, resource: &Arc<Resource>| {
        let call = Call {
            adapter: AdapterId::Provider(Arc::from("do")),
            verb,
            target: resource.id.clone(),
            kind: resource.spec.kind(),
            resource: Some(Arc::clone(resource)),
            key: IdempotencyKey(7),
            addresses: Vec::new(),
            peers: PeerTable::default(),
            serial: None,
        };
        let response = adapter.call(&call).await;
        response.unwrap_or_else(|error| panic!("{verb} {}: {error}", resource.id));
    };
    let made = wanted(&[80]);
    assert_eq!(adapter.preflight(&made).await.problems, []);
    for resource in &made {
        ask(Verb::Create, resource).await;
        ask(Verb::Await, resource).await;
    }
    cloud.skip(Span::from_secs(600));
    ask(Verb::Update, &wanted(&[80, 443])[1]).await;
    let droplet = cloud.things().into_iter().find(|it| it.kind == "droplet");
    let actions = format!("/v2/droplets/{}/actions", droplet.unwrap().id);
    let off = json!({"type": "power_off"});
    let stop = adapter.api().change(Method::POST, &actions, Some(&off));
    stop.await.unwrap();
    for verb in [Verb::Start, Verb::Restart] {
        cloud.skip(Span::from_secs(600));
        ask(verb, &made[2]).await;
    }
    cloud.skip(Span::from_secs(600));
    ask(Verb::List, &made[0]).await;
    adapter.owners().await.unwrap();
    for resource in made.iter().rev() {
        ask(Verb::Delete, resource).await;
        cloud.skip(Span::from_secs(600));
    }
    fake.requests()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn digitalocean_requests_match_the_openapi_document() {
    let Some(folder) = specs_folder("digitalocean") else {
        return;
    };
    let document = read(&folder.join("do-trimmed.json"));
    let mut shapes = BTreeSet::new();
    let requests = all_requests().await;
    for request in &requests {
        assert_eq!(violations(request, &document), Vec::<String>::new());
        let shape = request.path.split('/').take(4).collect::<Vec<_>>();
        shapes.insert(format!("{} {}", request.method, shape.join("/")));
    }
    assert!(shapes.len() >= 15, "{shapes:#?}");
    // The validation finds mistakes.
    let made = |it: &&ReceivedRequest| it.method == "POST" && it.path == "/v1/v2/droplets";
    let droplet = requests.iter().find(made).unwrap();
    let wrong: [&dyn Fn(&mut Value); 4] = [
        &|body| body["bogus"] = json!(1),
        &|body| body["monitoring"] = json!("no"),
        &|body| body["tags"] = json!("word"),
        &|body| drop(body.as_object_mut().unwrap().remove("size")),
    ];
    for (index, wrong) in wrong.into_iter().enumerate() {
        let mut droplet = droplet.clone();
        wrong(&mut droplet.body);
        let found = violations(&droplet, &document);
        assert!(!found.is_empty(), "change {index} is not found");
    }
}
