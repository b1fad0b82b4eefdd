//! Which pods the selectors of templates find, and which pods have affinity terms about them.
//!
//! Each group of pods has a counter, and so have the pods that hold a term. Selectors and templates
//! are indexed by their labels, so a new one is compared with few of the others.

use crate::pod::{Namespaces, PodAffinityTerm, PodTemplate};
use crate::selector::{LabelSelector, Operator};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Pods by namespace and labels.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PodSelector {
    /// None for all.
    namespaces: Option<Vec<String>>,
    /// None selects no pod.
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
    fn needed_labels(&self) -> impl Iterator<Item = Label> {
        self.labels.iter().flat_map(|selector| {
            let conditions = selector.match_expressions.iter();
            let single =
                conditions.filter(|it| it.operator == Operator::In && it.values.len() == 1);
            let single = single.map(|it| (&it.key, &it.values[0]));
            let all = selector.match_labels.iter().chain(single);
            all.map(|(key, value)| (key.clone(), value.clone()))
        })
    }
}

/// What a bound pod's term does to new pods that it selects, in the domain of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TermEffect {
    Forbids,
    Scores(i64),
}

/// A term about a group, with the counter of the pods that hold it.
#[derive(Debug, Clone, Copy)]
pub(super) struct HeldTerm {
    pub(super) key: usize,
    pub(super) effect: TermEffect,
    pub(super) holders: usize,
}

type Label = (String, String);
/// The pods that all of these selectors find.
type Group = Arc<[PodSelector]>;

#[derive(Debug, Clone, Default)]
struct Counter {
    /// The terms about its pods.
    terms: Vec<HeldTerm>,
    /// It has found templates that were added before the one that needed it.
    counts_older_templates: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct PodGroups {
    counters: Vec<Counter>,
    counter_of: BTreeMap<Group, usize>,
    /// Each template with the counters that count its pods.
    templates: Vec<(Arc<PodTemplate>, Vec<usize>)>,
    templates_with: BTreeMap<Label, Vec<usize>>,
    /// Groups by one label that their pods need; none if they need no particular one.
    groups_with: BTreeMap<Option<Label>, Vec<(Group, usize)>>,
}

impl PodGroups {
    /// Adds the next template to the groups that find it.
    pub(super) fn add_template(&mut self, pod: &Arc<PodTemplate>) {
        let id = self.templates.len();
        let labels = pod.labels.clone().into_iter().map(Some).chain([None]);
        let groups = labels.filter_map(|label| self.groups_with.get(&label));
        let groups = groups.flatten().filter(|(group, _)| finds(group, pod));
        let counters = groups.map(|(_, counter)| *counter).collect();
        self.templates.push((Arc::clone(pod), counters));
        for label in pod.labels.clone() {
            self.templates_with.entry(label).or_default().push(id);
        }
    }

    /// The counter of the pods that all these selectors find.
    pub(super) fn counter(&mut self, selectors: Vec<PodSelector>) -> usize {
        let group: Group = selectors.into();
        if let Some(counter) = self.counter_of.get(&group) {
            return *counter;
        }
        let counter = self.counters.len();
        let with = |label: &Label| self.templates_with.get(label).map_or(&[][..], |it| it);
        let needed = group.iter().flat_map(PodSelector::needed_labels);
        let rarest = needed.min_by_key(|label| with(label).len());
        let mut found = match &rarest {
            Some(label) => with(label).to_vec(),
            None => (0..self.templates.len()).collect(),
        };
        found.retain(|id| finds(&group, &self.templates[*id].0));
        for id in &found {
            self.templates[*id].1.push(counter);
        }
        self.counters.push(Counter {
            terms: Vec::new(),
            counts_older_templates: found.iter().any(|id| id + 1 < self.templates.len()),
        });
        self.counter_of.insert(Arc::clone(&group), counter);
        let indexed = self.groups_with.entry(rarest).or_default();
        indexed.push((group, counter));
        counter
    }

    /// Notes that the newest template holds a term about the pods of a counter.
    pub(super) fn hold(&mut self, about: usize, key: usize, effect: TermEffect) {
        let mut terms = self.counters[about].terms.iter();
        let known = terms.find(|term| (term.key, term.effect) == (key, effect));
        let holders = known.map(|term| term.holders).unwrap_or_else(|| {
            let holders = self.counters.len();
            self.counters.push(Counter::default());
            self.counters[about].terms.push(HeldTerm {
                key,
                effect,
                holders,
            });
            holders
        });
        let newest = self.templates.last_mut().expect("it was added");
        newest.1.push(holders);
    }

    pub(super) fn counters(&self) -> usize {
        self.counters.len()
    }

    /// The counters that count the pods of a template; one that counts them twice is there twice.
    pub(super) fn counters_of(&self, template: usize) -> &[usize] {
        &self.templates[template].1
    }

    pub(super) fn counts_older_templates(&self, counter: usize) -> bool {
        self.counters[counter].counts_older_templates
    }

    /// The terms of any template that select the pods of this one.
    pub(super) fn terms_about(&self, template: usize) -> impl Iterator<Item = &HeldTerm> {
        let counters = self.counters_of(template).iter();
        counters.flat_map(|counter| &self.counters[*counter].terms)
    }
}

fn finds(group: &Group, pod: &PodTemplate) -> bool {
    group.iter().all(|selector| selector.matches(pod))
}
