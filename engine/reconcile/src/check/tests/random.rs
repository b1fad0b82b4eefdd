//! Property tests with random clusters, losses and step orders: every plan passes the check, and leaves the cluster in
//! its desired state.

use super::{empty, execute_step};
use crate::check::check;
use crate::plan::{Plan, plan};
use crate::quorum::{FailureTolerance, Policy};
use crate::tests::{desired, retryable, three_clouds, titles};
use proptest::prelude::*;
use quorate_manifest::manifest::{self, Manifest, Role};
use quorate_manifest::quorum::quorum;
use quorate_model::call::MachineState;
use quorate_model::etcd_version::EtcdVersion;
use quorate_model::graph::Desired;
use quorate_model::observation::{Observation, Revival};
use quorate_model::random::Seed;
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Providers of the random clusters: name, type, region, machine type.
const LOCATIONS: [[&str; 4]; 4] = [
    ["htz", "hetzner", "fsn1", "cx33"],
    ["aws", "aws", "eu-central-1", "t3.large"],
    ["gcp", "gcp", "europe-west3", "e2-standard-2"],
    ["az", "azure", "germanywestcentral", "Standard_D2s_v5"],
];

/// One version for each of etcd's two rules for adding a member.
const VERSIONS: [EtcdVersion; 2] = [EtcdVersion::new(3, 5, 9), EtcdVersion::new(3, 6, 11)];

/// The number of nodes of each role in each location.
#[derive(Debug, Clone)]
struct Shape {
    control: [u32; 4],
    workers: [u32; 4],
    balancers: [u32; 4],
    storage: bool,
}

fn shapes() -> impl Strategy<Value = Shape> {
    let control = prop::array::uniform4(0u32..=3).prop_filter("one to seven members", |n| {
        (1..=7).contains(&n.iter().sum::<u32>())
    });
    let others = (
        prop::array::uniform4(0u32..=2),
        prop::array::uniform4(0u32..=2),
    );
    (control, others, any::<bool>()).prop_map(|(control, (workers, balancers), storage)| Shape {
        control,
        workers,
        balancers,
        storage,
    })
}

impl Shape {
    fn manifest(&self) -> Manifest {
        let text = self.text();
        let loaded = manifest::load(text.as_bytes(), None);
        let found = loaded.diagnostics;
        loaded
            .manifest
            .unwrap_or_else(|| panic!("{found:#?}\n{text}"))
    }

    fn text(&self) -> String {
        let mut text =
            "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: { name: shop }\nspec:\n  \
            kubernetes: { version: 1.35.2, cni: { name: cilium, mtu: auto }, \
            podCidr: 10.244.0.0/16, serviceCidr: 10.96.0.0/12 }\n  providers:\n"
                .to_owned();
        for (index, [name, kind, ..]) in LOCATIONS.iter().enumerate() {
            let row = format!(
                "  - {{ name: {name}, type: {kind}, credentials: {{ env: TOKEN }}, \
                 networkCidr: 10.{}.0.0/16 }}\n",
                10 + index
            );
            text.push_str(&row);
        }
        text.push_str("  - { name: cf, type: cloudflare, credentials: { env: TOKEN } }\n");
        text.push_str("  nodePools:\n");
        let roles = [
            ("control-plane", self.control),
            ("worker", self.workers),
            ("load-balancer", self.balancers),
        ];
        let mut balancing = Vec::new();
        for (role, counts) in roles {
            for (count, [name, _, region, machine]) in counts.into_iter().zip(LOCATIONS) {
                if count == 0 {
                    continue;
                }
                let pool = format!("{}-{name}", &role[..4]);
                let _ = writeln!(
                    text,
                    "  - {{ name: {pool}, provider: {name}, region: {region}, machineType: \
                     {machine}, image: ubuntu, count: {count}, roles: [{role}] }}"
                );
                if role == "load-balancer" {
                    balancing.push(pool);
                }
            }
        }
        text.push_str("  mesh: { cidr: 10.88.0.0/16, port: 51820, mtu: auto, keepalive: 25s }\n");
        if !balancing.is_empty() {
            let _ = writeln!(
                text,
                "  loadBalancers:\n  - {{ name: api, pools: [{}], roles: [{{ name: api, kind: \
                 api, port: 6443 }}] }}\n  dns:\n  - {{ provider: cf, zone: example.com, \
                 hostname: api, loadBalancer: api, ttl: 60s }}",
                balancing.join(", ")
            );
        }
        if self.storage {
            text.push_str("  storage: { engine: longhorn, replicas: 1, spread: provider }\n");
        }
        text
    }
}

