//! Tests the adapter against a small in-memory project that knows only names and labels, which is enough to check what
//! is requested and what remains. The fake cloud tests the vendor's behaviour.

mod lifecycle;
mod observation;
mod openapi;
mod refusals;
mod volume_ownership;

use super::*;
use quorate_adapter_contract::labels::HOST_KEY;
use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance, Secret};
use quorate_model::call::{
    AdapterId, Call, CallResult, ErrorClass, IdempotencyKey, ProviderResource, Reply, Verb,
};
use quorate_model::mesh::PeerTable;
use quorate_model::resource::{FirewallRules, Kind, OpenPort, Resource, ResourceSpec};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction, ReceivedRequest};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

pub(super) const TOKEN: &str = "hunter2-hunter2";
pub(super) const KEY_LINE: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIMe me@home";

/// All objects, by collection.
#[derive(Default)]
pub(super) struct ProjectStore {
    objects: BTreeMap<String, Vec<Value>>,
    serial: u64,
    /// Responses that replace the normal ones, by method and path.
    pub(super) refusals: BTreeMap<String, (u16, Value)>,
}

impl ProjectStore {
    fn respond(&mut self, request: &ReceivedRequest) -> (u16, Value) {
        let path = request.path.strip_prefix("/v1").unwrap_or(&request.path);
        if let Some(refusal) = self.refusals.get(&format!("{} {path}", request.method)) {
            return refusal.clone();
        }
        let parts: Vec<_> = path.trim_start_matches('/').split('/').collect();
        match (request.method.as_str(), parts.as_slice()) {
            ("GET", [collection]) => self.list(collection, request),
            ("POST", [collection]) => self.create(collection, &request.body),
            ("POST", [collection, id, "actions", action]) => {
                self.act(collection, id, action, &request.body)
            }
            ("PUT", [collection, id]) => {
                let labels = request.body["labels"].clone();
                let object = self.by_id(collection, id).expect("it is there");
                object["labels"] = labels;
                (200, json!({}))
            }
            ("GET", [collection, id]) => match self.by_id(collection, id) {
                Some(object) => (200, json!({ singular(collection): object })),
                None => (
                    404,
                    json!({"error": {"code": "not_found", "message": "none"}}),
                ),
            },
            ("DELETE", [collection, id]) => {
                self.alter("volumes", |volume| {
                    if volume["server"].as_u64() == id.parse().ok() {
                        volume["server"] = Value::Null;
                    }
                });
                let collection = self.objects.entry((*collection).to_owned()).or_default();
                collection.retain(|object| !has_id(object, id));
                (204, Value::Null)
            }
            other => panic!("unexpected request {other:?}"),
        }
    }

    fn by_id(&mut self, collection: &str, id: &str) -> Option<&mut Value> {
        let mut objects = self.objects.get_mut(collection)?.iter_mut();
        objects.find(|object| has_id(object, id))
    }

    fn list(&mut self, collection: &str, request: &ReceivedRequest) -> (u16, Value) {
        let servers: Vec<Value> = self.objects_in("servers").to_vec();
        let fits = |object: &&Value| {
            let name = request.query.get("name");
            let selector = request.query.get("label_selector");
            name.is_none_or(|name| object["name"] == **name)
                && selector.is_none_or(|selector| selects(selector, object))
        };
        let objects = self.objects_in(collection);
        let mut found: Vec<Value> = objects.iter().filter(fits).cloned().collect();
        for network in found.iter_mut().filter(|_| collection == "networks") {
            let inside = |server: &&Value| server["private_net"][0]["network"] == network["id"];
            let members = servers.iter().filter(inside);
            let ids = members.map(|server| server["id"].clone());
            network["servers"] = ids.collect();
        }
        let page = json!({"pagination": {"page": 1, "next_page": null, "last_page": null}});
        (200, json!({ collection: found, "meta": page }))
    }

    fn create(&mut self, collection: &str, body: &Value) -> (u16, Value) {
        let objects = self.objects_in(collection);
        if objects.iter().any(|object| object["name"] == body["name"]) {
            let error = json!({"code": "uniqueness_error", "message": "name is already used"});
            return (409, json!({ "error": error }));
        }
        self.serial += 1;
        let mut object = body.clone();
        object["id"] = json!(self.serial);
        if collection == "servers" {
            object["status"] = json!("initializing");
            object["locked"] = json!(false);
            object["server_type"] = json!({"id": 1, "name": body["server_type"]});
            object["image"] = json!({"id": 2, "name": body["image"]});
            object["location"] = json!({"name": body["location"]});
            object["public_net"] = json!({"ipv4": {"ip": "192.0.2.7"}});
            let net = json!({"network": body["networks"][0], "ip": "10.0.0.2"});
            object["private_net"] = json!([net]);
            for id in body["volumes"].as_array().into_iter().flatten() {
                let volume = self.by_id("volumes", &id.to_string()).expect("it is there");
                volume["server"] = object["id"].clone();
            }
        }
        if collection == "volumes" {
            object["status"] = json!("available");
            object["server"] = Value::Null;
            object["protection"] = json!({"delete": false});
        }
        if collection == "networks" {
            object["servers"] = json!([]);
        }
        if collection == "firewalls" {
            object["applied_to"] = body["apply_to"].clone();
        }
        self.insert(collection, object.clone());
        (
            201,
            json!({ singular(collection): object, "root_password": null }),
        )
    }

