//! The picture of a cluster. Each item of any run is written once, with the seconds in which it is visible; items that
//! are absent at first are hidden. The script therefore only shows and hides elements, and handles no names.

use crate::opening::{ItemLook, ItemShape, PictureItem, PictureRun, PictureSlot};
use maud::{Markup, html};
use quorate_manifest::text::plain;
use std::collections::BTreeMap;

/// An item with the intervals in which it is visible: run index, first second, and end second (exclusive).
type TimedItem<'a> = (&'a PictureItem, Vec<(usize, u32, u32)>);

/// The items of all runs.
pub(super) struct ClusterPicture<'a> {
    runs: &'a [PictureRun],
    /// The items by the part of the picture that contains them.
    slots: BTreeMap<&'a PictureSlot, Vec<TimedItem<'a>>>,
}

/// Machines by zone, each with its name.
type Zones<'a, 'b> = BTreeMap<&'a str, Vec<(&'a str, &'b [TimedItem<'a>])>>;

impl<'a> ClusterPicture<'a> {
    /// `runs` must not be empty.
    pub(super) fn new(runs: &'a [PictureRun]) -> Self {
        let mut items: BTreeMap<&PictureItem, Vec<(usize, u32, u32)>> = BTreeMap::new();
        for (at, run) in runs.iter().enumerate() {
            for (item, seconds) in &run.items {
                let times = items.entry(item).or_default();
                times.push((at, seconds.start, seconds.end));
            }
        }
        let mut slots: BTreeMap<&PictureSlot, Vec<TimedItem<'a>>> = BTreeMap::new();
        for (item, times) in items {
            slots.entry(&item.slot).or_default().push((item, times));
        }
        Self { runs, slots }
    }

    /// For an element that is visible with any of `items`, returns its `data-when` attribute (the runs and seconds in
    /// which the script shows it) and whether it is initially hidden.
    fn visibility<'b>(&self, items: impl IntoIterator<Item = &'b TimedItem<'a>>) -> (String, bool)
    where
        'a: 'b,
    {
        let times = items.into_iter().flat_map(|(_, times)| times);
        let times = merge_intervals(times.copied().collect());
        let first_second = self.runs[0].first_shown;
        let is_shown =
            |&(run, from, to): &(usize, u32, u32)| run == 0 && (from..to).contains(&first_second);
        let text = |&(run, from, to): &(usize, u32, u32)| {
            if from == 0 && to > self.runs[run].length {
                run.to_string()
            } else {
                format!("{run}:{from}:{to}")
            }
        };
        let texts: Vec<String> = times.iter().map(text).collect();
        (texts.join(" "), !times.iter().any(is_shown))
    }

    /// Renders the DNS names, the providers with their machines, and the pods without a node.
    pub(super) fn drawing(&self) -> Markup {
        let mut names = Vec::new();
        let mut providers: BTreeMap<&str, Zones<'a, '_>> = BTreeMap::new();
        for (&slot, items) in &self.slots {
            match slot {
                PictureSlot::Name { name, provider } => {
                    names.push(self.render_box(name, &format!("DNS at {provider}"), items));
                }
                PictureSlot::Node {
                    provider,
                    zone,
                    name,
                } => {
                    let zones = providers.entry(provider.as_str()).or_default();
                    let nodes = zones.entry(zone.as_str()).or_default();
                    nodes.push((name.as_str(), items.as_slice()));
                }
                PictureSlot::Unplaced | PictureSlot::Workloads | PictureSlot::Trouble => {}
            }
        }
        html! {
            div.cluster role="group" aria-label="The cluster" {
                @if !names.is_empty() { div.dns { @for name in &names { (name) } } }
                div.providers { @for (name, zones) in &providers { (self.provider(name, zones)) } }
                @if let Some(items) = self.slots.get(&PictureSlot::Unplaced) {
                    div.unplaced { (self.render_box("Pods without a node", "", items)) }
                }
            }
        }
    }

    fn provider(&self, name: &str, zones: &Zones<'a, '_>) -> Markup {
        let (when, is_hidden) = self.visibility(zones.values().flatten().flat_map(|node| node.1));
        html! {
            div.provider data-when=(when) hidden[is_hidden] {
                h3 { (plain(name)) }
                @for (zone, nodes) in zones { (self.zone(zone, nodes)) }
            }
        }
    }

