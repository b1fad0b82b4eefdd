//! Queries the user's own ssh for the host keys that it knows for a destination.

use crate::destination::SshDestination;
use crate::host_keys::plain_key;
use std::process::{Command, Stdio};

/// Tells a user how to remove the key of a reinstalled machine.
pub(crate) const REMOVE_OLD_KEY: &str = "remove the old key from your `known_hosts` (`ssh-keygen -R ADDRESS`, \
    or `ssh-keygen -R '[ADDRESS]:PORT'` if the port is not 22)";

/// Returns the keys that the user's `known_hosts` has for a destination, so that a host that `ssh` refuses on the
/// command line is also refused here. Empty if the user's ssh configuration disables host key checking.
#[must_use]
pub fn keys_known_to_user(destination: &SshDestination) -> Vec<String> {
    let mut ssh = Command::new("ssh");
    ssh.arg("-G");
    if let Some(port) = destination.port {
        ssh.args(["-p", &port.to_string()]);
    }
    if let Some(user) = &destination.user {
        ssh.args(["-l", user]);
    }
    ssh.arg("--").arg(&destination.address);
    known_keys(&stdout_of(&mut ssh).unwrap_or_default())
}

/// The keys of the host that this output of `ssh -G` describes.
fn known_keys(config: &str) -> Vec<String> {
    let Some(host) = KnownHost::parse(config) else {
        return Vec::new();
    };
    let look_up = |file: &&str| {
        let mut keygen = Command::new("ssh-keygen");
        stdout_of(keygen.args(["-F", host.name.as_str(), "-f", *file]))
    };
    let found = host.files.iter().filter_map(look_up);
    found.flat_map(|lines| plain_keys(&lines)).collect()
}

/// Returns the standard output of a program, if it succeeds.
fn stdout_of(program: &mut Command) -> Option<String> {
    let result = program.stdin(Stdio::null()).output().ok()?;
    let text = String::from_utf8_lossy(&result.stdout).into_owned();
    result.status.success().then_some(text)
}

/// Where ssh looks for a host's key.
#[derive(Debug, PartialEq, Eq)]
struct KnownHost<'a> {
    /// The host's name as it is written in the files.
    name: String,
    files: Vec<&'a str>,
}

impl<'a> KnownHost<'a> {
    /// Reads the output of `ssh -G`.
    fn parse(config: &'a str) -> Option<Self> {
        let value = |name: &str| {
            let mut lines = config.lines().filter_map(|line| line.split_once(' '));
            lines.find_map(|(option, value)| (option == name).then_some(value))
        };
        if value("stricthostkeychecking") == Some("false") {
            return None;
        }
        let host = value("hostname")?;
        let name = match (value("hostkeyalias"), value("port")) {
            (Some(alias), _) => alias.to_owned(),
            (None, None | Some("22")) => host.to_owned(),
            (None, Some(port)) => format!("[{host}]:{port}"),
        };
        let files = ["userknownhostsfile", "globalknownhostsfile"];
        let files = files.into_iter().filter_map(value);
        let files = files.flat_map(str::split_whitespace).collect();
        Some(Self { name, files })
    }
}

/// Returns the keys in the output of `ssh-keygen -F`, except CA keys and revoked keys.
fn plain_keys(lines: &str) -> Vec<String> {
    let lines = lines.lines().filter(|line| !line.starts_with(['#', '@']));
    let keys = lines.filter_map(|line| line.split_once(' '));
    keys.filter_map(|(_, key)| plain_key(key)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDgaKFMZaY7Yu17zdJKUShWqMo6sX4ZhvFVMLPwNxYQr";

    #[test]
    fn known_host_follows_the_ssh_configuration() {
        // From OpenSSH 9.2.
        let config = "host box\nhostname 192.0.2.7\nport 2222\nstricthostkeychecking ask\n\
            globalknownhostsfile /etc/ssh/ssh_known_hosts\nuserknownhostsfile /root/a /root/b\n";
        let name = |config: &str| KnownHost::parse(config).map(|known| known.name);
        let known = KnownHost::parse(config).unwrap();
        assert_eq!(known.name, "[192.0.2.7]:2222");
        let files = ["/root/a", "/root/b", "/etc/ssh/ssh_known_hosts"];
        assert_eq!(known.files, files);
        let default_port = config.replace("2222", "22");
        assert_eq!(name(&default_port).as_deref(), Some("192.0.2.7"));
        let alias = format!("{config}hostkeyalias box\n");
        assert_eq!(name(&alias).as_deref(), Some("box"));
        assert_eq!(name(&config.replace(" ask", " false")), None);
        assert_eq!(name(""), None);
    }

    #[test]
    fn plain_keys_leaves_out_cas_and_revoked_keys() {
        let found = format!(
            "# Host 192.0.2.7 found: line 1\n|1|uGLR=|wrmN= {KEY} a comment\n\
             # Host 192.0.2.7 found: line 2 REVOKED\n@revoked * {KEY}\n\
             # Host 192.0.2.7 found: line 3 CA\n@cert-authority * {KEY}\n192.0.2.7 ssh-new AAAA\n"
        );
        assert_eq!(plain_keys(&found), [KEY]);
    }

    #[test]
    #[ignore = "needs ssh-keygen"]
    fn advised_commands_remove_the_old_key() {
        if Command::new("ssh-keygen").arg("-?").output().is_err() {
            quorate_testing::skip("needs ssh-keygen in the PATH");
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("known_hosts").display().to_string();
        std::fs::write(&file, format!("192.0.2.7 {KEY}\n[192.0.2.7]:2222 {KEY}\n")).unwrap();
        let mut commands = REMOVE_OLD_KEY.split('`').filter(|it| it.contains(" -R "));
        for port in ["22", "2222"] {
            let config = format!("hostname 192.0.2.7\nport {port}\nuserknownhostsfile {file}");
            assert_eq!(known_keys(&config), [KEY]);
            let command = commands.next().unwrap().replace("ADDRESS", "192.0.2.7");
            let command = command.replace("PORT", port) + " -f \"$0\"";
            stdout_of(Command::new("sh").args(["-c", &command, &file])).unwrap();
            assert_eq!(known_keys(&config), [""; 0]);
        }
    }
}
