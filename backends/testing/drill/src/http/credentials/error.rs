//! Why credentials cannot be used. No message has a part of a key.

use quorate_manifest::diagnostic::Diagnostic;
use std::error::Error;
use std::io;
use std::path::PathBuf;

/// A kubeconfig that gives no credentials.
#[derive(Debug, thiserror::Error)]
#[error("{path}: {source}")]
pub struct CredentialsError {
    /// The kubeconfig.
    pub path: PathBuf,
    /// What is wrong with it.
    pub source: KubeconfigError,
}

/// What is wrong with a kubeconfig.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    /// It cannot be read.
    #[error(transparent)]
    Unreadable(io::Error),
    /// It has no document.
    #[error("it is empty")]
    Empty,
    /// It does not have the form of a kubeconfig.
    #[error("{}", .0.finding.message)]
    Malformed(Box<Diagnostic>),
    /// It lacks the context, cluster or user with this name.
    #[error("it has no {0} `{1}`")]
    NoEntry(&'static str, String),
    /// It lacks this field, as data and as a file.
    #[error("it has no {0}")]
    NoField(&'static str),
    /// The data of this field cannot be decoded.
    #[error("{0} is not base64")]
    NotBase64(&'static str),
    /// This field names this file, which cannot be read.
    #[error("{0} {1}: {2}")]
    FieldFile(&'static str, String, #[source] io::Error),
    /// The server's URL has no host.
    #[error("`{0}` is not the URL of a server")]
    InvalidUrl(String),
    /// TLS cannot check this name.
    #[error("`{0}` is not the name of a server")]
    InvalidName(String),
    /// Its certificates or its key are wrong.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Which part of the credentials TLS cannot use. The sources are errors of PEM or of rustls.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// The certificate of the authority.
    #[error("the CA certificate: {0}")]
    Authority(#[source] Box<dyn Error + Send + Sync>),
    /// The certificate of the client.
    #[error("the client's certificate: {0}")]
    Certificate(#[source] Box<dyn Error + Send + Sync>),
    /// The key of the client. It has no source, which could quote the key.
    #[error("the client's key cannot be read")]
    Key,
}