    /// Renders a zone's nodes in the order of a request: load balancers, then control plane nodes, then workers.
    fn zone(&self, name: &str, nodes: &[(&'a str, &[TimedItem<'a>])]) -> Markup {
        let (when, is_hidden) = self.visibility(nodes.iter().flat_map(|node| node.1));
        let mut nodes = nodes.to_vec();
        nodes.sort_by_key(|&(name, items)| {
            let shapes = items.iter().map(|(item, _)| item.shape);
            let role = shapes.filter(|it| matches!(it, ItemShape::Entry | ItemShape::Member));
            let pool = name.trim_end_matches(|c: char| c.is_ascii_digit());
            (role.min().unwrap_or(ItemShape::Pod), pool, name.len(), name)
        });
        html! {
            div.zone data-when=(when) hidden[is_hidden] {
                p { (plain(name)) }
                div.nodes { @for (name, items) in &nodes { (self.render_box(name, "", items)) } }
            }
        }
    }

    fn render_box(&self, name: &str, note: &str, items: &[TimedItem<'a>]) -> Markup {
        let (when, is_hidden) = self.visibility(items);
        html! {
            div.box data-when=(when) hidden[is_hidden] {
                b { (plain(name)) }
                @if !note.is_empty() { " " small { (plain(note)) } }
                ul { @for item in items { (self.item(item)) } }
            }
        }
    }

    /// Renders the items of a slot as a list, worst first. `None` if no run has any.
    pub(super) fn list(&self, slot: &PictureSlot) -> Option<Markup> {
        let mut items: Vec<&TimedItem<'a>> = self.slots.get(slot)?.iter().collect();
        if *slot == PictureSlot::Trouble {
            items.sort_by_key(|(item, _)| item.look);
        }
        Some(html! { ul { @for item in items { (self.item(item)) } } })
    }

    /// Renders the legend of the picture's shapes and colors.
    pub(super) fn legend(&self) -> Markup {
        let entries = [
            (ItemShape::Entry, ItemLook::Works, "load balancer"),
            (ItemShape::Member, ItemLook::Works, "etcd member"),
            (ItemShape::Pod, ItemLook::Works, "pod"),
            (ItemShape::Replica, ItemLook::Works, "data replica"),
            (ItemShape::Pod, ItemLook::Lost, "lost"),
            (ItemShape::Pod, ItemLook::Waits, "waiting"),
            (ItemShape::Pod, ItemLook::Moved, "moved here"),
        ];
        let is_used = |&(shape, look, _): &(ItemShape, ItemLook, &str)| {
            let mut items = self.slots.values().flatten();
            items.any(|(item, _)| match look {
                ItemLook::Works => item.shape == shape,
                _ => item.look == look,
            })
        };
        let entries = entries.into_iter().filter(is_used);
        html! {
            ul.key aria-label="Key" {
                @for (shape, look, text) in entries { li class=(classes(shape, look)) { (text) } }
            }
        }
    }

    fn item(&self, timed: &TimedItem<'a>) -> Markup {
        let (when, is_hidden) = self.visibility([timed]);
        let item = timed.0;
        html! {
            li class=(classes(item.shape, item.look)) data-when=(when) hidden[is_hidden] {
                (plain(&item.label))
                @if !item.state.is_empty() { " " i { (plain(&item.state)) } }
            }
        }
    }
}

/// Sorts intervals, and merges those that touch or overlap.
fn merge_intervals(mut times: Vec<(usize, u32, u32)>) -> Vec<(usize, u32, u32)> {
    times.sort_unstable();
    times.dedup_by(|next, last| {
        let touches = next.0 == last.0 && next.1 <= last.2;
        if touches {
            last.2 = last.2.max(next.2);
        }
        touches
    });
    times
}

fn classes(shape: ItemShape, look: ItemLook) -> String {
    let shape = match shape {
        ItemShape::State => "state",
        ItemShape::Entry => "chip entry",
        ItemShape::Member => "chip member",
        ItemShape::Pod => "chip pod",
        ItemShape::Replica => "chip copy",
    };
    let look = match look {
        ItemLook::Lost => "lost",
        ItemLook::Waits => "waits",
        ItemLook::Unknown => "unsure",
        ItemLook::Moved => "moved",
        ItemLook::Works => "works",
    };
    format!("{shape} {look}")
}
