//! Parses the output of `scripts/probe.sh` about the certificates of a control plane node and of a kubelet.
//!
//! A certificate that cannot be read is left out: kubeadm reports it when it renews the others.

use crate::x509::CertificateFields;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_model::call::{CertificateAge, CertificateReport};
use std::time::{SystemTime, UNIX_EPOCH};

/// The maximum number of certificates that are parsed. kubeadm creates eleven certificates, of less than 2 kB each.
const MAX_CERTIFICATES: usize = 32;
/// The maximum length of one encoded certificate.
const MAX_BYTES: usize = 32 << 10;

/// Returns one combined report for all certificates, or `None` if there are no certificates.
pub(crate) fn parse_certificates(probe: &str, now: SystemTime) -> Option<CertificateReport> {
    let now_s = unix_seconds(now);
    let facts = |prefix: &'static str| {
        probe
            .lines()
            .filter_map(move |line| line.strip_prefix(prefix))
    };
    let certificate = |line: &str| {
        let (file, text) = line.split_once(' ')?;
        let der = decode_certificate(text)?;
        let fields = CertificateFields::read(&der)?;
        // kubeadm gives each certificate the `notBefore` of its CA, so the file's modification time shows when the
        // certificate was issued.
        let mut written = facts("written ").filter_map(|line| line.rsplit_once(' '));
        let written = written.find(|(path, _)| *path == file);
        let written_s: Option<u64> = written.and_then(|(_, at)| at.parse().ok());
        let issued_s = fields.not_before_s.max(written_s.unwrap_or(0));
        Some(CertificateReport::new(issued_s, fields.not_after_s, now_s))
    };
    let all = facts("certificate ").take(MAX_CERTIFICATES);
    let report = all
        .filter_map(certificate)
        .reduce(CertificateReport::merge)?;
    let has_fact = |fact: &str| probe.lines().any(|line| line == fact);
    let age = if has_fact("exchange interrupted") {
        // The API server does not start with a key that belongs to another certificate.
        CertificateAge::Expired
    } else if has_fact("renewal interrupted") {
        // Processes still use the old certificates.
        report.age.max(CertificateAge::Due)
    } else {
        report.age
    };
    Some(CertificateReport { age, ..report })
}

/// Returns the age of the kubelet's serving certificate, if the kubelet requests one. A missing or damaged certificate
/// counts as expired.
pub(crate) fn kubelet_age(probe: &str, now: SystemTime) -> Option<CertificateAge> {
    let text = probe
        .lines()
        .find_map(|line| line.strip_prefix("kubelet-certificate"))?;
    let fields = decode_certificate(text.trim()).and_then(|der| CertificateFields::read(&der));
    Some(fields.map_or(CertificateAge::Expired, |it| {
        CertificateReport::new(it.not_before_s, it.not_after_s, unix_seconds(now)).age
    }))
}

fn unix_seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs())
}

/// Decodes a certificate to DER. `text` is base64-encoded PEM from a kubeconfig, or the base64 body of a PEM file.
pub(crate) fn decode_certificate(text: &str) -> Option<Vec<u8>> {
    if text.len() > MAX_BYTES {
        return None;
    }
    let bytes = STANDARD.decode(text).ok()?;
    if !bytes.starts_with(b"-----BEGIN CERTIFICATE") {
        return Some(bytes);
    }
    let pem = String::from_utf8(bytes).ok()?;
    let body = pem
        .lines()
        .skip(1)
        .take_while(|line| !line.starts_with('-'));
    STANDARD.decode(body.collect::<String>()).ok()
}

#[cfg(test)]
mod tests;
