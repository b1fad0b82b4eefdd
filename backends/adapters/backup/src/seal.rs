//! The format of a backup: a tar archive with a snapshot and a few small secret files, compressed with gzip and
//! encrypted with age.

use crate::BackupError;
use age::x25519;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use std::fmt;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::str::FromStr as _;
use tempfile::NamedTempFile;
use tokio::task::spawn_blocking;
use zeroize::Zeroizing;

/// The directory of the secret files in the archive.
const SECRETS_DIR: &str = "pki/";
/// The size limit of a secret file, which exceeds the size of any certificate or key.
const SECRET_BYTES_MAX: u64 = 64 << 10;

/// The public keys that a backup is encrypted to.
#[derive(Clone)]
pub struct Recipients(Vec<x25519::Recipient>);

impl fmt::Debug for Recipients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} recipients", self.0.len())
    }
}

impl Recipients {
    /// Parses public keys of the form `age1...`.
    ///
    /// # Errors
    /// If `keys` is empty or a key is invalid.
    pub fn parse(keys: &[String]) -> Result<Self, BackupError> {
        let parse = |key: &String| {
            let read = x25519::Recipient::from_str(key.trim());
            read.map_err(|_| BackupError::Recipient(key.clone()))
        };
        let recipients: Vec<_> = keys.iter().map(parse).collect::<Result<_, _>>()?;
        if recipients.is_empty() {
            Err(BackupError::Recipient(String::new()))
        } else {
            Ok(Self(recipients))
        }
    }
}

/// A small file, such as a key, that is stored with the snapshot.
pub struct SecretFile {
    /// The relative path, such as `etcd/ca.key`.
    pub path: String,
    /// The file's contents.
    pub contents: Zeroizing<Vec<u8>>,
}

impl fmt::Debug for SecretFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretFile({})", self.path)
    }
}

/// The contents of a decrypted backup.
#[derive(Debug)]
pub struct OpenedBackup {
    /// The path of the extracted snapshot.
    pub snapshot: PathBuf,
    /// The secret files that were stored with the snapshot.
    pub secrets: Vec<SecretFile>,
}

/// Writes an encrypted backup to a temporary file.
pub(crate) async fn seal(
    name: &str,
    snapshot: &Path,
    secrets: Vec<SecretFile>,
    recipients: &Recipients,
) -> Result<NamedTempFile, BackupError> {
    let (name, path, recipients) = (name.to_owned(), snapshot.to_owned(), recipients.clone());
    let work = spawn_blocking(move || {
        let sealed = write(&name, &path, &secrets, &recipients);
        sealed.map_err(|source| BackupError::File { path, source })
    });
    work.await.expect("writing does not panic")
}

fn write(
    name: &str,
    snapshot: &Path,
    secrets: &[SecretFile],
    recipients: &Recipients,
) -> io::Result<NamedTempFile> {
    let sealed = NamedTempFile::new()?;
    let keys = recipients.0.iter().map(|key| key as &dyn age::Recipient);
    let encryptor = age::Encryptor::with_recipients(keys).map_err(io::Error::other)?;
    let encrypted = encryptor.wrap_output(sealed.as_file())?;
    let mut archive = tar::Builder::new(GzEncoder::new(encrypted, Compression::default()));
    let file = File::open(snapshot)?;
    let length = file.metadata()?.len();
    archive.append_data(&mut tar_header(length), name, file.take(length))?;
    for secret in secrets {
        let contents = &secret.contents[..];
        let path = format!("{SECRETS_DIR}{}", secret.path);
        archive.append_data(&mut tar_header(contents.len() as u64), path, contents)?;
    }
    archive.into_inner()?.finish()?.finish()?;
    sealed.as_file().sync_all()?;
    Ok(sealed)
}

fn tar_header(length: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_size(length);
    header.set_mode(0o600);
    header
}

/// Decrypts a backup. Extracts the snapshot to a new file `name` in `dir`, and the secret files into memory.
pub(crate) async fn open(
    name: &str,
    sealed: &Path,
    identity: &Path,
    dir: &Path,
) -> Result<OpenedBackup, BackupError> {
    let (name, sealed) = (name.to_owned(), sealed.to_owned());
    let (identity, dir) = (identity.to_owned(), dir.to_owned());
    let work = spawn_blocking(move || read(&name, &sealed, &identity, &dir));
    work.await.expect("reading does not panic")
}

fn read(
    name: &str,
    sealed: &Path,
    identity: &Path,
    dir: &Path,
) -> Result<OpenedBackup, BackupError> {
    let file_error = |path: &Path, source| BackupError::File {
        path: path.to_owned(),
        source,
    };
    let damaged = |why: String| BackupError::Unreadable {
        name: name.to_owned(),
        why,
    };
    let keys = File::open(identity).map_err(|error| file_error(identity, error))?;
    let keys = age::IdentityFile::from_buffer(BufReader::new(keys));
    let keys = keys.map_err(|error| file_error(identity, error))?;
    let keys = keys.into_identities().map_err(|e| damaged(e.to_string()))?;
    let file = File::open(sealed).map_err(|error| file_error(sealed, error))?;
    let decryptor = age::Decryptor::new_buffered(BufReader::new(file));
    let decryptor = decryptor.map_err(|error| damaged(error.to_string()))?;
    let plaintext = decryptor.decrypt(keys.iter().map(|key| &**key as &dyn age::Identity));
    let plaintext = plaintext.map_err(|error| damaged(error.to_string()))?;
    // The temporary file is removed on error, so that no partial cluster data is left behind.
    let mut temp_file = NamedTempFile::new_in(dir).map_err(|error| file_error(dir, error))?;
    let unpacked = unpack(name, plaintext, temp_file.as_file_mut());
    let Some(secrets) = unpacked.map_err(|error| damaged(error.to_string()))? else {
        return Err(damaged("it has no snapshot".to_owned()));
    };
    let snapshot = dir.join(name);
    let persisted = temp_file.persist(&snapshot);
    persisted.map_err(|error| file_error(&snapshot, error.error))?;
    Ok(OpenedBackup { snapshot, secrets })
}

