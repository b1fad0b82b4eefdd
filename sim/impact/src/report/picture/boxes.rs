//! Groups the nodes of a cluster into the boxes of its picture.

use crate::result::NodeLayout;
use quorate_pages::PictureSlot;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// With more nodes than this, each box represents all nodes of a pool in a zone.
const MAX_NODE_BOXES: usize = 18;

/// The maximum number of zones, and of pools, that are named.
const MAX_NAMED: usize = 6;

/// The nodes of each box, as indices into the layout.
pub(super) type Boxes = BTreeMap<PictureSlot, Vec<usize>>;

pub(super) fn boxes(nodes: &[NodeLayout]) -> Boxes {
    let zones = most_common(nodes.iter().filter_map(|it| it.zone.as_deref()));
    let pools = most_common(nodes.iter().filter_map(|it| it.pool.as_deref()));
    let mut boxes = Boxes::new();
    for (id, node) in nodes.iter().enumerate() {
        let label = |name: &Option<String>, common: &[&str], noun: &str| match name {
            Some(name) if common.contains(&name.as_str()) => format!("{noun} {name}"),
            Some(_) => format!("other {noun}s"),
            None => format!("no {noun} label"),
        };
        let pool = label(&node.pool, &pools, "pool");
        let (row, name) = if nodes.len() <= MAX_NODE_BOXES {
            (pool, node.name.clone())
        } else {
            (String::new(), pool)
        };
        let slot = PictureSlot::Node {
            provider: label(&node.zone, &zones, "zone"),
            zone: row,
            name,
        };
        boxes.entry(slot).or_default().push(id);
    }
    boxes
}

fn most_common<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    let mut names: Vec<&str> = counts.keys().copied().collect();
    names.sort_by_key(|it| Reverse(counts[it]));
    names.truncate(MAX_NAMED);
    names
}
