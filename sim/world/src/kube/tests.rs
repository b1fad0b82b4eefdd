//! Tests of the control loops against Kubernetes' documented timings, in a small test environment.

mod claims;
mod controllers;
mod failover;
mod imported_workloads;
mod lifecycle;
mod placement;
mod random_faults;
mod taints;

use super::*;
use crate::ids::EndpointId;
use crate::kernel::{HashChain, SimQueue};
use quorate_manifest::time::Time;
use quorate_model::scheduling::PROVIDER;
use quorate_placement::{Node, ResourceList, Taint, TaintEffect, label};
use serde_json::{Value, json};

/// An environment in which everything works unless a test breaks it.
struct TestKubeEnv {
    queue: SimQueue<KubeEvent>,
    dead: BTreeSet<EndpointId>,
    /// Machines that cannot reach the API.
    cut: BTreeSet<EndpointId>,
    quorum: bool,
    notes: Vec<(Time, KubeNote)>,
    drained: Vec<(Time, EndpointId, DrainOutcome)>,
}

impl KubeEnv for TestKubeEnv {
    fn now(&self) -> Time {
        self.queue.now()
    }
    fn after(&mut self, delay: Span, event: KubeEvent) {
        self.queue.after(delay, event);
    }
    fn api_writable(&mut self, from: ApiCaller) -> bool {
        self.quorum
            && match from {
                ApiCaller::Node(machine) | ApiCaller::ControlPlane(machine) => {
                    !self.cut.contains(&machine)
                }
                ApiCaller::Operator => true,
            }
    }
    fn machine_runs(&self, machine: EndpointId) -> bool {
        !self.dead.contains(&machine)
    }
    fn note(&mut self, note: KubeNote) {
        self.notes.push((self.queue.now(), note));
    }
    fn drained(&mut self, machine: EndpointId, outcome: DrainOutcome) {
        self.drained.push((self.queue.now(), machine, outcome));
    }
}

struct KubeFixture {
    kube: SimKube,
    env: TestKubeEnv,
    events: u64,
}

/// A cluster with the given zones and their numbers of workers. Machines 0 to 2 are control planes.
fn fixture(seed: u64, zones: &[(&str, u16)]) -> KubeFixture {
    let mut fixture = KubeFixture {
        kube: SimKube::new(KubeSettings::of_minor(30), Seed(seed)),
        env: TestKubeEnv {
            queue: SimQueue::default(),
            dead: BTreeSet::new(),
            cut: BTreeSet::new(),
            quorum: true,
            notes: Vec::new(),
            drained: Vec::new(),
        },
        events: 0,
    };
    for machine in (0..3).map(EndpointId) {
        fixture.add(machine, &format!("cp{}", machine.0), true);
    }
    let mut machine = 3;
    for (zone, workers) in zones {
        for _ in 0..*workers {
            fixture.add(EndpointId(machine), zone, false);
            machine += 1;
        }
    }
    fixture
}

fn spec(name: &str, replicas: u32) -> WorkloadSpec {
    spec_with(name, replicas, json!({}))
}

/// A workload whose pods request one core, with additional manifest `fields`.
fn spec_with(name: &str, replicas: u32, mut fields: Value) -> WorkloadSpec {
    fields["name"] = json!(name);
    fields["replicas"] = json!(replicas);
    fields["requests"] = json!({"cpu": 1, "memory": "1Gi"});
    let manifest = serde_json::from_value(json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"providers": [], "nodePools": [], "workloads": [fields]},
    }));
    let manifest: quorate_manifest::manifest::Manifest = manifest.expect("a manifest");
    WorkloadSpec::of(&manifest, &manifest.spec.workloads[0])
}

/// A node with four cores, whose provider, region and zone are named after `location`.
fn node_spec(machine: EndpointId, location: &str, control_plane: bool) -> KubeNodeSpec {
    let (name, zone) = (format!("{:05}", machine.0), format!("{location}-1"));
    let labels = [
        (label::HOSTNAME, name.as_str()),
        (label::ZONE, &zone),
        (label::REGION, location),
        (PROVIDER, location),
    ];
    let taint = control_plane.then(|| Taint::new(label::CONTROL_PLANE, TaintEffect::NoSchedule));
    KubeNodeSpec {
        node: Node {
            labels: labels.map(|it| (it.0.to_owned(), it.1.to_owned())).into(),
            name,
            taints: Vec::from_iter(taint),
            allocatable: ResourceList::new(4_000, 8 << 30).with(ResourceList::PODS, 110),
            unschedulable: false,
        },
        provider: location.to_owned(),
        region: location.to_owned(),
        zone,
        control_plane,
    }
}

