//! Certificate authorities on nodes: how long they are valid, and whom a node trusts. Both follow from its files.
//!
//! When they end, so does every certificate that they have signed: no new connection of its owner succeeds.

use super::SharedState;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{CaReport, CaRotationStage, CertificateReport};
use quorate_node_model::NodeTrust;

/// kubeadm's default (`CACertificateValidityPeriod`).
pub(crate) const AUTHORITY_LIFE: Span = Span::from_secs(3_650 * 86_400);

/// The authorities that a node has, by the dates on which they were issued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeCas {
    /// The first and the last one that it trusts.
    trusted: [Time; 2],
    /// The one that has signed its own certificate.
    signer: Time,
    next: Option<Time>,
    stage: CaRotationStage,
    is_control_plane: bool,
}

impl NodeCas {
    pub(crate) fn of(found: &NodeTrust<'_>) -> Option<Self> {
        let date = |name: &str| name.parse().ok().map(Time);
        Some(Self {
            trusted: [date(found.trusted.first()?)?, date(found.trusted.last()?)?],
            signer: date(found.signer)?,
            next: found.next.and_then(date),
            stage: found.stage,
            is_control_plane: found.is_control_plane,
        })
    }

    /// When the newest ones were issued.
    pub(crate) fn newest(self) -> Time {
        self.next.unwrap_or(self.trusted[0])
    }

    fn trusts(self, other: Self) -> bool {
        self.trusted.contains(&other.signer)
    }
}

impl SharedState {
    /// When all certificates of a node end with the authorities that have signed them.
    pub(crate) fn authority_end(&self, endpoint: EndpointId) -> Option<Time> {
        let authorities = self.machine(endpoint)?.authorities?;
        Some(authorities.signer + self.authority_life)
    }

    /// What a node reports about its authorities.
    pub(crate) fn authority_report(&self, endpoint: EndpointId) -> Option<CaReport> {
        let known = self.machine(endpoint)?.authorities?;
        let seconds = |at: Time| at.since(Time::ZERO).as_secs();
        let (now_s, first) = (seconds(self.date()), known.trusted[0]);
        let end_s = seconds(first + self.authority_life);
        let all = CertificateReport::new(seconds(first), end_s, now_s);
        let (issued_s, wanted) = (seconds(known.newest()), (self.ca_issued_after, now_s));
        Some(CaReport::new(issued_s, all, known.stage, wanted))
    }

    /// Names a node that has lost the trust of this one. Workers have no connections among themselves.
    pub(crate) fn distrust(&self, endpoint: EndpointId) -> Option<String> {
        let node = |endpoint: EndpointId| {
            let machine = self.powered_machine(endpoint)?;
            Some((machine.authorities?, &machine.label))
        };
        let (own, label) = node(endpoint)?;
        let others = self.by_machine.values().filter_map(|other| node(*other));
        let mut near = others.filter(|(other, _)| own.is_control_plane || other.is_control_plane);
        let other = near.find(|(other, _)| !own.trusts(*other) || !other.trusts(own));
        other.map(|(_, other)| format!("{label} and {other} no longer trust each other"))
    }
}
