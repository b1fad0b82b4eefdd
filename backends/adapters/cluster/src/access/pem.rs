//! Parses and re-encodes certificates and keys from machines, so that no other content is passed on.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_hosts::CertificateFields;
use quorate_model::call::CertificateHash;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

/// One or more certificates, such as a CA that is being replaced and its successor.
pub(crate) struct Certificates(Vec<CertificateDer<'static>>);

impl Certificates {
    /// Parses PEM. Returns `None` if `pem` has no certificate, or has a malformed one.
    pub(crate) fn parse(pem: &[u8]) -> Option<Self> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
        all.ok().filter(|all| !all.is_empty()).map(Self)
    }

    /// Encodes all certificates as PEM.
    pub(crate) fn pem(&self) -> String {
        let mut text = String::new();
        for certificate in &self.0 {
            text.push_str(&encode("CERTIFICATE", certificate));
        }
        text
    }

    /// Encodes the first certificate as PEM.
    pub(super) fn first(&self) -> Option<Zeroizing<String>> {
        Some(encode("CERTIFICATE", self.der().next()?))
    }

    /// Returns each certificate as DER.
    pub(crate) fn der(&self) -> impl Iterator<Item = &[u8]> {
        self.0.iter().map(|der| &**der)
    }

    /// The SHA-256 of the first certificate's public key, by which kubeadm identifies a cluster.
    pub(crate) fn public_key_hash(&self) -> Option<String> {
        let fields = CertificateFields::read(self.der().next()?)?;
        Some(format!("sha256:{:x}", Sha256::digest(fields.public_key)))
    }

    /// The SHA-256 of the first certificate. In a CA bundle, that is the signing CA.
    pub(super) fn hash(&self) -> CertificateHash {
        hash(self.der().take(1))
    }

    /// Retains the certificates whose SHA-256 is in `known`. Returns whether any remain.
    pub(super) fn retain_known(&mut self, known: &[CertificateHash]) -> bool {
        // Before CA rotation was part of plans, the state recorded one hash over the whole bundle of old and new CA.
        if !known.contains(&hash(self.der())) {
            self.0
                .retain(|der| known.contains(&hash(std::iter::once(&**der))));
        }
        !self.0.is_empty()
    }

    pub(super) fn is_single(&self) -> bool {
        self.0.len() == 1
    }
}

/// The SHA-256 of the concatenated certificates.
fn hash<'a>(certificates: impl Iterator<Item = &'a [u8]>) -> CertificateHash {
    let mut sum = Sha256::new();
    certificates.for_each(|der| sum.update(der));
    CertificateHash(sum.finalize().into())
}

/// Parses a private key and re-encodes it as PEM. `None` if `pem` has no valid private key.
pub(super) fn private_key(pem: &[u8]) -> Option<Zeroizing<String>> {
    let key = Zeroizing::new(PrivateKeyDer::from_pem_slice(pem).ok()?);
    let kind = match &*key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        PrivateKeyDer::Pkcs8(_) => "PRIVATE KEY",
        _ => return None,
    };
    Some(encode(kind, key.secret_der()))
}

/// Parses a public key and re-encodes it as PEM. `None` if `pem` has no valid public key.
pub(super) fn public_key(pem: &[u8]) -> Option<Zeroizing<String>> {
    let key = SubjectPublicKeyInfoDer::from_pem_slice(pem).ok()?;
    Some(encode("PUBLIC KEY", &key))
}

/// Encodes DER as PEM, with 64 characters per line (RFC 7468).
fn encode(kind: &str, der: &[u8]) -> Zeroizing<String> {
    let encoded = Zeroizing::new(STANDARD.encode(der));
    // Reserve the full size, because a reallocation would leave a copy of the key in memory.
    let mut text = Zeroizing::new(String::with_capacity(encoded.len() / 64 * 65 + 200));
    text.push_str("-----BEGIN ");
    text.push_str(kind);
    text.push_str("-----\n");
    let mut rest = encoded.as_str();
    while !rest.is_empty() {
        let (line, more) = rest.split_at(rest.len().min(64));
        text.push_str(line);
        text.push('\n');
        rest = more;
    }
    text.push_str("-----END ");
    text.push_str(kind);
    text.push_str("-----\n");
    text
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// PEM of this kind. No real certificate is needed to read and write it.
    pub(in crate::access) fn pem(kind: &str, contents: &str) -> String {
        encode(kind, contents.as_bytes()).to_string()
    }

    #[test]
    fn certificates_are_reencoded_without_other_content() {
        let (one, two) = (pem("CERTIFICATE", "one"), pem("CERTIFICATE", "two"));
        let key = pem("PRIVATE KEY", "key");
        let text = format!("exec: reboot\n{one}{key}\ntokenFile: /etc/shadow\n{two}");
        let read = Certificates::parse(text.as_bytes()).unwrap();
        assert_eq!(read.pem(), format!("{one}{two}"));
        assert_eq!(read.der().collect::<Vec<_>>(), [b"one", b"two"]);
        // The outputs of `printf one | sha256sum` and `printf onetwo | sha256sum`.
        let sum = read.hash().to_string();
        assert_eq!(&sum[..16], "7692c3ad3540bb80");
        let both = hash(read.der()).to_string();
        assert_eq!(&both[..16], "25b6746d5172ed63");
        for wrong in ["", "one", &key, &one[..30], &one.replace("b25l", "b2:l")] {
            assert!(Certificates::parse(wrong.as_bytes()).is_none(), "{wrong}");
        }
    }

    #[test]
    fn only_known_certificates_are_kept() {
        let text = pem("CERTIFICATE", "one") + &pem("CERTIFICATE", "two");
        let read = || Certificates::parse(text.as_bytes()).unwrap();
        let of = |contents: &str| hash(std::iter::once(contents.as_bytes()));
        for (known, kept) in [
            (&[of("one"), of("three")][..], "one"),
            (&[of("two")], "two"),
            (&[of("two"), of("one")], "onetwo"),
            (&[of("onetwo")], "onetwo"),
            (&[of("three")], ""),
        ] {
            let mut certificates = read();
            assert_eq!(certificates.retain_known(known), !kept.is_empty(), "{kept}");
            let left: Vec<u8> = certificates.der().flatten().copied().collect();
            assert_eq!(left, kept.as_bytes());
        }
    }

    #[test]
    fn private_key_keeps_its_kind() {
        for kind in ["RSA PRIVATE KEY", "EC PRIVATE KEY", "PRIVATE KEY"] {
            let long = pem(kind, &"key".repeat(100));
            assert!(long.lines().all(|line| line.len() <= 64), "{long}");
            let read = private_key(long.as_bytes()).unwrap();
            assert_eq!(*read, long);
        }
        assert!(private_key(pem("CERTIFICATE", "one").as_bytes()).is_none());
    }
}
