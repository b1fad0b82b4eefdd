//! The root file systems of containers: one clone of an image directory per machine.
//!
//! Files under `/usr` are hard links to the image if both are on one file system, because packages replace such files
//! and never edit them in place. All other files are copied. A clone is created under a temporary name and renamed when
//! it is complete; a deletion renames it first.
//!
//! Coreutils' `cp` and `rm` do the work, because they preserve owners, times, device nodes and extended attributes, and
//! are killed when their call is cancelled. Does not know libvirt.

mod new_user;

use super::error_class::disk_error;
use super::metadata::id_from_dir_name;
use crate::host_key::HostKey;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, lchown};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Instant;
use std::{fs, io};
use tokio::process::Command;

const CREATING_SUFFIX: &str = "~making";
const DELETED_SUFFIX: &str = "~gone";

/// The files that differ between machines.
pub(super) struct RootfsFiles {
    pub(super) hostname: String,
    pub(super) user: String,
    pub(super) keys: Vec<String>,
    pub(super) host_key: HostKey,
    pub(super) nameserver: Ipv4Addr,
}

/// A user in `/etc/passwd`.
struct PasswdEntry {
    uid: u32,
    gid: u32,
    home: PathBuf,
}

fn passwd_entry(root: &Path, user: &str) -> io::Result<Option<PasswdEntry>> {
    let passwd = fs::read_to_string(root.join("etc/passwd"))?;
    let line = passwd.lines().find_map(|line| {
        let mut parts = line.split(':');
        (parts.next() == Some(user)).then(|| parts.collect::<Vec<_>>())
    });
    Ok(line.and_then(|parts| {
        Some(PasswdEntry {
            uid: parts.get(1)?.parse().ok()?,
            gid: parts.get(2)?.parse().ok()?,
            home: PathBuf::from(parts.get(4)?.trim_start_matches('/')),
        })
    }))
}

/// Returns a sentence that describes what is wrong with an image, or `None` if it is valid.
pub(super) fn image_problem(image: &Path, user: &str) -> Option<String> {
    let path = image.display();
    if !image.is_dir() {
        return Some(format!("the image {path} is not a directory on this host"));
    }
    if init_program(image).is_none() {
        return Some(format!(
            "the image {path} has neither /sbin/init nor /init-wrap"
        ));
    }
    match passwd_entry(image, user) {
        Ok(Some(_)) => None,
        Ok(None) => Some(format!("the image {path} has no user {user}")),
        Err(error) => Some(format!(
            "the image {path} has no readable /etc/passwd: {error}"
        )),
    }
}

/// Returns the program for PID 1, preferring the image's own wrapper.
pub(super) fn init_program(image: &Path) -> Option<String> {
    let exists = |path: &&str| {
        // Links inside an image are absolute and must not be followed on this host.
        fs::symlink_metadata(image.join(path.trim_start_matches('/'))).is_ok()
    };
    let init = ["/init-wrap", "/sbin/init"].into_iter().find(exists);
    init.map(str::to_owned)
}

/// Creates a directory inside a root file system. Rejects symbolic links, which could lead outside it.
fn create_dir_inside(root: &Path, dir: &Path) -> io::Result<PathBuf> {
    let mut path = root.to_path_buf();
    for part in dir.components() {
        path.push(part);
        if path.is_symlink() {
            let message = format!("/{} in the image is a link", dir.display());
            return Err(io::Error::other(message));
        }
        if !path.exists() {
            fs::create_dir(&path)?;
        }
    }
    Ok(path)
}

/// Replaces a file without writing into the old one, which may be shared with the image.
fn replace_file(dir: &Path, name: &str, content: &str, mode: u32) -> io::Result<()> {
    let path = dir.join(name);
    match fs::remove_file(&path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let file = fs::File::create_new(&path)?;
    file.set_permissions(fs::Permissions::from_mode(mode))?;
    io::Write::write_all(&mut &file, content.as_bytes())
}

/// Writes a file at a relative path in a root file system. Scripts are made executable.
pub(super) fn add_file(root: &Path, path: &str, content: &str) -> io::Result<()> {
    let (dir, name) = path.rsplit_once('/').unwrap_or(("", path));
    let mode = if content.starts_with("#!") {
        0o700
    } else {
        0o644
    };
    replace_file(
        &create_dir_inside(root, Path::new(dir))?,
        name,
        content,
        mode,
    )
}

fn write_files(root: &Path, files: &RootfsFiles) -> io::Result<()> {
    let etc = create_dir_inside(root, Path::new("etc"))?;
    let name = &files.hostname;
    replace_file(&etc, "hostname", &format!("{name}\n"), 0o644)?;
    let hosts = format!("127.0.0.1 localhost\n127.0.1.1 {name}\n::1 localhost\n");
    replace_file(&etc, "hosts", &hosts, 0o644)?;
    let resolver = format!("nameserver {}\n", files.nameserver);
    replace_file(&etc, "resolv.conf", &resolver, 0o644)?;
    // Leave the file empty, so that systemd writes a new ID at the first start.
    replace_file(&etc, "machine-id", "", 0o644)?;
    let ssh = create_dir_inside(root, Path::new("etc/ssh"))?;
    for entry in fs::read_dir(&ssh)? {
        let entry = entry?;
        let name = entry.file_name();
        if name.to_string_lossy().starts_with("ssh_host_") {
            fs::remove_file(entry.path())?;
        }
    }
    let private = files.host_key.private.reveal();
    replace_file(&ssh, "ssh_host_ed25519_key", private, 0o600)?;
    let public = format!("{}\n", files.host_key.public);
    replace_file(&ssh, "ssh_host_ed25519_key.pub", &public, 0o644)?;
    let user = match passwd_entry(root, &files.user)? {
        Some(user) => user,
        None => new_user::add(root, &files.user)?,
    };
    let dir = create_dir_inside(root, &user.home.join(".ssh"))?;
    let mut keys = files.keys.join("\n");
    keys.push('\n');
    replace_file(&dir, "authorized_keys", &keys, 0o600)?;
    fs::set_permissions(&dir, fs::Permissions::from_mode(0o700))?;
    chown(&dir, Some(user.uid), Some(user.gid))?;
    let keys = dir.join("authorized_keys");
    lchown(keys, Some(user.uid), Some(user.gid))
}

/// Runs a program. It is killed if the call is cancelled.
pub(super) async fn run(program: &str, arguments: &[&Path], doing: &str) -> Result<(), ApiError> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .env("LC_ALL", "C")
        .kill_on_drop(true);
    let started = Instant::now();
    let output = command.output().await;
    let output = output.map_err(|error| disk_error(doing, &error))?;
    let ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    tracing::debug!(program, doing, status = %output.status, ms, "program ended");
    if output.status.success() {
        return Ok(());
    }
    let message = String::from_utf8_lossy(&output.stderr);
    let class = match () {
        () if message.contains("No space left") || message.contains("quota exceeded") => {
            ErrorClass::Quota
        }
        () if message.contains("Permission denied") || message.contains("not permitted") => {
            ErrorClass::Auth
        }
        () => ErrorClass::Retryable,
    };
    let last_line = message
        .lines()
        .last()
        .unwrap_or("it failed without a message");
    Err(ApiError::new(class, format!("{doing}: {last_line}")))
}

