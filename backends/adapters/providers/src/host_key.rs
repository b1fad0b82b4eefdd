//! A machine's SSH host key. Each machine is created with a new key, so that the first login can verify it.
//!
//! The private key goes only into the machine's first boot. The public key is stored with the machine at its provider,
//! as a label if there is no better place.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_adapter_contract::Secret;
use ssh_key::private::{Ed25519Keypair, KeypairData};
use ssh_key::public::KeyData;
use ssh_key::{LineEnding, PrivateKey, PublicKey};

/// An ssh host key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostKey {
    /// The private key, in OpenSSH's file format.
    pub private: Secret,
    /// The public key, in OpenSSH's file format: `ssh-ed25519 AAAA...`.
    pub public: String,
    raw: [u8; 32],
}

impl HostKey {
    /// Generates a key from the operating system's random numbers.
    ///
    /// # Panics
    /// If the operating system has no random numbers: no key would be secret then.
    #[must_use]
    pub fn generate() -> Self {
        let mut seed = [0; 32];
        getrandom::fill(&mut seed).expect("the operating system gives entropy");
        Self::from_seed(&seed)
    }

    fn from_seed(seed: &[u8; 32]) -> Self {
        let pair = Ed25519Keypair::from_seed(seed);
        let raw = pair.public.0;
        let key = PrivateKey::new(KeypairData::Ed25519(pair), "").expect("an ed25519 key pair");
        let private = key.to_openssh(LineEnding::LF).expect("a key has a text");
        Self {
            private: Secret::new(private.as_str()),
            public: public_key_line(raw),
            raw,
        }
    }

    /// Creates a key from its private and public text. Returns `None` if the public key is not an Ed25519 key.
    pub(crate) fn from_texts(private: &str, public: &str) -> Option<Self> {
        let parsed = PublicKey::from_openssh(public).ok()?;
        Some(Self {
            private: Secret::new(private),
            public: public.to_owned(),
            raw: parsed.key_data().ed25519()?.0,
        })
    }

    /// Encodes the public key as a label value: 45 letters, digits, `-` and `_`, with a letter at both ends. All
    /// vendors allow such values.
    #[must_use]
    pub fn label(&self) -> String {
        format!("k{}k", URL_SAFE_NO_PAD.encode(self.raw))
    }
}

/// Decodes a label value to a public key in OpenSSH's format. Returns `None` if the value is not a key.
#[must_use]
pub fn public_key_from_label(label: &str) -> Option<String> {
    let text = label.strip_prefix('k')?.strip_suffix('k')?;
    let raw = URL_SAFE_NO_PAD.decode(text).ok()?;
    Some(public_key_line(raw.try_into().ok()?))
}

fn public_key_line(raw: [u8; 32]) -> String {
    let data = KeyData::Ed25519(ssh_key::public::Ed25519PublicKey(raw));
    let key = PublicKey::new(data, "");
    key.to_openssh()
        .expect("a key has a text")
        .trim()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_and_private_key_give_the_same_public_key() {
        for byte in 0..=255 {
            let key = HostKey::from_seed(&[byte; 32]);
            let private = PrivateKey::from_openssh(key.private.reveal()).unwrap();
            assert_eq!(
                private.public_key().to_openssh().unwrap().trim(),
                key.public
            );
            assert!(key.public.starts_with("ssh-ed25519 AAAA"));
            let label = key.label();
            assert_eq!(public_key_from_label(&label), Some(key.public.clone()));
            assert!(label.len() <= 63, "{label}");
            assert!(label.starts_with('k') && label.ends_with('k'));
            let allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
            assert!(label.chars().all(allowed), "{label}");
            assert!(!format!("{key:?}").contains("PRIVATE"));
        }
    }

    #[test]
    fn generate_makes_a_new_key_each_time() {
        assert_ne!(HostKey::generate().public, HostKey::generate().public);
    }

    #[test]
    fn public_key_from_label_refuses_other_labels() {
        for label in ["", "k", "kk", "kAAAAk", "AAAA", "k!!k"] {
            assert_eq!(public_key_from_label(label), None, "{label}");
        }
    }
}
