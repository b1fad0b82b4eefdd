//! The dependencies of the controllers and registries that a replacement pod waits for.

use super::graph::{Graph, VertexKind};
use crate::dependency::{Certainty, Relation};
use crate::evaluator::{Registry, Support};
use crate::model::Model;
use quorate_placement::{Pod, TemplateId};
use std::collections::BTreeSet;

impl Graph {
    /// Returns the pods that `pods` need in order to serve. `needs_dns` adds cluster DNS, as for calls to a cloud API.
    pub(crate) fn supports_of(
        &self,
        model: &Model<'_>,
        pods: &[Pod],
        needs_dns: bool,
    ) -> Vec<Support> {
        let owners = BTreeSet::from_iter(
            pods.iter()
                .map(|it| self.of_workload[model.pods[it.id].workload]),
        );
        let edges = owners.iter().flat_map(|it| &self.vertices[*it].edges);
        let needed =
            edges.filter(|it| it.certainty == Certainty::Certain && it.relation != Relation::Dns);
        let dns = owners
            .iter()
            .filter(|_| needs_dns)
            .filter_map(|it| self.dns_of(*it));
        let roots = needed
            .map(|it| (it.to, false))
            .chain(dns.map(|it| (it, true)))
            .collect();
        self.closure(model, roots, owners)
    }

    /// Returns the registries in the cluster. Each is assumed to need cluster DNS to reach its database and its
    /// storage.
    pub(crate) fn registries(&self, model: &Model<'_>) -> Vec<Registry> {
        let all = self.registries.iter().map(|(host, vertices)| {
            let dns = self.vertices[vertices[0]]
                .edges
                .iter()
                .filter_map(|it| self.dns_of(it.to));
            let roots = vertices
                .iter()
                .map(|it| (*it, false))
                .chain(dns.map(|it| (it, true)));
            let templates = model.specs.iter().enumerate().filter_map(|(id, spec)| {
                let pulls = spec.pulls.iter().filter(|it| it.host == *host);
                Some((TemplateId(id), pulls.map(|it| it.is_always).max()?))
            });
            Registry {
                host: host.clone(),
                supports: self.closure(model, roots.collect(), BTreeSet::new()),
                templates: templates.collect(),
            }
        });
        all.collect()
    }

    fn dns_of(&self, vertex: usize) -> Option<usize> {
        let mut edges = self.vertices[vertex].edges.iter();
        edges
            .find(|it| it.relation == Relation::Dns)
            .map(|it| it.to)
    }

    /// Returns the pods of the `pending` vertices and of all their certain dependencies. The `bool` marks cluster DNS.
    fn closure(
        &self,
        model: &Model<'_>,
        mut pending: Vec<(usize, bool)>,
        mut seen: BTreeSet<usize>,
    ) -> Vec<Support> {
        let mut supports = Vec::new();
        while let Some((id, is_dns)) = pending.pop() {
            let vertex = &self.vertices[id];
            if !seen.insert(id) {
                continue;
            }
            if !vertex.pods.is_empty() {
                supports.push(Support {
                    title: if is_dns {
                        "cluster DNS"
                    } else {
                        &vertex.subject
                    }
                    .to_owned(),
                    pods: vertex
                        .pods
                        .iter()
                        .map(|it| model.scheduler_pod(*it))
                        .collect(),
                    needed: vertex.needed,
                });
            }
            let is_service = vertex.kind == VertexKind::Service;
            if !is_service || vertex.edges.len() == 1 {
                let edges = vertex.edges.iter();
                let needed = edges.filter(|it| {
                    it.certainty == Certainty::Certain && it.relation != Relation::Dns
                });
                pending.extend(needed.map(|it| (it.to, is_dns && is_service)));
            }
        }
        supports
    }
}
