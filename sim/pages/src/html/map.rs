//! The map of failure domains: nested boxes, written as nested lists so that a screen reader can follow them.
//!
//! Many identical leaves are drawn as one box with a count, so that a hundred nodes are as readable as nine. The caller
//! supplies the names of the kinds.

use crate::page::MapDomain;
use maud::{Markup, html};
use quorate_manifest::text::plain;
use std::collections::{BTreeMap, BTreeSet};

/// Up to this many identical leaves are drawn individually. On a large map, the limit is one.
const MAX_UNGROUPED: usize = 3;

/// A map with more leaves than this is large.
const LARGE_MAP_LEAVES: usize = 30;

/// The number of colours for marks (the roles in a domain). The colours repeat if there are more marks, but each mark
/// has a label.
const MARK_COLOURS: usize = 6;

pub(super) fn map(domains: &[MapDomain]) -> Markup {
    let mut names = BTreeSet::new();
    collect_marks(domains, &mut names);
    let names: Vec<&str> = names.into_iter().collect();
    let max_ungrouped = if count_leaves(domains) > LARGE_MAP_LEAVES {
        1
    } else {
        MAX_UNGROUPED
    };
    html! { div.map { (level(domains, 0, &Legend { names, max_ungrouped })) } }
}

/// The sorted names of all marks, and how many identical leaves are drawn individually.
struct Legend<'a> {
    names: Vec<&'a str>,
    max_ungrouped: usize,
}

fn count_leaves(domains: &[MapDomain]) -> usize {
    let count = |domain: &MapDomain| count_leaves(&domain.children).max(1);
    domains.iter().map(count).sum()
}

fn collect_marks<'a>(domains: &'a [MapDomain], names: &mut BTreeSet<&'a str>) {
    for domain in domains {
        names.extend(domain.marks.iter().map(String::as_str));
        collect_marks(&domain.children, names);
    }
}

fn level(domains: &[MapDomain], depth: usize, legend: &Legend<'_>) -> Markup {
    html! {
        ul.places.(format!("depth{}", depth.min(3))) {
            @for group in group_identical(domains, legend.max_ungrouped) {
                @match group.as_slice() {
                    [one] => (render_box(one, depth, legend)),
                    many => (collapsed(many, legend)),
                }
            }
        }
    }
}

/// Groups leaves that differ only in their names, if there are more than `max_ungrouped` of them.
fn group_identical(domains: &[MapDomain], max_ungrouped: usize) -> Vec<Vec<&MapDomain>> {
    let mut counts = BTreeMap::new();
    for leaf_look in domains.iter().filter_map(appearance) {
        *counts.entry(leaf_look).or_insert(0) += 1;
    }
    let mut group_of = BTreeMap::new();
    let mut groups: Vec<Vec<&MapDomain>> = Vec::new();
    for domain in domains {
        let shared_look = appearance(domain).filter(|leaf_look| counts[leaf_look] > max_ungrouped);
        let next = groups.len();
        let group =
            shared_look.map_or(next, |leaf_look| *group_of.entry(leaf_look).or_insert(next));
        if group == next {
            groups.push(Vec::new());
        }
        groups[group].push(domain);
    }
    groups
}

/// Everything that is drawn for a leaf except its name. `None` if `domain` is not a leaf.
fn appearance(domain: &MapDomain) -> Option<(&str, &[String])> {
    let is_leaf = domain.children.is_empty();
    is_leaf.then_some((domain.kind.as_str(), domain.marks.as_slice()))
}

fn render_box(domain: &MapDomain, depth: usize, legend: &Legend<'_>) -> Markup {
    let class = if domain.children.is_empty() {
        "leaf"
    } else {
        "around"
    };
    html! {
        li.place.(class) {
            div.label {
                span.kind { (plain(&domain.kind)) } " "
                span.name { (plain(&domain.name)) }
            }
            (marks(&domain.marks, legend))
            @if !domain.children.is_empty() { (level(&domain.children, depth + 1, legend)) }
        }
    }
}

fn collapsed(domains: &[&MapDomain], legend: &Legend<'_>) -> Markup {
    let first = domains[0];
    html! {
        li.place.leaf.many {
            div.label {
                span.count { (domains.len()) " ×" } " " span.kind { (plain(&first.kind)) }
            }
            (marks(&first.marks, legend))
            details {
                summary { "names" }
                ul.names { @for place in domains { li { (plain(&place.name)) } } }
            }
        }
    }
}

fn marks(marks: &[String], legend: &Legend<'_>) -> Markup {
    html! {
        @if !marks.is_empty() {
            ul.marks {
                @for mark in marks {
                    @let at = legend.names.iter().position(|name| name == mark).unwrap_or_default();
                    li.(format!("mark{}", at % MARK_COLOURS)) { (plain(mark)) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: usize, mark: &str) -> MapDomain {
        MapDomain {
            name: format!("n{name}"),
            kind: "node".to_owned(),
            marks: vec![mark.to_owned()],
            children: Vec::new(),
        }
    }

    fn sizes(places: &[MapDomain]) -> Vec<usize> {
        group_identical(places, MAX_UNGROUPED)
            .iter()
            .map(Vec::len)
            .collect()
    }

    #[test]
    fn map_draws_many_equal_nodes_as_one_box() {
        let workers = |count| (0..count).map(|at| node(at, "worker"));
        let three: Vec<MapDomain> = workers(3).collect();
        assert_eq!(sizes(&three), [1, 1, 1]);
        let mixed: Vec<MapDomain> = workers(2)
            .chain([node(9, "etcd")])
            .chain(workers(40))
            .collect();
        assert_eq!(sizes(&mixed), [42, 1]);
        let text = map(&mixed).into_string();
        assert!(text.contains("42 ×") && text.contains("n39"), "{text}");
    }

    #[test]
    fn large_map_joins_pairs() {
        let zone = |at| MapDomain {
            children: vec![node(at, "worker"), node(at + 1, "worker")],
            marks: Vec::new(),
            ..node(at, "")
        };
        let joined = |zones: usize| {
            let places: Vec<MapDomain> = (0..zones).map(zone).collect();
            map(&places).into_string().matches("2 ×").count()
        };
        assert_eq!((joined(15), joined(16)), (0, 16));
    }

    #[test]
    fn map_joins_innermost_places_only() {
        let zone = |at| MapDomain {
            children: vec![node(1, "worker")],
            marks: Vec::new(),
            ..node(at, "")
        };
        let zones: Vec<MapDomain> = (0..9).map(zone).collect();
        assert_eq!(sizes(&zones), [1; 9]);
    }
}
