//! Assigns nodes to new pods, using the evaluator's scheduler and autoscalers.

use super::pods::{NewPod, PodTarget};
use crate::cloud::growing_pools;
use crate::evaluator::{Behavior, Evaluator, Loss};
use crate::model::{Model, owners};
use quorate_kubernetes::{Name, Node, Objects, OwnerKind, Pod};
use quorate_placement::{self as placement, Cluster, NodeId, ScheduledPods, label};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The scheduler's decisions.
#[derive(Default)]
struct Decisions {
    /// The node of each pod, or why it has none.
    pods: BTreeMap<Name, Result<String, String>>,
    /// Pods on new nodes that a pool may be unable to add.
    uncertain: BTreeSet<Name>,
    /// DaemonSet pods for nodes on which their DaemonSet does not run.
    unwanted: Vec<Name>,
    /// The nodes that autoscalers add.
    nodes: Vec<Node>,
    /// The DaemonSet pods on the added `nodes`.
    daemons: Vec<(Name, Pod)>,
}

/// Schedules the new pods, and returns the number of nodes that autoscalers add.
pub(super) fn place(objects: &mut Objects, created: &[NewPod]) -> usize {
    let decisions = decide(objects, created);
    let added = decisions.nodes.len();
    objects.nodes.extend(
        decisions
            .nodes
            .into_iter()
            .map(|it| (it.placement.name.clone(), it)),
    );
    objects.pods.extend(decisions.daemons);
    for name in &decisions.unwanted {
        objects.pods.remove(name);
    }
    for (name, node) in decisions.pods {
        if let Some(pod) = objects.pods.get_mut(&name) {
            pod.is_ready = node.is_ok() && (pod.is_ready || pod.node.is_none());
            pod.node = node.clone().ok();
            let uncertainty = decisions.uncertain.contains(&name).then(|| {
                "the dump does not show whether a pool can add the node that it needs".to_owned()
            });
            pod.unplaced = node.err().or(uncertainty).or(pod.unplaced.take());
        }
    }
    added
}

fn decide(objects: &Objects, created: &[NewPod]) -> Decisions {
    let (model, mut cluster) = Model::of(objects);
    let mut decisions = Decisions::default();
    let mut pending = decisions.place_targeted(&model, &mut cluster, created);
    let name_of = |id: usize| {
        model
            .pods
            .get(id)
            .map_or_else(|| &created[id - model.pods.len()].name, |it| it.name)
            .clone()
    };
    for is_uncertain in [false, true] {
        let scheduled = schedule(&model, &mut cluster, &pending, is_uncertain);
        for (pod, _) in &scheduled.preempted {
            decisions.pods.insert(
                name_of(pod.id),
                Err("a new pod preempts the pod".to_owned()),
            );
        }
        for (pod, node) in &scheduled.bound {
            decisions
                .pods
                .insert(name_of(pod.id), Ok(node_name(&model, *node)));
            decisions
                .uncertain
                .extend(is_uncertain.then(|| name_of(pod.id)));
        }
        pending = scheduled.pending;
    }
    let mut reasons = BTreeMap::new();
    for pod in &pending {
        let why = reasons
            .entry(pod.template)
            .or_insert_with(|| cluster.explain(pod.template));
        decisions.pods.insert(
            name_of(pod.id),
            Err(format!("no node can run the pod ({why})")),
        );
    }
    for node in cluster.nodes().filter(|it| it.0 >= model.nodes.len()) {
        decisions.add_node(&model, &cluster, node);
    }
    decisions
}

/// Registers the new pods with the scheduler, numbered after the pods of the model.
fn register(model: &Model<'_>, cluster: &mut Cluster, created: &[NewPod]) -> Vec<placement::Pod> {
    let mut templates = BTreeMap::new();
    let pods = created.iter().zip(model.pods.len()..).map(|(new, id)| {
        let pod = &model.objects.pods[&new.name];
        let template = *templates.entry(Arc::as_ptr(&pod.spec)).or_insert_with(|| {
            let mut template = model
                .volume_limits
                .template(&model.objects.resolve(&pod.spec));
            let (controller, _) = owners(model.objects, &new.name, pod);
            template.owner_selector = controller.and_then(|it| it.selector.clone());
            cluster.add_template(template)
        });
        placement::Pod { template, id }
    });
    pods.collect()
}

