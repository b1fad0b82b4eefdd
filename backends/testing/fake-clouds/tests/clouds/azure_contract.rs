//! Checks every request of the adapter, and every response of the fake Azure, against the models of the vendor's Python
//! packages in `$QUORATE_SPECS/azure`. A proxy in front of the fake cloud records them.

use quorate_adapter_contract::{ProviderAdapter, ProviderInstance, Secret};
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings, serve};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, Call, ErrorClass, IdempotencyKey, Verb};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{
    CreationOptions, OpenPort, Resource, ResourceId, ResourceSpec, RolePorts,
};
use quorate_providers::azure::{AzureAdapter, AzureApi};
use quorate_providers::cloud::{ObjectFilter, VendorApi as _};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, forward};
use quorate_testing::openapi::{read, specs_dir};
use quorate_vendor_http::http::HttpRequest;
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use tokio::net::TcpListener;
use tokio::task::block_in_place;

const SUBSCRIPTION: &str = "5ca1ab1e-0000-4000-8000-000000000001";
const KEY_LINE: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJ0s5MlqbdUTBRkqPdQq0xrRGTzZ6nqd4Pn7pMcsf4Xu me@home";

/// A method, a path, and the body of a request or a response.
type RecordedBody = (String, String, Value);

/// The model of each kind of object, by the last fixed segment of its path.
const MODELS: [(&str, &str); 8] = [
    ("virtualmachines", "compute.VirtualMachine"),
    ("disks", "compute.Disk"),
    ("virtualnetworks", "network.VirtualNetwork"),
    ("subnets", "network.Subnet"),
    ("networksecuritygroups", "network.NetworkSecurityGroup"),
    (
        "applicationsecuritygroups",
        "network.ApplicationSecurityGroup",
    ),
    ("networkinterfaces", "network.NetworkInterface"),
    ("publicipaddresses", "network.PublicIPAddress"),
];

fn adapter(endpoint: String, mut provider: Value) -> AzureAdapter {
    let secret = json!({"tenantId": "t", "clientId": "c", "clientSecret": "s",
        "subscriptionId": SUBSCRIPTION});
    (provider["name"], provider["type"]) = (json!("azr"), json!("azure"));
    let provider = serde_json::from_value(provider).unwrap();
    let secret = Secret::new(secret.to_string());
    let instance = ProviderInstance {
        ssh_keys: vec![KEY_LINE.to_owned()],
        ..ProviderInstance::new("shop", 1, provider, Some(secret))
    };
    AzureAdapter::new(instance, Some(endpoint)).unwrap()
}

/// Returns a network, a firewall that opens an extra port for the load balancers in `pools`, and a machine.
fn desired_resources(pools: &[&str]) -> [Arc<Resource>; 3] {
    let region = "swedencentral".to_owned();
    let part = RolePorts {
        role: Role::LoadBalancer,
        pools: pools.iter().map(|pool| (*pool).to_owned()).collect(),
        ports: vec![OpenPort {
            port: 443,
            protocol: Default::default(),
            from: vec!["192.0.2.0/24".parse().unwrap()],
        }],
    };
    let network = ResourceSpec::Network {
        region: region.clone(),
        cidr: "10.0.0.0/24".parse().unwrap(),
    };
    let firewall = ResourceSpec::Firewall {
        region: region.clone(),
        mesh_port: 51_820,
        public_ports: vec![80_u16.into()],
        ssh: OpenPort::ssh(),
        roles: if pools.is_empty() { vec![] } else { vec![part] },
    };
    let machine = ResourceSpec::Machine {
        zone: "1".to_owned(),
        region,
        machine_type: "Standard_D2s_v5".to_owned(),
        image: "Debian:debian-12:12-gen2:latest".to_owned(),
        spot: true,
        system_disk_gib: Some(100),
        roles: vec![Role::ControlPlane],
        existing: None,
        creation: CreationOptions {
            disks_gib: vec![20],
            secure_boot: true,
            ..CreationOptions::default()
        },
    };
    let ids = [
        "shop/network.azr/swedencentral",
        "shop/firewall.azr/swedencentral",
        "shop/cp/1",
    ];
    let mut specs = [network, firewall, machine].into_iter();
    ids.map(|id| {
        Arc::new(Resource {
            id: ResourceId::new(id),
            provider: "azr".to_owned(),
            spec: specs.next().unwrap(),
        })
    })
}

