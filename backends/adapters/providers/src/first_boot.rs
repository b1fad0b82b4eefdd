//! The cloud-init configuration for a machine's first boot: its login, its host key and its Longhorn disk.
//!
//! Everything else is done over SSH afterwards. The text is JSON, which is valid YAML and needs no custom quoting. Does
//! not know any provider.

mod shell;

pub use shell::script;

use crate::host_key::HostKey;
use quorate_adapter_contract::Secret;
use serde_json::{Value, json};

const LONGHORN_DISK: &str = include_str!("first_boot/longhorn_disk.sh");

/// A program and its arguments.
pub type BootCommand = Vec<String>;

/// Returns the commands of a first boot. `image_script` adapts the vendor's image. `longhorn_bytes` is the size of the
/// additional disk for Longhorn's volumes.
#[must_use]
pub fn commands(image_script: Option<&str>, longhorn_bytes: Option<u64>) -> Vec<BootCommand> {
    let shell = |arguments: &[&str]| -> BootCommand {
        let words = ["sh", "-c"].iter().chain(arguments);
        words.map(|word| (*word).to_owned()).collect()
    };
    let image = image_script.map(|text| shell(&[text]));
    let longhorn = longhorn_bytes.map(|bytes| {
        let (name, bytes) = ("longhorn_disk", bytes.to_string());
        shell(&[
            LONGHORN_DISK,
            name,
            &bytes,
            "/var/lib/longhorn",
            "/etc/fstab",
        ])
    });
    image.into_iter().chain(longhorn).collect()
}

/// Returns a machine's user data, which contains the private host key.
#[must_use]
pub fn user_data(
    user: &str,
    authorized_keys: &[String],
    host_key: &HostKey,
    commands: &[BootCommand],
) -> Secret {
    let mut account = json!({
        "name": user,
        "ssh_authorized_keys": authorized_keys,
        "lock_passwd": true,
    });
    if user != "root" {
        account["sudo"] = json!("ALL=(ALL) NOPASSWD:ALL");
        account["shell"] = json!("/bin/bash");
    }
    let mut config = json!({
        "users": [account],
        "disable_root": user != "root",
        "ssh_pwauth": false,
        // Without this setting, every `sudo` waits for a DNS lookup of the machine's own host name.
        "manage_etc_hosts": "localhost",
        "ssh_deletekeys": true,
        "ssh_keys": {
            "ed25519_private": host_key.private.reveal(),
            "ed25519_public": host_key.public,
        },
        // The guest agent in Google's images starts after cloud-init, and would replace the host key. Other images do
        // not read this file.
        "write_files": [{
            "path": "/etc/default/instance_configs.cfg",
            "append": true,
            "content": "\n[InstanceSetup]\nset_host_keys = false\n",
        }],
    });
    if !commands.is_empty() {
        config["runcmd"] = json!(commands);
    }
    Secret::new(format!("#cloud-config\n{config}\n"))
}

/// The settings in [`user_data`], for machines without cloud-init.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FirstBoot {
    pub(crate) user: String,
    pub(crate) authorized_keys: Vec<String>,
    pub(crate) host_key: HostKey,
}

impl FirstBoot {
    /// Parses user data. Returns `None` if [`user_data`] did not write it.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let config = text.strip_prefix("#cloud-config\n")?;
        let config: Value = serde_json::from_str(config).ok()?;
        let account = &config["users"][0];
        let keys = account["ssh_authorized_keys"].as_array()?.iter();
        let host_key_part = |name: &str| config["ssh_keys"][name].as_str();
        Some(Self {
            user: account["name"].as_str()?.to_owned(),
            authorized_keys: keys
                .filter_map(|key| Some(key.as_str()?.to_owned()))
                .collect(),
            host_key: HostKey::from_texts(
                host_key_part("ed25519_private")?,
                host_key_part("ed25519_public")?,
            )?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_data_has_the_user_its_keys_and_the_host_key() {
        let key = HostKey::generate();
        let authorized = ["ssh-ed25519 AAAA it's \"me\"".to_owned()];
        for (user, root, sudo) in [("root", true, false), ("admin", false, true)] {
            let text = user_data(user, &authorized, &key, &[]);
            let (head, config) = text.reveal().split_once('\n').unwrap();
            assert_eq!(head, "#cloud-config");
            let config: Value = serde_json::from_str(config).unwrap();
            assert_eq!(config["users"][0]["name"], user);
            assert_eq!(config["users"][0]["ssh_authorized_keys"][0], authorized[0]);
            assert_eq!(config["users"][0].get("sudo").is_some(), sudo);
            assert_eq!(config["disable_root"], !root);
            assert_eq!(config["ssh_pwauth"], false);
            assert_eq!(config["manage_etc_hosts"], "localhost");
            assert_eq!(config["ssh_keys"]["ed25519_private"], key.private.reveal());
            assert_eq!(config["ssh_keys"]["ed25519_public"], key.public);
            let agent = config["write_files"][0]["content"].as_str().unwrap();
            assert!(agent.contains("[InstanceSetup]\nset_host_keys = false\n"));
            let read = FirstBoot {
                user: user.to_owned(),
                authorized_keys: authorized.to_vec(),
                host_key: key.clone(),
            };
            assert_eq!(FirstBoot::read(text.reveal()), Some(read));
        }
    }

    #[test]
    fn the_first_boot_formats_only_an_empty_disk_of_the_right_size() {
        let text = user_data(
            "root",
            &[],
            &HostKey::generate(),
            &commands(None, Some(2048)),
        );
        let config: Value =
            serde_json::from_str(text.reveal().split_once('\n').unwrap().1).unwrap();
        let command: Vec<String> = serde_json::from_value(config["runcmd"][0].clone()).unwrap();
        assert_eq!(command[5..], ["/var/lib/longhorn", "/etc/fstab"]);
        // Shell functions replace the programs that read and change disks.
        let disks = "lsblk() { printf '%s\\n' 'system disk 2048' 'small disk 1024' 'cd rom 2048' \
            'new disk 2048' 'second disk 2048'; }\n\
            wipefs() { [ \"$2\" != system ] || echo gpt; }\n";
        let dir = tempfile::tempdir().unwrap();
        for name in ["mkfs.ext4", "mount"] {
            let program = format!("#!/bin/sh\necho {name} \"$@\"\n");
            quorate_testing::write_program(&dir.path().join(name), &program);
        }
        let output = std::process::Command::new("/bin/sh")
            .args(["-c", &format!("{disks}{}", command[2])])
            .args([&command[3], &command[4], "volumes", "fstab"])
            .env("PATH", format!("{}:/usr/bin:/bin", dir.path().display()))
            .current_dir(dir.path())
            .output();
        assert_eq!(
            String::from_utf8(output.unwrap().stdout).unwrap(),
            "mkfs.ext4 -q -m 0 -L longhorn new\nmount new volumes\n"
        );
        let fstab = std::fs::read_to_string(dir.path().join("fstab")).unwrap();
        assert_eq!(fstab, "LABEL=longhorn volumes ext4 defaults,nofail 0 2\n");
    }
}
