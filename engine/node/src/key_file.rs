//! The key file for encryption at rest, and the order in which API servers switch to new keys.
//!
//! An API server must never encounter a Secret whose key it does not have. So every API server gets a key before any of
//! them encrypts with it.

use crate::config::{KEY_FILE, ServerFile};
use crate::encryption::{NEW_KEY_NAME, NEW_KEY_SECRET};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::fmt;

/// The minimum number of keys that are kept for decryption, because older etcd snapshots need them.
const KEYS_TO_KEEP: usize = 3;

/// An encryption key. Its name is `key` followed by its creation time in seconds.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EncryptionKey {
    name: String,
    secret: String,
}

impl fmt::Debug for EncryptionKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl EncryptionKey {
    /// Returns a placeholder, which the receiving machine replaces with a key that it generates.
    pub(crate) fn new() -> Self {
        Self {
            name: NEW_KEY_NAME.to_owned(),
            secret: NEW_KEY_SECRET.to_owned(),
        }
    }

    /// Returns the key's creation time, in seconds since the Unix epoch.
    pub(crate) fn created_s(&self) -> Option<u64> {
        self.name.strip_prefix("key")?.parse().ok()
    }

    /// Whether the key has this name, which is how encrypted Secrets refer to it.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        self.name == name
    }

    /// Whether the key has the form of one that a machine has generated.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let secret = STANDARD.decode(&self.secret);
        self.created_s().is_some() && secret.is_ok_and(|bytes| bytes.len() == 32)
    }
}

/// The configuration of an API server for encryption at rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyFile {
    /// Whether Secrets are written as plaintext. They can be read in either form.
    pub in_clear: bool,
    /// The first key encrypts; all keys can decrypt.
    pub keys: Vec<EncryptionKey>,
}

impl KeyFile {
    /// Parses the text that [`fmt::Display`] writes. Returns `None` if it has no key, or a malformed one.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut names = Vec::new();
        let mut secrets = Vec::new();
        let lines = text.lines().map(str::trim);
        for line in lines.clone() {
            names.extend(line.strip_prefix("- name: ").map(str::to_owned));
            secrets.extend(line.strip_prefix("secret: ").map(str::to_owned));
        }
        let mut providers = lines.filter(|line| ["- identity: {}", "- secretbox:"].contains(line));
        let keys = names.iter().zip(&secrets);
        let keys = keys.map(|(name, secret)| EncryptionKey {
            name: name.clone(),
            secret: secret.clone(),
        });
        let is_token = |text: &String| !text.is_empty() && !text.contains(char::is_whitespace);
        let is_complete =
            names.len() == secrets.len() && names.iter().chain(&secrets).all(is_token);
        (is_complete && !names.is_empty()).then(|| Self {
            in_clear: providers.next() == Some("- identity: {}"),
            keys: keys.collect(),
        })
    }

    /// Returns the name of the key with which Secrets are written, or `identity`.
    pub(crate) fn active_name(&self) -> &str {
        match self.keys.first() {
            Some(key) if !self.in_clear => &key.name,
            _ => "identity",
        }
    }

    pub(crate) fn file(&self) -> ServerFile {
        ServerFile::new(KEY_FILE, self.to_string())
    }
}

impl fmt::Display for KeyFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (before, after) = if self.in_clear {
            ("  - identity: {}\n", "")
        } else {
            ("", "  - identity: {}\n")
        };
        write!(
            f,
            "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n\
             - resources: [secrets]\n  providers:\n{before}  - secretbox:\n      keys:\n"
        )?;
        for EncryptionKey { name, secret } in &self.keys {
            write!(f, "      - name: {name}\n        secret: {secret}\n")?;
        }
        f.write_str(after)
    }
}

/// Encryption at rest on one control plane.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KeyFileState {
    /// Its key file; `None` if it has no encryption yet.
    pub(crate) file: Option<KeyFile>,
    /// Whether its API server has loaded the current file.
    pub(crate) in_use: bool,
    /// The name of the key with which all Secrets were written, or `identity`, as far as this machine knows.
    pub(crate) encrypted_with: Option<String>,
}

/// The next step in switching all control plane nodes to the newest key. Nodes are identified by their index in the
/// list of states.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum KeyStep {
    /// Nothing is left to do, or the update of another control plane node will continue the work.
    Done,
    /// An API server has not read its file yet.
    Wait,
    /// Write these files to these nodes.
    Write(Vec<(usize, KeyFile)>),
    /// Rewrite all Secrets with this key.
    Rewrite(String),
    /// Record on these nodes that all Secrets have been rewritten with this key.
    Mark(Vec<usize>, String),
}

/// Decides on the next step. `in_clear` is true if Secrets should be written as plaintext.
pub(crate) fn next_step(states: &[KeyFileState], in_clear: bool) -> KeyStep {
    let files = states.iter().map(|state| state.file.as_ref());
    let Some(files) = files.collect::<Option<Vec<_>>>() else {
        return KeyStep::Done;
    };
    if states.iter().any(|state| !state.in_use) {
        return KeyStep::Wait;
    }
    let mut newest: Vec<_> = files.iter().flat_map(|file| &file.keys).cloned().collect();
    newest.sort_unstable();
    newest.dedup();
    newest.reverse();
    // If a rewrite has failed, Secrets may still need a key that is older than those normally kept.
    let is_needed = |key: &EncryptionKey| {
        let mut markers = states.iter().map(|state| &state.encrypted_with);
        markers.any(|marker| marker.as_ref().is_none_or(|name| *name == key.name))
    };
    let needed_count = newest.iter().rposition(is_needed).map_or(0, |at| at + 1);
    newest.truncate(needed_count.max(KEYS_TO_KEEP));
    // First, every node gets all keys for decryption.
    let incomplete = files.iter().enumerate().filter_map(|(at, file)| {
        let missing = newest.iter().filter(|key| !file.keys.contains(key));
        let missing: Vec<_> = missing.cloned().collect();
        let mut file = KeyFile::clone(file);
        file.keys.extend(missing.iter().cloned());
        (!missing.is_empty()).then_some((at, file))
    });
    let incomplete: Vec<_> = incomplete.collect();
    if !incomplete.is_empty() {
        return KeyStep::Write(incomplete);
    }
    // Then every node writes with the newest key, or in plaintext.
    let desired = KeyFile {
        in_clear,
        keys: newest,
    };
    let outdated = files
        .iter()
        .enumerate()
        .filter(|(_, file)| ***file != desired);
    let outdated: Vec<_> = outdated.map(|(at, _)| (at, desired.clone())).collect();
    if !outdated.is_empty() {
        return KeyStep::Write(outdated);
    }
    // Last, all Secrets are rewritten once, and every node records that.
    let active = desired.active_name();
    let unmarked_nodes = states.iter().enumerate();
    let unmarked_nodes =
        unmarked_nodes.filter(|(_, state)| state.encrypted_with.as_deref() != Some(active));
    let unmarked_nodes: Vec<_> = unmarked_nodes.map(|(at, _)| at).collect();
    match unmarked_nodes.len() {
        0 => KeyStep::Done,
        all if all == states.len() => KeyStep::Rewrite(active.to_owned()),
        _ => KeyStep::Mark(unmarked_nodes, active.to_owned()),
    }
}

#[cfg(test)]
mod tests;
