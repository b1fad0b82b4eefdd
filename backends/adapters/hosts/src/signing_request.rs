//! Reads the names in a PKCS #10 certificate signing request.
//!
//! Checks no signature: the API server and the signer do that.

use std::net::Ipv4Addr;
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::der::{Decode as _, DecodePem as _, Encode as _};
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::request::{CertReq, ExtensionReq};

/// Returns the subject's parts and the alternative names of a PEM request, sorted: `CN=a`, `DNS:a`, `IP:10.0.0.1`.
/// Returns `None` if the text is not a request, or if it requests anything else.
#[must_use]
pub fn requested_names(pem: &[u8]) -> Option<Vec<String>> {
    let request = CertReq::from_pem(pem).ok()?.info;
    let mut names: Vec<_> = request.subject.0.iter().map(ToString::to_string).collect();
    let attribute =
        single(request.attributes.as_slice()).filter(|it| it.oid == ExtensionReq::OID)?;
    let extensions = single(attribute.values.as_slice())?.to_der().ok()?;
    let extensions = Vec::<Extension>::from_der(&extensions).ok()?;
    let extension = single(&extensions).filter(|it| it.extn_id == SubjectAltName::OID)?;
    for name in SubjectAltName::from_der(extension.extn_value.as_bytes())
        .ok()?
        .0
    {
        names.push(match name {
            GeneralName::DnsName(name) => format!("DNS:{name}"),
            GeneralName::IpAddress(octets) => {
                let octets = <[u8; 4]>::try_from(octets.as_bytes()).ok()?;
                format!("IP:{}", Ipv4Addr::from(octets))
            }
            _ => return None,
        });
    }
    names.sort();
    Some(names)
}

fn single<T>(all: &[T]) -> Option<&T> {
    all.first().filter(|_| all.len() == 1)
}