    fn act(&mut self, collection: &str, id: &str, action: &str, body: &Value) -> (u16, Value) {
        let object = self.by_id(collection, id).expect("it is there");
        match action {
            "set_rules" => object["rules"] = body["rules"].clone(),
            "add_subnet" => object["subnets"] = json!([body]),
            "apply_to_resources" => object["applied_to"] = body["apply_to"].clone(),
            "remove_from_resources" => object["applied_to"] = json!([]),
            "poweron" | "reset" => object["status"] = json!("running"),
            other => panic!("unexpected action {other}"),
        }
        (
            201,
            json!({"action": {"command": action, "status": "running", "error": null}}),
        )
    }

    pub(super) fn objects_in(&self, collection: &str) -> &[Value] {
        self.objects.get(collection).map_or(&[], Vec::as_slice)
    }

    pub(super) fn insert(&mut self, collection: &str, object: Value) {
        self.objects
            .entry(collection.to_owned())
            .or_default()
            .push(object);
    }

    /// Changes all objects of a collection.
    pub(super) fn alter(&mut self, collection: &str, change: impl Fn(&mut Value)) {
        for object in self.objects.get_mut(collection).into_iter().flatten() {
            change(object);
        }
    }
}

fn singular(collection: &str) -> &str {
    collection
        .strip_suffix('s')
        .expect("a collection's name is a plural")
}

fn selects(selector: &str, object: &Value) -> bool {
    selector.split(',').all(|term| match term.split_once("==") {
        Some((name, value)) => object["labels"][name] == value,
        None => object["labels"].get(term).is_some(),
    })
}

/// A project on a local server, and its objects.
pub(super) struct FakeProject {
    pub(super) fake: FakeHttpServer,
    pub(super) store: Arc<Mutex<ProjectStore>>,
}

impl FakeProject {
    pub(super) async fn start() -> Self {
        let mut store = ProjectStore::default();
        let zone = json!({"id": 1, "name": "fsn1", "network_zone": "eu-central"});
        store.insert("locations", zone);
        let offer = |name: &str, available| json!({"name": name, "available": available});
        let offers = [offer("fsn1", true), offer("nbg1", false)];
        let kind = json!({"id": 1, "name": "cx23", "architecture": "x86", "locations": offers});
        store.insert("server_types", kind);
        let image =
            json!({"id": 2, "name": "debian-12", "architecture": "x86", "status": "available"});
        store.insert("images", image);
        let store = Arc::new(Mutex::new(store));
        let shared = Arc::clone(&store);
        let fake = FakeHttpServer::start(move |request| {
            let (status, body) = shared.lock().unwrap().respond(request);
            match body {
                Value::Null => FakeReaction::text(status, ""),
                body => FakeReaction::json(status, &body),
            }
        })
        .await;
        Self { fake, store }
    }

    /// Returns a project with a network, a firewall and one machine, and the adapter that created them.
    pub(super) async fn with_machine() -> (Self, HetznerAdapter) {
        let project = Self::start().await;
        let adapter = project.adapter(1);
        project.create_all(&adapter).await;
        (project, adapter)
    }

    pub(super) fn objects_in(&self, collection: &str) -> Vec<Value> {
        self.with(|store| store.objects_in(collection).to_vec())
    }

    pub(super) fn alter(&self, collection: &str, change: impl Fn(&mut Value)) {
        self.with(|store| store.alter(collection, change));
    }

    pub(super) fn with<R>(&self, f: impl FnOnce(&mut ProjectStore) -> R) -> R {
        f(&mut self.store.lock().unwrap())
    }

    pub(super) fn adapter(&self, uid: u64) -> HetznerAdapter {
        self.adapter_named("htz", uid)
    }

    pub(super) fn adapter_named(&self, name: &str, uid: u64) -> HetznerAdapter {
        HetznerAdapter::new(instance(name, uid), Some(self.fake.url())).expect("a good instance")
    }

    pub(super) fn count(&self, collection: &str) -> usize {
        self.store.lock().unwrap().objects_in(collection).len()
    }

