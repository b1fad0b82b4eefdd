//! Installs Quorate on a machine as a standby, with the home directory that the user has prepared for it.

use crate::local_file::LocalFile;
use crate::machine::RemoteMachine;
use crate::programs::ProgramRole;
use crate::scripts::{INSTALL_STANDBY, PROGRAMS, STANDBY_LIB};
use crate::transfer::REPORT_INTERVAL;
use crate::{JobRunner, MachineAdapter, MachineJob, PREPARE_LIMIT};
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_manifest::opaque::Opaque;
use quorate_model::call::{ApiError, CallResult, ErrorClass, Reply};
use sha2::{Digest, Sha256};
use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use tokio::time::Instant;

/// The size limit of a standby's home directory. It is enough for credentials and the files that a manifest names, but
/// too small for a person's home directory.
const MAX_HOME_BYTES: u64 = 16 << 20;

/// The directory with snapshots. It is not copied, because a standby creates its own.
const SNAPSHOTS: &str = ".quorate";

/// The configuration and files that are installed on standbys.
pub struct StandbySetup {
    state_url: String,
    /// The standbys' home directory as a tar, or why it cannot be read.
    home: io::Result<Vec<u8>>,
    /// Whether the standbys' home directory exists on this computer.
    has_home: bool,
    /// The release and the digest of the home directory. It changes when standbys need an update.
    identity: String,
    /// Whether standbys with another identity count as outdated.
    checks_identity: bool,
}

impl StandbySetup {
    /// `state_url` is the URL of the state's bucket, and `release` names this release of Quorate. `checks_identity` is
    /// false on a standby, because its own files may be outdated.
    #[must_use]
    pub fn new(state_url: String, release: &str, home: &Path, checks_identity: bool) -> Self {
        let (mut tar, has_home) = (tar::Builder::new(Vec::new()), home.exists());
        let home = append(&mut tar, home, Path::new("")).and_then(|()| tar.into_inner());
        let digest = home
            .as_ref()
            .map(|tar| format!("{:x}", Sha256::digest(tar)));
        Self {
            identity: format!("{release} {}", digest.unwrap_or_default()),
            state_url,
            home,
            has_home,
            checks_identity,
        }
    }

    /// The prefix that an up-to-date standby's identity must have. Empty if every identity is accepted.
    pub(crate) fn expected_identity(&self) -> String {
        if self.checks_identity {
            self.identity.clone()
        } else {
            String::new()
        }
    }
}

fn archive(tar: &[u8]) -> io::Result<LocalFile> {
    let mut gzip = GzEncoder::new(tempfile::tempfile()?, Compression::fast());
    gzip.write_all(tar)?;
    LocalFile::read(gzip.finish()?)
}

/// Appends a directory, following symbolic links. The same files always give the same tar.
fn append(tar: &mut tar::Builder<Vec<u8>>, dir: &Path, name: &Path) -> io::Result<()> {
    let with_path = |path: &Path, error| io::Error::other(format!("{}: {error}", path.display()));
    let entries = fs::read_dir(dir).map_err(|error| with_path(dir, error))?;
    let mut entries = entries
        .map(|it| Ok(it?.file_name()))
        .collect::<io::Result<Vec<_>>>()?;
    entries.sort_unstable();
    for entry in entries.iter().filter(|it| *it != SNAPSHOTS) {
        let (path, name) = (dir.join(entry), name.join(entry));
        let metadata = fs::metadata(&path).map_err(|error| with_path(&path, error))?;
        if metadata.is_dir() {
            append(tar, &path, &name)?;
        } else if tar.get_ref().len() as u64 + metadata.len() > MAX_HOME_BYTES {
            return Err(io::Error::other(format!(
                "it has more than {} MiB",
                MAX_HOME_BYTES >> 20
            )));
        } else if metadata.is_file() {
            let bytes = fs::read(&path).map_err(|error| with_path(&path, error))?;
            if let Some(opaque) =
                Opaque::of(&bytes).filter(|it| !it.is_expected_at(&entry.to_string_lossy()))
            {
                return Err(io::Error::other(format!("{} {opaque}", path.display())));
            }
            let mut header = tar::Header::new_gnu();
            header.set_size(bytes.len() as u64);
            header.set_mode(0o600);
            tar.append_data(&mut header, name, &bytes[..])?;
        }
    }
    Ok(())
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Lets the adapter install standbys.
    #[must_use]
    pub fn with_standbys(mut self, setup: Option<StandbySetup>) -> Self {
        self.standbys = setup;
        self
    }

    /// Returns the setup for a new or an installed standby. An installed standby keeps its home directory if this
    /// computer does not have that directory, so that the person on call does not need the credentials in it.
    ///
    /// # Errors
    /// `Invalid`: the state is not in a bucket, or the home directory cannot be read.
    pub fn standby_setup(&self, is_new: bool) -> Result<&StandbySetup, ApiError> {
        let setup = self.standbys.as_ref().ok_or_else(|| {
            ApiError::new(
                ErrorClass::Invalid,
                "spec.standbys needs the state in a bucket",
            )
        })?;
        match &setup.home {
            Err(error) if is_new || setup.has_home => Err(unusable_home(error)),
            _ => Ok(setup),
        }
    }

    pub(crate) async fn install_standby(
        &self,
        remote: &RemoteMachine<'_, R>,
        fingerprint: u64,
    ) -> CallResult {
        let setup = self.standby_setup(false)?;
        let archive = setup.home.as_deref().ok().map(archive).transpose();
        let archive = archive.map_err(|error| unusable_home(&error))?;
        let digest = archive.as_ref().map(|it| it.digest.clone());
        let job = MachineJob::changing(
            "set up the standby",
            &[PROGRAMS, STANDBY_LIB, INSTALL_STANDBY],
            PREPARE_LIMIT,
        )
        .with("Q_PRINT", format!("{fingerprint:016x}"))
        .with("Q_HOME", digest.unwrap_or_default())
        .with("Q_STATE", setup.state_url.clone())
        .with("Q_STANDBY", setup.identity.clone());
        let install = || self.run_with_program(remote, job.clone(), ProgramRole::Standby);
        if let Some((to, archive)) = install().await?.value("wants home").zip(archive) {
            let report_at = Instant::now() + REPORT_INTERVAL;
            remote
                .upload("upload the standby's home", &archive, to, Some(report_at))
                .await?;
            if install().await?.value("wants home").is_some() {
                let message = format!("{}: the uploaded home is missing again", remote.machine);
                return Err(ApiError::new(ErrorClass::Retryable, message));
            }
        }
        Ok(Reply::Done)
    }
}

fn unusable_home(error: &io::Error) -> ApiError {
    ApiError::new(ErrorClass::Invalid, format!("spec.standbys.home: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_credentials_outdate_a_standby() {
        let home = tempfile::tempdir().unwrap();
        let setup = || StandbySetup::new(String::new(), "1.0", home.path(), true);
        let with = |file: &str, bytes: &[u8]| {
            let path = home.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, bytes).unwrap();
            setup().expected_identity()
        };
        let first = with(".ssh/key", b"a");
        assert_eq!(with(".quorate/shop/snapshot", b"a"), first);
        assert_ne!(with(".ssh/key", b"b"), first);
        // Without a usable home directory, only the release is compared.
        assert_eq!(with("film", &vec![0; 17 << 20]), "1.0 ");
        assert_eq!(
            setup().home.unwrap_err().to_string(),
            "it has more than 16 MiB"
        );
    }
}
