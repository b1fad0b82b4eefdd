//! The nodes on which pods could run if their local volumes moved with them.

use super::Scheduler;
use crate::storage::volumes::controller;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::ResourceExt as _;
use quorate_model::scheduling::PROVIDER;
use quorate_placement::{Cluster, NodeId, PodTemplate, TemplateId, label};

/// The nodes that can run a group of pods together. Both lists are sorted best first.
pub(in crate::storage) struct FittingNodes<'a> {
    pub(in crate::storage) existing: Vec<&'a Node>,
    /// Indices into the list of planned nodes, which do not exist yet.
    pub(in crate::storage) planned: Vec<usize>,
}

impl<'a> Scheduler<'a> {
    /// Returns the nodes other than `source` that can run all `pods`, ignoring their claims. If `pods` is empty,
    /// returns the nodes that accept a default pod. `planned` are nodes that could still be created.
    pub(in crate::storage) fn nodes_for_group(
        &mut self,
        (pods, all_pods): (&[&Pod], &[Pod]),
        source: &str,
        planned: &[quorate_placement::Node],
    ) -> Result<FittingNodes<'a>, String> {
        let mut templates = Vec::new();
        for pod in pods {
            let pod_label = format!("the pod {}", pod.name_any());
            let template = self.template_of(pod, &pod_label, |spec| spec.claims.clear())?;
            templates.push(self.cluster.add_template(template));
        }
        if templates.is_empty() {
            templates.push(self.cluster.add_template(PodTemplate::default()));
        }
        let bindings: Vec<_> = pods.iter().filter_map(|it| self.binding_of(it)).collect();
        let related = all_pods.iter().filter(|it| {
            controller(it).is_some() && pods.iter().any(|pod| controller(pod) == controller(it))
        });
        let siblings = related.filter_map(|it| self.binding_of(it));
        let siblings = siblings.filter(|it| !bindings.contains(it));
        let siblings: Vec<_> = siblings.map(|(_, node)| node).collect();
        let source_id = self.nodes.get(source).map(|(id, _)| *id);
        let candidates = self.candidates(source).into_iter();
        Ok(self.cluster.trial(|cluster| {
            for (pod, node) in &bindings {
                cluster.unbind(*pod, *node);
            }
            let rank_of = |cluster: &mut Cluster, node| {
                fits_all(cluster, &templates, node)
                    .then(|| rank(cluster, node, source_id, &siblings))
            };
            let existing =
                best_first(candidates.filter_map(|(id, node)| Some((rank_of(cluster, id)?, node))));
            let planned = planned.iter().enumerate().filter_map(|(index, node)| {
                cluster.trial_with_new_nodes(|cluster| {
                    let id = cluster.add_node(node.clone());
                    Some((rank_of(cluster, id)?, index))
                })
            });
            FittingNodes {
                existing,
                planned: best_first(planned),
            }
        }))
    }
}

fn fits_all(cluster: &mut Cluster, templates: &[TemplateId], node: NodeId) -> bool {
    cluster.trial(|cluster| {
        templates
            .iter()
            .copied()
            .enumerate()
            .all(|(index, template)| {
                let fits = cluster.fits(template, node).is_ok();
                cluster.bind(
                    quorate_placement::Pod {
                        template,
                        id: usize::MAX - index,
                    },
                    node,
                );
                fits
            })
    })
}

type Rank = [usize; 6];

/// Ranks a node; lower is better. A local volume pins its pod permanently, so the rank keeps a workload's pods apart,
/// even if that is only a preference, and keeps the data at its provider, where copying costs nothing.
fn rank(cluster: &Cluster, node: NodeId, source: Option<NodeId>, siblings: &[NodeId]) -> Rank {
    let shares = |key: &str, other: NodeId| {
        cluster.node(other).labels.get(key) == cluster.node(node).labels.get(key)
    };
    let siblings_in = |key| siblings.iter().filter(|it| shares(key, **it)).count();
    let differs_from_source = |key| usize::from(source.is_some_and(|it| !shares(key, it)));
    [
        siblings.iter().filter(|it| **it == node).count(),
        differs_from_source(PROVIDER),
        siblings_in(PROVIDER),
        siblings_in(label::ZONE),
        differs_from_source(label::ZONE),
        cluster.pods_on(node).len(),
    ]
}

fn best_first<T>(ranked: impl Iterator<Item = (Rank, T)>) -> Vec<T> {
    let mut all: Vec<_> = ranked.collect();
    all.sort_by_key(|(rank, _)| *rank);
    all.into_iter().map(|(_, it)| it).collect()
}
