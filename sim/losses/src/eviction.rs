//! When the node lifecycle controller taints lost nodes, and when their pods are evicted.

use crate::model::Model;
use quorate_manifest::manifest::NodeTimers;
use quorate_manifest::time::Span;
use quorate_placement::{Taint, TaintEffect, Toleration, label};
use std::collections::BTreeMap;

/// `--node-monitor-period`.
const MONITOR: Span = Span::from_secs(5);
/// Until another controller manager leads: its lease, and two attempts.
pub(crate) const NEW_LEADER: Span = Span::from_secs(19);
/// Between two taints in a zone: `--node-eviction-rate`.
const RATE: Span = Span::from_secs(10);
/// The same in a large zone that is partly disrupted: `--secondary-node-eviction-rate`.
const SECONDARY_RATE: Span = Span::from_secs(100);
/// `--large-cluster-size-threshold`.
const LARGE_ZONE: usize = 50;
/// `--unhealthy-zone-threshold`, per cent.
const UNHEALTHY: usize = 55;

pub(crate) struct Eviction {
    /// Until a silent node is not ready, and its pods leave their Services.
    pub(crate) noticed: Span,
    pub(crate) toleration: Span,
    /// By node.
    zone_of: Vec<usize>,
    /// Of each zone the nodes, and those that are not ready.
    zones: Vec<(usize, usize)>,
}

impl Eviction {
    pub(crate) fn of(model: &Model<'_>) -> Self {
        let minor = model.nodes.iter().filter_map(|node| node.minor).max();
        let timers = NodeTimers::of_minor(minor.unwrap_or(u32::MAX));
        let (mut numbers, mut zones) = (BTreeMap::new(), Vec::new());
        let zone_of = model.nodes.iter().map(|node| {
            let zone = *numbers
                .entry((node.region(), node.zone()))
                .or_insert(zones.len());
            zones.resize(numbers.len(), (0, 0));
            zones[zone].0 += 1;
            zones[zone].1 += usize::from(!node.is_ready);
            zone
        });
        Self {
            noticed: timers.grace + MONITOR,
            toleration: timers.toleration,
            zone_of: zone_of.collect(),
            zones,
        }
    }

    /// For each lost node the longest wait for its taint, as any may be the last of its zone; or why
    /// it gets none.
    pub(crate) fn taints(&self, lost: &[usize]) -> Vec<Result<Span, String>> {
        let mut lost_in = vec![0; self.zones.len()];
        for node in lost {
            lost_in[self.zone_of[*node]] += 1;
        }
        let mut zones = self.zones.iter().zip(&lost_in);
        let is_all = zones.all(|((nodes, unready), lost)| unready + lost == *nodes);
        let wait = |node: &usize| {
            let zone = self.zone_of[*node];
            let (nodes, down) = (self.zones[zone].0, self.zones[zone].1 + lost_in[zone]);
            let is_partly = down > 2 && down < nodes && down * 100 >= nodes * UNHEALTHY;
            let before = lost_in[zone] as u64 - 1;
            match (is_partly, nodes > LARGE_ZONE) {
                _ if is_all => Err("no node is left".to_owned()),
                (true, false) => Err(format!(
                    "Kubernetes evicts no pod while {down} of the {nodes} nodes of a zone are lost"
                )),
                (true, true) => Ok(SECONDARY_RATE.times(before)),
                (false, _) => Ok(RATE.times(before)),
            }
        };
        lost.iter().map(wait).collect()
    }

    /// How long a pod stays on a tainted node; none for ever. Its first matching toleration counts.
    pub(crate) fn stays(&self, tolerations: &[Toleration]) -> Option<Span> {
        let taint = Taint::new(label::UNREACHABLE, TaintEffect::NoExecute);
        match tolerations.iter().find(|it| it.tolerates(&taint)) {
            Some(own) => own
                .seconds
                .map(|it| Span::from_secs(it.min(u32::MAX.into()))),
            None => Some(self.toleration),
        }
    }
}
