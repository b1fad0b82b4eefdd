//! Compiles a pod template: replaces its names and selectors by indexes into the [`Catalog`].

use super::catalog::Catalog;
use super::node_rules::NodeRules;
use super::pod_groups::{PodSelector, TermEffect};
use super::template::{Spread, Template, Term};
use super::tie_break::hash_of;
use crate::label;
use crate::pod::{
    InclusionPolicy, PodAffinityTerm, PodTemplate, SpreadConstraint, WhenUnsatisfiable,
};
use crate::resources::ResourceList;
use crate::selector::Operator;
use crate::taint::{Taint, TaintEffect};
use std::sync::Arc;

/// The CPU and memory that scores assume for a pod that requests none.
const ASSUMED_REQUESTS: [u64; 2] = [100, 200 << 20];
/// The topology keys and `maxSkew` values of kube-scheduler's default spread constraints.
const DEFAULT_SPREAD: [(&str, u32); 2] = [(label::HOSTNAME, 3), (label::ZONE, 5)];
/// The score that a bound pod's required affinity adds for the pods that it selects.
const REQUIRED_AFFINITY_WEIGHT: i64 = 1;

impl Catalog {
    pub(super) fn add_template(&mut self, pod: PodTemplate) -> usize {
        let pod = Arc::new(pod);
        self.groups.add_template(&pod);
        self.lowest_priority = self.lowest_priority.min(pod.priority);
        let requests = pod.requests.clone().with(ResourceList::PODS, 1).0;
        let requests = requests.iter().filter(|(_, amount)| **amount > 0);
        let requests = requests.map(|(name, amount)| (self.resource(name), *amount));
        let requests = requests.collect();
        let cpu_and_memory =
            [ResourceList::CPU, ResourceList::MEMORY].map(|it| pod.requests.get(it));
        let unreachable = [TaintEffect::NoSchedule, TaintEffect::NoExecute];
        let unreachable = unreachable.map(|effect| Taint::new(label::UNREACHABLE, effect));
        let names = pod.labels.values().chain([&pod.namespace]);
        let template = Template {
            hash: names.fold(0, |all, name| all.rotate_left(7) ^ hash_of(name)),
            rules: self.rules(NodeRules::of(&pod)),
            tolerates_unreachable: unreachable
                .iter()
                .all(|it| it.is_tolerated(&pod.tolerations)),
            requests,
            cpu_and_memory,
            scoring_requests: [0, 1].map(|at| match cpu_and_memory[at] {
                0 => ASSUMED_REQUESTS[at],
                amount => amount,
            }),
            strict_spread: self.spreads(&pod, WhenUnsatisfiable::DoNotSchedule),
            preferred_spread: self.spreads(&pod, WhenUnsatisfiable::ScheduleAnyway),
            affinity: self.affinity(&pod),
            anti_affinity: (pod.pod_anti_affinity.required.iter())
                .map(|term| self.register_term(&pod, term, TermEffect::Forbids))
                .collect(),
            preferences: self.preferences(&pod),
            source: pod,
        };
        self.templates.push(Arc::new(template));
        self.templates.len() - 1
    }

    /// Compiles the spread constraints of one kind. A pod with an owner and no constraints gets the default ones.
    fn spreads(&mut self, pod: &PodTemplate, kind: WhenUnsatisfiable) -> Vec<Spread> {
        let owner = pod.owner_selector.iter().filter(|_| pod.spread.is_empty());
        let defaults = owner.flat_map(|selector| {
            DEFAULT_SPREAD.map(|(key, max_skew)| SpreadConstraint {
                max_skew,
                topology_key: key.to_owned(),
                when_unsatisfiable: WhenUnsatisfiable::ScheduleAnyway,
                selector: Some(selector.clone()),
                ..SpreadConstraint::default()
            })
        });
        let all = pod.spread.iter().cloned().chain(defaults);
        let of_kind = all.filter(|it| it.when_unsatisfiable == kind);
        of_kind.map(|it| self.spread(pod, it)).collect()
    }

    fn spread(&mut self, pod: &PodTemplate, constraint: SpreadConstraint) -> Spread {
        let keys = &constraint.match_label_keys;
        let selector = constraint.selector;
        let selector = selector.map(|it| it.with_own_values(keys, &pod.labels, Operator::In));
        let selects_itself = selector.as_ref().is_some_and(|it| it.matches(&pod.labels));
        // kube-scheduler counts no pod for an empty selector.
        let counted_pods = PodSelector::in_namespace(pod, selector.filter(|it| !it.is_empty()));
        Spread {
            template: self.templates.len(),
            is_strict: constraint.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule,
            term: Term {
                counter: self.groups.counter(vec![counted_pods]),
                key: self.key(&constraint.topology_key),
            },
            max_skew: constraint.max_skew,
            min_domains: constraint.min_domains,
            selects_itself,
            honors_affinity: constraint.node_affinity_policy == InclusionPolicy::Honor,
            honors_taints: constraint.node_taints_policy == InclusionPolicy::Honor,
        }
    }

    /// Compiles the terms of required pod affinity.
    fn affinity(&mut self, pod: &PodTemplate) -> Vec<Term> {
        let terms = &pod.pod_affinity.required;
        let selectors = terms.iter().map(|term| PodSelector::of_term(pod, term));
        let selectors: Vec<_> = selectors.collect();
        let effect = TermEffect::Scores(REQUIRED_AFFINITY_WEIGHT);
        let compiled = terms.iter().map(|term| Term {
            key: self.register_term(pod, term, effect).key,
            counter: self.groups.counter(selectors.clone()),
        });
        compiled.collect()
    }

    /// Compiles the preferred terms of pod affinity and anti-affinity. Anti-affinity has negative weights.
    fn preferences(&mut self, pod: &PodTemplate) -> Vec<(Term, i64)> {
        let affinity = pod.pod_affinity.preferred.iter().map(|it| (it, 1));
        let anti_affinity = pod.pod_anti_affinity.preferred.iter().map(|it| (it, -1));
        let compiled = affinity.chain(anti_affinity).map(|(preferred, sign)| {
            let weight = sign * i64::from(preferred.weight);
            let effect = TermEffect::Scores(weight);
            (self.register_term(pod, &preferred.term, effect), weight)
        });
        compiled.collect()
    }

    /// Compiles a term of the newest template, and registers its effect on the pods that it selects.
    fn register_term(
        &mut self,
        pod: &PodTemplate,
        term: &PodAffinityTerm,
        effect: TermEffect,
    ) -> Term {
        let counter = self.groups.counter(vec![PodSelector::of_term(pod, term)]);
        let key = self.key(&term.topology_key);
        self.groups.add_term(counter, key, effect);
        Term { counter, key }
    }
}
