//! The files that host settings put on a machine, and where their content comes from.

use crate::volume_backups::{BACKUP_HOME, backup_script, backup_settings, volumes_password};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::manifest::{Credentials, ImageRegistry, Manifest, NodePool, Role};
use quorate_manifest::opaque::Opaque;
use quorate_manifest::text::to_utf8;
use quorate_model::host_settings::{
    VOLUME_BACKUPS, file_key, pool_backups, pool_registries, registry_key,
};
use std::io::Read as _;
use std::path::PathBuf;
use std::{env, fs, io};

/// The size is limited because files are sent as part of a script.
const MAX_FILE_BYTES: usize = 1 << 20;

/// `scripts/registries.sh` copies the logins from this directory into containerd's configuration.
const LOGINS: &str = "/var/lib/quorate/host-settings/logins";

/// Why the content of a file is not available. No message contains any of that content.
#[derive(Debug, thiserror::Error)]
pub enum ContentError {
    /// A local file cannot be read.
    #[error("{0} cannot be read: {1}")]
    Unreadable(String, io::Error),
    /// A local file is too large.
    #[error("{0} is larger than 1 MiB")]
    TooLarge(String),
    /// An environment variable is missing.
    #[error("the environment variable {0} is not set")]
    Unset(String),
    /// The manifest refers to a Secret.
    #[error("the Secret {0} is inside a Kubernetes cluster; use `env` or `file`")]
    InCluster(String),
    /// A login is malformed.
    #[error("{0} does not have the form USERNAME:PASSWORD")]
    MalformedLogin(String),
    /// The backup password is too short, or has several lines.
    #[error("{0} must be one line of at least 16 characters; `openssl rand -hex 32` prints one")]
    WeakPassword(String),
    /// A CA file contains no certificate, or contains a private key.
    #[error("{0} must contain certificates in PEM format, and no private key")]
    NoCertificates(String),
    /// The content is still encrypted, or is only a pointer to the real content.
    #[error("{0} {1}")]
    Opaque(String, Opaque),
}

enum ContentSource<'a> {
    Text(String),
    Local(&'a str),
    Certificates(&'a str),
    Login(&'a Credentials),
    EtcdPassword(&'a Credentials),
    VolumesPassword(&'a Credentials),
}

/// A file on a machine.
pub(super) struct ManagedFile<'a> {
    /// The key of the setting that the file belongs to.
    pub(super) key: String,
    pub(super) path: String,
    pub(super) mode: &'a str,
    source: ContentSource<'a>,
}

impl ManagedFile<'_> {
    /// Whether the manifest alone determines the file's content.
    pub(super) fn is_inline(&self) -> bool {
        matches!(self.source, ContentSource::Text(_))
    }

    /// Reads the content on every call, so that a long-running service notices a rotated password.
    pub(super) fn content(&self) -> Result<Vec<u8>, ContentError> {
        match &self.source {
            ContentSource::Text(text) => Ok(text.clone().into_bytes()),
            ContentSource::Local(path) => {
                let bytes = read_bytes(path)?;
                match Opaque::of(&bytes).filter(|it| !it.is_expected_at(&self.path)) {
                    Some(opaque) => Err(ContentError::Opaque((*path).to_owned(), opaque)),
                    None => Ok(bytes),
                }
            }
            // containerd accepts base64, which needs no escaping in TOML.
            ContentSource::Login(source) => Ok(STANDARD.encode(read_login(source)?).into_bytes()),
            ContentSource::EtcdPassword(source) => read_password(source).map(String::into_bytes),
            ContentSource::VolumesPassword(source) => {
                Ok(volumes_password(&read_password(source)?).into_bytes())
            }
            ContentSource::Certificates(path) => {
                let text = read_text(path)?;
                if !text.contains("-----BEGIN CERTIFICATE-----") || text.contains("PRIVATE KEY") {
                    return Err(ContentError::NoCertificates((*path).to_owned()));
                }
                Ok(text.into_bytes())
            }
        }
    }
}

/// The files of a pool, and those of its registries and backups.
pub(super) fn managed_files<'a>(
    manifest: &'a Manifest,
    pool: &'a NodePool,
) -> Vec<ManagedFile<'a>> {
    let pool_files = pool.files.iter().map(|file| ManagedFile {
        key: file_key(file),
        path: file.path.clone(),
        mode: file.permissions(),
        source: match &file.from {
            Some(path) => ContentSource::Local(path),
            None => ContentSource::Text(file.content.clone().unwrap_or_default()),
        },
    });
    let registries = pool_registries(manifest, pool).iter();
    let files = pool_files.chain(registries.flat_map(registry_files));
    files.chain(backup_files(manifest, pool)).collect()
}

