//! The map of failure domains: boxes in boxes, as lists in lists, which a screen reader can follow.
//!
//! Many equal places are drawn as one box with their number, so that a hundred nodes are as readable
//! as nine. Names of kinds are the caller's.

use crate::page::MapPlace;
use maud::{Markup, html};
use quorate_manifest::text::plain;
use std::collections::{BTreeMap, BTreeSet};

/// Up to so many equal innermost places are drawn one by one; on a large map, one.
const SINGLY: usize = 3;

/// A map with more innermost places is large.
const LARGE: usize = 30;

/// Colours of marks; after the last the first comes again. Each mark has its word.
const MARKS: usize = 6;

/// The boxes.
pub(super) fn map(places: &[MapPlace]) -> Markup {
    let mut names = BTreeSet::new();
    collect(places, &mut names);
    let names: Vec<&str> = names.into_iter().collect();
    let singly = if innermost(places) > LARGE { 1 } else { SINGLY };
    html! { div.map { (level(places, 0, &Legend { names, singly })) } }
}

/// Names of all marks in order, and how many equal places are drawn one by one.
struct Legend<'a> {
    names: Vec<&'a str>,
    singly: usize,
}

fn innermost(places: &[MapPlace]) -> usize {
    let count = |place: &MapPlace| innermost(&place.within).max(1);
    places.iter().map(count).sum()
}

fn collect<'a>(places: &'a [MapPlace], names: &mut BTreeSet<&'a str>) {
    for place in places {
        names.extend(place.marks.iter().map(String::as_str));
        collect(&place.within, names);
    }
}

fn level(places: &[MapPlace], depth: usize, legend: &Legend<'_>) -> Markup {
    html! {
        ul.places.(format!("depth{}", depth.min(3))) {
            @for alike in alike(places, legend.singly) {
                @match alike.as_slice() {
                    [one] => (boxed(one, depth, legend)),
                    many => (collapsed(many, legend)),
                }
            }
        }
    }
}

/// Groups of innermost places that differ only in their names, where there are many.
fn alike(places: &[MapPlace], singly: usize) -> Vec<Vec<&MapPlace>> {
    let mut counts = BTreeMap::new();
    for looks in places.iter().filter_map(looks) {
        *counts.entry(looks).or_insert(0) += 1;
    }
    let mut known = BTreeMap::new();
    let mut groups: Vec<Vec<&MapPlace>> = Vec::new();
    for place in places {
        let many = looks(place).filter(|looks| counts[looks] > singly);
        let next = groups.len();
        let group = many.map_or(next, |looks| *known.entry(looks).or_insert(next));
        if group == next {
            groups.push(Vec::new());
        }
        groups[group].push(place);
    }
    groups
}

/// All that is drawn of an innermost place but its name.
fn looks(place: &MapPlace) -> Option<(&str, &[String])> {
    let is_innermost = place.within.is_empty();
    is_innermost.then_some((place.kind.as_str(), place.marks.as_slice()))
}

fn boxed(place: &MapPlace, depth: usize, legend: &Legend<'_>) -> Markup {
    let inner = if place.within.is_empty() {
        "leaf"
    } else {
        "around"
    };
    html! {
        li.place.(inner) {
            div.label {
                span.kind { (plain(&place.kind)) } " "
                span.name { (plain(&place.name)) }
            }
            (marks(&place.marks, legend))
            @if !place.within.is_empty() { (level(&place.within, depth + 1, legend)) }
        }
    }
}

fn collapsed(places: &[&MapPlace], legend: &Legend<'_>) -> Markup {
    let first = places[0];
    html! {
        li.place.leaf.many {
            div.label {
                span.count { (places.len()) " ×" } " " span.kind { (plain(&first.kind)) }
            }
            (marks(&first.marks, legend))
            details {
                summary { "names" }
                ul.names { @for place in places { li { (plain(&place.name)) } } }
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
                    li.(format!("mark{}", at % MARKS)) { (plain(mark)) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: usize, mark: &str) -> MapPlace {
        MapPlace {
            name: format!("n{name}"),
            kind: "node".to_owned(),
            marks: vec![mark.to_owned()],
            within: Vec::new(),
        }
    }

    fn sizes(places: &[MapPlace]) -> Vec<usize> {
        alike(places, SINGLY).iter().map(Vec::len).collect()
    }

    #[test]
    fn map_draws_many_equal_nodes_as_one_box() {
        let workers = |count| (0..count).map(|at| node(at, "worker"));
        let three: Vec<MapPlace> = workers(3).collect();
        assert_eq!(sizes(&three), [1, 1, 1]);
        let mixed: Vec<MapPlace> = workers(2)
            .chain([node(9, "etcd")])
            .chain(workers(40))
            .collect();
        assert_eq!(sizes(&mixed), [42, 1]);
        let text = map(&mixed).into_string();
        assert!(text.contains("42 ×") && text.contains("n39"), "{text}");
    }

    #[test]
    fn large_map_joins_pairs() {
        let zone = |at| MapPlace {
            within: vec![node(at, "worker"), node(at + 1, "worker")],
            marks: Vec::new(),
            ..node(at, "")
        };
        let joined = |zones: usize| {
            let places: Vec<MapPlace> = (0..zones).map(zone).collect();
            map(&places).into_string().matches("2 ×").count()
        };
        assert_eq!((joined(15), joined(16)), (0, 16));
    }

    #[test]
    fn map_joins_innermost_places_only() {
        let zone = |at| MapPlace {
            within: vec![node(1, "worker")],
            marks: Vec::new(),
            ..node(at, "")
        };
        let zones: Vec<MapPlace> = (0..9).map(zone).collect();
        assert_eq!(sizes(&zones), [1; 9]);
    }
}
