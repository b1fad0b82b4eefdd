//! Tests of the clouds, with a small environment of their own.

mod faults;
mod fuzz;
mod machines;
mod power;
mod providers;

use super::{CloudEffect, CloudEnv, CloudEvent, CloudNote, SimAccount, SimCloud};
use crate::kernel::SimQueue;
use quorate_manifest::manifest::{ProviderKind, Role};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{
    AdapterId, ApiError, Call, CallId, CallResult, ErrorClass, IdempotencyKey, MachineState,
    ProviderResource, Reply, Verb,
};
use quorate_model::mesh::PeerTable;
use quorate_model::random::{Seed, hash_name};
use quorate_model::resource::{
    MachineAccess, NodeMetadata, NodeSettings, Resource, ResourceId, ResourceSpec,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Default)]
struct TestCloudEnv {
    queue: SimQueue<CloudEvent>,
    responses: BTreeMap<CallId, (Time, CallResult)>,
    deadlines: BTreeMap<CallId, Time>,
    changes: Vec<(Time, CloudEffect)>,
    notes: Vec<CloudNote>,
    unreachable: BTreeSet<ResourceId>,
}

impl CloudEnv for TestCloudEnv {
    fn now(&self) -> Time {
        self.queue.now()
    }
    fn after(&mut self, delay: Span, event: CloudEvent) {
        assert!(delay >= Span::from_ms(1), "{event:?} takes no time");
        self.queue.after(delay, event);
    }
    fn respond(&mut self, call: CallId, outcome: CallResult) {
        let now = self.now();
        assert!(now < self.deadlines[&call], "{call:?} is answered too late");
        let before = self.responses.insert(call, (now, outcome));
        assert!(before.is_none(), "{call:?} is answered twice");
    }
    fn delay_to(&mut self, machine: &ResourceId) -> Option<Span> {
        (!self.unreachable.contains(machine)).then(|| Span::from_ms(15))
    }
    fn changed(&mut self, change: CloudEffect) {
        let now = self.now();
        self.changes.push((now, change));
    }
    fn note(&mut self, note: CloudNote) {
        assert!(!note.to_string().is_empty());
        self.notes.push(note);
    }
}

struct CloudFixture {
    cloud: SimCloud,
    env: TestCloudEnv,
    calls: u64,
}

/// Every kind of provider with machines and an API, one DNS-only provider, and one with static hosts.
const KINDS: [(&str, ProviderKind); 9] = [
    ("htz", ProviderKind::Hetzner),
    ("aws", ProviderKind::Aws),
    ("gcp", ProviderKind::Gcp),
    ("azr", ProviderKind::Azure),
    ("dig", ProviderKind::Digitalocean),
    ("ops", ProviderKind::Openstack),
    ("lab", ProviderKind::Libvirt),
    ("own", ProviderKind::Static),
    ("cfl", ProviderKind::Cloudflare),
];

fn world(seed: u64) -> CloudFixture {
    let account = |(name, kind): (&str, ProviderKind)| SimAccount {
        name: name.to_owned(),
        kind,
        quota: None,
        containers: false,
    };
    CloudFixture {
        cloud: SimCloud::new(Seed(seed), KINDS.map(account)),
        env: TestCloudEnv::default(),
        calls: 0,
    }
}

fn machine_at(provider: &str, nth: u32) -> Arc<Resource> {
    resource(
        &format!("shop/{provider}-cp/{nth}"),
        provider,
        ResourceSpec::Machine {
            region: "r1".into(),
            zone: format!("z{}", nth % 2),
            machine_type: "small".into(),
            image: "debian".into(),
            spot: false,
            system_disk_gib: None,
            roles: vec![Role::ControlPlane],
            existing: None,
            creation: Default::default(),
        },
    )
}

fn static_host(nth: u32, address: &str) -> Arc<Resource> {
    let mut host = (*machine_at("own", nth)).clone();
    if let ResourceSpec::Machine { existing, .. } = &mut host.spec {
        *existing = Some(address.to_owned());
    }
    Arc::new(host)
}

fn network_at(provider: &str) -> Arc<Resource> {
    let spec = ResourceSpec::Network {
        region: "r1".into(),
        cidr: "10.1.0.0/24".parse().expect("a network"),
    };
    resource(&format!("shop/net/{provider}-r1"), provider, spec)
}

fn resource(id: &str, provider: &str, spec: ResourceSpec) -> Arc<Resource> {
    Arc::new(Resource {
        id: ResourceId::new(id),
        provider: provider.to_owned(),
        spec,
    })
}

fn on(machine: &Resource, name: &str, spec: ResourceSpec) -> Arc<Resource> {
    resource(machine.id.child(name).as_str(), &machine.provider, spec)
}

fn os(machine: &Resource) -> Arc<Resource> {
    let kubernetes = "1.35.2".to_owned();
    let spec = ResourceSpec::Host {
        kubernetes,
        is_control_plane: false,
        pods: None,
        iscsi: false,
        egress: quorate_manifest::manifest::Egress::default(),
    };
    on(machine, "host", spec)
}

fn peer(machine: &Resource) -> Arc<Resource> {
    let spec = ResourceSpec::Peer {
        address: [10, 88, 0, 1].into(),
        port: 51_820,
        mtu: 1_420,
        underlay: "htz/fsn1".to_owned(),
        dial_out: false,
        pods: None,
        access: MachineAccess::default(),
    };
    on(machine, "peer", spec)
}