fn backup_files<'a>(manifest: &'a Manifest, pool: &NodePool) -> Vec<ManagedFile<'a>> {
    let Some(backups) = pool_backups(manifest, pool) else {
        return Vec::new();
    };
    let settings = backup_settings(backups, &manifest.metadata.name);
    let mut sources = vec![
        ("backup.sh", ContentSource::Text(backup_script())),
        ("settings", ContentSource::Text(settings)),
        ("credentials", ContentSource::Login(&backups.credentials)),
        (
            "volumes-password",
            ContentSource::VolumesPassword(&backups.password),
        ),
    ];
    if pool.roles.contains(&Role::ControlPlane) {
        sources.push((
            "etcd-password",
            ContentSource::EtcdPassword(&backups.password),
        ));
    }
    let files = sources.into_iter().map(|(name, source)| ManagedFile {
        key: VOLUME_BACKUPS.to_owned(),
        path: format!("{BACKUP_HOME}/{name}"),
        mode: "0600",
        source,
    });
    files.collect()
}

fn registry_files(registry: &ImageRegistry) -> Vec<ManagedFile<'_>> {
    let directory = registry.directory();
    let (mut sources, mut hosts_toml) = (Vec::new(), String::new());
    if let Some(ca) = &registry.ca {
        // Without a hosts.toml, containerd trusts the directory's *.crt files.
        let path = format!("{directory}/ca.crt");
        hosts_toml.push_str(&format!("ca = \"{path}\"\n"));
        sources.push((path, ContentSource::Certificates(ca)));
    }
    for (index, mirror) in registry.mirrors.iter().enumerate() {
        let url = mirror.url.trim_end_matches('/');
        hosts_toml.push_str(&format!("[host.\"{url}\"]\n"));
        hosts_toml.push_str("capabilities = [\"pull\", \"resolve\"]\n");
        // Otherwise containerd appends /v2.
        if url.contains("/v2/") {
            hosts_toml.push_str("override_path = true\n");
        }
        if let Some(ca) = &mirror.ca {
            let path = format!("{directory}/mirror-{index}.pem");
            hosts_toml.push_str(&format!("ca = \"{path}\"\n"));
            sources.push((path, ContentSource::Certificates(ca)));
        }
    }
    if !registry.mirrors.is_empty() {
        sources.push((
            format!("{directory}/hosts.toml"),
            ContentSource::Text(hosts_toml),
        ));
    }
    for (host, credentials) in registry.logins() {
        sources.push((
            format!("{LOGINS}/{host}"),
            ContentSource::Login(credentials),
        ));
    }
    let files = sources.into_iter().map(|(path, source)| ManagedFile {
        key: registry_key(registry),
        path,
        mode: "0600",
        source,
    });
    files.collect()
}

/// Returns the name and the text of a secret.
fn read_secret(credentials: &Credentials) -> Result<(&String, String), ContentError> {
    let (name, text) = match credentials {
        Credentials::Env(name) => {
            let text = env::var(name).map_err(|_| ContentError::Unset(name.clone()))?;
            (name, text)
        }
        Credentials::File(path) => (path, read_text(path)?),
        Credentials::Secret(name) => return Err(ContentError::InCluster(name.clone())),
    };
    if let Some(opaque) = Opaque::of(text.as_bytes()) {
        return Err(ContentError::Opaque(name.clone(), opaque));
    }
    Ok((name, text))
}

/// Reads the password of volume backups.
///
/// # Errors
/// If the password cannot be read, or is not one line of at least 16 characters.
pub fn read_password(source: &Credentials) -> Result<String, ContentError> {
    let (name, text) = read_secret(source)?;
    let password = text.trim();
    // Invalid UTF-8 was replaced during reading, so restic would read a different password from the same file.
    let is_invalid = |it: char| it.is_control() || it == char::REPLACEMENT_CHARACTER;
    if password.chars().count() < 16 || password.contains(is_invalid) {
        return Err(ContentError::WeakPassword(name.clone()));
    }
    Ok(password.to_owned())
}

/// Reads `USERNAME:PASSWORD`, or an access key in that form.
///
/// # Errors
/// If the login cannot be read, or has a different form.
pub fn read_login(credentials: &Credentials) -> Result<String, ContentError> {
    let (name, text) = read_secret(credentials)?;
    let (user, password) = text.trim().split_once(':').unwrap_or_default();
    // Reject JSON and YAML documents, which also contain colons.
    let is_document = user.contains(['"', '\n']) || password.starts_with([' ', '\r', '\n']);
    if user.is_empty() || password.is_empty() || is_document {
        return Err(ContentError::MalformedLogin(name.clone()));
    }
    Ok(text.trim().to_owned())
}

fn read_text(path: &str) -> Result<String, ContentError> {
    let text = String::from_utf8_lossy(&to_utf8(&read_bytes(path)?)).into_owned();
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

fn read_bytes(path: &str) -> Result<Vec<u8>, ContentError> {
    let mut bytes = Vec::new();
    fs::File::open(expand_home(path))
        .and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes))
        .map_err(|error| ContentError::Unreadable(path.to_owned(), error))?;
    if bytes.len() > MAX_FILE_BYTES {
        return Err(ContentError::TooLarge(path.to_owned()));
    }
    Ok(bytes)
}

/// Expands a leading `~/` in a path from the manifest to the home directory, as a shell does.
#[must_use]
pub fn expand_home(path: &str) -> PathBuf {
    match (path.strip_prefix("~/"), env::home_dir()) {
        (Some(rest), Some(home)) => home.join(rest),
        _ => PathBuf::from(path),
    }
}
