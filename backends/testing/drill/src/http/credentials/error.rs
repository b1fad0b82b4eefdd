//! Errors that occur when credentials are read. No message contains any part of a key.

use quorate_manifest::diagnostic::Diagnostic;
use std::error::Error;
use std::io;
use std::path::PathBuf;

/// A kubeconfig without usable credentials.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {source}")]
pub struct CredentialsError {
    /// The path of the kubeconfig.
    pub path: PathBuf,
    /// What is wrong with the kubeconfig.
    pub source: KubeconfigError,
}

/// What is wrong with a kubeconfig.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    /// The file cannot be read.
    #[error(transparent)]
    Unreadable(io::Error),
    /// The file has no YAML document.
    #[error("it is empty")]
    Empty,
    /// The document is not a valid kubeconfig.
    #[error("{}", .0.finding.message)]
    Malformed(Box<Diagnostic>),
    /// The context, cluster or user with this name is missing.
    #[error("it has no {0} `{1}`")]
    NoEntry(&'static str, String),
    /// This field is missing, both as inline data and as a file.
    #[error("it has no {0}")]
    NoField(&'static str),
    /// The data of this field cannot be decoded.
    #[error("{0} is not base64")]
    NotBase64(&'static str),
    /// The file that this field names cannot be read.
    #[error("{0} {1}: {2}")]
    FieldFile(&'static str, String, #[source] io::Error),
    /// The server's URL has no host.
    #[error("`{0}` is not the URL of a server")]
    InvalidUrl(String),
    /// This host is not a valid TLS server name.
    #[error("`{0}` is not the name of a server")]
    InvalidName(String),
    /// The certificates or the key are invalid.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// The part of the credentials that TLS cannot use. The sources are PEM or rustls errors.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The CA certificate.
    #[error("the CA certificate: {0}")]
    Ca(#[source] Box<dyn Error + Send + Sync>),
    /// The client certificate.
    #[error("the client's certificate: {0}")]
    Certificate(#[source] Box<dyn Error + Send + Sync>),
    /// The client key. There is no source error, because it could quote the key.
    #[error("the client's key cannot be read")]
    Key,
}
