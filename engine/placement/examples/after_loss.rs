//! This crate's side of `ci/interop/scheduler/run`. For each input line with a cluster, prints a line with the
//! placement of its pods and, for several seeds, the number of pending pods of each workload after the loss.

use quorate_placement::{Cluster, Node, NodeId, NodeState, Pod, PodTemplate};
use serde::Deserialize;
use serde_json::{Value, json};

const SEEDS: u64 = 200;

#[derive(Deserialize)]
struct Case {
    nodes: Vec<Node>,
    /// Templates with their replica counts.
    workloads: Vec<(PodTemplate, usize)>,
    lost: Vec<usize>,
    /// Whether the lost nodes are deleted instead of only unreachable.
    deleted: bool,
}

#[expect(
    clippy::disallowed_methods,
    reason = "this is a program around the crate"
)]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    for line in std::io::stdin().lines() {
        println!("{}", evaluate(serde_json::from_str(&line?)?));
    }
    Ok(())
}

fn evaluate(case: Case) -> Value {
    let mut cluster = Cluster::default();
    for node in case.nodes {
        cluster.add_node(node);
    }
    let (workload_count, mut pods) = (case.workloads.len(), Vec::new());
    for (template, replicas) in case.workloads {
        let template = cluster.add_template(template);
        pods.extend((0..replicas).map(|id| Pod { template, id }));
    }
    let initial = cluster.schedule(pods, 0);
    let mut queue = initial.pending;
    for node in case.lost.into_iter().map(NodeId) {
        let state = if case.deleted {
            NodeState::Deleted
        } else {
            NodeState::Unreachable
        };
        cluster.set_state(node, state);
        for bound in cluster.pods_on(node).to_vec() {
            cluster.terminate(bound.pod, node);
            let id = bound.pod.id + 1_000;
            queue.push(Pod { id, ..bound.pod });
        }
    }
    queue.sort_by_key(|pod| std::cmp::Reverse(cluster.template(pod.template).priority));
    let waiting = (0..SEEDS).map(|seed| {
        let mut waiting = vec![0; workload_count];
        for pod in cluster.trial(|it| it.schedule(queue.clone(), seed)).pending {
            waiting[pod.template.0] += 1;
        }
        waiting
    });
    let waiting: Vec<_> = waiting.collect();
    let bound = initial.bound.iter();
    json!({
        "bound": Vec::from_iter(bound.map(|(pod, node)| [pod.template.0, node.0])),
        "queue": Vec::from_iter(queue.iter().map(|pod| pod.template.0)),
        "waiting": waiting,
    })
}
