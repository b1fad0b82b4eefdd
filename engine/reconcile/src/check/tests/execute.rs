//! Executes the steps of a plan as if all succeeded, by writing their results into the observation.

use crate::check::membership::{apply_change, healthy_voter};
use crate::plan::Step;
use crate::tests::{provider_resource, ready_node, resources_at, view};
use quorate_model::call::{
    AdapterId, ClusterView, MachineReport, MachineState, NodeView, ProviderResource, Verb,
};
use quorate_model::graph::Desired;
use quorate_model::mesh::{MachineAddresses, MeshKey, MeshPeer, links_fingerprint};
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};

/// Applies a successful step to the observation.
pub(super) fn execute_step(step: &Step, desired: &Desired, observed: &mut Observation) {
    let machine = step.resource.machine();
    match (step.verb, &step.adapter) {
        (Verb::Create | Verb::Update, AdapterId::Provider(name)) => {
            let spec = &step.desired.as_ref().unwrap().spec;
            let addresses: Vec<_> = observed.addresses().into_iter().collect();
            let fingerprint = spec.fingerprint_with(&addresses);
            if step.kind == Kind::Machine {
                observed.machines.remove(&machine);
                observed.history.prepared.remove(&step.resource);
            }
            let list = resources_at(observed, name);
            list.retain(|other| other.id != step.resource);
            let number = list.len() as u8 + 1 + name.len() as u8 * 16;
            list.push(ProviderResource {
                provider_id: step.resource.to_string(),
                fingerprint,
                address: Some([198, 51, name.as_bytes()[0], number].into()),
                ..provider_resource(step.resource.clone(), step.kind)
            });
        }
        (Verb::Start, AdapterId::Provider(name)) => start(observed, name, &machine, desired),
        (Verb::Delete, AdapterId::Provider(name)) => {
            let list = resources_at(observed, name);
            list.retain(|other| other.id != step.resource);
            observed.machines.remove(&machine);
            if step.kind == Kind::Machine {
                observed.history.prepared.remove(&machine);
                observed.history.peers.remove(&machine);
                relink(desired, observed);
            }
        }
        (Verb::Create | Verb::Update, AdapterId::Machines) => {
            let spec = &step.desired.as_ref().unwrap().spec;
            install(observed, &machine, step.kind, spec.fingerprint());
            if step.kind == Kind::Peer {
                let key = MeshKey::simulated(&machine, observed.history.peers.len() as u64);
                let peer = MeshPeer::new(&machine, spec, key, MachineAddresses::default()).unwrap();
                observed.history.peers.insert(peer);
            }
            if matches!(step.kind, Kind::Peer | Kind::Links) {
                relink(desired, observed);
            }
            if step.kind == Kind::Host {
                observed.history.prepared.insert(machine.clone());
            }
            if step.kind == Kind::Worker {
                join(observed, &machine, false);
                set_desired_version(observed, &machine, desired);
            }
        }
        (verb, _) => execute_in_cluster(verb, step, desired, observed),
    }
}

/// Starts a stopped machine, with all its desired components installed.
fn start(observed: &mut Observation, provider: &str, machine: &ResourceId, desired: &Desired) {
    let list = resources_at(observed, provider);
    for listed in list.iter_mut().filter(|listed| listed.id == *machine) {
        listed.state = MachineState::Running;
    }
    observed.machines.remove(machine);
    let own = desired.resources().filter(|it| it.id.machine() == *machine);
    for resource in own.filter(|it| it.spec.kind().on_machine().is_some()) {
        let spec = &resource.spec;
        install(observed, machine, spec.kind(), spec.fingerprint());
    }
    relink(desired, observed);
    if let Some(Ok(cluster)) = &mut observed.cluster {
        for member in &mut cluster.members {
            member.healthy |= member.machine == *machine;
        }
        for node in &mut cluster.nodes {
            node.ready |= node.machine == *machine;
        }
    }
}

/// Updates all links, as the executor does after each change of the mesh.
fn relink(desired: &Desired, observed: &mut Observation) {
    let table = observed.history.peers.fingerprint();
    for (machine, host) in &mut observed.machines {
        let links = desired.get(&machine.child("links"));
        let (Ok(host), Some(links)) = (host, links) else {
            continue;
        };
        let fingerprint = links_fingerprint(links.spec.fingerprint(), table, machine);
        let installed = host.installed.iter_mut();
        for (_, old) in installed.filter(|(kind, _)| *kind == Kind::Links) {
            *old = fingerprint;
        }
    }
}

fn install(observed: &mut Observation, machine: &ResourceId, kind: Kind, fingerprint: u64) {
    let host = observed
        .machines
        .entry(machine.clone())
        .or_insert_with(|| Ok(MachineReport::default()));
    let installed = &mut host.as_mut().unwrap().installed;
    installed.retain(|(other, _)| *other != kind);
    installed.push((kind, fingerprint));
}

fn join(observed: &mut Observation, machine: &ResourceId, control_plane: bool) {
    let cluster = view(observed);
    if cluster.nodes.iter().any(|node| node.machine == *machine) {
        return;
    }
    cluster.nodes.push(NodeView {
        control_plane,
        ..ready_node(machine.clone())
    });
}

fn set_desired_version(observed: &mut Observation, machine: &ResourceId, desired: &Desired) {
    let kubernetes = desired.topology.manifest.spec.kubernetes.as_ref();
    let version = format!("v{}", kubernetes.expect("a node of Kubernetes").version);
    let nodes = view(observed).nodes.iter_mut();
    nodes
        .filter(|node| node.machine == *machine)
        .for_each(|node| node.version.clone_from(&version));
}

fn execute_in_cluster(verb: Verb, step: &Step, desired: &Desired, observed: &mut Observation) {
    let machine = step.resource.machine();
    let fingerprint = |name: &str| {
        let resource = desired.get(&machine.child(name)).unwrap();
        resource.spec.fingerprint()
    };
    match (verb, step.kind) {
        (Verb::Init, _) => {
            observed.history.initialised = true;
            let members = vec![healthy_voter(machine.clone(), true)];
            observed.cluster = Some(Ok(ClusterView {
                members,
                ..ClusterView::default()
            }));
            join(observed, &machine, true);
            install(observed, &machine, Kind::EtcdMember, fingerprint("etcd"));
        }
        (Verb::Create | Verb::Update, Kind::ControlPlane) => {
            let installed = fingerprint("control-plane");
            install(observed, &machine, Kind::ControlPlane, installed);
            join(observed, &machine, true);
            set_desired_version(observed, &machine, desired);
        }
        (Verb::Update, Kind::EtcdMember) => {
            install(observed, &machine, Kind::EtcdMember, fingerprint("etcd"));
        }
        (Verb::Create | Verb::Update, Kind::StoragePool) => {
            let fingerprint = step.desired.as_ref().unwrap().spec.fingerprint();
            view(observed).storage = Some(fingerprint);
        }
        (Verb::Delete, Kind::Worker | Kind::ControlPlane) => {
            view(observed).nodes.retain(|node| node.machine != machine);
        }
        _ => {
            if verb == Verb::AddLearner {
                install(observed, &machine, Kind::EtcdMember, fingerprint("etcd"));
            }
            if let Some(change) = &step.change {
                apply_change(change, &mut view(observed).members);
            }
        }
    }
}
