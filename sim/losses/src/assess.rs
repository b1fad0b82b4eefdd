//! Tries each loss, and judges what it leaves.

use crate::control_plane::ControlPlane;
use crate::domain::{DomainKind, domains};
use crate::drains::blocked_drains;
use crate::eviction::{Eviction, NEW_LEADER};
use crate::fate::Fates;
use crate::model::Model;
use crate::needs::{Need, Needs};
use crate::notes::{assumptions, cautions};
use crate::obstacle::{Evictions, Fate};
use crate::result::{Assessment, Hit, LossResult, LossVerdict, WaitingPods};
use crate::webhooks::{Hook, hooks};
use quorate_kubernetes::Objects;
use quorate_manifest::time::Span;
use quorate_placement::Cluster;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// What is asked of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LossOptions {
    /// What it has to survive; if empty, a node, and a zone if it has several.
    pub survive: Vec<DomainKind>,
    /// How soon everything has to be back.
    pub rto: Span,
    /// The seeds of the scheduler's choices; at least one.
    pub seeds: RangeInclusive<u64>,
    /// Namespaces, and workloads as `NAMESPACE/NAME`, that may be down.
    pub ignored: Vec<String>,
    /// The names of the losses to try; if empty, all.
    pub only: Vec<String>,
}

struct Judge<'m, 'a> {
    model: &'m Model<'a>,
    rto: Span,
    needs: Needs,
    hooks: Vec<Hook<'a>>,
    eviction: Eviction,
    control_plane: ControlPlane,
    /// Needs with a volume on the cluster's own nodes: its driver, and its fewest copies.
    on_nodes: Vec<(usize, &'a (String, usize))>,
}

/// Tries the loss of each node, zone, region and pool.
#[must_use]
pub fn assess(objects: &Objects, options: &LossOptions) -> Assessment {
    let (model, mut cluster) = Model::of(objects);
    let judge = Judge::new(&model, options);
    let mut losses = Vec::new();
    for kind in DomainKind::ALL {
        let domains = domains(&model, kind);
        let is_usual = kind == DomainKind::Node || kind == DomainKind::Zone && domains.len() > 1;
        let required = options.survive.contains(&kind) || options.survive.is_empty() && is_usual;
        // The loss of the only region or pool says nothing.
        for (domain, nodes) in domains.iter().filter(|_| required || domains.len() > 1) {
            let name = format!("{}-{domain}", kind.word());
            if options.only.is_empty() || options.only.contains(&name) {
                let seeds = options.seeds.clone();
                let runs = seeds.map(|seed| judge.run(&mut cluster, nodes, seed));
                let title = format!("{} {domain} lost", kind.word());
                let worst = runs.min_by_key(|run| Reverse(run.harm()));
                losses.extend(worst.map(|run| LossResult {
                    name,
                    title,
                    kind,
                    required,
                    ..run
                }));
            }
        }
    }
    losses.sort_by_key(|it| {
        Reverse((
            it.required && it.cause().is_some(),
            it.verdict,
            it.kind,
            it.harm(),
        ))
    });
    let verdicts = losses.iter().filter(|it| it.required).map(|it| it.verdict);
    // A kind of domain that no label names cannot be tried.
    let untried = options
        .survive
        .iter()
        .find(|kind| domains(&model, **kind).is_empty());
    let unknown = (untried.is_some() || losses.is_empty()).then_some(LossVerdict::NotJudged);
    let mut cautions = cautions(&model, &judge.needs.down_already);
    cautions.extend(untried.map(|it| format!("No ready node has a label for its {}.", it.word())));
    Assessment {
        verdict: verdicts.chain(unknown).max().unwrap_or(LossVerdict::Holds),
        nodes: model.nodes.len(),
        pods: model.pods.len(),
        rto_seconds: options.rto.as_secs(),
        losses,
        blocked_drains: blocked_drains(&model),
        cautions,
        assumptions: assumptions(&judge.eviction, judge.control_plane.servers.is_empty()),
    }
}

impl<'m, 'a> Judge<'m, 'a> {
    fn new(model: &'m Model<'a>, options: &LossOptions) -> Self {
        let needs = Needs::of(model, &options.ignored);
        let on_nodes = needs.all.iter().enumerate().filter_map(|(id, need)| {
            let claims = need.pods.iter().flat_map(|pod| {
                let claims = model.spec(*pod).claims.iter();
                claims.map(|claim| model.pods[*pod].name.sibling(claim))
            });
            let copies =
                claims.filter_map(|it| model.objects.volume_of(&it)?.copies_on_nodes.as_ref());
            Some((id, copies.min_by_key(|it| it.1)?))
        });
        Self {
            model,
            rto: options.rto,
            on_nodes: on_nodes.collect(),
            needs,
            hooks: hooks(model),
            eviction: Eviction::of(model),
            control_plane: ControlPlane::of(model),
        }
    }

