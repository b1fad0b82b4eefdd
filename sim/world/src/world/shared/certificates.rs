//! Certificates on machines: how long they are valid, and what follows when one has ended.
//!
//! kubeadm issues those of a control plane for a year, and a renewal issues them again. Kubelets
//! renew their own. The fault `certificate.expire` ends the certificate of one process early.
//!
//! TLS verifies a certificate when a connection begins, so connections outlive it: a real etcd
//! 3.4.23 with an expired one worked on, and found no peer after a restart. It found them again when
//! the files of all members were replaced, without another restart (`GetCertificate` in etcd's
//! `transport/listener.go`). API servers verify the certificate of a client again at each request
//! (Kubernetes, `authentication/request/x509`).
//!
//! Load balancers and nodes check API servers with `verify none` (`backends/adapters/hosts/src/haproxy`),
//! and a real HAProxy 2.6 keeps a server with an expired certificate then. Kubelets and controllers
//! hold one connection each, here until the API server restarts.

use super::SharedState;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::CertificateReport;

/// kubeadm's default (`CertificateValidityPeriod`).
pub(crate) const CERTIFICATE_LIFE: Span = Span::from_secs(365 * 86_400);

/// The processes with a certificate that kubeadm issues.
const ISSUED: [FaultProcess; 2] = [FaultProcess::Etcd, FaultProcess::KubeApiserver];

/// The certificates on one machine. Their times are dates: see `calendar`.
#[derive(Debug, Clone, Default)]
pub(crate) struct SimCertificates {
    /// When kubeadm issued those of the control plane.
    issued: Option<Time>,
    /// When the certificates of processes end. A kubelet's is here only if a fault has ended it.
    ends: [Option<Time>; FaultProcess::COUNT],
    /// When those of the control plane's controllers and scheduler end.
    controllers_end: Option<Time>,
}

impl SimCertificates {
    fn issue(&mut self, now: Time, life: Span) {
        let end = now + life;
        self.issued = Some(now);
        for process in ISSUED {
            self.ends[process as usize] = Some(end);
        }
        self.controllers_end = Some(end);
    }

    /// Ends the certificate of a process now, if it has one.
    pub(crate) fn expire(&mut self, process: FaultProcess, now: Time) {
        if self.issued.is_some() || process == FaultProcess::Kubelet {
            let end = self.ends[process as usize].get_or_insert(now);
            *end = now.min(*end);
        }
    }

    /// Renews the certificate of a process.
    pub(crate) fn renew(&mut self, process: FaultProcess, now: Time, life: Span) {
        if process == FaultProcess::Kubelet {
            self.ends[process as usize] = None;
        } else if let Some(end) = &mut self.ends[process as usize] {
            *end = now + life;
        }
    }

    /// When the next one ends after a date.
    pub(crate) fn next_end(&self, date: Time) -> Option<Time> {
        let ends = self.ends.into_iter().flatten().chain(self.controllers_end);
        ends.filter(|end| *end > date).min()
    }

    /// What a control plane reports about them.
    fn report(&self, now: Time) -> Option<CertificateReport> {
        let seconds = |at: Time| at.since(Time::ZERO).as_secs();
        let ends = ISSUED
            .iter()
            .filter_map(|process| self.ends[*process as usize]);
        let (issued, first_end) = (self.issued?, ends.min()?);
        Some(CertificateReport::new(
            seconds(issued),
            seconds(first_end),
            seconds(now),
        ))
    }
}

impl SharedState {
    /// Since when the certificate of a process has ended, by itself or with its authority; `None`: it is
    /// valid. All effects of ended certificates follow from this.
    fn ended_since(&self, endpoint: EndpointId, process: FaultProcess) -> Option<Time> {
        let certificates = &self.machine(endpoint)?.certificates;
        let first = match (
            certificates.ends[process as usize],
            self.authority_end(endpoint),
        ) {
            (Some(own), Some(authority)) => own.min(authority),
            (own, authority) => own.or(authority)?,
        };
        (first <= self.date()).then_some(first)
    }

    /// Whether new connections of this process succeed.
    pub(crate) fn is_certified(&self, endpoint: EndpointId, process: FaultProcess) -> bool {
        self.ended_since(endpoint, process).is_none()
    }

    /// Whether kubelets and controllers have a connection to the machine's API server.
    pub(crate) fn keeps_clients(&self, endpoint: EndpointId) -> bool {
        let ended = self.ended_since(endpoint, FaultProcess::KubeApiserver);
        ended.is_none_or(|since| !self.api_started_after(endpoint, since))
    }

    /// Whether the machine's API server has a connection to the etcd member beside it.
    pub(crate) fn keeps_etcd(&self, endpoint: EndpointId) -> bool {
        let Some(since) = self.ended_since(endpoint, FaultProcess::Etcd) else {
            return true;
        };
        let member_from = self.machine(endpoint).and_then(|known| known.member_from);
        let is_older = |from: Time| self.calendar.date_of(from) <= since;
        member_from.is_none_or(is_older) && !self.api_started_after(endpoint, since)
    }

    fn api_started_after(&self, endpoint: EndpointId, since: Time) -> bool {
        let started = self.machine(endpoint).and_then(|machine| machine.api_from);
        started.is_some_and(|started| self.calendar.date_of(started) > since)
    }

    /// Whether API servers accept the controllers and the scheduler of this control plane.
    pub(crate) fn accepts_controllers(&self, endpoint: EndpointId) -> bool {
        let machine = self.machine(endpoint);
        let end = machine.and_then(|machine| machine.certificates.controllers_end);
        let mut ends = end.into_iter().chain(self.authority_end(endpoint));
        ends.all(|end| self.date() < end)
    }

    /// What a control plane reports about its certificates.
    pub(crate) fn certificates(&self, endpoint: EndpointId) -> Option<CertificateReport> {
        self.machine(endpoint)?.certificates.report(self.date())
    }

    /// kubeadm issues all certificates of a control plane.
    pub(crate) fn issue_certificates(&mut self, endpoint: EndpointId) {
        let (now, life) = (self.date(), self.certificate_life);
        let machine = self.machine_mut(endpoint);
        machine.certificates.issue(now, life);
    }
}
