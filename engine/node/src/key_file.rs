//! The file with the keys for encryption at rest, and the order in which API servers get other keys.
//!
//! No API server may meet a Secret whose key it lacks. So a key is known everywhere before anybody
//! writes with it.

use crate::config::{KEY_FILE, ServerFile};
use crate::encryption::{NEW_KEY_NAME, NEW_KEY_SECRET};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use std::fmt;

/// So many keys stay readable, because older snapshots of etcd need them.
const KEPT: usize = 3;

/// A key, as the API server names it: `key` and the seconds of its creation.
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
    /// The machine that gets it makes the key.
    pub(crate) fn new() -> Self {
        Self {
            name: NEW_KEY_NAME.to_owned(),
            secret: NEW_KEY_SECRET.to_owned(),
        }
    }

    /// When it was made, in seconds since the Unix epoch.
    pub(crate) fn made_s(&self) -> Option<u64> {
        self.name.strip_prefix("key")?.parse().ok()
    }

    /// Whether Secrets that name this key are encrypted with it.
    #[must_use]
    pub fn is_named(&self, name: &str) -> bool {
        self.name == name
    }

    /// Whether it has the form of a key that a machine has made.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let secret = STANDARD.decode(&self.secret);
        self.made_s().is_some() && secret.is_ok_and(|bytes| bytes.len() == 32)
    }
}

/// The configuration of an API server for encryption at rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyFile {
    /// Whether Secrets are written in clear. They can be read either way.
    pub in_clear: bool,
    /// The first one encrypts; all can decrypt.
    pub keys: Vec<EncryptionKey>,
}

impl KeyFile {
    /// Reads the text that [`fmt::Display`] writes, with another or no key in the end.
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
        let plain = |text: &String| !text.is_empty() && !text.contains(char::is_whitespace);
        let whole = names.len() == secrets.len() && names.iter().chain(&secrets).all(plain);
        (whole && !names.is_empty()).then(|| Self {
            in_clear: providers.next() == Some("- identity: {}"),
            keys: keys.collect(),
        })
    }

    /// With what Secrets are written: the name of a key, or `identity`.
    pub(crate) fn first(&self) -> &str {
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
    /// Its keys. None: it has no encryption yet.
    pub(crate) file: Option<KeyFile>,
    /// Whether its API server has read the file as it is.
    pub(crate) in_use: bool,
    /// With what all Secrets were written, as far as this machine knows: see [`KeyFile::first`].
    pub(crate) encrypted_with: Option<String>,
}

/// The next step towards the newest key on all control planes. Those of other machines have their
/// places in the list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum KeyStep {
    /// Nothing is left, or the update of another control plane continues.
    Done,
    /// An API server has not read its file yet.
    Wait,
    /// These get another file.
    Write(Vec<(usize, KeyFile)>),
    /// All Secrets have to be written again, with this first key.
    Rewrite(String),
    /// These do not know yet that this has been done.
    Mark(Vec<usize>, String),
}

/// Decides on the next step. `in_clear`: see [`KeyFile`].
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
    // If a rewrite has failed, Secrets may need a key that is older than those.
    let in_need = |key: &EncryptionKey| {
        let mut marks = states.iter().map(|state| &state.encrypted_with);
        marks.any(|mark| mark.as_ref().is_none_or(|name| *name == key.name))
    };
    let oldest = newest.iter().rposition(in_need).map_or(0, |at| at + 1);
    newest.truncate(oldest.max(KEPT));
    let lacking = files.iter().enumerate().filter_map(|(at, file)| {
        let unknown = newest.iter().filter(|key| !file.keys.contains(key));
        let unknown: Vec<_> = unknown.cloned().collect();
        let mut file = KeyFile::clone(file);
        file.keys.extend(unknown.iter().cloned());
        (!unknown.is_empty()).then_some((at, file))
    });
    let lacking: Vec<_> = lacking.collect();
    if !lacking.is_empty() {
        return KeyStep::Write(lacking);
    }
    let wanted = KeyFile {
        in_clear,
        keys: newest,
    };
    let others = files
        .iter()
        .enumerate()
        .filter(|(_, file)| ***file != wanted);
    let others: Vec<_> = others.map(|(at, _)| (at, wanted.clone())).collect();
    if !others.is_empty() {
        return KeyStep::Write(others);
    }
    let first = wanted.first();
    let unmarked = states.iter().enumerate();
    let unmarked = unmarked.filter(|(_, state)| state.encrypted_with.as_deref() != Some(first));
    let unmarked: Vec<_> = unmarked.map(|(at, _)| at).collect();
    match unmarked.len() {
        0 => KeyStep::Done,
        all if all == states.len() => KeyStep::Rewrite(first.to_owned()),
        _ => KeyStep::Mark(unmarked, first.to_owned()),
    }
}

#[cfg(test)]
mod tests;