/// The policy that an engine would use.
fn policy(manifest: &Manifest, observed: &Observation) -> Policy {
    let declared = desired(manifest)
        .topology
        .with_role(Role::ControlPlane)
        .count() as u32;
    let members = observed
        .cluster()
        .map_or(&[][..], |cluster| &cluster.members);
    Policy {
        declared,
        scale_down: declared < FailureTolerance::of(members).voters,
        force: false,
    }
}

/// Executes the given number of steps in a random order that the plan allows, and asserts that etcd always keeps its
/// quorum.
fn execute_shuffled(
    plan: &Plan,
    desired: &Desired,
    observed: &mut Observation,
    seed: u64,
    steps: usize,
) {
    let mut rng = Seed(seed).stream("plan", "order");
    let mut done = vec![false; plan.steps.len()];
    for _ in 0..steps {
        let free: Vec<usize> = (0..plan.steps.len())
            .filter(|at| !done[*at])
            .filter(|at| {
                let step = &plan.steps[*at];
                let mut before = step.after.iter().chain(&step.settled);
                before.all(|dep| done[*dep as usize])
            })
            .collect();
        let next = free[rng.below(free.len() as u64) as usize];
        let step = &plan.steps[next];
        execute_step(step, desired, observed);
        done[next] = true;
        if let Some(cluster) = observed.cluster() {
            let tolerance = FailureTolerance::of(&cluster.members);
            assert!(
                tolerance.healthy >= quorum(tolerance.voters),
                "{}: {tolerance:?}",
                step.title()
            );
        }
    }
}

/// Makes a plan, checks it, and executes it in a random order.
fn round(
    manifest: &Manifest,
    observed: &mut Observation,
    version: EtcdVersion,
    seed: u64,
) -> Result<Plan, TestCaseError> {
    let desired = desired(manifest);
    let plan = plan(&desired, observed);
    let problems = check(&plan, observed, version, &policy(manifest, observed));
    prop_assert_eq!(problems, [], "{:#?}", titles(&plan));
    execute_shuffled(&plan, &desired, observed, seed, plan.steps.len());
    Ok(plan)
}

/// Asserts that nothing is left to do, and that exactly the desired resources exist.
fn assert_converged(manifest: &Manifest, observed: &Observation) -> Result<(), TestCaseError> {
    let desired = desired(manifest);
    let left = plan(&desired, observed);
    prop_assert_eq!(titles(&left), Vec::<String>::new());
    prop_assert_eq!(left.blocked, []);
    let listed: BTreeSet<ResourceId> = observed
        .listed()
        .map(|(_, observed)| observed.id.clone())
        .collect();
    let ours = desired.resources().filter(|r| r.spec.kind().at_provider());
    let expected: BTreeSet<ResourceId> = ours.map(|r| r.id.clone()).collect();
    prop_assert_eq!(listed, expected, "exactly the desired resources exist");
    let members = &observed.cluster().expect("there is a cluster").members;
    let voters: BTreeSet<&ResourceId> = members.iter().map(|m| &m.machine).collect();
    let expected: BTreeSet<_> = desired
        .topology
        .with_role(Role::ControlPlane)
        .map(|node| &node.id)
        .collect();
    prop_assert_eq!(voters, expected);
    prop_assert!(members.iter().all(|member| !member.learner));
    Ok(())
}

/// Makes a machine lost: it is no longer listed, is stopped, or has been unreachable for too long.
fn lose(observed: &mut Observation, machine: &ResourceId, how: u8) {
    for list in observed.providers.values_mut().flatten() {
        match how % 3 {
            0 => list.retain(|other| other.id != *machine),
            1 => list
                .iter_mut()
                .filter(|other| other.id == *machine)
                .for_each(|other| other.state = MachineState::Stopped),
            _ => {}
        }
    }
    if how % 3 == 2 {
        observed.history.lost.insert(machine.clone());
        observed
            .history
            .revivals
            .insert(machine.clone(), Revival::Failed);
    }
    let unreachable = retryable("no ssh");
    observed.machines.insert(machine.clone(), Err(unreachable));
    let Some(Ok(cluster)) = &mut observed.cluster else {
        return;
    };
    for member in &mut cluster.members {
        if member.machine == *machine {
            (member.healthy, member.leader) = (false, false);
        }
    }
    for node in &mut cluster.nodes {
        node.ready &= node.machine != *machine;
    }
}

