//! Runs the conformance suite against the simulated world's cloud. The engine is tested with that cloud, so it must
//! behave as real providers do.
//!
//! Like real adapters, the adapter in this file reads before a creation if the API would create a duplicate, and
//! accepts the result of an earlier attempt if the name is taken.

use quorate_adapter_contract::{BoxFuture, Owner, PreflightReport, ProviderAdapter};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{AdapterId, ApiError, Call, CallId, CallResult, ErrorClass, Reply, Verb};
use quorate_model::random::Seed;
use quorate_model::resource::{OpenPort, Resource, ResourceId, ResourceSpec};
use quorate_testing::conformance::{ConformanceSample, conform};
use quorate_world::cloud::{
    CloudEffect, CloudEnv, CloudEvent, CloudNote, Idempotency, SimAccount, SimCloud, profile,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The deadline of a call, in virtual time.
const DEADLINE: Span = Span::from_secs(60);

/// The cloud's env, with a clock that jumps to the next event.
#[derive(Default)]
struct CloudTestEnv {
    now: Time,
    serial: u64,
    events: BTreeMap<(Time, u64), CloudEvent>,
    responses: BTreeMap<CallId, CallResult>,
}

impl CloudEnv for CloudTestEnv {
    fn now(&self) -> Time {
        self.now
    }

    fn after(&mut self, delay: Span, event: CloudEvent) {
        self.serial += 1;
        self.events.insert((self.now + delay, self.serial), event);
    }

    fn respond(&mut self, call: CallId, outcome: CallResult) {
        let before = self.responses.insert(call, outcome);
        assert!(before.is_none(), "one answer for each call");
    }

    fn delay_to(&mut self, _: &ResourceId) -> Option<Span> {
        Some(Span::from_ms(10))
    }

    fn changed(&mut self, _: CloudEffect) {}

    fn note(&mut self, _: CloudNote) {}
}

struct SimulatedAdapter {
    owner: Owner,
    idempotency: Idempotency,
    world: Mutex<(SimCloud, CloudTestEnv, u64)>,
}

impl SimulatedAdapter {
    fn new(kind: ProviderKind, owner: Owner) -> Self {
        let account = SimAccount {
            name: "sim".to_owned(),
            kind,
            quota: Some(1),
            containers: false,
        };
        let cloud = SimCloud::new(Seed(7), [account]);
        Self {
            owner,
            idempotency: profile(kind, false).idempotency,
            world: Mutex::new((cloud, CloudTestEnv::default(), 0)),
        }
    }

    /// Executes one request, and advances the time until its response.
    fn request(&self, call: &Call) -> CallResult {
        let mut world = self.world.lock().expect("no call has panicked");
        let (cloud, env, calls) = &mut *world;
        *calls += 1;
        let (id, deadline) = (CallId(*calls), env.now + DEADLINE);
        cloud.call(env, id, Arc::new(call.clone()), deadline);
        loop {
            if let Some(outcome) = env.responses.remove(&id) {
                return outcome;
            }
            let next = env.events.first_entry().filter(|e| e.key().0 < deadline);
            let Some(entry) = next else {
                env.now = deadline;
                return Err(ApiError::new(ErrorClass::Unknown, "no answer in time"));
            };
            env.now = entry.key().0;
            let event = entry.remove();
            cloud.handle(env, event);
        }
    }

    fn observe(&self, call: &Call) -> CallResult {
        let read = Call {
            verb: Verb::Await,
            ..call.clone()
        };
        self.request(&read)
    }

    fn execute(&self, call: &Call) -> CallResult {
        if call.verb != Verb::Create {
            return self.request(call);
        }
        if self.idempotency == Idempotency::None
            && let Ok(Reply::Exists(observed)) = self.observe(call)
        {
            return Ok(Reply::Exists(observed));
        }
        match self.request(call) {
            Err(error) if error.class == ErrorClass::Exists => match self.observe(call)? {
                Reply::Exists(observed) => Ok(Reply::Exists(observed)),
                Reply::Done
                | Reply::Absent
                | Reply::List(_)
                | Reply::Machine(_)
                | Reply::Handshakes(_)
                | Reply::Cluster(_) => Err(error),
            },
            outcome => outcome,
        }
    }
}

impl ProviderAdapter for SimulatedAdapter {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(async move { self.execute(call) })
    }

    fn preflight<'a>(&'a self, _: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async { PreflightReport::default() })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        let world = self.world.lock().expect("no call has panicked");
        let ours = world.0.owned().next().map(|_| self.owner.clone());
        Box::pin(async move { Ok(ours.into_iter().collect()) })
    }
}

fn resource(id: &str, spec: ResourceSpec) -> Arc<Resource> {
    Arc::new(Resource {
        id: ResourceId::new(id),
        provider: "sim".to_owned(),
        spec,
    })
}

fn machine() -> ResourceSpec {
    ResourceSpec::Machine {
        region: "r".to_owned(),
        zone: "r-1".to_owned(),
        machine_type: "small".to_owned(),
        image: "linux".to_owned(),
        spot: false,
        system_disk_gib: None,
        roles: Vec::new(),
        existing: None,
        creation: Default::default(),
    }
}

fn firewall(public_ports: &[u16]) -> ResourceSpec {
    ResourceSpec::Firewall {
        region: "r".to_owned(),
        mesh_port: 51_820,
        public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
        ssh: OpenPort::ssh(),
        roles: Vec::new(),
    }
}

async fn failures_of(kind: ProviderKind) -> Vec<String> {
    let owner = Owner {
        cluster: "shop".to_owned(),
        uid: 7,
        provider: "a".to_owned(),
    };
    let network = ResourceSpec::Network {
        region: "r".to_owned(),
        cidr: "10.7.0.0/16".parse().expect("a block"),
    };
    let (net, fw) = ("shop/network.sim/r", "shop/firewall.sim/r");
    let sample = ConformanceSample {
        cluster: ResourceId::new("shop"),
        owner: owner.clone(),
        adapter_id: AdapterId::Provider(Arc::from("sim")),
        resources: vec![
            resource(net, network),
            resource(fw, firewall(&[6443])),
            resource("shop/pool/1", machine()),
        ],
        updates: vec![resource(fw, firewall(&[80, 443]))],
        in_use: vec![ResourceId::new(net), ResourceId::new(fw)],
        refused: vec![(resource("shop/pool/2", machine()), ErrorClass::Quota)],
        // The simulated world has no shared accounts.
        other_owner: None,
        switch_off: None,
        addresses: Vec::new(),
        secrets: Vec::new(),
        timeout: Duration::from_secs(60),
        poll: Duration::ZERO,
    };
    conform(&SimulatedAdapter::new(kind, owner), sample).await
}

#[tokio::test]
async fn the_simulated_cloud_passes_the_conformance_suite() {
    let kinds = [
        ProviderKind::Hetzner,
        ProviderKind::Aws,
        ProviderKind::Gcp,
        ProviderKind::Azure,
        ProviderKind::Digitalocean,
        ProviderKind::Openstack,
        ProviderKind::Libvirt,
        ProviderKind::Exoscale,
        ProviderKind::Oci,
    ];
    for kind in kinds {
        assert_eq!(failures_of(kind).await, Vec::<String>::new(), "{kind:?}");
    }
}
