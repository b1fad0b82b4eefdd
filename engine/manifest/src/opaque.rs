//! Recognizes input that is still encrypted, or that is only a placeholder for a file.

use crate::yaml::{self, YamlNode, YamlValue};
use base64::prelude::{BASE64_STANDARD, Engine as _};

/// Why an input does not have its real content. The message is printed after the name of the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Opaque {
    /// The named tool has encrypted the input, or one of its values.
    #[error("is encrypted with {0}; decrypt it first")]
    Encrypted(&'static str),
    /// The named tool keeps the content elsewhere.
    #[error("is a placeholder of {0}; fetch its content first")]
    Placeholder(&'static str),
}

use Opaque::{Encrypted, Placeholder};

/// The prefixes of opaque files and values. The first [`INLINE_HEADER_COUNT`] formats also occur in the middle of a
/// text.
const HEADERS: [(&str, Opaque); 10] = [
    ("ENC[AES256_GCM,", Encrypted("SOPS")),
    ("ENC[PKCS7,", Encrypted("eyaml")),
    ("$ANSIBLE_VAULT;1.", Encrypted("Ansible Vault")),
    ("-----BEGIN AGE ENCRYPTED FILE-----", Encrypted("age")),
    ("age-encryption.org/v1", Encrypted("age")),
    ("\0GITCRYPT", Encrypted("git-crypt")),
    ("-----BEGIN PGP MESSAGE-----", Encrypted("PGP")),
    ("Salted__", Encrypted("OpenSSL")),
    (
        "version https://git-lfs.github.com/spec/",
        Placeholder("Git LFS"),
    ),
    ("/annex/objects/", Placeholder("git-annex")),
];
const INLINE_HEADER_COUNT: usize = 4;

/// The file name extensions for content that is meant to stay encrypted.
const EXTENSIONS: [&str; 7] = ["age", "asc", "enc", "eyaml", "gpg", "sops", "vault"];

impl Opaque {
    /// Returns why a file is opaque, if it is. A document that is embedded in a YAML string is not searched for
    /// encrypted values, because the program that reads that document may decrypt them.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Option<Self> {
        Self::of_header(bytes).or_else(|| {
            let text = str::from_utf8(bytes).ok()?;
            match yaml::mappings(bytes) {
                Some(documents) => documents.iter().find_map(in_node),
                None => in_text(text),
            }
        })
    }

    /// Examines only the start of a file or a value, which may be base64-encoded.
    #[must_use]
    pub fn of_header(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes
            .strip_prefix(b"\xef\xbb\xbf")
            .unwrap_or(bytes)
            .trim_ascii_start();
        let decoded = BASE64_STANDARD
            .decode(&bytes[..bytes.len().min(56) / 4 * 4])
            .unwrap_or_default();
        let has_header = |header: &[u8]| bytes.starts_with(header) || decoded.starts_with(header);
        HEADERS
            .iter()
            .find(|it| has_header(it.0.as_bytes()))
            .map(|it| it.1)
    }

    /// Whether a destination such as `/etc/app/key.age` or `db.enc.yaml` expects this content.
    #[must_use]
    pub fn is_expected_at(self, destination: &str) -> bool {
        let name = destination.rsplit('/').next().unwrap_or_default();
        matches!(self, Encrypted(_)) && name.split('.').skip(1).any(|it| EXTENSIONS.contains(&it))
    }
}

fn in_node(node: &YamlNode) -> Option<Opaque> {
    match &node.value {
        YamlValue::Scalar { text, .. } => Opaque::of_header(text.as_bytes()),
        YamlValue::Sequence(items) => items.iter().find_map(in_node),
        // An operator decrypts this kind in the cluster.
        _ if node.get("kind").and_then(YamlNode::text) == Some("SopsSecret") => None,
        YamlValue::Mapping(entries) => entries
            .iter()
            .find_map(|entry| in_node(&entry.value).filter(|it| !it.is_expected_at(&entry.key))),
    }
}

fn in_text(text: &str) -> Option<Opaque> {
    let documents = text
        .split("\n---")
        .filter(|it| !it.contains("kind: SopsSecret"));
    let mut lines = documents
        .flat_map(str::lines)
        .filter(|it| !it.trim_start().starts_with('#'));
    lines.find_map(|line| {
        Some(
            HEADERS[..INLINE_HEADER_COUNT]
                .iter()
                .find(|it| line.contains(it.0))?
                .1,
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_and_single_values_are_recognized() {
        for (text, tool) in [
            ("a:\n- b: ENC[AES256_GCM,data:AA,type:str]", "SOPS"),
            ("A=ENC[AES256_GCM,data:AA]\nsops_version=3", "SOPS"),
            (r#"{"data": "ENC[AES256_GCM,data:AA]"}"#, "SOPS"),
            ("data: {a: RU5DW0FFUzI1Nl9HQ00sZGF0YTpBQV0=}", "SOPS"),
            ("a: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  61", "Ansible"),
            ("\0GITCRYPT\0abc", "git-crypt"),
            ("age-encryption.org/v1\n-> X25519 a", "age"),
            ("U2FsdGVkX1+abcde\n", "OpenSSL"),
            ("version https://git-lfs.github.com/spec/v1\nsize 1", "LFS"),
        ] {
            let found = Opaque::of(text.as_bytes());
            assert!(
                found.is_some_and(|it| it.to_string().contains(tool)),
                "{text}"
            );
        }
    }

    #[test]
    fn intended_ciphertext_is_accepted() {
        for text in [
            "",
            "sops: {enabled: true}\n# a: ENC[AES256_GCM,data:AA]",
            "config: |\n  a: ENC[AES256_GCM,data:AA]",
            "kind: SopsSecret\na: ENC[AES256_GCM,data:AA]",
            "key.age: age-encryption.org/v1",
        ] {
            assert_eq!(Opaque::of(text.as_bytes()), None, "{text}");
        }
        assert!(!Placeholder("Git LFS").is_expected_at("key.age"));
        assert!(!Encrypted("age").is_expected_at("/etc/a.age/vault.hcl"));
    }
}
