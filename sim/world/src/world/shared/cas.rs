//! Certificate authorities (CAs) on nodes: their lifetime, and which of them a node trusts, according to its files.
//!
//! When a CA expires, so does every certificate that it has signed, and new connections with those certificates fail.

use super::SharedState;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{CaReport, CaRotationStage, CertificateReport};
use quorate_node_model::NodeTrust;

/// kubeadm's default (`CACertificateValidityPeriod`).
pub(crate) const CA_LIFE: Span = Span::from_secs(3_650 * 86_400);

/// The CAs of a node, identified by their issue dates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeCas {
    /// The first and the last CA that the node trusts.
    trusted: [Time; 2],
    /// The CA that signed the node's own certificate.
    signer: Time,
    /// The new CA during a rotation.
    next: Option<Time>,
    stage: CaRotationStage,
    is_control_plane: bool,
}

impl NodeCas {
    pub(crate) fn of(trust: &NodeTrust<'_>) -> Option<Self> {
        let date = |name: &str| name.parse().ok().map(Time);
        Some(Self {
            trusted: [date(trust.trusted.first()?)?, date(trust.trusted.last()?)?],
            signer: date(trust.signer)?,
            next: trust.next.and_then(date),
            stage: trust.stage,
            is_control_plane: trust.is_control_plane,
        })
    }

    /// The issue date of the newest CAs.
    pub(crate) fn newest(self) -> Time {
        self.next.unwrap_or(self.trusted[0])
    }

    fn trusts(self, other: Self) -> bool {
        self.trusted.contains(&other.signer)
    }
}

impl SharedState {
    /// When the CAs that signed a node's certificates expire, and those certificates with them.
    pub(crate) fn ca_expiry(&self, endpoint: EndpointId) -> Option<Time> {
        let cas = self.machine(endpoint)?.cas?;
        Some(cas.signer + self.ca_life)
    }

    /// A node's report about its CAs.
    pub(crate) fn ca_report(&self, endpoint: EndpointId) -> Option<CaReport> {
        let cas = self.machine(endpoint)?.cas?;
        let seconds = |at: Time| at.since(Time::ZERO).as_secs();
        let (now_s, first) = (seconds(self.date()), cas.trusted[0]);
        let end_s = seconds(first + self.ca_life);
        let validity = CertificateReport::new(seconds(first), end_s, now_s);
        let (issued_s, desired) = (seconds(cas.newest()), (self.ca_issued_after, now_s));
        Some(CaReport::new(issued_s, validity, cas.stage, desired))
    }

    /// Describes a node that no longer has mutual trust with this node. Skips pairs of workers, which never connect.
    pub(crate) fn trust_problem(&self, endpoint: EndpointId) -> Option<String> {
        let node = |endpoint: EndpointId| {
            let machine = self.powered_machine(endpoint)?;
            Some((machine.cas?, &machine.label))
        };
        let (own, label) = node(endpoint)?;
        let others = self.by_machine.values().filter_map(|other| node(*other));
        let mut connected =
            others.filter(|(other, _)| own.is_control_plane || other.is_control_plane);
        let other = connected.find(|(other, _)| !own.trusts(*other) || !other.trusts(own));
        other.map(|(_, other)| format!("{label} and {other} no longer trust each other"))
    }
}
