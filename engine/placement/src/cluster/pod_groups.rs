//! Which pods the selectors of templates match, and which pods have affinity terms that select them.
//!
//! A *counter* is the index of a set of pods: a [`Group`], or the pods that have an affinity term. Selectors and
//! templates are indexed by their labels, so a new selector or template is compared with only a few others.

use crate::pod::{Namespaces, PodAffinityTerm, PodTemplate};
use crate::selector::{LabelSelector, Operator};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Selects pods by namespace and labels.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PodSelector {
    /// `None` selects all namespaces.
    namespaces: Option<Vec<String>>,
    /// `None` selects no pod.
    labels: Option<LabelSelector>,
}

impl PodSelector {
    pub(super) fn in_namespace(pod: &PodTemplate, labels: Option<LabelSelector>) -> Self {
        let namespaces = Some(vec![pod.namespace.clone()]);
        Self { namespaces, labels }
    }

    pub(super) fn of_term(pod: &PodTemplate, term: &PodAffinityTerm) -> Self {
        let labels = term.selector.clone().map(|selector| {
            selector
                .with_own_values(&term.match_label_keys, &pod.labels, Operator::In)
                .with_own_values(&term.mismatch_label_keys, &pod.labels, Operator::NotIn)
        });
        let namespaces = match &term.namespaces {
            Namespaces::Own => return Self::in_namespace(pod, labels),
            Namespaces::Named(names) => Some(names.iter().cloned().collect()),
            Namespaces::All => None,
        };
        Self { namespaces, labels }
    }

    pub(super) fn matches(&self, pod: &PodTemplate) -> bool {
        let (namespaces, labels) = (self.namespaces.as_ref(), self.labels.as_ref());
        namespaces.is_none_or(|names| names.contains(&pod.namespace))
            && labels.is_some_and(|selector| selector.matches(&pod.labels))
    }

    /// Labels that every selected pod has.
    fn required_labels(&self) -> impl Iterator<Item = Label> {
        self.labels.iter().flat_map(|selector| {
            let conditions = selector.match_expressions.iter();
            let single_valued =
                conditions.filter(|it| it.operator == Operator::In && it.values.len() == 1);
            let single_valued = single_valued.map(|it| (&it.key, &it.values[0]));
            let all = selector.match_labels.iter().chain(single_valued);
            all.map(|(key, value)| (key.clone(), value.clone()))
        })
    }
}

/// The effect of a bound pod's term on the new pods that it selects, within the domain of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TermEffect {
    /// Required anti-affinity: the selected pods cannot be scheduled in the domain.
    Forbids,
    /// This weight is added to the score of the domain's nodes.
    Scores(i64),
}

/// An affinity term, as seen from the pods that it selects. `key` is the index of its topology key, and `owners` is the
/// counter of the pods that have the term.
#[derive(Debug, Clone, Copy)]
pub(super) struct OwnedTerm {
    pub(super) key: usize,
    pub(super) effect: TermEffect,
    pub(super) owners: usize,
}

type Label = (String, String);
/// The pods that match all of these selectors.
type Group = Arc<[PodSelector]>;

#[derive(Debug, Clone, Default)]
struct Counter {
    /// The terms that select this counter's pods.
    terms: Vec<OwnedTerm>,
    /// Whether the counter matches templates that were added before the template that created it.
    counts_older_templates: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct PodGroups {
    counters: Vec<Counter>,
    counter_of: BTreeMap<Group, usize>,
    /// Each template with the counters that count its pods.
    templates: Vec<(Arc<PodTemplate>, Vec<usize>)>,
    templates_by_label: BTreeMap<Label, Vec<usize>>,
    /// Groups, indexed by one label that they require, or by `None` if they require no particular label.
    groups_by_label: BTreeMap<Option<Label>, Vec<(Group, usize)>>,
}

impl PodGroups {
    /// Adds the next template to the groups that match it.
    pub(super) fn add_template(&mut self, pod: &Arc<PodTemplate>) {
        let id = self.templates.len();
        let labels = pod.labels.clone().into_iter().map(Some).chain([None]);
        let groups = labels.filter_map(|label| self.groups_by_label.get(&label));
        let groups = groups
            .flatten()
            .filter(|(group, _)| group_matches(group, pod));
        let counters = groups.map(|(_, counter)| *counter).collect();
        self.templates.push((Arc::clone(pod), counters));
        for label in pod.labels.clone() {
            self.templates_by_label.entry(label).or_default().push(id);
        }
    }

    /// Returns the counter of the pods that match all these selectors, and creates it if it is new.
    pub(super) fn counter(&mut self, selectors: Vec<PodSelector>) -> usize {
        let group: Group = selectors.into();
        if let Some(counter) = self.counter_of.get(&group) {
            return *counter;
        }
        let counter = self.counters.len();
        let templates_with =
            |label: &Label| self.templates_by_label.get(label).map_or(&[][..], |it| it);
        let required = group.iter().flat_map(PodSelector::required_labels);
        let rarest_label = required.min_by_key(|label| templates_with(label).len());
        let mut members = match &rarest_label {
            Some(label) => templates_with(label).to_vec(),
            None => (0..self.templates.len()).collect(),
        };
        members.retain(|id| group_matches(&group, &self.templates[*id].0));
        for id in &members {
            self.templates[*id].1.push(counter);
        }
        self.counters.push(Counter {
            terms: Vec::new(),
            counts_older_templates: members.iter().any(|id| id + 1 < self.templates.len()),
        });
        self.counter_of.insert(Arc::clone(&group), counter);
        let indexed = self.groups_by_label.entry(rarest_label).or_default();
        indexed.push((group, counter));
        counter
    }

    /// Records that the newest template has a term that selects the pods of the counter `target`.
    pub(super) fn add_term(&mut self, target: usize, key: usize, effect: TermEffect) {
        let mut terms = self.counters[target].terms.iter();
        let existing = terms.find(|term| (term.key, term.effect) == (key, effect));
        let owners = existing.map(|term| term.owners).unwrap_or_else(|| {
            let owners = self.counters.len();
            self.counters.push(Counter::default());
            self.counters[target].terms.push(OwnedTerm {
                key,
                effect,
                owners,
            });
            owners
        });
        let newest = self.templates.last_mut().expect("it was added");
        newest.1.push(owners);
    }

    pub(super) fn counter_count(&self) -> usize {
        self.counters.len()
    }

    /// The counters that count a template's pods. A counter that counts them twice is listed twice.
    pub(super) fn counters_of(&self, template: usize) -> &[usize] {
        &self.templates[template].1
    }

    pub(super) fn counts_older_templates(&self, counter: usize) -> bool {
        self.counters[counter].counts_older_templates
    }

    /// The terms of all templates that select this template's pods.
    pub(super) fn terms_selecting(&self, template: usize) -> impl Iterator<Item = &OwnedTerm> {
        let counters = self.counters_of(template).iter();
        counters.flat_map(|counter| &self.counters[*counter].terms)
    }
}

fn group_matches(group: &Group, pod: &PodTemplate) -> bool {
    group.iter().all(|selector| selector.matches(pod))
}
