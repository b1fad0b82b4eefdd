//! The nodes on which pods could run if their local volumes moved with them.

use super::{Scheduler, json};
use crate::api::{node_ready, unschedulable};
use crate::storage::volumes::controller;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use quorate_kubernetes::{PodSpec, pod_from_json};
use quorate_model::scheduling::PROVIDER;
use quorate_placement::{Cluster, NodeId, PodTemplate, TemplateId, label};

/// The nodes that can run some pods together, each list with the best one first.
pub(in crate::storage) struct FittingNodes<'a> {
    pub(in crate::storage) existing: Vec<&'a Node>,
    /// Indices into the nodes that do not exist yet.
    pub(in crate::storage) planned: Vec<usize>,
}

impl<'a> Scheduler<'a> {
    /// The nodes other than `source` that can run all `pods`, whose claims are ignored. Without pods, those that take an
    /// ordinary pod. `all` are the pods of the cluster.
    pub(in crate::storage) fn nodes_for_group(
        &mut self,
        (pods, all): (&[&Pod], &[Pod]),
        source: &str,
        planned: &[quorate_placement::Node],
    ) -> Result<FittingNodes<'a>, String> {
        let mut templates = pods
            .iter()
            .map(|it| self.template_of(it))
            .collect::<Result<Vec<_>, _>>()?;
        if templates.is_empty() {
            templates.push(self.cluster.add_template(PodTemplate::default()));
        }
        let bound = |pod: &Pod| self.bound.get(&(pod.namespace(), pod.name_any())).copied();
        let own: Vec<_> = pods.iter().filter_map(|it| bound(it)).collect();
        let related = all.iter().filter(|it| {
            controller(it).is_some() && pods.iter().any(|pod| controller(pod) == controller(it))
        });
        let siblings = related.filter_map(bound).filter(|it| !own.contains(it));
        let siblings: Vec<_> = siblings.map(|(_, node)| node).collect();
        let from = self.nodes.get(source).map(|(id, _)| *id);
        let open = self.nodes.values();
        let open = open.filter(|(id, node)| {
            Some(*id) != from && node_ready(node) == Some(true) && !unschedulable(node)
        });
        Ok(self.cluster.trial(|cluster| {
            for (pod, node) in &own {
                cluster.unbind(*pod, *node);
            }
            let rank_of = |cluster: &mut Cluster, node| {
                fits_all(cluster, &templates, node).then(|| rank(cluster, node, from, &siblings))
            };
            let existing =
                best_first(open.filter_map(|(id, node)| Some((rank_of(cluster, *id)?, *node))));
            let planned = planned.iter().enumerate().filter_map(|(at, node)| {
                cluster.trial_with_new_nodes(|cluster| {
                    let id = cluster.add_node(node.clone());
                    Some((rank_of(cluster, id)?, at))
                })
            });
            FittingNodes {
                existing,
                planned: best_first(planned),
            }
        }))
    }

    fn template_of(&mut self, pod: &Pod) -> Result<TemplateId, String> {
        let read = pod_from_json(&json(pod)).map_err(|error| error.to_string())?;
        let mut spec = PodSpec::clone(&read.spec);
        spec.claims.clear();
        let spec = self.objects.resolve(&spec);
        if let Some(rule) = spec.unknown_rules.first() {
            let name = pod.name_any();
            return Err(format!(
                "Quorate cannot determine where the pod {name} can be scheduled: {rule}"
            ));
        }
        Ok(self.cluster.add_template(spec.template))
    }
}

fn fits_all(cluster: &mut Cluster, templates: &[TemplateId], node: NodeId) -> bool {
    cluster.trial(|cluster| {
        templates.iter().copied().enumerate().all(|(at, template)| {
            let fits = cluster.fits(template, node).is_ok();
            cluster.bind(
                quorate_placement::Pod {
                    template,
                    id: usize::MAX - at,
                },
                node,
            );
            fits
        })
    })
}

type Rank = [usize; 6];

/// A volume keeps its pod on a node for good. So the members of a workload stay apart, even if only a preference says
/// so, and the data stays at its provider, where the copy is free.
fn rank(cluster: &Cluster, node: NodeId, source: Option<NodeId>, siblings: &[NodeId]) -> Rank {
    let shares = |key: &str, other: NodeId| {
        cluster.node(other).labels.get(key) == cluster.node(node).labels.get(key)
    };
    let siblings_in = |key| siblings.iter().filter(|it| shares(key, **it)).count();
    let leaves = |key| usize::from(source.is_some_and(|it| !shares(key, it)));
    [
        siblings.iter().filter(|it| **it == node).count(),
        leaves(PROVIDER),
        siblings_in(PROVIDER),
        siblings_in(label::ZONE),
        leaves(label::ZONE),
        cluster.pods_on(node).len(),
    ]
}

fn best_first<T>(ranked: impl Iterator<Item = (Rank, T)>) -> Vec<T> {
    let mut all: Vec<_> = ranked.collect();
    all.sort_by_key(|(rank, _)| *rank);
    all.into_iter().map(|(_, it)| it).collect()
}
