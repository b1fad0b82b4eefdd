//! One copy: a tar archive with a snapshot and a few small files, compressed by gzip and encrypted by
//! age.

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

/// The folder of the small files in the archive.
const BESIDE: &str = "pki/";
/// Larger than any certificate or key.
const SECRET_BYTES_MAX: u64 = 64 << 10;

/// The public keys that a copy is encrypted to.
#[derive(Clone)]
pub struct Recipients(Vec<x25519::Recipient>);

impl fmt::Debug for Recipients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} recipients", self.0.len())
    }
}

impl Recipients {
    /// Reads public keys, `age1...`.
    ///
    /// # Errors
    /// If there is none, or one is invalid.
    pub fn parse(keys: &[String]) -> Result<Self, BackupError> {
        let parse = |key: &String| {
            let read = x25519::Recipient::from_str(key.trim());
            read.map_err(|_| BackupError::Recipient(key.clone()))
        };
        let all: Vec<_> = keys.iter().map(parse).collect::<Result<_, _>>()?;
        if all.is_empty() {
            Err(BackupError::Recipient(String::new()))
        } else {
            Ok(Self(all))
        }
    }
}

/// A small file beside the snapshot.
pub struct SecretFile {
    /// Its path, such as `etcd/ca.key`.
    pub path: String,
    /// Its contents.
    pub contents: Zeroizing<Vec<u8>>,
}

impl fmt::Debug for SecretFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretFile({})", self.path)
    }
}

/// What was in a copy.
#[derive(Debug)]
pub struct OpenedBackup {
    /// The file with the snapshot.
    pub snapshot: PathBuf,
    /// The files beside it.
    pub beside: Vec<SecretFile>,
}

/// Writes a copy into a temporary file.
pub(crate) async fn seal(
    name: &str,
    snapshot: &Path,
    beside: Vec<SecretFile>,
    recipients: &Recipients,
) -> Result<NamedTempFile, BackupError> {
    let (name, path, recipients) = (name.to_owned(), snapshot.to_owned(), recipients.clone());
    let work = spawn_blocking(move || {
        let sealed = write(&name, &path, &beside, &recipients);
        sealed.map_err(|source| BackupError::File { path, source })
    });
    work.await.expect("writing does not panic")
}

fn write(
    name: &str,
    snapshot: &Path,
    beside: &[SecretFile],
    recipients: &Recipients,
) -> io::Result<NamedTempFile> {
    let sealed = NamedTempFile::new()?;
    let keys = recipients.0.iter().map(|key| key as &dyn age::Recipient);
    let encryptor = age::Encryptor::with_recipients(keys).map_err(io::Error::other)?;
    let encrypted = encryptor.wrap_output(sealed.as_file())?;
    let mut archive = tar::Builder::new(GzEncoder::new(encrypted, Compression::default()));
    let file = File::open(snapshot)?;
    let length = file.metadata()?.len();
    archive.append_data(&mut head(length), name, file.take(length))?;
    for secret in beside {
        let contents = &secret.contents[..];
        let path = format!("{BESIDE}{}", secret.path);
        archive.append_data(&mut head(contents.len() as u64), path, contents)?;
    }
    archive.into_inner()?.finish()?.finish()?;
    sealed.as_file().sync_all()?;
    Ok(sealed)
}

fn head(length: u64) -> tar::Header {
    let mut head = tar::Header::new_gnu();
    head.set_size(length);
    head.set_mode(0o600);
    head
}

/// Reads a copy: the snapshot into a new file of this name in `folder`, the others into memory.
pub(crate) async fn open(
    name: &str,
    sealed: &Path,
    identity: &Path,
    folder: &Path,
) -> Result<OpenedBackup, BackupError> {
    let (name, sealed) = (name.to_owned(), sealed.to_owned());
    let (identity, folder) = (identity.to_owned(), folder.to_owned());
    let work = spawn_blocking(move || read(&name, &sealed, &identity, &folder));
    work.await.expect("reading does not panic")
}

