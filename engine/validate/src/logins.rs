//! Validates SSH keys: the authorized keys, and the host keys that identify existing hosts.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};

/// The prefixes of all key types that OpenSSH knows.
const KEY_TYPES: [&str; 4] = ["ssh-", "ecdsa-sha2-", "sk-ssh-", "sk-ecdsa-"];

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let keys = view.spec.ssh.authorized_keys.as_deref().unwrap_or_default();
    let path = view.spec_path("ssh").field("authorizedKeys");
    for (path, key) in with_paths(path, keys) {
        check_key(&path, key, found);
    }
    for (path, pool) in view.pools() {
        for (path, host) in with_paths(path.field("hosts"), &pool.hosts) {
            if let Some(key) = &host.host_key {
                check_key(&path.field("hostKey"), key, found);
            }
        }
    }
}

fn check_key(path: &Path, line: &str, found: &mut Vec<Finding>) {
    if is_public_key(line) {
        return;
    }
    let message = "this is not an OpenSSH public key";
    found.push(
        Finding::error("ssh-key-malformed", path, message)
            .why("sshd ignores such lines, so nobody could log in with it")
            .fix("copy the whole line of the `.pub` file, like `ssh-ed25519 AAAA...`"),
    );
}

/// Whether a line of `authorized_keys` or of a `.pub` file has a key. Options may precede the key, and a comment may
/// follow it.
fn is_public_key(line: &str) -> bool {
    let words: Vec<&str> = line.split(' ').collect();
    let is_base64 = |b: u8| b.is_ascii_alphanumeric() || b"+/=".contains(&b);
    let is_key = |pair: &[&str]| {
        let [kind, key] = pair else { return false };
        // The key data starts with the four-byte length of the type's name, so its Base64 form starts with `AAAA`.
        KEY_TYPES.iter().any(|known| kind.starts_with(known))
            && key.starts_with("AAAA")
            && key.bytes().all(is_base64)
    };
    !line.contains(char::is_control) && words.windows(2).any(is_key)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const KEYS: &str = "ssh/authorizedKeys";
    const HOST_KEY: &str = "nodePools/3/hosts/0/hostKey";
    const KEY: &str =
        "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDgaKFMZaY7Yu17zdJKUShWqMo6sX4ZhvFVMLPwNxYQr";

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("ssh-key-malformed", KEYS, json!(["id_ed25519.pub"])).with_error(),
            case("ssh-key-malformed", KEYS, json!([KEY, format!("{KEY}\nx")])).with_error(),
            case("ssh-key-malformed", HOST_KEY, "SHA256:YwW1WvmtiDC6").with_error(),
        ]
    }

    #[test]
    fn login_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn keys_may_have_options_and_a_comment() {
        let restricted = format!("from=\"192.0.2.0/24\",no-pty {KEY} ana@example.com");
        assert_codes(vec![
            RuleCase::clean(KEYS, json!([])),
            RuleCase::clean(KEYS, json!([KEY, restricted])),
            RuleCase::clean(HOST_KEY, json!(format!("{KEY} root@rack1"))),
        ]);
    }
}
