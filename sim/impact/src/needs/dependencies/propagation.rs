//! Propagates the outages (*hits*) of one loss up the graph, to the workloads and entry points that they take down.

use super::graph::{Graph, Vertex, VertexKind};
use crate::dependency::{Certainty, ChainStep, Dependents, Relation, chain_clause};
use crate::domain::LossKind;
use crate::evaluator::CauseKind;
use crate::result::{Hit, HostOutage, LossResult, LossVerdict};
use quorate_manifest::time::Span;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

/// Why a vertex is down.
#[derive(Clone, Copy)]
struct DownReason {
    /// The index in `origins` of the root cause: the hit at the end of the vertex's dependency chain.
    origin: usize,
    /// The index of the vertex's edge toward that hit, or `None` if the hit is its own.
    via: Option<usize>,
}

/// The vertices that are down.
struct DownVertices<'g> {
    graph: &'g Graph,
    origins: &'g [Hit],
    down: BTreeMap<usize, DownReason>,
}

/// Returns the verdict for a dependent with this `rto` that is down for as long as `origin` lasts.
fn verdict(origin: &Hit, rto: Span) -> LossVerdict {
    match (origin.back_after_seconds, origin.cause_kind) {
        (Some(seconds), _) if seconds > rto.as_secs() => LossVerdict::DoesNotSurvive,
        (_, CauseKind::Unknown) => LossVerdict::Unknown,
        (Some(_), _) => LossVerdict::Survives,
        (None, _) => LossVerdict::DoesNotSurvive,
    }
}

impl Graph {
    /// Adds the dependents and hosts that the hits of a loss take down. Removes the hidden hits, which matter only as
    /// the causes of such outages.
    ///
    /// A dependent gets a hit only if its verdict is worse than the cause's, so that one outage stays one finding.
    pub(crate) fn propagate(&self, result: &mut LossResult, rto: Span) {
        let is_origin = |hit: &&Hit| {
            self.vertices_of(hit)
                .any(|it| !self.dependents[it].is_empty())
        };
        let mut origins = Vec::from_iter(result.hits.iter().filter(is_origin).cloned());
        origins.sort_by_key(|it| Reverse((verdict(it, rto), it.seconds())));
        result.hits.retain(|it| !it.is_hidden);
        // An upgrade drains the workloads behind a Service at different times, so a Service with several stays up.
        let is_simultaneous = result.kind != LossKind::Upgrade;
        let [certain, possible] = [Certainty::Certain, Certainty::Inferred]
            .map(|it| DownVertices::of(self, &origins, it, is_simultaneous));
        let mut hits = Vec::new();
        for (id, reason) in certain.consequences() {
            let (vertex, origin) = (&self.vertices[id], &origins[reason.origin]);
            let impact = verdict(origin, vertex.rto);
            let is_covered = |step: &ChainStep| {
                let mut earlier = result.hits.iter().chain(&hits);
                earlier.any(|it: &Hit| it.subject == step.subject && it.verdict >= impact)
            };
            if impact != LossVerdict::Survives && (origin.is_hidden || origin.verdict < impact) {
                let chain = certain.chain(id);
                if vertex.kind == VertexKind::Workload || !chain.iter().any(is_covered) {
                    hits.push(dependent_hit(vertex, origin, &chain));
                }
            }
        }
        result.add_hits(hits);
        for (id, reason) in possible.consequences() {
            let vertex = &self.vertices[id];
            let verdict_of = |it: &DownReason| verdict(&origins[it.origin], vertex.rto);
            let is_certain = certain
                .down
                .get(&id)
                .is_some_and(|it| verdict_of(it) >= verdict_of(&reason));
            let vertices = if is_certain { &certain } else { &possible };
            if vertex.kind == VertexKind::EntryPoint {
                result.hosts.push(vertices.host_outage(id, is_certain));
            } else if vertices.down[&id].via.is_some() {
                let cause = &origins[vertices.down[&id].origin].subject;
                Dependents::entry(&mut result.dependents, cause).add(&vertex.subject, is_certain);
            }
        }
    }

    fn vertices_of(&self, hit: &Hit) -> impl Iterator<Item = usize> {
        self.by_subject
            .get(&hit.subject)
            .into_iter()
            .flatten()
            .copied()
    }
}

