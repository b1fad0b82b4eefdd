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

/// Credentials of the administrator of a cluster. `Debug` shows no key.
#[derive(Clone)]
pub struct AdminCredentials {
    pub(super) tls: Arc<ClientConfig>,
    pub(super) name: ServerName<'static>,
}

impl fmt::Debug for AdminCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Admin of {:?}", self.name)
    }
}

/// TLS with a client certificate and one trusted authority, without session resumption: every connection
/// is a new one.
///
/// # Errors
/// Which of them is wrong and why, without its text.
pub fn tls_config(
    authority: &[u8],
    certificate: &[u8],
    key: &[u8],
) -> Result<ClientConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    for one in CertificateDer::pem_slice_iter(authority) {
        let one = one.map_err(|error| TlsError::Authority(error.into()))?;
        roots
            .add(one)
            .map_err(|error| TlsError::Authority(error.into()))?;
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
    /// What is missing or wrong, without any part of a key.
    pub fn read(path: &Path) -> Result<Self, CredentialsError> {
        let folder = path.parent().unwrap_or(Path::new("."));
        let bytes = std::fs::read(path).map_err(KubeconfigError::Unreadable);
        let parsed = bytes.and_then(|bytes| Self::parse(&bytes, folder));
        parsed.map_err(|source| CredentialsError {
            path: path.to_owned(),
            source,
        })
    }

    fn parse(bytes: &[u8], folder: &Path) -> Result<Self, KubeconfigError> {
        let parsed = yaml::parse(bytes);
        let root = parsed.documents.first().ok_or(KubeconfigError::Empty)?;
        let config: KubeconfigFile = yaml::decode(root).map_err(KubeconfigError::Malformed)?;
        let context = find(&config.contexts, &config.current, "context")?;
        let cluster = find(&config.clusters, &context.cluster, "cluster")?;
        let user = find(&config.users, &context.user, "user")?;
        let part =
            |data: &Option<String>, file: &Option<String>, what: &'static str| match (data, file) {
                (Some(data), _) => {
                    let engine = base64::engine::general_purpose::STANDARD;
                    engine
                        .decode(data.trim())
                        .map_err(|_| KubeconfigError::NotBase64(what))
                }
                (None, Some(file)) => std::fs::read(folder.join(file))
                    .map_err(|error| KubeconfigError::FieldFile(what, file.clone(), error)),
                (None, None) => Err(KubeconfigError::NoField(what)),
            };
        let authority = part(
            &cluster.certificate_authority_data,
            &cluster.certificate_authority,
            "certificate-authority",
        )?;
        let certificate = part(
            &user.client_certificate_data,
            &user.client_certificate,
            "client-certificate",
        )?;
        let key = part(&user.client_key_data, &user.client_key, "client-key")?;
        let host = cluster.tls_server_name.as_deref();
        let host = host.or_else(|| host_of(&cluster.server));
        let host = host.ok_or_else(|| KubeconfigError::InvalidUrl(cluster.server.clone()))?;
        let name = ServerName::try_from(host.to_owned());
        Ok(Self {
            tls: Arc::new(tls_config(&authority, &certificate, &key)?),
            name: name.map_err(|_| KubeconfigError::InvalidName(host.to_owned()))?,
        })
    }
}

fn find<'a, T>(
    all: &'a [KubeconfigEntry<T>],
    name: &str,
    what: &'static str,
) -> Result<&'a T, KubeconfigError> {
    let found = all.iter().find(|one| one.name == name);
    found
        .map(|one| &one.value)
        .ok_or_else(|| KubeconfigError::NoEntry(what, name.to_owned()))
}

fn host_of(server: &str) -> Option<&str> {
    let rest = server.strip_prefix("https://")?;
    let rest = rest.split('/').next()?;
    match rest.strip_prefix('[') {
        Some(six) => six.split(']').next(),
        None => rest.split(':').next(),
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
    fn parse_names_what_a_kubeconfig_lacks_and_shows_no_key() {
        let text = "current-context: a\ncontexts: [{name: a, context: {cluster: c, user: u}}]\n\
            clusters: [{name: c, cluster: {server: 'https://x:1', certificate-authority-data: ''}}]\n\
            users: [{name: u, user: {client-certificate-data: '', client-key-data: U0VDUkVU}}]\n";
        let said = |text: &str| {
            AdminCredentials::parse(text.as_bytes(), Path::new("."))
                .unwrap_err()
                .to_string()
        };
        assert_eq!(said(text), "the client's key cannot be read");
        assert!(!said(text).contains("SECRET"));
        assert_eq!(
            said(&text.replace("name: u", "name: v")),
            "it has no user `u`"
        );
        let without = text.replace("client-key-data: U0VDUkVU", "");
        assert_eq!(said(&without), "it has no client-key");
        assert_eq!(said(""), "it is empty");
    }
}