fn links(machine: &Resource) -> Arc<Resource> {
    on(machine, "links", ResourceSpec::Links { keepalive_s: 25 })
}

fn node_metadata() -> NodeMetadata {
    NodeMetadata {
        labels: Vec::new(),
        annotations: Vec::new(),
        taints: Vec::new(),
    }
}

fn control_plane(machine: &Resource) -> Arc<Resource> {
    let spec = ResourceSpec::ControlPlane {
        version: "1.35.2".into(),
        address: [10, 88, 0, 1].into(),
        names: Vec::new(),
        metadata: node_metadata(),
        settings: NodeSettings::default(),
    };
    on(machine, "control-plane", spec)
}

fn proxy(machine: &Resource) -> Arc<Resource> {
    let spec = ResourceSpec::ApiProxy {
        name: "api.shop.internal".into(),
        port: 7443,
        servers: Vec::new(),
    };
    on(machine, "api-proxy", spec)
}

fn balancer(machine: &Resource, name: &str) -> Arc<Resource> {
    let forwards = Vec::new();
    on(machine, name, ResourceSpec::LoadBalancer { forwards })
}

fn call(adapter: &str, verb: Verb, resource: &Arc<Resource>) -> Call {
    Call {
        adapter: match adapter {
            "hosts" => AdapterId::Machines,
            name => AdapterId::Provider(name.into()),
        },
        verb,
        target: resource.id.clone(),
        kind: resource.spec.kind(),
        resource: matches!(verb, Verb::Create | Verb::Update).then(|| Arc::clone(resource)),
        key: IdempotencyKey(hash_name(resource.id.as_str())),
        addresses: Vec::new(),
        peers: PeerTable::default(),
        serial: None,
    }
}

impl CloudFixture {
    fn send(&mut self, call: Call, timeout: Span) -> CallId {
        self.calls += 1;
        let (id, deadline) = (CallId(self.calls), self.env.now() + timeout);
        self.env.deadlines.insert(id, deadline);
        self.cloud.call(&mut self.env, id, Arc::new(call), deadline);
        id
    }

    /// Sends a call and waits for its response, or for its deadline, as a driver does.
    fn request(&mut self, call: Call) -> CallResult {
        let id = self.send(call, Span::from_secs(300));
        let deadline = self.env.deadlines[&id];
        while !self.env.responses.contains_key(&id) {
            match self.env.queue.pop_until(deadline) {
                Some(event) => self.cloud.handle(&mut self.env, event),
                None => return Err(ApiError::new(ErrorClass::Unknown, "no answer")),
            }
        }
        self.env.responses[&id].1.clone()
    }

    fn provider(&mut self, verb: Verb, resource: &Arc<Resource>) -> CallResult {
        let adapter = resource.provider.clone();
        self.request(call(&adapter, verb, resource))
    }

    /// Sends a request to the provider that must fail, and returns the class of its error.
    fn failure(&mut self, verb: Verb, resource: &Arc<Resource>) -> ErrorClass {
        class(self.provider(verb, resource))
    }

    /// Returns the state of a machine as the API of its provider shows it.
    fn state(&mut self, machine: &Arc<Resource>) -> MachineState {
        state(self.provider(Verb::Await, machine))
    }

    fn delete(&mut self, resource: &Arc<Resource>) {
        self.provider(Verb::Delete, resource).expect("accepted");
    }

    fn place(&mut self, resource: &Arc<Resource>) {
        self.cloud.place_existing(&mut self.env, resource);
    }

    fn host(&mut self, verb: Verb, resource: &Arc<Resource>) -> CallResult {
        self.request(call("hosts", verb, resource))
    }

    fn list(&mut self, provider: &str) -> CallResult {
        let cluster = resource("shop", provider, machine_at(provider, 1).spec.clone());
        self.request(call(provider, Verb::List, &cluster))
    }

    fn advance(&mut self, span: Span) {
        let until = self.env.now() + span;
        while let Some(event) = self.env.queue.pop_until(until) {
            self.cloud.handle(&mut self.env, event);
        }
    }

    /// Creates a machine through the API and waits until it is up.
    fn up(&mut self, provider: &str, nth: u32) -> Arc<Resource> {
        let machine = machine_at(provider, nth);
        self.network(provider);
        expect_exists(self.provider(Verb::Create, &machine));
        self.advance(Span::from_secs(400));
        assert!(self.is_up(&machine), "{} is up after 400 s", machine.id);
        machine
    }

    fn network(&mut self, provider: &str) {
        let network = network_at(provider);
        if !self.cloud.owned().any(|owned| owned.view.id == network.id) {
            expect_exists(self.provider(Verb::Create, &network));
            self.advance(Span::from_secs(4));
        }
    }

    fn is_up(&self, machine: &Resource) -> bool {
        let fact = self.cloud.machine(&machine.id);
        fact.is_some_and(|fact| fact.power == super::MachinePower::Up)
    }

    fn count(&self, resource: &Resource) -> usize {
        let same = |owned: &super::OwnedResource<'_>| owned.view.id == resource.id;
        self.cloud.owned().filter(same).count()
    }
}

fn expect_exists(outcome: CallResult) -> ProviderResource {
    match outcome {
        Ok(Reply::Exists(seen)) => seen,
        other => panic!("expected to see something, got {other:?}"),
    }
}

fn class(outcome: CallResult) -> ErrorClass {
    outcome.expect_err("expected a fault").class
}

fn state(outcome: CallResult) -> MachineState {
    expect_exists(outcome).state
}
