//! The problems of each node, and the table of nodes.
//!
//! A node is "ok" only if every source of information about it has responded.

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

/// A node's problem: a short label for its table row, and the full description.
type Problem = (&'static str, String);

const UNREACHABLE: &str = "unreachable";

/// The machine responds, but the login, its host key or `sudo` fails.
const NO_ACCESS: &str = "no access";

/// Returns the problem "state unknown". Its cause is reported once, for the provider or for Kubernetes.
fn unknown() -> Problem {
    ("unknown", "state unknown".to_owned())
}

/// Returns all machines with their problems. Machines that have problems come first.
fn nodes_with_problems(status: &Status) -> Vec<(&StatusRow, Vec<Problem>)> {
    let is_machine = |row: &&StatusRow| row.kind == Kind::Machine;
    let machines = status.rows.iter().filter(is_machine);
    let mut nodes: Vec<_> = machines.map(|it| (it, problems(status, it))).collect();
    nodes.sort_by_key(|(_, problems)| problems.is_empty());
    nodes
}

/// Returns a text such as `7 nodes, 2 with a problem`.
pub(super) fn count(status: &Status) -> String {
    let nodes = nodes_with_problems(status);
    let total = count_text(nodes.len(), "node");
    match nodes.iter().filter(|(_, it)| !it.is_empty()).count() {
        0 => format!("{total}, none with a problem"),
        unhealthy => format!("{total}, {unhealthy} with a problem"),
    }
}

/// Adds the problems of nodes, and then those of other resources.
pub(super) fn add_notes(notes: &mut Notes, status: &Status, full: bool) {
    let nodes = nodes_with_problems(status);
    let mut entries: Vec<(&str, String, String)> = Vec::new();
    for (machine, problems) in &nodes {
        let name = short_name(&machine.resource);
        let reported = problems.iter().filter(|(_, text)| !text.is_empty());
        let is_explained = !full && incidents::cause_at(status, &machine.resource).is_some();
        let reported = reported
            .filter(|it| !is_explained || !matches!(it.0, UNREACHABLE | "unknown" | "etcd"));
        entries.extend(reported.map(|(label, text)| (*label, text.clone(), name.to_owned())));
    }
    if entries.iter().any(|it| it.0 == UNREACHABLE) {
        let fix = "check that each unreachable machine is up and accepts your SSH login from here";
        notes.fixes.push(fix.to_owned());
    }
    if entries.iter().any(|it| it.0 == NO_ACCESS) {
        let fix = "check that each machine accepts your SSH login from here";
        notes.fixes.push(fix.to_owned());
    }
    // A lost machine causes a mesh problem on all other machines. List those last, so that the cause comes first.
    entries.sort_by_key(|it| matches!(it.0, "mesh" | "differs"));
    let mut pairs: Vec<_> = entries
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
        let name = short_name(&row.resource);
        if row.drift.is_empty() {
            pairs.push((row.seen.to_string(), name.to_owned()));
        }
        let drift = row.drift.iter();
        pairs.extend(drift.map(|it| (format!("differs: {it}"), name.to_owned())));
    }
    notes.problems.extend(by_reason(pairs, full));
    if let healthy @ 1.. = nodes.iter().filter(|(_, it)| it.is_empty()).count() {
        notes.healthy.insert(0, count_text(healthy, "node"));
    }
}

pub(super) fn table(status: &Status) -> String {
    let nodes = nodes_with_problems(status);
    let rows = nodes.iter().map(|(machine, problems)| {
        let state = problems.first().map_or("ok", |(label, _)| label);
        table_row(status, &machine.resource, state)
    });
    let titles = ["node", "state", "role", "provider", "address", "Kubernetes"];
    let table = PageTable::of_words(titles, rows);
    let table = quorate_pages::terminal::table(&table, terminal::list_width());
    format!("{table}\n")
}

/// Returns the ID without the cluster name, in the form that `quorate ssh` accepts.
fn short_name(machine: &ResourceId) -> &str {
    let id = machine.as_str();
    id.split_once('/').map_or(id, |(_, rest)| rest)
}

fn table_row(status: &Status, machine: &ResourceId, state: &str) -> [String; 6] {
    let node = status.desired.topology.node(machine);
    let roles = node
        .iter()
        .flat_map(|it| &it.roles)
        .map(ToString::to_string);
    let listed = status.observed.listed().find(|(_, it)| it.id == *machine);
    let provider = node.map(|it| it.provider.as_str());
    let is_private = is_in_private_pool(&status.desired.topology.manifest, machine);
    let address = listed.and_then(|(_, it)| it.address.or(it.private.filter(|_| is_private)));
    let address = address.map(|it| it.to_string());
    let k8s_node = status
        .observed
        .cluster()
        .and_then(|it| node_view(it, machine));
    [
        Some(short_name(machine).to_owned()),
        Some(state.to_owned()),
        Some(roles.collect::<Vec<_>>().join(", ")),
        provider.or(listed.map(|(name, _)| name)).map(str::to_owned),
        address.or_else(|| node?.existing.clone()),
        k8s_node.map(|it| it.version.clone()),
    ]
    .map(Option::unwrap_or_default)
}