/// Writes the snapshot to `out` and returns the secret files, or `None` if the archive has no snapshot.
fn unpack(name: &str, plaintext: impl Read, out: &mut File) -> io::Result<Option<Vec<SecretFile>>> {
    let mut archive = tar::Archive::new(GzDecoder::new(plaintext));
    let (mut has_snapshot, mut secrets) = (false, Vec::new());
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.to_string_lossy().into_owned();
        if path == name {
            io::copy(&mut entry, out)?;
            out.sync_all()?;
            has_snapshot = true;
        } else if let Some(path) = path.strip_prefix(SECRETS_DIR) {
            if entry.size() > SECRET_BYTES_MAX {
                return Err(io::Error::other(format!("{path} is too large")));
            }
            let mut contents = Zeroizing::new(Vec::new());
            entry.read_to_end(&mut contents)?;
            let path = path.to_owned();
            secrets.push(SecretFile { path, contents });
        }
    }
    Ok(has_snapshot.then_some(secrets))
}

#[cfg(test)]
mod tests {
    use super::*;
    use age::secrecy::ExposeSecret as _;
    use std::fs;

    /// Writes a new private key to a file, and returns its path and the public key.
    fn key(dir: &Path, name: &str) -> (PathBuf, String) {
        let key = x25519::Identity::generate();
        let path = dir.join(name);
        let text = format!("# a comment\n{}\n", key.to_string().expose_secret());
        fs::write(&path, text).unwrap();
        (path, key.to_public().to_string())
    }

    #[tokio::test]
    async fn open_needs_one_of_the_keys_that_seal_was_given() {
        let dir = tempfile::tempdir().unwrap();
        let (one, public_one) = key(dir.path(), "one.txt");
        let (two, public_two) = key(dir.path(), "two.txt");
        let (other, _) = key(dir.path(), "other.txt");
        let database: Vec<u8> = (0..300_000_u32).map(|n| (n / 7) as u8).collect();
        let snapshot = dir.path().join("source.db");
        fs::write(&snapshot, &database).unwrap();
        let recipients = Recipients::parse(&[public_one, public_two]).unwrap();
        let secret = || SecretFile {
            path: "etcd/ca.key".to_owned(),
            contents: Zeroizing::new(b"a key".to_vec()),
        };
        let sealed = seal("shop.db", &snapshot, vec![secret()], &recipients);
        let sealed = sealed.await.unwrap();
        let bytes = fs::read(sealed.path()).unwrap();
        assert!(bytes.starts_with(b"age-encryption.org/v1\n"));
        assert!(bytes.len() < database.len(), "it is compressed");
        for identity in [&one, &two] {
            let opened = open("shop.db", sealed.path(), identity, dir.path());
            let opened = opened.await.unwrap();
            assert_eq!(opened.snapshot, dir.path().join("shop.db"));
            assert!(fs::read(&opened.snapshot).unwrap() == database);
            let [found] = &opened.secrets[..] else {
                panic!("one file is beside it: {opened:?}")
            };
            assert_eq!(found.path, "etcd/ca.key");
            assert_eq!(found.contents, secret().contents);
        }
        let refused = open("shop.db", sealed.path(), &other, dir.path()).await;
        assert!(matches!(refused, Err(BackupError::Unreadable { .. })));
        fs::write(sealed.path(), &bytes[..bytes.len() - 9]).unwrap();
        let cut = open("shop.db", sealed.path(), &one, dir.path()).await;
        assert!(
            matches!(cut, Err(BackupError::Unreadable { .. })),
            "{cut:?}"
        );
    }

    #[tokio::test]
    async fn open_leaves_no_part_of_a_damaged_backup() {
        let dir = tempfile::tempdir().unwrap();
        let (identity, public) = key(dir.path(), "key.txt");
        // Use incompressible data, so that the first chunks of the backup stay intact.
        let mut number = 1_u64;
        let noise = std::iter::repeat_with(|| {
            number = number
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (number >> 56) as u8
        });
        let snapshot = dir.path().join("source.db");
        fs::write(&snapshot, noise.take(300_000).collect::<Vec<u8>>()).unwrap();
        let recipients = Recipients::parse(&[public]).unwrap();
        let sealed = seal("shop.db", &snapshot, Vec::new(), &recipients);
        let sealed = sealed.await.unwrap();
        let bytes = fs::read(sealed.path()).unwrap();
        fs::write(sealed.path(), &bytes[..bytes.len() - 9]).unwrap();
        let cut = open("shop.db", sealed.path(), &identity, dir.path()).await;
        assert!(
            matches!(cut, Err(BackupError::Unreadable { .. })),
            "{cut:?}"
        );
        let left = fs::read_dir(dir.path()).unwrap().count();
        assert_eq!(left, 2, "the key and the source");
    }

    #[test]
    fn recipients_are_public_keys() {
        for wrong in ["", "age1x", "AGE-SECRET-KEY-1QQ", "ssh-ed25519 AAAA"] {
            let read = Recipients::parse(&[wrong.to_owned()]);
            assert!(matches!(read, Err(BackupError::Recipient(_))), "{wrong}");
        }
        assert!(Recipients::parse(&[]).is_err());
    }
}
