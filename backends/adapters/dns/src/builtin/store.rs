//! The configuration file, local or remote: read, and replaced as a whole.

use super::local::{DirectoryLock, FILE_NAME, LocalDirectory};
use super::remote::{RemoteDirectory, RemoteDirectoryError};
use quorate_manifest::diagnostic::Diagnostic;
use quorate_manifest::document;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_name_server::config::{self, DnsConfig};
use std::fmt;

#[derive(Debug, Clone)]
pub(super) enum ZoneStore {
    Local(LocalDirectory),
    Remote(RemoteDirectory),
}

/// Why an endpoint names no directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum EndpointError {
    #[error("no directory for {FILE_NAME}")]
    Missing,
    #[error(transparent)]
    Remote(#[from] RemoteDirectoryError),
}

/// The content of the file, and what prevents lost updates.
struct OpenedFile {
    file: DnsConfig,
    seal: WriteCondition,
}

enum WriteCondition {
    /// No other process writes while the lock is held.
    Lock(DirectoryLock),
    /// The file is replaced only if it still has these bytes.
    Unchanged(Vec<u8>),
}

impl ZoneStore {
    /// Parses an endpoint: a directory, or `ssh://user@host/directory`.
    ///
    /// # Errors
    /// The mistake, with the expected form.
    pub(super) fn new(endpoint: &str) -> Result<Self, EndpointError> {
        Ok(match endpoint.strip_prefix("ssh://") {
            Some(rest) => Self::Remote(RemoteDirectory::parse(rest)?),
            None if endpoint.is_empty() => return Err(EndpointError::Missing),
            None => Self::Local(LocalDirectory::new(endpoint)),
        })
    }

    /// The configuration; the default if there is no file.
    pub(super) fn read(&self) -> Result<DnsConfig, ApiError> {
        self.parse(&self.bytes()?)
    }

    /// Edits the configuration. Writes nothing if the edit changes nothing.
    ///
    /// # Errors
    /// An error of the edit, an invalid result, or a directory that is missing or not writable.
    pub(super) fn change(
        &self,
        change: impl FnOnce(&mut DnsConfig) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let mut held = self.open()?;
        let before = held.file.clone();
        change(&mut held.file)?;
        if held.file == before {
            return Ok(());
        }
        if let Err(findings) = config::build(&held.file)
            && let Some(finding) = findings.first()
            // Without zones a name server would refuse it, but here the last record was removed.
            && !held.file.zones.is_empty()
        {
            let text = format!("{self}: {}: {}", finding.path, finding.message);
            return Err(ApiError::new(ErrorClass::Invalid, text));
        }
        self.write(held)
    }

    fn open(&self) -> Result<OpenedFile, ApiError> {
        let (bytes, seal) = match self {
            Self::Local(near) => {
                let lock = near.lock()?;
                (near.read()?, WriteCondition::Lock(lock))
            }
            Self::Remote(far) => {
                let bytes = far.read()?;
                (bytes.clone(), WriteCondition::Unchanged(bytes))
            }
        };
        let file = self.parse(&bytes)?;
        Ok(OpenedFile { file, seal })
    }

    /// Replaces the file.
    fn write(&self, held: OpenedFile) -> Result<(), ApiError> {
        let mut text = serde_json::to_vec_pretty(&held.file).expect("a file is plain data");
        text.push(b'\n');
        match (self, held.seal) {
            (Self::Local(near), WriteCondition::Lock(lock)) => near.write(&text, lock),
            (Self::Remote(far), WriteCondition::Unchanged(before)) => far.write(&text, &before),
            (Self::Local(_), WriteCondition::Unchanged(_))
            | (Self::Remote(_), WriteCondition::Lock(_)) => {
                unreachable!("the condition is the store's own")
            }
        }
    }

    /// Checks that the directory exists and is writable.
    pub(super) fn check_writable(&self) -> Result<(), ApiError> {
        match self {
            Self::Local(near) => near.lock().map(drop),
            Self::Remote(far) => far.writable(),
        }
    }

    fn bytes(&self) -> Result<Vec<u8>, ApiError> {
        match self {
            Self::Local(near) => near.read(),
            Self::Remote(far) => far.read(),
        }
    }

    fn parse(&self, bytes: &[u8]) -> Result<DnsConfig, ApiError> {
        if bytes.is_empty() {
            return Ok(DnsConfig::default());
        }
        let wrong = |all: Vec<Diagnostic>| {
            let first = all
                .first()
                .map_or("", |first| first.finding.message.as_str());
            ApiError::new(ErrorClass::Invalid, format!("{self} is invalid: {first}"))
        };
        document::read::<DnsConfig>(bytes, &[])
            .map(|read| read.value)
            .map_err(wrong)
    }
}

impl fmt::Display for ZoneStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(near) => write!(f, "{}", near.path().display()),
            Self::Remote(far) => write!(f, "{far}/{FILE_NAME}"),
        }
    }
}
