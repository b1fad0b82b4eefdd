//! Network faults: which links they affect, and their combined effect on one link.
//!
//! A fault is stored as two sets of endpoints, so a fault on all links of a large cluster takes no more memory than a
//! fault on a few. A link's state is derived from the faults on demand.

use super::NetEndpoint;
use super::mesh::REJECT_AFTER;
use quorate_manifest::time::{Span, Time};

/// The effect of a fault on a link, in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkEffect {
    /// No packet arrives.
    Cut,
    /// Packets take longer.
    Delay {
        /// The constant part.
        add: Span,
        /// The random part: uniform up to this value.
        jitter: Span,
    },
    /// Packets are lost.
    Loss {
        /// The share, in thousandths.
        permille: u32,
        /// Packets of up to this many bytes are not affected.
        larger_than: u32,
    },
}

/// The ID of an injected fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct NetFaultId(u32);

/// The combined delay of all faults on one link that is not cut.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CombinedEffect {
    pub(super) add: Span,
    pub(super) jitter: Span,
}

/// The share of packets that either of two independent causes drops. All shares are in thousandths.
pub(super) fn combined_loss(one: u32, other: u32) -> u32 {
    1_000 - ((1_000 - one) * (1_000 - other)).div_ceil(1_000)
}

/// The links that a fault affects.
#[derive(Debug, Clone)]
pub(super) struct FaultyLinks {
    /// For each endpoint, whether it is among the affected senders, and whether it is among the affected receivers.
    sides: Vec<[bool; 2]>,
    /// Whether the fault also affects the reverse direction.
    both_ways: bool,
}

impl FaultyLinks {
    pub(super) fn of(
        endpoints: &[NetEndpoint],
        from: impl Fn(&NetEndpoint) -> bool,
        to: impl Fn(&NetEndpoint) -> bool,
        both_ways: bool,
    ) -> Self {
        let sides = endpoints.iter().map(|at| [from(at), to(at)]);
        Self {
            sides: sides.collect(),
            both_ways,
        }
    }

    /// Whether the fault affects the link. No endpoint is cut off from itself.
    #[inline]
    pub(super) fn contains(&self, from: usize, to: usize) -> bool {
        let (Some(a), Some(b)) = (self.sides.get(from), self.sides.get(to)) else {
            return false; // one of the endpoints was added after the fault ended
        };
        from != to && self.affects_sides(*a, *b)
    }

    fn affects_sides(&self, [a_from, a_to]: [bool; 2], [b_from, b_to]: [bool; 2]) -> bool {
        (a_from && b_to) || (self.both_ways && a_to && b_from)
    }

    pub(super) fn count(&self) -> usize {
        const SIDES: [[bool; 2]; 4] = [[false, false], [false, true], [true, false], [true, true]];
        let sizes = SIDES.map(|kind| self.sides.iter().filter(|sides| **sides == kind).count());
        let mut count = 0;
        for (a, from) in SIDES.iter().enumerate() {
            for (b, to) in SIDES.iter().enumerate() {
                if self.affects_sides(*from, *to) {
                    count += sizes[a] * sizes[b].saturating_sub(usize::from(a == b));
                }
            }
        }
        count
    }
}

#[derive(Debug, Clone)]
struct NetFault {
    effect: LinkEffect,
    links: FaultyLinks,
}

/// The start or end of a fault that cuts links.
#[derive(Debug, Clone, Copy)]
struct CutChange {
    at: Time,
    fault: usize,
    is_start: bool,
}

/// The cuts of one link so far.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct CutHistory {
    /// When the last cut started.
    pub(super) cut_at: Time,
    /// When the link last reopened.
    pub(super) open_at: Time,
    /// How often the link has reopened.
    pub(super) reopenings: u32,
    /// Whether the link's mesh session had expired when the link last reopened.
    pub(super) session_expired: bool,
}

/// All faults of a run, indexed by ID, and the IDs of the active ones.
#[derive(Debug, Clone, Default)]
pub(super) struct NetFaults {
    all: Vec<NetFault>,
    active_ids: Vec<usize>,
    cuts: Vec<CutChange>,
    /// The time since which at least one link has been cut, without interruption.
    cut_since: Option<Time>,
}

