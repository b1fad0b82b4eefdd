//! Certificates on machines: their lifetimes, and the consequences of their expiry.
//!
//! kubeadm issues a control plane node's certificates for a year, and a renewal reissues them. Kubelets renew their
//! own. The fault `certificate.expire` makes the certificate of one process expire early.
//!
//! TLS verifies a certificate only when a connection starts, so connections outlive it: a real etcd 3.4.23 with an
//! expired certificate kept working, and found no peer after a restart. It found its peers again when the files of all
//! members were replaced, without another restart (`GetCertificate` in etcd's `transport/listener.go`). API servers
//! verify a client's certificate again on each request (Kubernetes, `authentication/request/x509`).
//!
//! Load balancers and nodes check API servers with `verify none` (`backends/adapters/hosts/src/haproxy`), so a real
//! HAProxy 2.6 keeps using a server with an expired certificate. Kubelets and controllers keep one connection each,
//! which in this model lasts until the API server restarts.

use super::SharedState;
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::CertificateReport;

/// kubeadm's default (`CertificateValidityPeriod`).
pub(crate) const CERTIFICATE_LIFE: Span = Span::from_secs(365 * 86_400);

/// The processes with a certificate that kubeadm issues.
const KUBEADM_PROCESSES: [FaultProcess; 2] = [FaultProcess::Etcd, FaultProcess::KubeApiserver];

/// The certificates on one machine. All times are calendar dates: see `calendar`.
#[derive(Debug, Clone, Default)]
pub(crate) struct SimCertificates {
    /// When kubeadm issued the control plane's certificates.
    issued: Option<Time>,
    /// When each process's certificate expires. A kubelet has an entry only if a fault made its certificate expire.
    expiries: [Option<Time>; FaultProcess::COUNT],
    /// When the certificates of the controller manager and the scheduler expire.
    controllers_expiry: Option<Time>,
}

impl SimCertificates {
    fn issue(&mut self, now: Time, life: Span) {
        let end = now + life;
        self.issued = Some(now);
        for process in KUBEADM_PROCESSES {
            self.expiries[process as usize] = Some(end);
        }
        self.controllers_expiry = Some(end);
    }

    /// Makes the certificate of a process expire now, if it has one.
    pub(crate) fn expire(&mut self, process: FaultProcess, now: Time) {
        if self.issued.is_some() || process == FaultProcess::Kubelet {
            let end = self.expiries[process as usize].get_or_insert(now);
            *end = now.min(*end);
        }
    }

    pub(crate) fn renew(&mut self, process: FaultProcess, now: Time, life: Span) {
        if process == FaultProcess::Kubelet {
            self.expiries[process as usize] = None;
        } else if let Some(end) = &mut self.expiries[process as usize] {
            *end = now + life;
        }
    }

    /// The first expiry after `date`.
    pub(crate) fn next_expiry(&self, date: Time) -> Option<Time> {
        let ends = self
            .expiries
            .into_iter()
            .flatten()
            .chain(self.controllers_expiry);
        ends.filter(|end| *end > date).min()
    }

    /// A control plane node's report about these certificates.
    fn report(&self, now: Time) -> Option<CertificateReport> {
        let seconds = |at: Time| at.since(Time::ZERO).as_secs();
        let ends = KUBEADM_PROCESSES
            .iter()
            .filter_map(|process| self.expiries[*process as usize]);
        let (issued, first_end) = (self.issued?, ends.min()?);
        Some(CertificateReport::new(
            seconds(issued),
            seconds(first_end),
            seconds(now),
        ))
    }
}

impl SharedState {
    /// When the certificate of a process, or its CA, expired; `None` if it is valid. All effects of expired
    /// certificates follow from this method.
    fn expired_since(&self, endpoint: EndpointId, process: FaultProcess) -> Option<Time> {
        let certificates = &self.machine(endpoint)?.certificates;
        let expiry = match (
            certificates.expiries[process as usize],
            self.ca_expiry(endpoint),
        ) {
            (Some(own), Some(ca)) => own.min(ca),
            (own, ca) => own.or(ca)?,
        };
        (expiry <= self.date()).then_some(expiry)
    }

    /// Whether the certificate of this process and its CA are valid, so that new connections succeed.
    pub(crate) fn has_valid_certificate(
        &self,
        endpoint: EndpointId,
        process: FaultProcess,
    ) -> bool {
        self.expired_since(endpoint, process).is_none()
    }

    /// Whether kubelets and controllers stay connected to the machine's API server, even if its certificate expired.
    pub(crate) fn keeps_client_connections(&self, endpoint: EndpointId) -> bool {
        let expired = self.expired_since(endpoint, FaultProcess::KubeApiserver);
        expired.is_none_or(|since| !self.api_started_after(endpoint, since))
    }

    /// Whether the machine's API server is still connected to its local etcd member, despite any expired certificate.
    pub(crate) fn is_connected_to_etcd(&self, endpoint: EndpointId) -> bool {
        let Some(since) = self.expired_since(endpoint, FaultProcess::Etcd) else {
            return true;
        };
        let member_start = self
            .machine(endpoint)
            .and_then(|known| known.member_started_at);
        let is_older = |from: Time| self.calendar.date_of(from) <= since;
        member_start.is_none_or(is_older) && !self.api_started_after(endpoint, since)
    }

    fn api_started_after(&self, endpoint: EndpointId, since: Time) -> bool {
        let started = self
            .machine(endpoint)
            .and_then(|machine| machine.api_serves_at);
        started.is_some_and(|started| self.calendar.date_of(started) > since)
    }

    /// Whether API servers accept the controllers and the scheduler of this control plane.
    pub(crate) fn accepts_controllers(&self, endpoint: EndpointId) -> bool {
        let machine = self.machine(endpoint);
        let end = machine.and_then(|machine| machine.certificates.controllers_expiry);
        let mut ends = end.into_iter().chain(self.ca_expiry(endpoint));
        ends.all(|end| self.date() < end)
    }

    /// A control plane node's report about its certificates.
    pub(crate) fn certificates(&self, endpoint: EndpointId) -> Option<CertificateReport> {
        self.machine(endpoint)?.certificates.report(self.date())
    }

    /// Issues all certificates of a control plane node, as kubeadm does.
    pub(crate) fn issue_certificates(&mut self, endpoint: EndpointId) {
        let (now, life) = (self.date(), self.certificate_life);
        let machine = self.machine_mut(endpoint);
        machine.certificates.issue(now, life);
    }
}