fn node_view<'a>(cluster: &'a ClusterView, machine: &ResourceId) -> Option<&'a NodeView> {
    cluster.nodes.iter().find(|it| it.machine == *machine)
}

/// Returns a machine's problems, worst first. Omits problems that only follow from the machine being down.
fn problems(status: &Status, machine: &StatusRow) -> Vec<Problem> {
    let (id, observed) = (&machine.resource, &status.observed);
    let Some(node) = status.desired.topology.node(id) else {
        return vec![("surplus", machine.seen.to_string())];
    };
    let is_unlisted = machine.seen.state == ResourceState::Unobserved;
    let is_down = !machine.fine && machine.drift.is_empty() && !is_unlisted;
    match observed.machines.get(id) {
        Some(Ok(_)) => {}
        _ if is_down => return vec![("not running", machine.seen.to_string())],
        Some(Err(error)) if error.class == ErrorClass::Auth => {
            return vec![(NO_ACCESS, error.to_string())];
        }
        Some(Err(error)) => return vec![(UNREACHABLE, format!("{UNREACHABLE}: {error}"))],
        None => return vec![unknown()],
    }
    let mut found = Vec::from_iter(cluster_problem(status, node));
    found.extend(mesh_problem(status, id));
    if is_unlisted {
        found.push(unknown());
    } else if is_down {
        found.push(("differs", machine.seen.to_string()));
    }
    let drift = machine.drift.iter();
    found.extend(drift.map(|it| ("differs", format!("differs: {it}"))));
    let is_part = |row: &&StatusRow| row.resource != *id && row.resource.machine() == *id;
    let parts = status.rows.iter().filter(is_part).filter(|it| !it.fine);
    found.extend(parts.map(|it| ("differs", format!("{}: {}", it.kind, it.seen))));
    // The reason is listed with the other blocked resources.
    if status
        .plan
        .blocked
        .iter()
        .any(|it| it.resource.machine() == *id)
    {
        found.push(("blocked", String::new()));
    }
    found
}

/// Returns the node's label if it is in an incident, or else the tunnel problems that no incident explains.
fn mesh_problem(status: &Status, id: &ResourceId) -> Option<Problem> {
    if let Some(Err(error)) = status.health.network.reports.get(id) {
        return Some(("mesh", format!("the mesh test failed: {error}")));
    }
    match incidents::cause_at(status, id) {
        Some(Cause::Unreachable) => Some(("isolated", String::new())),
        Some(_) => Some(("degraded", String::new())),
        None => {
            let links = incidents::unexplained_links(status, id);
            let trouble: Vec<_> = links.filter_map(mesh_health::describe_problem).collect();
            (!trouble.is_empty()).then(|| ("mesh", format!("mesh to {}", trouble.join("; "))))
        }
    }
}

/// Returns the problem that Kubernetes or etcd reports for a node, if any.
fn cluster_problem(status: &Status, node: &Node) -> Option<Problem> {
    status.desired.topology.manifest.spec.kubernetes.as_ref()?;
    if node.roles.iter().all(|role| *role == Role::LoadBalancer) {
        return None;
    }
    let problem = |label, text: &str| Some((label, text.to_owned()));
    let cluster = match &status.observed.cluster {
        Some(Ok(cluster)) => cluster,
        Some(Err(_)) => return Some(unknown()),
        None => return problem("not joined", "Kubernetes is not initialized yet"),
    };
    let member = cluster.members.iter().find(|it| it.machine == node.id);
    let is_healthy_voter = member.is_some_and(|it| it.healthy && !it.learner);
    match node_view(cluster, &node.id) {
        None => problem("not joined", "not registered as a Kubernetes node"),
        // A separate note lists all nodes that are not ready.
        Some(it) if !it.ready => problem("not ready", ""),
        _ if node.has_role(Role::ControlPlane) && !is_healthy_voter => {
            problem("etcd", "not a healthy voting member of etcd")
        }
        Some(it) if it.drained => problem("drained", "drained by Quorate"),
        Some(it) if !it.schedulable => {
            problem("cordoned", "cordoned, so no new pods are scheduled there")
        }
        Some(_) => None,
    }
}
