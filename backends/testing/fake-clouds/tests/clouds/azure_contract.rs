//! Checks every request of the adapter, and every response of the fake Azure, against the models of the vendor's Python
//! packages in `$QUORATE_SPECS/azure`. A proxy in front of the fake cloud records them.

use crate::azure::company_account::{SWEDEN, compliant};
use crate::fixture::{self, call, tcp_port, with_spec};
use quorate_adapter_contract::ProviderAdapter;
use quorate_fake_clouds::{CloudVendor, FakeCloud, FakeCloudSettings};
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_providers::azure::{AzureAdapter, AzureApi};
use quorate_providers::cloud::{ObjectFilter, VendorApi as _};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, forward};
use quorate_testing::openapi::{read, specs_dir};
use quorate_vendor_http::http::HttpRequest;
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use tokio::task::block_in_place;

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
    (provider["name"], provider["type"]) = (json!("azure"), json!("azure"));
    let mut instance = SWEDEN.instance_with_token(1);
    instance.provider = serde_json::from_value(provider).unwrap();
    AzureAdapter::new(instance, Some(endpoint)).unwrap()
}

/// Returns a firewall that opens an extra port for the pool `cp`.
fn firewall_with_role() -> Arc<Resource> {
    let mut port = tcp_port(443);
    port.from = vec!["192.0.2.0/24".parse().unwrap()];
    SWEDEN.firewall_with_role(&[80], "cp", port)
}

fn machine(private: bool) -> Arc<Resource> {
    let creation = json!({"disks_gib": [20], "secure_boot": true, "private": private});
    let fields = json!({"zone": "1", "machine_type": "Standard_D2s_v5", "spot": true,
        "system_disk_gib": 100, "roles": ["control-plane"], "creation": creation});
    with_spec(&SWEDEN.machine("shop/cp/1"), fields)
}

async fn execute(adapter: &AzureAdapter, verb: Verb, resource: &Arc<Resource>) {
    let call = call(verb, resource);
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
    let provider = json!({"regions": compliant()["regions"]});
    let adapter = adapter(endpoint.to_owned(), provider);
    let (mut firewall, machine) = (firewall_with_role(), machine(true));
    if let ResourceSpec::Firewall { ssh, .. } = &mut Arc::make_mut(&mut firewall).spec {
        ssh.from = vec!["192.0.2.0/24".parse().unwrap()];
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
    let settings = FakeCloudSettings {
        speed: 1_500.0,
        existing_network: true,
        ..FakeCloudSettings::new(CloudVendor::Azure)
    };
    let cloud = fixture::cloud(settings).await;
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
    let desired = [SWEDEN.network(), SWEDEN.firewall(&[80]), machine(false)];
    assert_eq!(adapter.preflight(&desired).await.problems, []);
    for resource in &desired {
        execute(&adapter, Verb::Create, resource).await;
        execute(&adapter, Verb::Await, resource).await;
    }
    cloud.skip(Span::from_secs(600));
    execute(&adapter, Verb::Update, &firewall_with_role()).await;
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
