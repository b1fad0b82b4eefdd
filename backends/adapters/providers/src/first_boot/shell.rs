//! The first boot as a shell script, for providers that have no firewall.

use super::BootCommand;
use crate::host_key::HostKey;
use quorate_adapter_contract::Secret;
use quorate_model::resource::OpenPort;

const STEPS: &str = include_str!("without_firewall.sh");

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

fn ssh_rule(ssh: &OpenPort) -> String {
    let sources: Vec<_> = ssh.from.iter().map(ToString::to_string).collect();
    let rule = format!("tcp dport {} accept", ssh.port);
    if sources.is_empty() {
        rule
    } else {
        format!("ip saddr {{ {} }} {rule}", sources.join(", "))
    }
}

/// Returns a script for root that closes all ports except `ssh`, runs the commands, and then installs the login and the
/// host key. The script contains the private host key.
#[must_use]
pub fn script(
    user: &str,
    authorized_keys: &[String],
    host_key: &HostKey,
    ssh: &OpenPort,
    commands: &[BootCommand],
) -> Secret {
    let line = |command: &BootCommand| {
        let words: Vec<_> = command.iter().map(|word| quoted(word)).collect();
        words.join(" ")
    };
    let commands: Vec<_> = commands.iter().map(line).collect();
    let variables = [
        ("Q_SSH", ssh_rule(ssh)),
        ("Q_COMMANDS", commands.join("\n")),
        ("Q_USER", user.to_owned()),
        ("Q_KEYS", authorized_keys.join("\n")),
        ("Q_PRIVATE", host_key.private.reveal().to_owned()),
        ("Q_PUBLIC", host_key.public.clone()),
    ];
    let variables = variables.map(|(name, value)| format!("{name}={}\n", quoted(&value)));
    Secret::new(format!("#!/bin/sh\n{}{STEPS}", variables.concat()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::process::Command;

    #[test]
    fn the_login_is_installed_once_and_only_behind_the_filter() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir_all(root.path().join("etc/systemd/system")).unwrap();
        let (key, login) = (HostKey::generate(), "ssh-ed25519 AAAA it's $(me)");
        let ssh = OpenPort {
            from: vec!["192.0.2.0/24".parse().unwrap()],
            ..OpenPort::ssh()
        };
        let commands = crate::first_boot::commands(Some("echo 'it ran' >>log"), None);
        let text = script("admin", &[login.to_owned()], &key, &ssh, &commands);
        // Run the script in its own directory, with shell functions in place of the system's programs.
        let steps = STEPS.replace("/etc/", "etc/");
        let text = text.reveal().replace(STEPS, &steps);
        let boot = |nft: &str| {
            let programs = "systemctl() { :; }; chown() { :; }; getent() { echo :::::home; }";
            let text = format!("nft() {{ {nft}; }}; {programs}\n{text}");
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", &text]).current_dir(root.path());
            shell.output().unwrap().status.success()
        };
        let read = |path: &str| fs::read_to_string(root.path().join(path)).unwrap_or_default();
        let (host_key, logins) = ("etc/ssh/ssh_host_ed25519_key", "home/.ssh/authorized_keys");

        assert!(!boot("false"));
        assert_eq!([host_key, logins, "log"].map(read), [""; 3]);

        for _ in 0..2 {
            assert!(boot("cat \"$2\" >>loaded"));
        }
        let rule = "ip saddr { 192.0.2.0/24 } tcp dport 22 accept";
        assert_eq!(read("loaded").matches(rule).count(), 1);
        assert!(read("loaded").contains("policy drop"));
        assert_eq!(read("log"), "it ran\n");
        assert_eq!(read(host_key), key.private.reveal());
        assert_eq!(read(logins), format!("{login}\n"));
    }
}
