//! Reads the etcd backups that control plane nodes store with `spec.volumeBackups`. No machine exists yet, so restic
//! runs on this computer.

use quorate_backup::{OpenedBackup, SecretFile, StoredBackup};
use quorate_cluster::ResticSnapshot;
use quorate_hosts::{ContentError, read_login, read_password};
use quorate_manifest::manifest::{BackupLocation, VolumeBackups};
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs};
use zeroize::Zeroizing;

/// Why the backups cannot be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ResticError {
    #[error("spec.volumeBackups: {0}")]
    Secret(#[from] ContentError),
    #[error("`spec.volumeBackups.to` is not a valid bucket URL")]
    Url,
    #[error("restic cannot be started: {0}; install it on this computer")]
    NotInstalled(io::Error),
    #[error("restic cannot read the backups in {repository}: {cause}")]
    Failed { repository: String, cause: String },
    #[error("restic's list of backups is invalid: {0}")]
    List(#[from] serde_json::Error),
    #[error("the backup {0} no longer exists")]
    Expired(String),
    #[error("the backup cannot be unpacked: {0}")]
    File(#[from] io::Error),
}

/// The restic repository with the etcd backups of all clusters that share a name.
pub(super) struct EtcdRepository {
    location: BackupLocation,
    login: Zeroizing<String>,
    password: Zeroizing<String>,
}

impl EtcdRepository {
    pub(super) fn open(backups: &VolumeBackups, cluster: &str) -> Result<Self, ResticError> {
        Ok(Self {
            location: backups.location(cluster).ok_or(ResticError::Url)?,
            login: read_login(&backups.credentials)?.into(),
            password: read_password(&backups.password)?.into(),
        })
    }

    /// The backups with the IDs of their snapshots, sorted by cluster and then by time.
    pub(super) fn list(&self) -> Result<Vec<(StoredBackup, String)>, ResticError> {
        let output = self.run(
            &["snapshots", "--json", "--tag", "complete"],
            Stdio::piped(),
        )?;
        let backups = ResticSnapshot::parse_list(&output)?
            .into_iter()
            .filter_map(|it| {
                // The name is used as a file name, so it must not contain a slash.
                let name = it.tag("name").filter(|it| !it.contains('/'))?.to_owned();
                Some((
                    StoredBackup {
                        uid: it.cluster_uid(),
                        name,
                    },
                    it.id,
                ))
            });
        let mut backups: Vec<_> = backups.collect();
        backups.sort();
        Ok(backups)
    }

    /// Downloads the snapshot into `dir`, and the keys into memory.
    pub(super) fn fetch(
        &self,
        backup: &StoredBackup,
        dir: &Path,
    ) -> Result<OpenedBackup, ResticError> {
        let found = self.list()?.into_iter().find(|it| it.0 == *backup);
        let (_, id) = found.ok_or_else(|| ResticError::Expired(backup.name.clone()))?;
        let archive = self.run(&["dump", &id, "/etcd/pki"], Stdio::piped())?;
        let mut secret_files = Vec::new();
        for entry in tar::Archive::new(&archive[..]).entries()? {
            let (mut entry, mut contents) = (entry?, Zeroizing::new(Vec::new()));
            entry.read_to_end(&mut contents)?;
            if let Some((_, path)) = entry.path()?.to_string_lossy().split_once("pki/") {
                secret_files.push(SecretFile {
                    path: path.to_owned(),
                    contents,
                });
            }
        }
        let (partial, snapshot) = (dir.join("download.partial"), dir.join(&backup.name));
        let file = fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&partial)?;
        if let Err(error) = self.run(&["dump", &id, "/etcd/snapshot.db"], file.into()) {
            fs::remove_file(&partial)?;
            return Err(error);
        }
        fs::rename(&partial, &snapshot)?;
        Ok(OpenedBackup {
            snapshot,
            secrets: secret_files,
        })
    }

    fn run(&self, arguments: &[&str], output: Stdio) -> Result<Zeroizing<Vec<u8>>, ResticError> {
        let repository = format!("{}/etcd", self.location.repositories);
        let (key, secret) = self.login.split_once(':').unwrap_or_default();
        let mut command = Command::new("restic");
        // The user's environment variables would override these settings, or be combined with these credentials.
        for (name, _) in env::vars_os() {
            if ["RESTIC_", "AWS_"]
                .iter()
                .any(|it| name.to_string_lossy().starts_with(it))
            {
                command.env_remove(name);
            }
        }
        command
            .args(["--no-lock", "--no-cache", "--quiet", "--repo", &repository])
            .args(arguments)
            .env("RESTIC_PASSWORD", &*self.password)
            .envs([
                ("AWS_ACCESS_KEY_ID", key),
                ("AWS_SECRET_ACCESS_KEY", secret),
            ])
            .envs(
                self.location
                    .region
                    .iter()
                    .map(|it| ("AWS_DEFAULT_REGION", it)),
            );
        let result = command
            .stdout(output)
            .output()
            .map_err(ResticError::NotInstalled)?;
        if result.status.success() {
            return Ok(result.stdout.into());
        }
        let errors = String::from_utf8_lossy(&result.stderr);
        let cause = errors.lines().take(3).collect::<Vec<_>>().join(" ");
        Err(ResticError::Failed { repository, cause })
    }
}
