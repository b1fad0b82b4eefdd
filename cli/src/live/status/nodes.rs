//! What is wrong with each node, and the table of nodes.
//!
//! A node is "ok" only if all that could be asked about it has answered.

use super::notes::Notes;
use super::resource_state::ResourceState;
use super::resources::StatusRow;
use super::{Status, incidents};
use crate::plan::lists::by_reason;
use crate::terminal;
use quorate_manifest::manifest::Role;
use quorate_manifest::text::count_text;
use quorate_model::call::{ClusterView, ErrorClass, NodeView};
use quorate_model::jump_nodes::is_in_private_pool;
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::topology::Node;
use quorate_operations::health::Cause;
use quorate_operations::mesh_health;
use quorate_pages::PageTable;
use std::collections::BTreeSet;

/// What is wrong with a node: in a word or two for its line, and in full.
type Problem = (&'static str, String);

const UNREACHABLE: &str = "unreachable";

/// The machine responds, but the login, its host key or `sudo` fails.
const NO_ACCESS: &str = "no access";

/// The cause is said once, for the provider or for Kubernetes.
fn unknown() -> Problem {
    ("unknown", "state unknown".to_owned())
}

/// All machines, those with problems first.
fn examined(status: &Status) -> Vec<(&StatusRow, Vec<Problem>)> {
    let is_machine = |row: &&StatusRow| row.kind == Kind::Machine;
    let machines = status.rows.iter().filter(is_machine);
    let mut nodes: Vec<_> = machines.map(|it| (it, problems(status, it))).collect();
    nodes.sort_by_key(|(_, problems)| problems.is_empty());
    nodes
}

/// `7 nodes, 2 with a problem`.
pub(super) fn count(status: &Status) -> String {
    let nodes = examined(status);
    let all = count_text(nodes.len(), "node");
    match nodes.iter().filter(|(_, it)| !it.is_empty()).count() {
        0 => format!("{all}, none with a problem"),
        wrong => format!("{all}, {wrong} with a problem"),
    }
}

/// Adds the problems of nodes, and then those of other resources.
pub(super) fn note(notes: &mut Notes, status: &Status, full: bool) {
    let nodes = examined(status);
    let mut found: Vec<(&str, String, String)> = Vec::new();
    for (machine, problems) in &nodes {
        let name = short(&machine.resource);
        let said = problems.iter().filter(|(_, text)| !text.is_empty());
        let is_explained = !full && incidents::cause_at(status, &machine.resource).is_some();
        let said =
            said.filter(|it| !is_explained || !matches!(it.0, UNREACHABLE | "unknown" | "etcd"));
        found.extend(said.map(|(word, text)| (*word, text.clone(), name.to_owned())));
    }
    if found.iter().any(|it| it.0 == UNREACHABLE) {
        let fix = "check that each unreachable machine is up and accepts your SSH login from here";
        notes.fixes.push(fix.to_owned());
    }
    if found.iter().any(|it| it.0 == NO_ACCESS) {
        let fix = "check that each machine accepts your SSH login from here";
        notes.fixes.push(fix.to_owned());
    }
    // One lost machine gives all others a problem with the mesh, which must not displace its cause.
    found.sort_by_key(|it| matches!(it.0, "mesh" | "differs"));
    let mut pairs: Vec<_> = found
        .into_iter()
        .map(|(_, text, name)| (text, name))
        .collect();

    let ids: BTreeSet<_> = nodes.iter().map(|(it, _)| &it.resource).collect();
    let is_other = |row: &&StatusRow| {
        !row.fine
            && row.seen.state != ResourceState::Unobserved
            && !ids.contains(&row.resource.machine())
    };
    for row in status.rows.iter().filter(is_other) {
        let name = short(&row.resource);
        if row.drift.is_empty() {
            pairs.push((row.seen.to_string(), name.to_owned()));
        }
        let drift = row.drift.iter();
        pairs.extend(drift.map(|it| (format!("differs: {it}"), name.to_owned())));
    }
    notes.problems.extend(by_reason(pairs, full));
    if let fine @ 1.. = nodes.iter().filter(|(_, it)| it.is_empty()).count() {
        notes.fine.insert(0, count_text(fine, "node"));
    }
}

/// A row for each node.
pub(super) fn table(status: &Status) -> String {
    let nodes = examined(status);
    let rows = nodes.iter().map(|(machine, problems)| {
        let state = problems.first().map_or("ok", |(word, _)| word);
        line(status, &machine.resource, state)
    });
    let titles = ["node", "state", "role", "provider", "address", "Kubernetes"];
    let table = PageTable::of_words(titles, rows);
    let table = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{table}\n")
}

/// The id without the cluster's name, as `quorate ssh` takes it.
fn short(machine: &ResourceId) -> &str {
    let id = machine.as_str();
    id.split_once('/').map_or(id, |(_, rest)| rest)
}

fn line(status: &Status, machine: &ResourceId, state: &str) -> [String; 6] {
    let node = status.desired.topology.node(machine);
    let roles = node
        .iter()
        .flat_map(|it| &it.roles)
        .map(ToString::to_string);
    let listed = status.seen.listed().find(|(_, it)| it.id == *machine);
    let provider = node.map(|it| it.provider.as_str());
    let is_private = is_in_private_pool(&status.desired.topology.manifest, machine);
    let address = listed.and_then(|(_, it)| it.address.or(it.private.filter(|_| is_private)));
    let address = address.map(|it| it.to_string());
    let version = status.seen.cluster().and_then(|it| node_view(it, machine));
    [
        Some(short(machine).to_owned()),
        Some(state.to_owned()),
        Some(roles.collect::<Vec<_>>().join(", ")),
        provider.or(listed.map(|(name, _)| name)).map(str::to_owned),
        address.or_else(|| node?.existing.clone()),
        version.map(|it| it.version.clone()),
    ]
    .map(Option::unwrap_or_default)
}

fn node_view<'a>(cluster: &'a ClusterView, machine: &ResourceId) -> Option<&'a NodeView> {
    cluster.nodes.iter().find(|it| it.machine == *machine)
}

