//! Builds the dependency graph. The vertex of a Service is added when something first depends on it. A *group* is one
//! or more workloads that are evaluated together, and its vertex has the group's index.

use super::graph::{Edge, Graph, Vertex, VertexKind};
use crate::dependency::Relation;
use crate::model::Model;
use crate::needs::groups::Groups;
use crate::needs::outage::Need;
use crate::needs::selection;
use crate::options::LossOptions;
use quorate_kubernetes::software::{Declared, Pattern};
use quorate_kubernetes::{Name, ServiceResolver};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Builder<'m, 'a> {
    pub(super) model: &'m Model<'a>,
    pub(super) groups: &'m Groups,
    pub(super) options: &'m LossOptions,
    pub(super) resolver: ServiceResolver<'m>,
    pub(super) graph: Graph,
    /// The subjects (workloads, Services and budgets) that already have a [`Need`], a required number of pods.
    evaluated: BTreeSet<&'m str>,
    pub(super) needs: Vec<Need>,
    /// The cached results of [`Self::service`].
    services: BTreeMap<Name, Option<usize>>,
}

impl<'m, 'a> Builder<'m, 'a> {
    pub(super) fn new(
        model: &'m Model<'a>,
        groups: &'m Groups,
        options: &'m LossOptions,
        evaluated: &'m [Need],
    ) -> Self {
        let vertices = groups.all.iter().map(|group| {
            let rto = group.declared.rto.unwrap_or(options.rto);
            let line = model.workloads[group.workloads[0]].line;
            Vertex {
                is_evaluated: group.is_needed && !group.is_ignored,
                ..Vertex::new(group.title(), line, VertexKind::Workload, rto)
            }
        });
        Self {
            model,
            groups,
            options,
            resolver: ServiceResolver::new(model.objects),
            graph: Graph {
                vertices: vertices.collect(),
                of_workload: groups.of_workload.clone(),
                ..Graph::default()
            },
            evaluated: evaluated.iter().map(|it| it.subject.as_str()).collect(),
            needs: Vec::new(),
            services: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, vertex: Vertex) -> usize {
        self.graph.vertices.push(vertex);
        self.graph.vertices.len() - 1
    }

    /// Adds the need of a dependency, unless the subject already has one. The need is hidden: its outage is reported
    /// only through the subject's dependents.
    fn add_hidden_need(&mut self, need: Need) {
        if !self.evaluated.contains(need.subject.as_str()) {
            self.needs.push(Need {
                is_hidden: true,
                ..need
            });
        }
    }

    /// Prepares a group with ready pods as the target of edges, and returns its vertex.
    pub(super) fn target(&mut self, group: usize) -> usize {
        if self.graph.vertices[group].pods.is_empty() {
            let (model, need) = (
                self.model,
                self.groups.all[group].need(self.model, self.options),
            );
            let vertex = &mut self.graph.vertices[group];
            (vertex.pods, vertex.needed) = (need.pods.clone(), need.needed);
            if let [pod] = need.pods[..]
                && model.volumes(pod).any(|it| !it.1.is_shared)
            {
                vertex.volume_node = Some(model.nodes[model.pods[pod].node].placement.name.clone());
            }
            self.add_hidden_need(need);
        }
        group
    }

    /// Returns the vertex of a Service, or `None` if the Service leads out of the cluster or has no ready pod.
    pub(super) fn service(&mut self, name: &Name) -> Option<usize> {
        if let Some(cached) = self.services.get(name) {
            return *cached;
        }
        let vertex = self.add_service(name);
        self.services.insert(name.clone(), vertex);
        vertex
    }

    fn add_service(&mut self, name: &Name) -> Option<usize> {
        let (groups, need) = selection::backends(self.model, self.groups, name, self.options.rto)?;
        let line = self.model.objects.services[name].line;
        let mut vertex = Vertex::new(
            format!("Service {name}"),
            line,
            VertexKind::Service,
            self.options.rto,
        );
        for group in &groups {
            let edge = Edge::certain(self.target(*group), Relation::Selects, String::new());
            vertex.edges.push(edge);
        }
        if let Some(need) = need.filter(|it| it.pods != self.graph.vertices[groups[0]].pods) {
            vertex.pods.clone_from(&need.pods);
            self.add_hidden_need(need);
        }
        Some(self.add(vertex))
    }

    /// Returns the groups that a vertex represents.
    pub(super) fn groups_of(&self, vertex: usize) -> Vec<usize> {
        match &self.graph.vertices[vertex] {
            it if it.kind == VertexKind::Service => it.edges.iter().map(|it| it.to).collect(),
            _ => vec![vertex],
        }
    }

    /// Adds the `detected` edges and the declared dependencies to a vertex, unless `independent-of` excludes them.
    pub(super) fn connect(
        &mut self,
        from: usize,
        namespace: &str,
        declared: &Declared,
        detected: Vec<Edge>,
    ) {
        let qualified = |text: &str| {
            if text.contains('/') {
                text.to_owned()
            } else {
                format!("{namespace}/{text}")
            }
        };
        let mut edges = Vec::new();
        for text in &declared.depends_on {
            let Some(name) = parse_name(&qualified(text))
                .filter(|it| self.model.objects.services.contains_key(it))
            else {
                let Vertex { subject, line, .. } = &self.graph.vertices[from];
                let error = format!(
                    "`depends-on` names the Service {}, which the dump lacks",
                    qualified(text)
                );
                let need = Need::invalid(subject.clone(), *line, error);
                self.needs
                    .extend(self.graph.vertices[from].is_evaluated.then_some(need));
                continue;
            };
            let edge = |to| Edge::certain(to, Relation::Calls, "`depends-on`".to_owned());
            edges.extend(self.service(&name).map(edge));
        }
        let excluded = Vec::from_iter(
            declared
                .independent_of
                .iter()
                .map(|it| Pattern::new(&qualified(it))),
        );
        for edge in edges.into_iter().chain(detected) {
            let subject = &self.graph.vertices[edge.to].subject;
            let name = subject.rsplit(' ').next().and_then(parse_name);
            let is_excluded =
                name.is_some_and(|name| excluded.iter().any(|it| it.matches("Service", &name)));
            let is_own = self.groups_of(edge.to).contains(&from);
            let existing = &mut self.graph.vertices[from].edges;
            let is_known = existing
                .iter()
                .any(|it| it.to == edge.to && it.certainty >= edge.certainty);
            if !(is_excluded || is_own || is_known) {
                existing.push(edge);
            }
        }
    }

    pub(super) fn finish(self) -> (Graph, Vec<Need>) {
        let mut graph = self.graph;
        graph.dependents = vec![Vec::new(); graph.vertices.len()];
        for (from, vertex) in graph.vertices.iter().enumerate() {
            for (at, edge) in vertex.edges.iter().enumerate() {
                graph.dependents[edge.to].push((from, at));
            }
            graph
                .by_subject
                .entry(vertex.subject.clone())
                .or_default()
                .push(from);
        }
        (graph, self.needs)
    }
}

/// Parses `NAMESPACE/NAME`.
pub(super) fn parse_name(text: &str) -> Option<Name> {
    let (namespace, name) = text.split_once('/')?;
    Some(Name {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    })
}
