//! Adds a user that the image does not have, as cloud-init would: an account with sudo and without a password.

use super::{PasswdEntry, create_dir_inside, replace_file};
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The first UID for regular users.
const FIRST_ID: u32 = 1000;

/// Adds a user, and a group with the same name and ID.
pub(super) fn add(root: &Path, user: &str) -> io::Result<PasswdEntry> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_';
    if user.is_empty() || !user.chars().all(is_allowed) {
        return Err(io::Error::other(format!(
            "`{user}` is not a valid user name"
        )));
    }
    let etc = create_dir_inside(root, Path::new("etc"))?;
    let passwd = fs::read_to_string(etc.join("passwd"))?;
    let group = fs::read_to_string(etc.join("group")).unwrap_or_default();
    let is_taken = |id: u32| {
        let id = id.to_string();
        let mut lines = passwd.lines().chain(group.lines());
        lines.any(|line| line.split(':').nth(2) == Some(id.as_str()))
    };
    let id = (FIRST_ID..).find(|id| !is_taken(*id));
    let id = id.expect("a system has few accounts");
    // No password matches the hash `*`.
    let passwd = format!("{passwd}{user}:*:{id}:{id}::/home/{user}:/bin/bash\n");
    replace_file(&etc, "passwd", &passwd, 0o644)?;
    replace_file(&etc, "group", &format!("{group}{user}:*:{id}:\n"), 0o644)?;
    let sudoers = create_dir_inside(root, Path::new("etc/sudoers.d"))?;
    let rule = format!("{user} ALL=(ALL) NOPASSWD:ALL\n");
    replace_file(&sudoers, "90-cloud-init-users", &rule, 0o440)?;
    let home = PathBuf::from("home").join(user);
    chown(create_dir_inside(root, &home)?, Some(id), Some(id))?;
    Ok(PasswdEntry {
        uid: id,
        gid: id,
        home,
    })
}