/// The worst first. What follows from a machine that is away is not said.
fn problems(status: &Status, machine: &StatusRow) -> Vec<Problem> {
    let (id, seen) = (&machine.resource, &status.seen);
    let Some(node) = status.desired.topology.node(id) else {
        return vec![("surplus", machine.seen.to_string())];
    };
    let is_unlisted = machine.seen.state == ResourceState::Unobserved;
    let is_away = !machine.fine && machine.drift.is_empty() && !is_unlisted;
    match seen.machines.get(id) {
        Some(Ok(_)) => {}
        _ if is_away => return vec![("not running", machine.seen.to_string())],
        Some(Err(error)) if error.class == ErrorClass::Auth => {
            return vec![(NO_ACCESS, error.to_string())];
        }
        Some(Err(error)) => return vec![(UNREACHABLE, format!("{UNREACHABLE}: {error}"))],
        None => return vec![unknown()],
    }
    let mut found = Vec::from_iter(in_cluster(status, node));
    found.extend(in_mesh(status, id));
    if is_unlisted {
        found.push(unknown());
    } else if is_away {
        found.push(("differs", machine.seen.to_string()));
    }
    let drift = machine.drift.iter();
    found.extend(drift.map(|it| ("differs", format!("differs: {it}"))));
    let is_part = |row: &&StatusRow| row.resource != *id && row.resource.machine() == *id;
    let parts = status.rows.iter().filter(is_part).filter(|it| !it.fine);
    found.extend(parts.map(|it| ("differs", format!("{}: {}", it.kind, it.seen))));
    // Its reason is listed with the other blocked resources.
    if status
        .plan
        .held
        .iter()
        .any(|it| it.resource.machine() == *id)
    {
        found.push(("blocked", String::new()));
    }
    found
}

/// The incident that includes a node, which has its own line, or the problems of its tunnels that none explains.
fn in_mesh(status: &Status, id: &ResourceId) -> Option<Problem> {
    if let Some(Err(error)) = status.health.network.reports.get(id) {
        return Some(("mesh", format!("the mesh test failed: {error}")));
    }
    match incidents::cause_at(status, id) {
        Some(Cause::Unreachable) => Some(("isolated", String::new())),
        Some(_) => Some(("degraded", String::new())),
        None => {
            let links = incidents::unexplained_links(status, id);
            let trouble: Vec<_> = links.filter_map(mesh_health::trouble).collect();
            (!trouble.is_empty()).then(|| ("mesh", format!("mesh to {}", trouble.join("; "))))
        }
    }
}

/// What Kubernetes and etcd have against a node.
fn in_cluster(status: &Status, node: &Node) -> Option<Problem> {
    status.desired.topology.manifest.spec.kubernetes.as_ref()?;
    if node.roles.iter().all(|role| *role == Role::LoadBalancer) {
        return None;
    }
    let said = |word, full: &str| Some((word, full.to_owned()));
    let cluster = match &status.seen.cluster {
        Some(Ok(cluster)) => cluster,
        Some(Err(_)) => return Some(unknown()),
        None => return said("not joined", "Kubernetes is not initialized yet"),
    };
    let member = cluster.members.iter().find(|it| it.machine == node.id);
    let votes = member.is_some_and(|it| it.healthy && !it.learner);
    match node_view(cluster, &node.id) {
        None => said("not joined", "not registered as a Kubernetes node"),
        // One note names all such nodes.
        Some(it) if !it.ready => said("not ready", ""),
        _ if node.has_role(Role::ControlPlane) && !votes => {
            said("etcd", "not a healthy voting member of etcd")
        }
        Some(it) if it.drained => said("drained", "drained by Quorate"),
        Some(it) if !it.schedulable => {
            said("cordoned", "cordoned, so no new pods are scheduled there")
        }
        Some(_) => None,
    }
}