impl NetFaults {
    /// Whether no fault is active.
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.active_ids.is_empty()
    }

    pub(super) fn never_had_faults(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn start(
        &mut self,
        now: Time,
        effect: LinkEffect,
        links: FaultyLinks,
    ) -> NetFaultId {
        let fault = self.all.len();
        self.all.push(NetFault { effect, links });
        self.active_ids.push(fault);
        if effect == LinkEffect::Cut {
            self.cut_since = self.cut_since.or(Some(now));
            self.note_cut(now, fault, true);
        }
        NetFaultId(fault as u32)
    }

    /// Ends a fault. Returns its links if some of them may have been cut for so long that their mesh sessions have
    /// expired.
    pub(super) fn end(&mut self, now: Time, id: NetFaultId) -> Option<FaultyLinks> {
        let fault = id.0 as usize;
        let at = self.active_ids.iter().position(|active| *active == fault);
        self.active_ids
            .remove(at.expect("a fault of the network ends once"));
        if self.all[fault].effect != LinkEffect::Cut {
            return None;
        }
        self.note_cut(now, fault, false);
        let since = self.cut_since.expect("a link was cut");
        let mut active = self.active_ids.iter().map(|fault| self.all[*fault].effect);
        if active.all(|effect| effect != LinkEffect::Cut) {
            self.cut_since = None;
        }
        (now.since(since) >= REJECT_AFTER).then(|| self.all[fault].links.clone())
    }

    /// Adds a new endpoint to the given `sides` of each active fault.
    pub(super) fn add_endpoint(&mut self, sides: impl Fn(NetFaultId) -> [bool; 2]) {
        for fault in &self.active_ids {
            let endpoints = &mut self.all[*fault].links.sides;
            endpoints.push(sides(NetFaultId(*fault as u32)));
        }
    }

    fn note_cut(&mut self, at: Time, fault: usize, is_start: bool) {
        self.cuts.push(CutChange {
            at,
            fault,
            is_start,
        });
    }

    #[inline]
    pub(super) fn is_cut(&self, from: usize, to: usize) -> bool {
        let mut hits = self.active(from, to);
        hits.any(|effect| effect == LinkEffect::Cut)
    }

    pub(super) fn affects(&self, from: usize, to: usize) -> bool {
        self.active(from, to).next().is_some()
    }

    /// The effects of the active faults on a link.
    fn active(&self, from: usize, to: usize) -> impl Iterator<Item = LinkEffect> {
        let active = self.active_ids.iter().map(move |fault| &self.all[*fault]);
        let hits = active.filter(move |fault| fault.links.contains(from, to));
        hits.map(|fault| fault.effect)
    }

    /// The sum of the active delays on a link.
    pub(super) fn added_delay(&self, from: usize, to: usize) -> CombinedEffect {
        let mut sum = CombinedEffect::default();
        for effect in self.active(from, to) {
            if let LinkEffect::Delay { add, jitter } = effect {
                sum.add += add;
                sum.jitter += jitter;
            }
        }
        sum
    }

    /// The share of packets of this size that a link loses, in thousandths. Cuts are not included.
    pub(super) fn loss(&self, from: usize, to: usize, bytes: u32) -> u32 {
        self.active(from, to).fold(0, |sum, effect| match effect {
            LinkEffect::Loss {
                permille,
                larger_than,
            } if bytes > larger_than => combined_loss(sum, permille),
            LinkEffect::Loss { .. } | LinkEffect::Cut | LinkEffect::Delay { .. } => sum,
        })
    }

    #[inline]
    pub(super) fn has_loss(&self) -> bool {
        let mut active = self.active_ids.iter();
        active.any(|fault| matches!(self.all[*fault].effect, LinkEffect::Loss { .. }))
    }

    pub(super) fn has_only_random_loss(&self) -> bool {
        let mut active = self.active_ids.iter().map(|fault| self.all[*fault].effect);
        active.all(|it| matches!(it, LinkEffect::Loss { larger_than: 0, .. }))
    }

    pub(super) fn has_loss_or_delay(&self) -> bool {
        let mut active = self.active_ids.iter();
        active.any(|fault| self.all[*fault].effect != LinkEffect::Cut)
    }

    /// The history of a link's cuts. Overlapping cuts count as one.
    pub(super) fn history(&self, from: usize, to: usize) -> CutHistory {
        let mut history = CutHistory::default();
        let mut active_cuts = 0u32;
        let on_link = |change: &&CutChange| self.all[change.fault].links.contains(from, to);
        for change in self.cuts.iter().filter(on_link) {
            if change.is_start {
                active_cuts += 1;
                if active_cuts == 1 {
                    history.cut_at = change.at;
                }
            } else {
                active_cuts -= 1;
                if active_cuts == 0 {
                    history.open_at = change.at;
                    history.reopenings += 1;
                    history.session_expired = change.at.since(history.cut_at) >= REJECT_AFTER;
                }
            }
        }
        history
    }
}