    fn run(&self, cluster: &mut Cluster, nodes: &[usize], seed: u64) -> LossResult {
        let model = self.model;
        let mut lost = vec![false; model.nodes.len()];
        for node in nodes {
            lost[*node] = true;
        }
        let control = self.control_plane.hit(model, &lost);
        let is_frozen = control
            .as_ref()
            .is_some_and(|it| it.verdict == LossVerdict::DoesNotHold);
        let leaderless = self.control_plane.servers.iter().any(|id| lost[*id]);
        let noticed = self.eviction.noticed + NEW_LEADER.times(leaderless.into());
        let evictions = self.evictions(nodes, noticed, is_frozen);
        let mut fates = cluster.trial(|it| Fates::of(model, it, (nodes, &evictions), seed));
        let earliest = |pod: usize| {
            let stays = self.eviction.stays(&model.spec(pod).template.tolerations);
            stays
                .filter(|_| lost[model.pods[pod].node])
                .unwrap_or(Span::ZERO)
        };
        fates.wait_for(model, &self.hooks, &earliest);
        let touched: BTreeSet<&usize> = fates
            .of
            .keys()
            .flat_map(|it| &self.needs.of_pod[*it])
            .collect();
        let touched = touched.into_iter().map(|id| &self.needs.all[*id]);
        let mut hits: Vec<Hit> = touched
            .filter_map(|it| self.hit(it, &fates, noticed))
            .collect();
        for (need, (driver, _)) in self.on_nodes.iter().filter(|it| it.1.1 <= nodes.len()) {
            let why = format!("the dump does not show on which nodes {driver} keeps its data");
            hits.push(self.judged(
                &self.needs.all[*need],
                "may lose its volume",
                &Fate::Unknown(why),
            ));
        }
        hits.sort_by_key(|hit| Reverse((hit.verdict, hit.seconds())));
        if let Some(control) = control {
            hits.insert(
                hits.partition_point(|it| it.verdict > control.verdict),
                control,
            );
        }
        let answered = self
            .hooks
            .iter()
            .filter(|it| it.pods.as_ref().is_some_and(|it| !it.is_empty()));
        let lost_hooks = answered.filter(|it| fates.of_hook(it).is_some());
        let stranded: BTreeSet<String> = fates.stranded.iter().map(ToString::to_string).collect();
        LossResult {
            name: String::new(),
            title: String::new(),
            kind: DomainKind::Node,
            required: false,
            verdict: hits.first().map_or(LossVerdict::Holds, |hit| hit.verdict),
            seed,
            hits,
            waiting: self.waiting(&fates),
            stranded_claims: stranded.into_iter().collect(),
            lost_webhooks: lost_hooks.map(|it| it.title.clone()).collect(),
        }
    }

    fn evictions(&self, nodes: &[usize], noticed: Span, is_frozen: bool) -> Evictions {
        let mut evictions = Evictions::new();
        for (node, taint) in nodes.iter().zip(self.eviction.taints(nodes)) {
            let pods = self.model.pods_on[*node].iter();
            for id in pods.filter(|id| !self.model.pods[**id].object.is_terminating) {
                let stays = self
                    .eviction
                    .stays(&self.model.spec(*id).template.tolerations);
                let eviction = match stays {
                    _ if is_frozen => {
                        Err("no pod is replaced while the control plane is down".to_owned())
                    }
                    None => Err("it tolerates an unreachable node indefinitely".to_owned()),
                    Some(stays) => taint.clone().map(|taint| noticed + taint + stays),
                };
                evictions.insert(*id, eviction);
            }
        }
        evictions
    }

    fn hit(&self, need: &Need, fates: &Fates, noticed: Span) -> Option<Hit> {
        let mut gone: Vec<&Fate> = need.pods.iter().filter_map(|it| fates.of.get(it)).collect();
        let left = need.pods.len() - gone.len();
        if left >= need.needed {
            let what = "sends some requests to lost pods";
            return (noticed > self.rto).then(|| self.judged(need, what, &Fate::Back(noticed)));
        }
        gone.sort();
        let what = match (need.pods.len(), need.needed) {
            (1, _) => "loses its only pod".to_owned(),
            (all, 1) => format!("loses all {all} pods"),
            (_, needed) => format!("keeps {left} of the {needed} pods that it needs"),
        };
        Some(self.judged(need, &what, gone[need.needed - left - 1]))
    }

    fn judged(&self, need: &Need, what: &str, fate: &Fate) -> Hit {
        let (verdict, back, why) = match fate {
            Fate::Back(after) if *after <= self.rto => (
                LossVerdict::Holds,
                Some(*after),
                format!(" and recovers after {after}"),
            ),
            Fate::Back(after) => {
                let why = format!(" and recovers after {after}, later than {}", self.rto);
                (LossVerdict::DoesNotHold, Some(*after), why)
            }
            Fate::Unknown(why) => (LossVerdict::NotJudged, None, format!("; {why}")),
            Fate::Never(why) => (LossVerdict::DoesNotHold, None, format!(": {why}")),
        };
        Hit {
            subject: need.subject.clone(),
            line: need.line,
            verdict,
            back_after_seconds: back.map(Span::as_secs),
            cause: format!("{} {what}{why}", need.subject),
        }
    }

    fn waiting(&self, fates: &Fates) -> Vec<WaitingPods> {
        let mut by_workload = BTreeMap::new();
        for (pod, why) in &fates.waiting {
            let title = &self.model.workloads[self.model.pods[*pod].workload].title;
            by_workload.entry(title).or_insert((0, why)).0 += 1;
        }
        let waiting = by_workload
            .into_iter()
            .map(|(title, (pods, why))| WaitingPods {
                workload: title.clone(),
                pods,
                why: why.clone(),
            });
        waiting.collect()
    }
}
