//! The rules of the scheduler, each on a small cluster.

mod affinity;
mod filters;
mod preemption;
mod scores;
mod spread;
mod state;

use super::*;

/// A node with four cores and 8 GiB. Its zone is the first letter of its name.
fn node(name: &str) -> Node {
    Node {
        name: name.to_owned(),
        labels: labels(&[(label::HOSTNAME, name), (label::ZONE, &name[..1])]),
        allocatable: ResourceList::new(4_000, 8 << 30).with(ResourceList::PODS, 110),
        ..Node::default()
    }
}

fn cluster_of(nodes: impl IntoIterator<Item = Node>) -> Cluster {
    let mut cluster = Cluster::default();
    for node in nodes {
        cluster.add_node(node);
    }
    cluster
}

fn cluster(names: &[&str]) -> Cluster {
    cluster_of(names.iter().map(|name| node(name)))
}

fn labels(pairs: &[(&str, &str)]) -> Labels {
    let owned = pairs.iter().map(|it| (it.0.to_owned(), it.1.to_owned()));
    owned.collect()
}

fn app(name: &str, cores: u64) -> PodTemplate {
    PodTemplate {
        labels: labels(&[("app", name)]),
        requests: ResourceList::new(cores * 1_000, 1 << 20),
        ..PodTemplate::default()
    }
}

fn of_app(name: &str) -> Option<LabelSelector> {
    Some(LabelSelector::of(labels(&[("app", name)])))
}

fn in_zone_of(name: &str) -> PodAffinityTerm {
    PodAffinityTerm {
        selector: of_app(name),
        topology_key: label::ZONE.to_owned(),
        ..PodAffinityTerm::default()
    }
}

fn pods(template: TemplateId, count: usize) -> impl Iterator<Item = Pod> {
    (0..count).map(move |id| Pod { template, id })
}

/// Schedules `count` pods of a new template.
fn deploy(cluster: &mut Cluster, template: PodTemplate, count: usize) -> ScheduledPods {
    let template = cluster.add_template(template);
    cluster.schedule(pods(template, count), 1)
}

/// Binds pods of a new template to these nodes.
fn put(cluster: &mut Cluster, template: PodTemplate, nodes: &[usize]) -> Vec<Pod> {
    let template = cluster.add_template(template);
    for (pod, node) in pods(template, nodes.len()).zip(nodes) {
        cluster.bind(pod, NodeId(*node));
    }
    pods(template, nodes.len()).collect()
}

/// The names of the nodes on which a pod of this template fits now.
fn fitting(cluster: &mut Cluster, template: PodTemplate) -> String {
    let template = cluster.add_template(template);
    let nodes = cluster.nodes();
    let nodes = nodes.filter(|node| cluster.fits(template, *node).is_ok());
    let names: Vec<&str> = nodes.map(|it| cluster.node(it).name.as_str()).collect();
    names.join(" ")
}

/// The number of pods on each node.
fn loads(cluster: &Cluster) -> Vec<usize> {
    cluster
        .nodes()
        .map(|it| cluster.pods_on(it).len())
        .collect()
}
