//! Creates private temporary directories whose paths are short enough for Unix sockets.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use tempfile::TempDir;

/// The longest socket path on macOS, in bytes. Linux allows four more.
const LONGEST_PATH: usize = 103;

/// The longest name of a socket. OpenSSH first creates its control socket with a random suffix.
const LONGEST_NAME: &str = "master.0123456789abcdef";

/// Creates the directory in `TMPDIR`, or in `/tmp` if that path is too long.
pub(crate) fn create(prefix: &str) -> io::Result<TempDir> {
    create_in(&std::env::temp_dir(), prefix)
}

fn create_in(preferred: &Path, prefix: &str) -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder
        .prefix(prefix)
        .permissions(Permissions::from_mode(0o700));
    let directory = builder.tempdir_in(preferred)?;
    if directory.path().join(LONGEST_NAME).as_os_str().len() <= LONGEST_PATH {
        Ok(directory)
    } else {
        builder.tempdir_in("/tmp")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn control_socket_fits_for_any_length_of_tmpdir() {
        let root = tempfile::tempdir_in("/tmp").unwrap();
        for length in 1..120 {
            let preferred = root.path().join("x".repeat(length));
            std::fs::create_dir(&preferred).unwrap();
            let directory = create_in(&preferred, "quorate-ssh-").unwrap();
            let socket = directory.path().join(LONGEST_NAME);
            UnixListener::bind(&socket).unwrap();
            assert_eq!(
                socket.starts_with(&preferred),
                preferred.as_os_str().len() <= 60
            );
            let mode = directory.path().metadata().unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o700);
        }
    }
}
