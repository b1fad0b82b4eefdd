//! A name server's configuration file, local or remote, which is read and replaced as a whole.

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

/// Why an endpoint does not name a directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum EndpointError {
    #[error("no directory for {FILE_NAME}")]
    Missing,
    #[error(transparent)]
    Remote(#[from] RemoteDirectoryError),
}

/// The content of the file, and the condition that prevents lost updates.
struct OpenedFile {
    file: DnsConfig,
    condition: WriteCondition,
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
    /// If the endpoint is malformed. The error shows the expected form.
    pub(super) fn new(endpoint: &str) -> Result<Self, EndpointError> {
        Ok(match endpoint.strip_prefix("ssh://") {
            Some(rest) => Self::Remote(RemoteDirectory::parse(rest)?),
            None if endpoint.is_empty() => return Err(EndpointError::Missing),
            None => Self::Local(LocalDirectory::new(endpoint)),
        })
    }

    /// Reads the configuration, or returns the default if there is no file.
    pub(super) fn read(&self) -> Result<DnsConfig, ApiError> {
        self.parse(&self.bytes()?)
    }

    /// Edits the configuration. Writes nothing if the edit changes nothing.
    ///
    /// # Errors
    /// If the edit fails, its result is invalid, or the directory is missing or not writable.
    pub(super) fn change(
        &self,
        change: impl FnOnce(&mut DnsConfig) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let mut opened = self.open()?;
        let before = opened.file.clone();
        change(&mut opened.file)?;
        if opened.file == before {
            return Ok(());
        }
        if let Err(findings) = config::build(&opened.file)
            && let Some(finding) = findings.first()
            // A name server would refuse a file without zones, but here such a file means that the last record was
            // removed.
            && !opened.file.zones.is_empty()
        {
            let text = format!("{self}: {}: {}", finding.path, finding.message);
            return Err(ApiError::new(ErrorClass::Invalid, text));
        }
        self.write(opened)
    }

    fn open(&self) -> Result<OpenedFile, ApiError> {
        let (bytes, condition) = match self {
            Self::Local(local) => {
                let lock = local.lock()?;
                (local.read()?, WriteCondition::Lock(lock))
            }
            Self::Remote(remote) => {
                let bytes = remote.read()?;
                (bytes.clone(), WriteCondition::Unchanged(bytes))
            }
        };
        let file = self.parse(&bytes)?;
        Ok(OpenedFile { file, condition })
    }

    fn write(&self, opened: OpenedFile) -> Result<(), ApiError> {
        let mut text = serde_json::to_vec_pretty(&opened.file).expect("a file is plain data");
        text.push(b'\n');
        match (self, opened.condition) {
            (Self::Local(local), WriteCondition::Lock(lock)) => local.write(&text, lock),
            (Self::Remote(remote), WriteCondition::Unchanged(before)) => {
                remote.write(&text, &before)
            }
            (Self::Local(_), WriteCondition::Unchanged(_))
            | (Self::Remote(_), WriteCondition::Lock(_)) => {
                unreachable!("the condition is the store's own")
            }
        }
    }

    /// Checks that the directory exists and is writable.
    pub(super) fn check_writable(&self) -> Result<(), ApiError> {
        match self {
            Self::Local(local) => local.lock().map(drop),
            Self::Remote(remote) => remote.check_writable(),
        }
    }

    fn bytes(&self) -> Result<Vec<u8>, ApiError> {
        match self {
            Self::Local(local) => local.read(),
            Self::Remote(remote) => remote.read(),
        }
    }

    fn parse(&self, bytes: &[u8]) -> Result<DnsConfig, ApiError> {
        if bytes.is_empty() {
            return Ok(DnsConfig::default());
        }
        let invalid = |diagnostics: Vec<Diagnostic>| {
            let first = diagnostics
                .first()
                .map_or("", |first| first.finding.message.as_str());
            ApiError::new(ErrorClass::Invalid, format!("{self} is invalid: {first}"))
        };
        document::read::<DnsConfig>(bytes, &[])
            .map(|read| read.value)
            .map_err(invalid)
    }
}

impl fmt::Display for ZoneStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Local(local) => write!(f, "{}", local.path().display()),
            Self::Remote(remote) => write!(f, "{remote}/{FILE_NAME}"),
        }
    }
}