fn secs(n: u64) -> Span {
    Span::from_secs(n)
}

impl KubeFixture {
    fn add(&mut self, machine: EndpointId, zone: &str, control_plane: bool) {
        let spec = node_spec(machine, zone, control_plane);
        self.kube.add_node(&mut self.env, machine, &spec);
    }

    fn deploy(&mut self, spec: WorkloadSpec) -> WorkloadId {
        let id = self.kube.deploy(&mut self.env, spec);
        self.kube.settle(&mut self.env);
        id
    }

    /// Deploys one pod with a volume, and returns its workload and its machine.
    fn deploy_stateful(&mut self, mut spec: WorkloadSpec) -> (WorkloadId, EndpointId) {
        spec.has_volume = true;
        let id = self.deploy(spec);
        (id, self.kube.ready_nodes(id)[0])
    }

    fn run(&mut self, span: Span) {
        let until = self.env.now() + span;
        while let Some(event) = self.env.queue.pop_until(until) {
            self.events += 1;
            self.kube.handle(&mut self.env, event);
        }
    }

    /// Runs until `condition` is true, and returns how long that took. Panics after an hour.
    fn until(&mut self, condition: impl Fn(&Self) -> bool) -> Span {
        let from = self.env.now();
        while !condition(self) {
            assert!(self.env.now().since(from) < secs(3_600), "never");
            self.run(Span::from_ms(100));
        }
        self.env.now().since(from)
    }

    fn kill(&mut self, machine: EndpointId) {
        self.env.dead.insert(machine);
    }

    fn boot(&mut self, machine: EndpointId) {
        self.env.dead.remove(&machine);
        self.kube.machine_started(&mut self.env, machine);
    }

    /// The times of the notes that satisfy `predicate`.
    fn times(&self, predicate: impl Fn(&KubeNote) -> bool) -> Vec<Time> {
        let notes = self.env.notes.iter().filter(|(_, note)| predicate(note));
        notes.map(|(at, _)| *at).collect()
    }

    fn evictions(&self) -> Vec<Time> {
        self.times(|note| matches!(note, KubeNote::Evicted { .. }))
    }

    fn taints(&self) -> Vec<Time> {
        self.times(|note| matches!(note, KubeNote::Tainted { on: true, .. }))
    }

    fn ready(&self, machine: EndpointId) -> bool {
        let nodes = self.kube.node_statuses();
        nodes.iter().any(|it| it.machine == machine && it.ready)
    }

    fn serving(&self, workload: WorkloadId) -> u32 {
        self.kube.running(&self.env, workload)
    }
}

#[test]
fn idle_cluster_costs_few_events() {
    let mut fixture = fixture(1, &[("a", 3), ("b", 4)]);
    let web = fixture.deploy(spec("web", 6));
    let notes = fixture.env.notes.len();
    fixture.run(secs(3_600));
    assert!(fixture.events <= 3 * 3_600, "{} events", fixture.events);
    assert_eq!(fixture.env.notes.len(), notes);
    assert_eq!(fixture.kube.series(web).len(), 1);
    assert_eq!(fixture.serving(web), 6);
}

#[test]
fn same_seed_gives_the_same_kube_run() {
    let chain = |seed| {
        let mut fixture = fixture(seed, &[("a", 3), ("b", 4)]);
        let web = fixture.deploy(spec("web", 6));
        fixture.run(secs(20));
        fixture.kill(EndpointId(3));
        fixture.kill(EndpointId(0));
        fixture.run(secs(500));
        fixture.boot(EndpointId(3));
        fixture.kube.scale(&mut fixture.env, web, 9);
        fixture.run(secs(100));
        let mut chain = HashChain::default();
        for (at, note) in &fixture.env.notes {
            chain.add(quorate_model::random::hash_name(&format!("{note:?}")), at.0);
        }
        (chain.hash(), fixture.events)
    };
    assert_eq!(chain(7), chain(7));
    assert_ne!(chain(7), chain(8));
}