fn machines(observed: &Observation) -> Vec<ResourceId> {
    let machines = observed
        .listed()
        .filter(|(_, observed)| observed.kind == Kind::Machine);
    machines.map(|(_, observed)| observed.id.clone()).collect()
}

/// Elects a leader if a quorum is healthy. Otherwise the cluster becomes unreachable.
fn elect(observed: &mut Observation) {
    let Some(Ok(cluster)) = &mut observed.cluster else {
        return;
    };
    let tolerance = FailureTolerance::of(&cluster.members);
    if tolerance.healthy < quorum(tolerance.voters) {
        observed.cluster = Some(Err(retryable("no leader")));
        return;
    }
    if !cluster.members.iter().any(|member| member.leader) {
        let healthy = cluster.members.iter_mut().find(|member| member.healthy);
        healthy.expect("a quorum is healthy").leader = true;
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(80))]

    #[test]
    fn resource_graph_is_acyclic_and_complete(shape in shapes()) {
        let desired = desired(&shape.manifest());
        let mut built = BTreeSet::new();
        let mut open: Vec<ResourceId> = desired.resources().map(|r| r.id.clone()).collect();
        while !open.is_empty() {
            let before = open.len();
            open.retain(|id| {
                let free = desired.dependencies(id).into_iter().all(|need| built.contains(need));
                if free {
                    built.insert(id.clone());
                }
                !free
            });
            prop_assert!(open.len() < before, "a circle, or a need that does not exist: {:?}", open);
        }
    }

    #[test]
    fn plan_builds_random_clusters(shape in shapes(), seed: u64, version in 0usize..2) {
        let manifest = shape.manifest();
        let mut observed = empty(&manifest);
        round(&manifest, &mut observed, VERSIONS[version], seed)?;
        assert_converged(&manifest, &observed)?;
    }

    #[test]
    fn plan_changes_one_random_cluster_into_another(
        from in shapes(),
        to in shapes(),
        seed: u64,
        version in 0usize..2,
    ) {
        let (from, to) = (from.manifest(), to.manifest());
        let mut observed = empty(&from);
        round(&from, &mut observed, VERSIONS[version], seed)?;
        for turn in 0..2 {
            round(&to, &mut observed, VERSIONS[version], seed ^ turn)?;
        }
        assert_converged(&to, &observed)?;
    }

    #[test]
    fn plan_continues_after_an_interrupted_build(
        from in shapes(),
        to in shapes(),
        seed: u64,
        cut: prop::sample::Index,
        version in 0usize..2,
    ) {
        let (from, to) = (from.manifest(), to.manifest());
        let mut observed = empty(&from);
        let started = plan(&desired(&from), &observed);
        execute_shuffled(&started, &desired(&from), &mut observed, seed, cut.index(started.steps.len()));
        for turn in 0..3 {
            round(&to, &mut observed, VERSIONS[version], seed ^ turn)?;
        }
        assert_converged(&to, &observed)?;
    }

    #[test]
    fn plan_replaces_lost_machines_while_quorum_holds(
        shape in shapes(),
        lost in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..6),
        seed: u64,
        version in 0usize..2,
    ) {
        let (manifest, version) = (shape.manifest(), VERSIONS[version]);
        let mut observed = empty(&manifest);
        round(&manifest, &mut observed, version, seed)?;
        let all = machines(&observed);
        for (which, how) in lost {
            lose(&mut observed, which.get(&all), how);
        }
        elect(&mut observed);
        if observed.cluster().is_none() {
            let plan = plan(&desired(&manifest), &observed);
            prop_assert_eq!(check(&plan, &observed, version, &policy(&manifest, &observed)), []);
            let changes = plan.steps.iter().filter(|step| step.change.is_some()).count();
            prop_assert_eq!(changes, 0, "without a quorum the membership does not change");
            return Ok(());
        }
        for turn in 0..4 {
            round(&manifest, &mut observed, version, seed ^ turn)?;
        }
        let left = plan(&desired(&manifest), &observed);
        if left.blocked.is_empty() {
            assert_converged(&manifest, &observed)?;
        }
        prop_assert_eq!(titles(&left), Vec::<String>::new(), "held resources are left alone");
    }
}

#[test]
fn random_manifests_are_valid() {
    let real = desired(&three_clouds());
    let kinds = |desired: &Desired| -> BTreeSet<Kind> {
        desired.resources().map(|r| r.spec.kind()).collect()
    };
    let shape = Shape {
        control: [1; 4],
        workers: [1; 4],
        balancers: [1; 4],
        storage: true,
    };
    let random = desired(&shape.manifest());
    assert_eq!(kinds(&random), kinds(&real));
}
