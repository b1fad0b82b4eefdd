//! The vertices and edges of the dependency graph.

use crate::dependency::{Certainty, Dependency, Relation};
use quorate_manifest::time::Span;
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Graph {
    /// The groups come first, in their own order.
    pub(super) vertices: Vec<Vertex>,
    /// By vertex, the vertices that depend on it, each with the index of its edge.
    pub(super) dependents: Vec<Vec<(usize, usize)>>,
    /// The roles of one cluster have the same subject.
    pub(super) by_subject: BTreeMap<String, Vec<usize>>,
    pub(super) of_workload: Vec<usize>,
    /// By the host of a registry in the cluster, its Service and then its gateways.
    pub(super) registries: BTreeMap<String, Vec<usize>>,
    /// What the reader has to know about entry points.
    pub(crate) cautions: Vec<String>,
    /// What is assumed because the graph lacks an edge.
    pub(crate) notes: Vec<String>,
}

pub(super) struct Vertex {
    /// `Deployment shop/web`, or `shop.example.com`.
    pub(super) subject: String,
    pub(super) line: usize,
    pub(super) kind: VertexKind,
    /// Its outage fails the check.
    pub(super) is_judged: bool,
    pub(super) rto: Span,
    pub(super) edges: Vec<Edge>,
    /// Its ready pods, if something depends on it and no other vertex stands for them.
    pub(super) pods: Vec<usize>,
    pub(super) needed: usize,
    /// The node of its only pod, if that has a volume which nodes cannot share.
    pub(super) volume_node: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum VertexKind {
    Workload,
    /// It needs any one of its edges. The others need all of theirs.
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
            is_judged: false,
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
    /// The entry points that are judged.
    pub(crate) fn entry_points(&self) -> Vec<String> {
        let all = self.vertices.iter();
        let judged = all.filter(|it| it.kind == VertexKind::EntryPoint && it.is_judged);
        judged.map(|it| it.subject.clone()).collect()
    }

    /// The edges, except those that nearly every Service and workload has.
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