async fn execute(adapter: &AzureAdapter, verb: Verb, resource: &Arc<Resource>) {
    let call = Call {
        adapter: AdapterId::Provider(Arc::from("azr")),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: Some(Arc::clone(resource)),
        key: IdempotencyKey(7),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    };
    for _ in 0..3 {
        match adapter.call(&call).await {
            // The adapter first changed a machine's role, so repeat the call.
            Err(error) if error.class == ErrorClass::Busy => {}
            response => {
                response.unwrap_or_else(|error| panic!("{verb} {}: {error}", resource.id));
                return;
            }
        }
    }
    panic!("{verb} {} stays busy", resource.id);
}

/// Creates and deletes a private machine with the company's subnet and key.
async fn use_company_subnet(cloud: &FakeCloud, endpoint: &str) {
    let groups = format!("/subscriptions/{SUBSCRIPTION}/resourceGroups");
    let subnet = format!(
        "{groups}/company-network/providers/Microsoft.Network/virtualNetworks/company/subnets/nodes"
    );
    let key =
        format!("{groups}/company-keys/providers/Microsoft.Compute/diskEncryptionSets/company");
    let region = json!({"subnets": [subnet], "diskEncryptionKey": key});
    let adapter = adapter(
        endpoint.to_owned(),
        json!({"regions": {"swedencentral": region}}),
    );
    let [_, mut firewall, mut machine] = desired_resources(&["cp"]);
    if let ResourceSpec::Firewall { ssh, .. } = &mut Arc::make_mut(&mut firewall).spec {
        ssh.from = vec!["192.0.2.0/24".parse().unwrap()];
    }
    if let ResourceSpec::Machine { creation, .. } = &mut Arc::make_mut(&mut machine).spec {
        creation.private = true;
    }
    for (verb, resource) in [
        (Verb::Create, &firewall),
        (Verb::Create, &machine),
        (Verb::Delete, &machine),
        (Verb::Delete, &firewall),
    ] {
        execute(&adapter, verb, resource).await;
        cloud.skip(Span::from_secs(600));
    }
}

/// Returns the object in a dry run as the request that would create it.
fn evaluated_object((_, _, body): &RecordedBody) -> Option<RecordedBody> {
    let content = body.pointer("/resourceDetails/resourceContent")?.clone();
    let path = format!("/{}/name", content["type"].as_str()?);
    Some(("POST".to_owned(), path, content))
}

/// Returns all requests that the adapter can send, and their responses.
async fn all_bodies() -> (Vec<RecordedBody>, Vec<RecordedBody>) {
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
    let settings = FakeCloudSettings {
        speed: 1_500.0,
        existing_network: true,
        ..FakeCloudSettings::new(CloudVendor::Azure)
    };
    let cloud = serve(listener, settings).await.unwrap();
    let to = cloud.address();
    let responses = Arc::new(Mutex::new(Vec::new()));
    let recorder = Arc::clone(&responses);
    let fake = FakeHttpServer::start(move |request| {
        let response = block_in_place(|| forward(request, to));
        if let FakeReaction::Respond(200..300, _, text) = &response {
            let body = serde_json::from_str(text).unwrap_or_default();
            let recorded = (request.method.clone(), request.path.clone(), body);
            recorder.lock().unwrap().push(recorded);
        }
        response
    })
    .await;
    use_company_subnet(&cloud, &fake.url()).await;
    let tagged = adapter(fake.url(), json!({"tags": {"team": "shop"}}));
    let adapter = adapter(fake.url(), json!({}));
    let desired = desired_resources(&[]);
    assert_eq!(adapter.preflight(&desired).await.problems, []);
    for resource in &desired {
        execute(&adapter, Verb::Create, resource).await;
        execute(&adapter, Verb::Await, resource).await;
    }
    cloud.skip(Span::from_secs(600));
    execute(&adapter, Verb::Update, &desired_resources(&["cp"])[1]).await;
    let machines = adapter
        .search(&AzureApi::MACHINES, ObjectFilter::Ours)
        .await;
    let stop = format!("{}/deallocate", machines.unwrap()[0].id);
    let query = [("api-version".to_owned(), "2026-04-01".to_owned())];
    let stop = adapter.api().send(HttpRequest {
        query: &query,
        ..HttpRequest::change(Method::POST, &stop)
    });
    stop.await.unwrap();
    for verb in [Verb::Start, Verb::Restart] {
        cloud.skip(Span::from_secs(600));
        execute(&adapter, verb, &desired[2]).await;
    }
    for resource in &desired {
        execute(&tagged, Verb::Update, resource).await;
    }
    execute(&adapter, Verb::List, &desired[0]).await;
    adapter.owners().await.unwrap();
    for resource in desired.iter().rev() {
        execute(&adapter, Verb::Delete, resource).await;
        cloud.skip(Span::from_secs(600));
    }
    let sent = fake.requests().into_iter();
    let sent = sent.map(|request| (request.method, request.path, request.body));
    let responses = responses.lock().unwrap().clone();
    (sent.collect(), responses)
}

