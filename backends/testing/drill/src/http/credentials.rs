//! The credentials of a cluster's administrator, from a kubeconfig.

mod error;

pub use error::{CredentialsError, KubeconfigError, TlsError};

use base64::Engine as _;
use quorate_manifest::yaml;
use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde::Deserialize;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

/// The fields of a kubeconfig that are used.
#[derive(Deserialize)]
struct KubeconfigFile {
    #[serde(rename = "current-context")]
    current: String,
    contexts: Vec<KubeconfigEntry<KubeconfigContext>>,
    clusters: Vec<KubeconfigEntry<KubeconfigCluster>>,
    users: Vec<KubeconfigEntry<KubeconfigUser>>,
}

#[derive(Deserialize)]
struct KubeconfigEntry<T> {
    name: String,
    #[serde(alias = "context", alias = "cluster", alias = "user")]
    value: T,
}

#[derive(Deserialize)]
struct KubeconfigContext {
    cluster: String,
    user: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct KubeconfigCluster {
    server: String,
    tls_server_name: Option<String>,
    certificate_authority: Option<String>,
    certificate_authority_data: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct KubeconfigUser {
    client_certificate: Option<String>,
    client_certificate_data: Option<String>,
    client_key: Option<String>,
    client_key_data: Option<String>,
}

/// The credentials of a cluster's administrator. `Debug` does not show the key.
#[derive(Clone)]
pub struct AdminCredentials {
    pub(super) tls: Arc<ClientConfig>,
    pub(super) server_name: ServerName<'static>,
}

impl fmt::Debug for AdminCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Admin of {:?}", self.server_name)
    }
}

/// Builds a TLS configuration with a client certificate and one trusted CA. Session resumption is disabled, so that
/// every connection makes a full handshake.
///
/// # Errors
/// The CA, the certificate or the key is invalid. The error does not quote it.
pub fn tls_config(ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<ClientConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    for root in CertificateDer::pem_slice_iter(ca) {
        let root = root.map_err(|error| TlsError::Ca(error.into()))?;
        roots
            .add(root)
            .map_err(|error| TlsError::Ca(error.into()))?;
    }
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(certificate).collect();
    let chain = chain.map_err(|error| TlsError::Certificate(error.into()))?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| TlsError::Key)?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring has the default versions")
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key);
    let mut config = config.map_err(|error| TlsError::Certificate(error.into()))?;
    config.resumption = Resumption::disabled();
    Ok(config)
}

impl AdminCredentials {
    /// Reads a kubeconfig with a client certificate, as kubeadm writes it.
    ///
    /// # Errors
    /// The file is unreadable, incomplete or invalid. The error does not quote any part of a key.
    pub fn read(path: &Path) -> Result<Self, CredentialsError> {
        let dir = path.parent().unwrap_or(Path::new("."));
        let bytes = std::fs::read(path).map_err(KubeconfigError::Unreadable);
        let parsed = bytes.and_then(|bytes| Self::parse(&bytes, dir));
        parsed.map_err(|source| CredentialsError {
            path: path.to_owned(),
            source,
        })
    }

    fn parse(bytes: &[u8], dir: &Path) -> Result<Self, KubeconfigError> {
        let parsed = yaml::parse(bytes);
        let root = parsed.documents.first().ok_or(KubeconfigError::Empty)?;
        let config: KubeconfigFile = yaml::decode(root).map_err(KubeconfigError::Malformed)?;
        let context = find(&config.contexts, &config.current, "context")?;
        let cluster = find(&config.clusters, &context.cluster, "cluster")?;
        let user = find(&config.users, &context.user, "user")?;
        let read_pem = |data: &Option<String>, file: &Option<String>, field: &'static str| match (
            data, file,
        ) {
            (Some(data), _) => {
                let engine = base64::engine::general_purpose::STANDARD;
                engine
                    .decode(data.trim())
                    .map_err(|_| KubeconfigError::NotBase64(field))
            }
            (None, Some(file)) => std::fs::read(dir.join(file))
                .map_err(|error| KubeconfigError::FieldFile(field, file.clone(), error)),
            (None, None) => Err(KubeconfigError::NoField(field)),
        };
        let ca = read_pem(
            &cluster.certificate_authority_data,
            &cluster.certificate_authority,
            "certificate-authority",
        )?;
        let certificate = read_pem(
            &user.client_certificate_data,
            &user.client_certificate,
            "client-certificate",
        )?;
        let key = read_pem(&user.client_key_data, &user.client_key, "client-key")?;
        let host = cluster.tls_server_name.as_deref();
        let host = host.or_else(|| host_of(&cluster.server));
        let host = host.ok_or_else(|| KubeconfigError::InvalidUrl(cluster.server.clone()))?;
        let name = ServerName::try_from(host.to_owned());
        Ok(Self {
            tls: Arc::new(tls_config(&ca, &certificate, &key)?),
            server_name: name.map_err(|_| KubeconfigError::InvalidName(host.to_owned()))?,
        })
    }
}

fn find<'a, T>(
    entries: &'a [KubeconfigEntry<T>],
    name: &str,
    kind: &'static str,
) -> Result<&'a T, KubeconfigError> {
    let found = entries.iter().find(|entry| entry.name == name);
    found
        .map(|entry| &entry.value)
        .ok_or_else(|| KubeconfigError::NoEntry(kind, name.to_owned()))
}

fn host_of(server: &str) -> Option<&str> {
    let authority = server.strip_prefix("https://")?;
    let authority = authority.split('/').next()?;
    match authority.strip_prefix('[') {
        Some(ipv6) => ipv6.split(']').next(),
        None => authority.split(':').next(),
    }
    .filter(|host| !host.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_of_takes_the_host_from_a_server_url() {
        let cases = [
            ("https://api.lab:6443", Some("api.lab")),
            ("https://10.0.0.1", Some("10.0.0.1")),
            ("https://[2001:db8::1]:6443/x", Some("2001:db8::1")),
            ("http://api", None),
            ("https://", None),
        ];
        for (server, host) in cases {
            assert_eq!(host_of(server), host, "{server}");
        }
    }

    #[test]
    fn parse_names_what_is_missing_and_shows_no_key() {
        let text = "current-context: a\ncontexts: [{name: a, context: {cluster: c, user: u}}]\n\
            clusters: [{name: c, cluster: {server: 'https://x:1', certificate-authority-data: ''}}]\n\
            users: [{name: u, user: {client-certificate-data: '', client-key-data: U0VDUkVU}}]\n";
        let error_for = |text: &str| {
            AdminCredentials::parse(text.as_bytes(), Path::new("."))
                .unwrap_err()
                .to_string()
        };
        assert_eq!(error_for(text), "the client's key cannot be read");
        assert!(!error_for(text).contains("SECRET"));
        assert_eq!(
            error_for(&text.replace("name: u", "name: v")),
            "it has no user `u`"
        );
        let without = text.replace("client-key-data: U0VDUkVU", "");
        assert_eq!(error_for(&without), "it has no client-key");
        assert_eq!(error_for(""), "it is empty");
    }
}