    pub(super) fn count_all(&self) -> usize {
        let collections = [
            "servers",
            "networks",
            "firewalls",
            "ssh_keys",
            "placement_groups",
            "volumes",
        ];
        collections.iter().map(|name| self.count(name)).sum()
    }

    pub(super) fn refuse(&self, what: &str, status: u16, code: &str) {
        let body = json!({"error": {"code": code, "message": format!("{TOKEN} says no")}});
        self.respond_with(what, status, body);
    }

    pub(super) fn respond_with(&self, what: &str, status: u16, body: Value) {
        let mut store = self.store.lock().unwrap();
        store.refusals.insert(what.to_owned(), (status, body));
    }

    pub(super) fn accept_all(&self) {
        self.store.lock().unwrap().refusals.clear();
    }

    /// Creates a network, a firewall and one machine.
    pub(super) async fn create_all(&self, adapter: &HetznerAdapter) {
        for resource in [network("10.0.0.0/24"), firewall(&[80, 443]), machine(1)] {
            let created = adapter.call(&call(Verb::Create, &resource)).await;
            assert!(matches!(created, Ok(Reply::Exists(_))), "{created:?}");
        }
    }
}

fn instance(name: &str, uid: u64) -> ProviderInstance {
    let provider = json!({"name": name, "type": "hetzner"});
    let provider = serde_json::from_value(provider).unwrap();
    ProviderInstance {
        ssh_keys: vec![KEY_LINE.to_owned()],
        ..ProviderInstance::new("shop", uid, provider, Some(Secret::new(TOKEN)))
    }
}

fn resource(id: &str, spec: ResourceSpec) -> Arc<Resource> {
    Arc::new(Resource {
        id: ResourceId::new(id),
        provider: "htz".to_owned(),
        spec,
    })
}

pub(super) fn network(cidr: &str) -> Arc<Resource> {
    let spec = ResourceSpec::Network {
        region: "fsn1".to_owned(),
        cidr: cidr.parse().unwrap(),
    };
    resource("shop/network.htz/fsn1", spec)
}

pub(super) fn firewall(public_ports: &[u16]) -> Arc<Resource> {
    let spec = ResourceSpec::Firewall {
        region: "fsn1".to_owned(),
        mesh_port: 51_820,
        public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
        ssh: OpenPort::ssh(),
        roles: Vec::new(),
    };
    resource("shop/firewall.htz/fsn1", spec)
}

pub(super) fn machine(number: u32) -> Arc<Resource> {
    machine_of(number, "fsn1", "cx23", "debian-12")
}

pub(super) fn machine_with_disk(number: u32) -> Arc<Resource> {
    let mut machine = Resource::clone(&machine(number));
    if let ResourceSpec::Machine { creation, .. } = &mut machine.spec {
        creation.disks_gib = vec![50];
    }
    Arc::new(machine)
}

pub(super) fn machine_of(number: u32, region: &str, kind: &str, image: &str) -> Arc<Resource> {
    let spec = ResourceSpec::Machine {
        region: region.to_owned(),
        zone: region.to_owned(),
        machine_type: kind.to_owned(),
        image: image.to_owned(),
        spot: false,
        system_disk_gib: None,
        roles: Vec::new(),
        existing: None,
        creation: Default::default(),
    };
    resource(&format!("shop/cp/{number}"), spec)
}

pub(super) fn call(verb: Verb, resource: &Arc<Resource>) -> Call {
    Call {
        adapter: AdapterId::Provider(Arc::from("htz")),
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: Some(Arc::clone(resource)),
        key: IdempotencyKey(7),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    }
}

async fn send_call(adapter: &HetznerAdapter, verb: Verb, resource: &Arc<Resource>) -> CallResult {
    adapter.call(&call(verb, resource)).await
}

pub(super) fn class(outcome: &CallResult) -> ErrorClass {
    let error = outcome.as_ref().expect_err("it is to be refused");
    assert!(!format!("{error:?}").contains(TOKEN), "{error:?}");
    error.class
}

pub(super) fn observed(outcome: CallResult) -> ProviderResource {
    match outcome {
        Ok(Reply::Exists(observed)) => observed,
        other => panic!("it is to be observed, not {other:?}"),
    }
}

pub(super) async fn listed(adapter: &HetznerAdapter) -> Vec<ProviderResource> {
    match adapter.call(&call(Verb::List, &machine(1))).await {
        Ok(Reply::List(list)) => list,
        other => panic!("a list lists, not {other:?}"),
    }
}

fn has_id(object: &Value, id: &str) -> bool {
    object["id"].as_u64() == id.parse().ok()
}

pub(super) fn parse_object(body: Value) -> CloudObject {
    CloudObject::parse::<HetznerApi>(body).expect("it has an id and a name")
}
