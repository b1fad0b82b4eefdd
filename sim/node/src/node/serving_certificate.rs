//! The serving certificate of a kubelet, as the text `ISSUED EXPIRES by AUTHORITY` with dates in seconds.
//!
//! The kubelet requests one only if it has none at its start. A real one also does so near the expiration.

use super::SimNode;
use super::pki::{authority_names, signer};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{CertificateAge, CertificateReport};
use quorate_node::FileChange;
use quorate_node::paths::{self, KUBELET_SERVING_CERTIFICATE as LINK};

impl SimNode {
    pub(crate) fn bootstraps_serving_certificate(&self) -> bool {
        self.read(paths::KUBELET_CONFIG)
            .contains(r#""serverTLSBootstrap":true"#)
    }

    /// Issues the certificate that the kubelet waits for, with the first CA in the PEM `authorities`. Returns false if
    /// it waits for none.
    pub fn issue_serving_certificate(&mut self, authorities: &str, date: Time, life: Span) -> bool {
        if !std::mem::take(&mut self.processes.requests_serving_certificate) {
            return false;
        }
        let authority = authority_names(authorities).next().unwrap_or_default();
        let issued_s = date.since(Time::ZERO).as_secs();
        let file = format!("{}/kubelet-server-{issued_s}.pem", paths::KUBELET_PKI);
        self.put(
            &file,
            &format!("{issued_s} {} by {authority}", issued_s + life.as_secs()),
        );
        self.apply(&FileChange::Link(LINK.to_owned(), file));
        true
    }

    /// What a probe finds of the certificate at a date.
    #[must_use]
    pub fn serving_certificate_age(&self, date: Time) -> Option<CertificateAge> {
        if !self.bootstraps_serving_certificate() {
            return None;
        }
        let mut dates = self
            .read(LINK)
            .split(' ')
            .map_while(|it| it.parse::<u64>().ok());
        let (issued_s, expires_s) = dates.next().zip(dates.next()).unwrap_or_default();
        Some(CertificateReport::new(issued_s, expires_s, date.since(Time::ZERO).as_secs()).age)
    }

    /// Whether a client that trusts the same CAs as this node accepts the certificate at a date.
    #[must_use]
    pub fn has_valid_serving_certificate(&self, date: Time) -> bool {
        let age = self.serving_certificate_age(date);
        age.is_some_and(|it| it != CertificateAge::Expired)
            && authority_names(self.read(paths::CA)).any(|it| Some(it) == signer(self.read(LINK)))
    }
}
