//! The serving certificate of a kubelet, as the text `ISSUED EXPIRES by CA` with dates in seconds.
//!
//! The kubelet requests one only if it has none at startup. A real kubelet also requests one shortly before expiry.

use super::SimNode;
use super::pki::{ca_names, signer};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{CertificateAge, CertificateReport};
use quorate_node::FileChange;
use quorate_node::paths::{self, KUBELET_SERVING_CERTIFICATE as LINK};

impl SimNode {
    pub(crate) fn bootstraps_serving_certificate(&self) -> bool {
        self.read(paths::KUBELET_CONFIG)
            .contains(r#""serverTLSBootstrap":true"#)
    }

    /// Issues the certificate that the kubelet is waiting for, with the first CA in the PEM bundle `cas`. Returns false
    /// if the kubelet has not requested one.
    pub fn issue_serving_certificate(&mut self, cas: &str, date: Time, lifetime: Span) -> bool {
        if !std::mem::take(&mut self.processes.requests_serving_certificate) {
            return false;
        }
        let ca = ca_names(cas).next().unwrap_or_default();
        let issued_s = date.since(Time::ZERO).as_secs();
        let file = format!("{}/kubelet-server-{issued_s}.pem", paths::KUBELET_PKI);
        self.put(
            &file,
            &format!("{issued_s} {} by {ca}", issued_s + lifetime.as_secs()),
        );
        self.apply(&FileChange::Link(LINK.to_owned(), file));
        true
    }

    /// The age of the certificate at a date, as a probe reports it.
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
            && ca_names(self.read(paths::CA)).any(|it| Some(it) == signer(self.read(LINK)))
    }
}
