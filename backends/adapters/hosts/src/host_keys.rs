//! Pinned ssh host keys: a machine must present the same key every time.
//!
//! Does not know where a key comes from (from the provider, or from the first connection) or where
//! it is stored.

use crate::destination::SshDestination;
use quorate_model::resource::ResourceId;
use ssh_key::{HashAlg, PublicKey};
use std::collections::BTreeMap;
use std::io;
use std::sync::{Mutex, PoisonError};

/// Stores pinned host keys.
pub trait HostKeyStore: Send + Sync {
    /// Returns the pinned key of a machine, in the format of OpenSSH's public key files (`ssh-ed25519 AAAA...`). If
    /// there is none, the first key that the machine presents is accepted and pinned.
    fn get(&self, machine: &ResourceId) -> Option<String>;

    /// Pins the key that a machine presented at the first connection.
    ///
    /// # Errors
    /// If the key cannot be stored. The machine is then not used.
    fn put(&self, machine: &ResourceId, key: &str) -> io::Result<()>;

    /// Returns the keys that a machine without a pinned key may present at the first connection. If the list is empty,
    /// any key is accepted.
    fn known_keys(&self, _: &ResourceId, _: &SshDestination) -> Vec<String> {
        Vec::new()
    }
}

/// Keeps host keys in memory only.
#[derive(Debug, Default)]
pub struct MemoryHostKeys(Mutex<BTreeMap<ResourceId, String>>);

impl HostKeyStore for MemoryHostKeys {
    fn get(&self, machine: &ResourceId) -> Option<String> {
        let pins = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        pins.get(machine).cloned()
    }

    fn put(&self, machine: &ResourceId, key: &str) -> io::Result<()> {
        let mut pins = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        pins.insert(machine.clone(), key.to_owned());
        Ok(())
    }
}

/// A pinned key that is not a valid public key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the pinned host key of {machine} is not an OpenSSH public key: `{pin}`")]
pub(crate) struct InvalidHostKey {
    machine: ResourceId,
    pin: String,
}

/// The host keys with which a machine is accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AcceptedKeys {
    /// Any key, which is then pinned.
    Any,
    /// Only the pinned key.
    Pinned(String),
    /// One of these keys, which is then pinned.
    Known(Vec<String>),
}

impl AcceptedKeys {
    pub(crate) fn for_machine(
        store: &dyn HostKeyStore,
        machine: &ResourceId,
        destination: &SshDestination,
    ) -> Self {
        if let Some(pin) = store.get(machine) {
            return Self::Pinned(pin);
        }
        match store.known_keys(machine, destination) {
            known if known.is_empty() => Self::Any,
            known => Self::Known(known),
        }
    }

    /// Renders a `known_hosts` file with these keys.
    ///
    /// # Errors
    /// If a key is not a valid public key.
    pub(crate) fn known_hosts(&self, machine: &ResourceId) -> Result<String, InvalidHostKey> {
        match self {
            Self::Any => Ok(String::new()),
            Self::Pinned(pin) => known_hosts(machine, pin),
            Self::Known(keys) => keys.iter().map(|key| known_hosts(machine, key)).collect(),
        }
    }
}

/// The name of a machine in the `known_hosts` file. The name is not the machine's address, because a machine keeps its
/// key when its address changes.
pub(crate) fn host_key_alias(machine: &ResourceId) -> String {
    machine.as_str().replace('/', "_")
}

/// Reads a key, with or without a comment.
fn parse_key(key: &str) -> Option<PublicKey> {
    let words: Vec<_> = key.split_whitespace().take(2).collect();
    PublicKey::from_openssh(&words.join(" ")).ok()
}

/// Returns a key without its comment, or `None` if the text is not a key.
pub(crate) fn plain_key(key: &str) -> Option<String> {
    parse_key(key)?.to_openssh().ok()
}

/// Renders a `known_hosts` file with one key.
fn known_hosts(machine: &ResourceId, pin: &str) -> Result<String, InvalidHostKey> {
    let invalid = || InvalidHostKey {
        machine: machine.clone(),
        pin: pin.to_owned(),
    };
    let key = parse_key(pin).ok_or_else(invalid)?;
    let text = key.to_openssh().map_err(|_| invalid())?;
    Ok(format!("{} {text}\n", host_key_alias(machine)))
}

/// Returns options that make OpenSSH accept only this key, without a file. If `pin` is invalid, no key is accepted.
pub(crate) fn pinning_options(machine: &ResourceId, pin: &str) -> Vec<String> {
    let line = known_hosts(machine, pin).unwrap_or_default();
    vec![
        format!("HostKeyAlias={}", host_key_alias(machine)),
        format!("KnownHostsCommand=/bin/echo {}", line.trim_end()),
        "StrictHostKeyChecking=yes".to_owned(),
        "UserKnownHostsFile=/dev/null".to_owned(),
        "GlobalKnownHostsFile=/dev/null".to_owned(),
    ]
}

/// Returns the key that ssh wrote to the `known_hosts` file at the first connection.
pub(crate) fn learned_key(machine: &ResourceId, known_hosts: &str) -> Option<String> {
    let alias = host_key_alias(machine);
    let mut lines = known_hosts.lines().filter_map(|line| line.split_once(' '));
    let (_, key) = lines.find(|(name, _)| *name == alias)?;
    plain_key(key)
}

/// The fingerprint of a key as `ssh-keygen -l` shows it: `SHA256:` and 43 characters.
#[must_use]
pub fn key_fingerprint(key: &str) -> Option<String> {
    Some(parse_key(key)?.fingerprint(HashAlg::Sha256).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From `ssh-keygen -t ed25519`.
    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDgaKFMZaY7Yu17zdJKUShWqMo6sX4ZhvFVMLPwNxYQr";

    /// From `ssh-keygen -l`.
    const FINGERPRINT: &str = "SHA256:YwW1WvmtiDC6h5eOufWbthrofj70SHnEgZR252anuuM";

    #[test]
    fn known_hosts_line_round_trips() {
        let machine = ResourceId::new("shop/w/1");
        let line = known_hosts(&machine, &format!("{KEY} root@built\n")).unwrap();
        assert_eq!(line, format!("shop_w_1 {KEY}\n"));
        assert_eq!(learned_key(&machine, &line).as_deref(), Some(KEY));
        assert_eq!(learned_key(&ResourceId::new("shop/w/2"), &line), None);
    }

    #[test]
    fn known_hosts_refuses_an_invalid_key() {
        let machine = ResourceId::new("shop/w/1");
        for wrong in ["", "ssh-ed25519", "ssh-ed25519 AAAA", "hunter2"] {
            assert!(known_hosts(&machine, wrong).is_err(), "{wrong}");
            assert_eq!(key_fingerprint(wrong), None);
        }
    }

    #[test]
    fn key_fingerprint_equals_ssh_keygen() {
        assert_eq!(key_fingerprint(KEY).as_deref(), Some(FINGERPRINT));
    }
}