/// Returns the schema violations in a body, or `None` if the schema has no model for it.
fn violations((method, path, body): &RecordedBody, schema: &Value) -> Option<Vec<String>> {
    let path = path.to_ascii_lowercase();
    let mut words = path.rsplit('/').take(2);
    let (last, before) = (words.next()?, words.next()?);
    let model = |word: &str| MODELS.iter().find(|(known, _)| *known == word);
    let (objects, (_, model)) = match (model(last), model(before)) {
        (Some(model), _) => (body["value"].as_array()?.clone(), model),
        (None, Some(model)) => (vec![body.clone()], model),
        (None, None) => return None,
    };
    let mut root = schema["definitions"][model].clone();
    root["definitions"] = schema["definitions"].clone();
    if method == "PATCH" {
        // A PATCH has only the changed fields.
        root.as_object_mut()?.remove("required");
    }
    let validator = jsonschema::validator_for(&root).unwrap();
    let errors = objects.iter().flat_map(|object| {
        let errors = validator.iter_errors(object);
        errors.map(|error| format!("{method} {path}: {} {error}", error.instance_path()))
    });
    Some(errors.collect())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the vendors' documents in QUORATE_SPECS"]
async fn azure_requests_and_responses_match_the_models() {
    let Some(dir) = specs_dir("azure") else {
        return;
    };
    let schema = read(&dir.join("arm.schema.json"));
    let (requests, responses) = all_bodies().await;
    let evaluated: Vec<_> = requests.iter().filter_map(evaluated_object).collect();
    assert_eq!(evaluated.len(), 6);
    let mut checked = BTreeSet::new();
    let requests = requests.iter().filter(|(_, _, body)| body.is_object());
    let requests: Vec<_> = requests.collect();
    for recorded in requests.iter().copied().chain(&responses).chain(&evaluated) {
        // The response to a deletion has no body.
        if recorded.2.is_null() {
            continue;
        }
        if let Some(found) = violations(recorded, &schema) {
            assert_eq!(found, Vec::<String>::new());
            let word = recorded.1.rsplit('/').nth(1).unwrap_or_default();
            checked.insert(format!("{} {word}", recorded.0));
        }
    }
    assert!(checked.len() >= 17, "{checked:#?}");
    // Check that the validation detects errors.
    let of_machine = |it: &&&RecordedBody| it.0 == "PUT" && it.1.contains("virtualmachines");
    let machine = requests.iter().find(of_machine).unwrap();
    let wrong: [&dyn Fn(&mut Value); 4] = [
        &|body| body["bogus"] = json!(1),
        &|body| body["properties"]["priority"] = json!("Spott"),
        &|body| body["properties"]["hardwareProfile"] = json!({"vm_size": "a"}),
        &|body| drop(body.as_object_mut().unwrap().remove("location")),
    ];
    for (index, wrong) in wrong.into_iter().enumerate() {
        let mut machine = RecordedBody::clone(machine);
        wrong(&mut machine.2);
        let found = violations(&machine, &schema).unwrap();
        assert!(!found.is_empty(), "change {index} is not found");
    }
}