fn node_name(model: &Model<'_>, node: NodeId) -> String {
    let existing = model.nodes.get(node.0).map(|it| it.placement.name.clone());
    existing.unwrap_or_else(|| format!("added_{}", node.0 + 1))
}

/// Schedules pods. Pools add only the nodes that they can certainly add or, if `is_uncertain`, only the nodes that they
/// may be unable to add.
fn schedule(
    model: &Model<'_>,
    cluster: &mut Cluster,
    pending: &[placement::Pod],
    is_uncertain: bool,
) -> ScheduledPods {
    if pending.is_empty() {
        return ScheduledPods::default();
    }
    let mut pools = growing_pools(model);
    for pool in &mut pools {
        pool.shapes
            .retain(|it| it.uncertainty.is_some() == is_uncertain);
    }
    let evaluator = Evaluator {
        pools,
        behaviors: vec![Behavior::default(); cluster.templates().count()],
        ..Evaluator::default()
    };
    evaluator
        .evaluate(
            cluster,
            &Loss {
                pending,
                seed: 1,
                ..Loss::default()
            },
        )
        .scheduled
}

impl Decisions {
    /// Places the pods that are meant for a particular node, and returns the pods that the scheduler has to place.
    fn place_targeted(
        &mut self,
        model: &Model<'_>,
        cluster: &mut Cluster,
        created: &[NewPod],
    ) -> Vec<placement::Pod> {
        let ids: BTreeMap<&String, NodeId> =
            model.objects.nodes.keys().zip((0..).map(NodeId)).collect();
        let mut pending = Vec::new();
        for (new, pod) in created.iter().zip(register(model, cluster, created)) {
            let (PodTarget::Stay(name) | PodTarget::Pinned(name) | PodTarget::Daemon(name)) =
                &new.target
            else {
                pending.push(pod);
                continue;
            };
            let node = ids.get(name).copied();
            let fit = node.ok_or("it does not exist".to_owned()).and_then(|it| {
                cluster
                    .fits(pod.template, it)
                    .map(|()| it)
                    .map_err(|why| why.to_string())
            });
            match (fit, &new.target) {
                (Ok(node), _) => {
                    cluster.bind(pod, node);
                    self.pods.insert(new.name.clone(), Ok(name.clone()));
                }
                (_, PodTarget::Stay(_)) => pending.push(pod),
                (_, PodTarget::Daemon(_))
                    if !node.is_some_and(|it| cluster.is_eligible(pod.template, it)) =>
                {
                    self.unwanted.push(new.name.clone())
                }
                (Err(why), _) => {
                    let why = format!("node {name} cannot run the pod ({why})");
                    self.pods.insert(new.name.clone(), Err(why));
                }
            }
        }
        pending
    }

    fn add_node(&mut self, model: &Model<'_>, cluster: &Cluster, id: NodeId) {
        let (shape, name) = (cluster.node(id), node_name(model, id));
        let common_labels = |it: &Node| {
            it.placement
                .labels
                .iter()
                .filter(|(key, value)| shape.labels.get(*key) == Some(*value))
                .count()
        };
        let sample = model.nodes.iter().max_by_key(|it| common_labels(it));
        let mut node = Node::clone(sample.expect("a pool grows by copying one of its nodes"));
        node.is_ready = true;
        node.placement = placement::Node::clone(shape);
        node.placement.name.clone_from(&name);
        node.placement
            .labels
            .insert(label::HOSTNAME.to_owned(), name.clone());
        self.nodes.push(node);
        let pods = cluster
            .pods_on(id)
            .iter()
            .filter_map(|it| model.pods.get(it.pod.id));
        for daemon in
            pods.filter(|it| model.workloads[it.workload].kind == Some(OwnerKind::DaemonSet))
        {
            let pod = Pod {
                node: Some(name.clone()),
                ..daemon.object.clone()
            };
            self.daemons.push((
                daemon.name.sibling(&format!("{}-{name}", daemon.name.name)),
                pod,
            ));
        }
    }
}