fn sibling(root: &Path, suffix: &str) -> PathBuf {
    let mut name = root.file_name().expect("a root has a name").to_owned();
    name.push(suffix);
    root.with_file_name(name)
}

async fn erase(dir: &Path, action: &str) -> Result<(), ApiError> {
    let options = ["-rf", "--one-file-system", "--"].map(Path::new);
    run("rm", &[&options[..], &[dir]].concat(), action).await
}

/// Creates a machine's root file system from scratch.
pub(super) async fn create(root: &Path, image: &Path, files: &RootfsFiles) -> Result<(), ApiError> {
    let action = format!("cloning {}", image.display());
    let failed = |error: io::Error| disk_error(&action, &error);
    remove(root).await?;
    let parent = root.parent().expect("a root is in a folder");
    fs::create_dir_all(parent).map_err(failed)?;
    // Restrict access to the directory, because the files contain host keys and cluster secrets.
    let private = fs::Permissions::from_mode(0o711);
    fs::set_permissions(parent, private).map_err(failed)?;
    let temp_root = sibling(root, CREATING_SUFFIX);
    fs::create_dir(&temp_root).map_err(failed)?;
    let meta = fs::metadata(image).map_err(failed)?;
    fs::set_permissions(&temp_root, fs::Permissions::from_mode(meta.mode() & 0o7777))
        .map_err(failed)?;
    let device = fs::metadata(&temp_root).map_err(failed)?.dev();
    let mut to_copy = Vec::new();
    for entry in fs::read_dir(image).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let is_dir = !path.is_symlink() && path.is_dir();
        let is_usr = path.file_name() == Some("usr".as_ref());
        if is_dir && is_usr && fs::metadata(&path).map_err(failed)?.dev() == device {
            let options = ["-al", "--"].map(Path::new);
            run(
                "cp",
                &[&options[..], &[&path, &temp_root]].concat(),
                &action,
            )
            .await?;
        } else {
            to_copy.push(path);
        }
    }
    if !to_copy.is_empty() {
        let mut arguments = vec![Path::new("-a"), Path::new("--")];
        arguments.extend(to_copy.iter().map(PathBuf::as_path));
        arguments.push(&temp_root);
        run("cp", &arguments, &action).await?;
    }
    write_files(&temp_root, files).map_err(failed)?;
    fs::rename(&temp_root, root).map_err(failed)
}

/// Deletes a machine's root file system, and the owner's directory if it is then empty.
pub(super) async fn remove(root: &Path) -> Result<(), ApiError> {
    let action = format!("removing {}", root.display());
    let trash = sibling(root, DELETED_SUFFIX);
    erase(&trash, &action).await?;
    match fs::rename(root, &trash) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(disk_error(&action, &error));
        }
        Ok(()) | Err(_) => {}
    }
    erase(&trash, &action).await?;
    erase(&sibling(root, CREATING_SUFFIX), &action).await?;
    if let Some(parent) = root.parent() {
        // This fails if the directory has other machines or is already gone.
        let _ignored = fs::remove_dir(parent);
    }
    Ok(())
}

/// Lists the machines that have files in an owner's directory, whether complete or not, each with its path.
pub(super) fn list_machines(owner_dir: &Path) -> Result<Vec<(ResourceId, String)>, ApiError> {
    let action = format!("listing {}", owner_dir.display());
    let entries = match fs::read_dir(owner_dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|error| disk_error(&action, &error))?,
    };
    let mut machines = Vec::new();
    for entry in entries {
        let path = entry.map_err(|error| disk_error(&action, &error))?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let machine = name.split('~').next().unwrap_or_default();
        machines.push((id_from_dir_name(machine), path.display().to_string()));
    }
    Ok(machines)
}

#[cfg(test)]
mod tests;
