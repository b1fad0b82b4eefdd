//! Certificates and certificate signing requests, which are generated in this process.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, KeyPair, SanType, date_time_ymd,
};
use std::net::Ipv4Addr;
use std::time::{Duration, SystemTime};

const HOUR: Duration = Duration::from_secs(3600);

/// A new CA, and a certificate that it has issued, in PEM format.
#[derive(Debug)]
pub struct IssuedCertificate {
    /// The CA's certificate.
    pub ca: String,
    /// A certificate for servers, and for clients in the group `system:masters`.
    pub certificate: String,
    /// The private key of that certificate, as PKCS #8.
    pub key: String,
}

/// Issues a certificate for `kubernetes`, `localhost`, 127.0.0.1 and these addresses. It is valid for two days.
///
/// # Panics
/// If the operating system provides no entropy.
#[must_use]
pub fn issue(addresses: &[Ipv4Addr]) -> IssuedCertificate {
    let mut ca = parameters(None, "ca");
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(ca, new_key()).expect("the CA is valid");

    let mut node = parameters(Some("system:masters"), "node");
    node.subject_alt_names = ["DNS:kubernetes", "DNS:localhost", "IP:127.0.0.1"]
        .into_iter()
        .map(alternative_name)
        .chain(addresses.iter().map(|&it| SanType::IpAddress(it.into())))
        .collect();
    node.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    node.use_authority_key_identifier_extension = true;
    let key = new_key();
    let certificate = node.signed_by(&key, &ca).expect("the CA signs");
    IssuedCertificate {
        ca: ca.pem(),
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    }
}

/// A certificate signing request in PEM format. `names` lists its alternative names, such as `DNS:a,IP:::1,email:a@b`.
///
/// # Panics
/// If a name has another form.
#[must_use]
pub fn signing_request(organization: &str, common_name: &str, names: &str) -> String {
    let mut request = parameters(Some(organization), common_name);
    request.subject_alt_names = names.split(',').map(alternative_name).collect();
    let request = request.serialize_request(&new_key());
    request.and_then(|it| it.pem()).expect("it is valid")
}

fn new_key() -> KeyPair {
    KeyPair::generate().expect("there is entropy")
}

fn parameters(organization: Option<&str>, common_name: &str) -> CertificateParams {
    let mut subject = DistinguishedName::new();
    if let Some(organization) = organization {
        subject.push(DnType::OrganizationName, organization);
    }
    subject.push(DnType::CommonName, common_name);
    let elapsed = SystemTime::UNIX_EPOCH.elapsed().expect("the clock is set");
    let now = date_time_ymd(1970, 1, 1) + elapsed;
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = subject;
    (parameters.not_before, parameters.not_after) = (now, now + 48 * HOUR);
    parameters
}

fn alternative_name(name: &str) -> SanType {
    match name.split_once(':') {
        Some(("DNS", host)) => SanType::DnsName(host.try_into().expect(name)),
        Some(("IP", address)) => SanType::IpAddress(address.parse().expect(name)),
        Some(("email", address)) => SanType::Rfc822Name(address.try_into().expect(name)),
        _ => panic!("{name} is no alternative name"),
    }
}