fn dependent_hit(vertex: &Vertex, origin: &Hit, chain: &[ChainStep]) -> Hit {
    let verdict = verdict(origin, vertex.rto);
    let limit = match origin.back_after_seconds {
        Some(_) if verdict == LossVerdict::DoesNotSurvive => {
            format!(", and must recover within {}", vertex.rto)
        }
        _ => String::new(),
    };
    let path = Vec::from_iter(chain.iter().map(|it| it.subject.as_str())).join(", which needs ");
    Hit {
        verdict,
        back_after_seconds: origin.back_after_seconds,
        origin: Some(origin.subject.clone()),
        without_failure: origin.without_failure,
        ..Hit::persistent(
            vertex.subject.clone(),
            vertex.line,
            origin.cause_kind,
            format!("{} needs {path}{limit}. {}", vertex.subject, origin.cause),
        )
    }
}

impl<'g> DownVertices<'g> {
    /// Finds the vertices that `origins` take down. The origins are sorted worst first, so each vertex gets the worst
    /// origin that it depends on, by the shortest chain.
    fn of(
        graph: &'g Graph,
        origins: &'g [Hit],
        min_certainty: Certainty,
        is_simultaneous: bool,
    ) -> Self {
        let mut down = BTreeMap::new();
        for (origin, hit) in origins.iter().enumerate() {
            let mut queue = VecDeque::from_iter(graph.vertices_of(hit).map(|it| (it, None)));
            while let Some((id, via)) = queue.pop_front() {
                if down.contains_key(&id) {
                    continue;
                }
                down.insert(id, DownReason { origin, via });
                for (from, at) in &graph.dependents[id] {
                    let Vertex { kind, edges, .. } = &graph.vertices[*from];
                    let has_alternative = *kind == VertexKind::Service
                        && edges.len() > 1
                        && !(is_simultaneous && edges.iter().all(|it| down.contains_key(&it.to)));
                    if edges[*at].certainty >= min_certainty && !has_alternative {
                        queue.push_back((*from, Some(*at)));
                    }
                }
            }
        }
        Self {
            graph,
            origins,
            down,
        }
    }

    /// Returns the evaluated vertices that are down because of another vertex. Entry points come last.
    fn consequences(&self) -> impl Iterator<Item = (usize, DownReason)> {
        let all = self.down.iter().map(|(id, reason)| (*id, *reason));
        all.filter(|(id, reason)| reason.via.is_some() && self.graph.vertices[*id].is_evaluated)
    }

    /// Returns the chain from a vertex down to its origin. A Service appears only together with its workload.
    fn chain(&self, mut id: usize) -> Vec<ChainStep> {
        let mut steps: Vec<ChainStep> = Vec::new();
        while let Some(at) = self.down[&id].via {
            let edge = &self.graph.vertices[id].edges[at];
            let subject = self.graph.vertices[edge.to].subject.clone();
            match steps
                .last_mut()
                .filter(|_| edge.relation == Relation::Selects)
            {
                Some(last) => last.service = Some(std::mem::replace(&mut last.subject, subject)),
                None => steps.push(ChainStep {
                    relation: edge.relation,
                    subject,
                    service: None,
                    evidence: edge.evidence.clone(),
                }),
            }
            id = edge.to;
        }
        steps
    }

    fn host_outage(&self, id: usize, is_certain: bool) -> HostOutage {
        let (vertex, origin) = (
            &self.graph.vertices[id],
            &self.origins[self.down[&id].origin],
        );
        let chain = self.chain(id);
        let (backends, others): (Vec<_>, Vec<_>) = vertex
            .edges
            .iter()
            .partition(|it| it.relation == Relation::Routes);
        let last = self
            .graph
            .vertices_of(origin)
            .next()
            .map(|it| &self.graph.vertices[it]);
        let volume_node = last.and_then(|it| it.volume_node.as_deref());
        HostOutage {
            host: vertex.subject.clone(),
            verdict: verdict(origin, vertex.rto),
            is_inferred: !is_certain,
            is_partial: origin.is_partial
                || backends.iter().any(|it| !self.down.contains_key(&it.to))
                    && !others.iter().any(|it| self.down.contains_key(&it.to)),
            back_after_seconds: origin.back_after_seconds,
            because: chain_clause(
                &chain,
                &origin.what,
                volume_node.filter(|_| origin.pods_left == 0),
            ),
            cause: origin.cause.clone(),
            chain,
        }
    }
}