fn read(
    name: &str,
    sealed: &Path,
    identity: &Path,
    folder: &Path,
) -> Result<OpenedBackup, BackupError> {
    let of_file = |path: &Path, source| BackupError::File {
        path: path.to_owned(),
        source,
    };
    let damaged = |why: String| BackupError::Sealed {
        name: name.to_owned(),
        why,
    };
    let keys = File::open(identity).map_err(|error| of_file(identity, error))?;
    let keys = age::IdentityFile::from_buffer(BufReader::new(keys));
    let keys = keys.map_err(|error| of_file(identity, error))?;
    let keys = keys.into_identities().map_err(|e| damaged(e.to_string()))?;
    let file = File::open(sealed).map_err(|error| of_file(sealed, error))?;
    let decryptor = age::Decryptor::new_buffered(BufReader::new(file));
    let decryptor = decryptor.map_err(|error| damaged(error.to_string()))?;
    let opened = decryptor.decrypt(keys.iter().map(|key| &**key as &dyn age::Identity));
    let opened = opened.map_err(|error| damaged(error.to_string()))?;
    // An error removes it: nobody should find a part of the cluster's data there.
    let mut new = NamedTempFile::new_in(folder).map_err(|error| of_file(folder, error))?;
    let unpacked = unpack(name, opened, new.as_file_mut());
    let Some(beside) = unpacked.map_err(|error| damaged(error.to_string()))? else {
        return Err(damaged("it has no snapshot".to_owned()));
    };
    let snapshot = folder.join(name);
    let kept = new.persist(&snapshot);
    kept.map_err(|error| of_file(&snapshot, error.error))?;
    Ok(OpenedBackup { snapshot, beside })
}

/// Returns the files beside the snapshot; none if there is no snapshot.
fn unpack(name: &str, opened: impl Read, to: &mut File) -> io::Result<Option<Vec<SecretFile>>> {
    let mut archive = tar::Archive::new(GzDecoder::new(opened));
    let (mut found, mut beside) = (false, Vec::new());
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.to_string_lossy().into_owned();
        if path == name {
            io::copy(&mut entry, to)?;
            to.sync_all()?;
            found = true;
        } else if let Some(path) = path.strip_prefix(BESIDE) {
            if entry.size() > SECRET_BYTES_MAX {
                return Err(io::Error::other(format!("{path} is too large")));
            }
            let mut contents = Zeroizing::new(Vec::new());
            entry.read_to_end(&mut contents)?;
            let path = path.to_owned();
            beside.push(SecretFile { path, contents });
        }
    }
    Ok(found.then_some(beside))
}

#[cfg(test)]
mod tests {
    use super::*;
    use age::secrecy::ExposeSecret as _;
    use std::fs;

    /// A file with a new private key, and its public key.
    fn key(folder: &Path, name: &str) -> (PathBuf, String) {
        let key = x25519::Identity::generate();
        let path = folder.join(name);
        let text = format!("# a comment\n{}\n", key.to_string().expose_secret());
        fs::write(&path, text).unwrap();
        (path, key.to_public().to_string())
    }

    #[tokio::test]
    async fn open_needs_one_of_the_keys_that_seal_was_given() {
        let folder = tempfile::tempdir().unwrap();
        let (one, public_one) = key(folder.path(), "one.txt");
        let (two, public_two) = key(folder.path(), "two.txt");
        let (other, _) = key(folder.path(), "other.txt");
        let database: Vec<u8> = (0..300_000_u32).map(|n| (n / 7) as u8).collect();
        let snapshot = folder.path().join("source.db");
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
            let opened = open("shop.db", sealed.path(), identity, folder.path());
            let opened = opened.await.unwrap();
            assert_eq!(opened.snapshot, folder.path().join("shop.db"));
            assert!(fs::read(&opened.snapshot).unwrap() == database);
            let [found] = &opened.beside[..] else {
                panic!("one file is beside it: {opened:?}")
            };
            assert_eq!(found.path, "etcd/ca.key");
            assert_eq!(found.contents, secret().contents);
        }
        let refused = open("shop.db", sealed.path(), &other, folder.path()).await;
        assert!(matches!(refused, Err(BackupError::Sealed { .. })));
        fs::write(sealed.path(), &bytes[..bytes.len() - 9]).unwrap();
        let cut = open("shop.db", sealed.path(), &one, folder.path()).await;
        assert!(matches!(cut, Err(BackupError::Sealed { .. })), "{cut:?}");
    }

    #[tokio::test]
    async fn open_leaves_no_part_of_a_damaged_copy() {
        let folder = tempfile::tempdir().unwrap();
        let (identity, public) = key(folder.path(), "key.txt");
        // What cannot be compressed: the first parts of the copy are intact.
        let mut number = 1_u64;
        let noise = std::iter::repeat_with(|| {
            number = number
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (number >> 56) as u8
        });
        let snapshot = folder.path().join("source.db");
        fs::write(&snapshot, noise.take(300_000).collect::<Vec<u8>>()).unwrap();
        let recipients = Recipients::parse(&[public]).unwrap();
        let sealed = seal("shop.db", &snapshot, Vec::new(), &recipients);
        let sealed = sealed.await.unwrap();
        let bytes = fs::read(sealed.path()).unwrap();
        fs::write(sealed.path(), &bytes[..bytes.len() - 9]).unwrap();
        let cut = open("shop.db", sealed.path(), &identity, folder.path()).await;
        assert!(matches!(cut, Err(BackupError::Sealed { .. })), "{cut:?}");
        let left = fs::read_dir(folder.path()).unwrap().count();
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
