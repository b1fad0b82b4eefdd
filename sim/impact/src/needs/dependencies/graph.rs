//! The vertices and edges of the dependency graph.

use crate::dependency::{Certainty, Dependency, Relation};
use quorate_manifest::time::Span;
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Graph {
    /// The vertices of the workload groups come first, so a group's index is also that of its vertex.
    pub(super) vertices: Vec<Vertex>,
    /// For each vertex, the vertices that depend on it, each with the index of its edge.
    pub(super) dependents: Vec<Vec<(usize, usize)>>,
    /// The vertices by their `subject`. The roles of one replicated system, such as a database, share a subject.
    pub(super) by_subject: BTreeMap<String, Vec<usize>>,
    /// For each workload, the index of its group's vertex.
    pub(super) of_workload: Vec<usize>,
    /// For the host of each in-cluster registry, its Service followed by its gateways.
    pub(super) registries: BTreeMap<String, Vec<usize>>,
    /// Warnings about entry points.
    pub(crate) cautions: Vec<String>,
    /// The assumptions that are made because an edge is missing from the graph.
    pub(crate) notes: Vec<String>,
}

pub(super) struct Vertex {
    /// What the vertex stands for: `Deployment shop/web`, or `shop.example.com`.
    pub(super) subject: String,
    pub(super) line: usize,
    pub(super) kind: VertexKind,
    /// Whether an outage of this vertex fails the check.
    pub(super) is_evaluated: bool,
    pub(super) rto: Span,
    pub(super) edges: Vec<Edge>,
    /// The ready pods, if something depends on this vertex and no other vertex represents them.
    pub(super) pods: Vec<usize>,
    /// How many of `pods` must be ready.
    pub(super) needed: usize,
    /// The node of the only pod, if that pod has a volume that nodes cannot share.
    pub(super) volume_node: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum VertexKind {
    Workload,
    /// A Service needs any one of its edges. The other kinds need all of their edges.
    Service,
    EntryPoint,
}

#[derive(Clone)]
pub(super) struct Edge {
    pub(super) to: usize,
    pub(super) relation: Relation,
    pub(super) certainty: Certainty,
    pub(super) evidence: String,
}

impl Vertex {
    pub(super) fn new(subject: String, line: usize, kind: VertexKind, rto: Span) -> Self {
        Self {
            subject,
            line,
            kind,
            is_evaluated: false,
            rto,
            edges: Vec::new(),
            pods: Vec::new(),
            needed: 1,
            volume_node: None,
        }
    }
}

impl Edge {
    pub(super) fn certain(to: usize, relation: Relation, evidence: String) -> Self {
        Self {
            to,
            relation,
            certainty: Certainty::Certain,
            evidence,
        }
    }
}

impl Graph {
    /// Returns the entry points that get a verdict.
    pub(crate) fn entry_points(&self) -> Vec<String> {
        let all = self.vertices.iter();
        let evaluated = all.filter(|it| it.kind == VertexKind::EntryPoint && it.is_evaluated);
        evaluated.map(|it| it.subject.clone()).collect()
    }

    /// Returns the edges, except `Selects` and `Dns`, which nearly every Service and workload has.
    pub(crate) fn dependencies(&self) -> Vec<Dependency> {
        let all = self.vertices.iter().flat_map(|vertex| {
            let edges = vertex.edges.iter();
            let shown =
                edges.filter(|it| !matches!(it.relation, Relation::Selects | Relation::Dns));
            shown.map(|edge| Dependency {
                from: vertex.subject.clone(),
                relation: edge.relation,
                to: self.vertices[edge.to].subject.clone(),
                certainty: edge.certainty,
                evidence: edge.evidence.clone(),
            })
        });
        all.collect()
    }
}
