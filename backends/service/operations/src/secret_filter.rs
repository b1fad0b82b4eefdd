//! Redacts secrets from text that others will read: known values, and anything whose format or name suggests one.

use quorate_manifest::redaction::{REMOVED, is_secret_name, named_secrets, redact};
use regex::Regex;
use serde_json::Value;

/// Matches the suffix of a name whose value is a secret.
const SECRET_NAME: &str = r"(?i:passw(?:or)?d|secret|token|authorization|(?:api|access|secret|private|preshared|certificate)[-_ ]?key|key-data)";

/// The minimum length of a known secret that is redacted. Shorter values would be found in ordinary words.
const KNOWN_LENGTH_MIN: usize = 6;

pub(crate) struct SecretFilter {
    /// Each match is a secret, except for its first capture group.
    patterns: Vec<Regex>,
    secret_name: Regex,
    known_secrets: Vec<String>,
}

impl SecretFilter {
    /// Creates a filter that also redacts `credentials`, which are tokens, or the whole contents of key files.
    pub(crate) fn new<'a>(credentials: impl Iterator<Item = &'a str>) -> Self {
        let value_pattern = r#"(?:\\?"[^"\n]*"|'[^'\n]*'|[^\s"',;&]+)"#;
        let patterns = [
            // A log may begin or end in the middle of a key.
            r"()-----BEGIN [A-Z ]*PRIVATE KEY-----(?s:.{0,8000}?-----END [A-Z ]*PRIVATE KEY-----)?",
            r"(?m)(^|\s)[A-Za-z0-9+/]{64}$",
            // The user and the password of a URL.
            r"(://)[^/\s]+@",
            r"((?i:bearer|basic) )[A-Za-z0-9._~+/=-]{16,}",
            &format!(
                r#"({SECRET_NAME}\\?["']?[ \t]*[=:][ \t]*)(?:(?i:bearer|basic) )?{value_pattern}"#
            ),
            &format!(r"(--[a-z-]*{SECRET_NAME} ){value_pattern}"),
            // The parameters of a signed URL, at AWS, Google and Azure.
            r#"((?:[?&]|\\u0026|&amp;)(?i:(?:x-(?:amz|goog)-)?(?:signature|credential)|sig|awsaccesskeyid)=)[^\s"'&\\]+"#,
            // A kubeadm bootstrap token, a JSON Web Token, an age identity.
            r"()\b[a-z0-9]{6}\.[a-z0-9]{16}\b",
            r"()\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_.-]{8,}",
            r"()AGE-SECRET-KEY-[A-Z0-9]+",
            // 32 bytes or more in base64. WireGuard's public keys look the same as its private keys.
            r"()[A-Za-z0-9+/]{43,}={1,2}",
        ];
        // With ASCII word boundaries, megabytes take milliseconds.
        let compile =
            |pattern: &str| Regex::new(&pattern.replace(r"\b", r"(?-u:\b)")).expect("valid");
        let mut known_secrets: Vec<_> = credentials.flat_map(secret_parts).collect();
        known_secrets.retain(|it| it.len() >= KNOWN_LENGTH_MIN);
        Self {
            patterns: patterns.map(compile).into(),
            secret_name: compile(&format!("{SECRET_NAME}$")),
            known_secrets,
        }
    }

    /// Returns a filter for the secrets in a shell command, and in the environment that the command inherits.
    pub(crate) fn for_command(script: &str) -> Self {
        let mut filter = Self::new([].into_iter());
        filter
            .known_secrets
            .extend(named_secrets(script).into_iter().map(str::to_owned));
        for (name, value) in std::env::vars_os() {
            let value = value.to_string_lossy();
            if is_secret_name(&name.to_string_lossy()) {
                filter.known_secrets.push(value.into_owned())
            } else {
                filter
                    .known_secrets
                    .extend(named_secrets(&value).into_iter().map(str::to_owned))
            }
        }
        filter
    }

    /// Returns the text without secrets and terminal control characters.
    pub(crate) fn redact_text(&self, text: &str) -> String {
        let text = text.replace(|c: char| c.is_control() && c != '\n' && c != '\t', "");
        let mut redacted = redact(&text, &self.known_secrets, REMOVED);
        let replacement = format!("${{1}}{REMOVED}");
        for pattern in &self.patterns {
            redacted = pattern.replace_all(&redacted, &replacement).into_owned();
        }
        redacted
    }

    /// Redacts each string in a JSON document, which stays valid.
    pub(crate) fn redact_json(&self, value: Value) -> Value {
        let field = |(name, value): (String, Value)| match value {
            Value::String(_) if self.secret_name.is_match(&name) => (name, REMOVED.into()),
            value => (name, self.redact_json(value)),
        };
        match value {
            Value::String(text) => self.redact_text(&text).into(),
            Value::Array(items) => items.into_iter().map(|it| self.redact_json(it)).collect(),
            Value::Object(fields) => fields.into_iter().map(field).collect(),
            Value::Null | Value::Bool(_) | Value::Number(_) => value,
        }
    }
}

/// Returns the whole credentials, and also their long words, in case the credentials are the contents of a file.
fn secret_parts(credentials: &str) -> impl Iterator<Item = String> {
    let words = credentials.split(|c: char| c.is_whitespace() || "\"'=:,".contains(c));
    let long_words =
        words.filter(|word| word.len() >= 20 && word.contains(|c: char| c.is_ascii_digit()));
    long_words.chain([credentials.trim()]).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn secrets_are_redacted_in_every_form_and_ordinary_lines_stay() {
        let file = "[default]\naws_secret_access_key = wJalr7XUtnFEMIK7MDENGbPxRfi\n";
        let filter = SecretFilter::new(["t0ken-of-a-cloud\n", file].into_iter());
        let (body, key) = ("Qk9EWQ00".repeat(8), "k".repeat(43));
        let private = "PRIVATE KEY-----";
        for (line, expected) in [
            ("401 for t0ken-of-a-cloud", "401 for (removed)"),
            ("with wJalr7XUtnFEMIK7MDENGbPxRfi.", "with (removed)."),
            (
                "via http://ann:p@ss@proxy:3128/",
                "via http://(removed)proxy:3128/",
            ),
            ("join --token abc --v 5", "join --token (removed) --v 5"),
            ("as abcdef.0123456789abcdef,", "as (removed),"),
            ("Authorization: Bearer abc", "Authorization: (removed)"),
            (
                r#"{"password":"a b","a":1}"#,
                r#"{"password":(removed),"a":1}"#,
            ),
            (r#"{\"token\":\"a b\"}"#, r#"{\"token\":(removed)}"#),
            (
                "AWS_SECRET_ACCESS_KEY=abc next",
                "AWS_SECRET_ACCESS_KEY=(removed) next",
            ),
            ("client-key-data: LS0t", "client-key-data: (removed)"),
            ("jwt eyJhbGciOiJSUzI1.eyJzdWIi.c2ln!", "jwt (removed)!"),
            (&format!("key {key}= set"), "key (removed) set"),
            (
                &format!("a -----BEGIN EC {private}\nMHc\n-----END EC {private} b"),
                "a (removed) b",
            ),
            (
                &format!("12:00 sh: {body}\nnext"),
                "12:00 sh: (removed)\nnext",
            ),
            (
                "GET /k?X-Amz-Credential=AKIA%2F1&X-Amz-Date=1&X-Amz-Signature=0f ok",
                "GET /k?X-Amz-Credential=(removed)&X-Amz-Date=1&X-Amz-Signature=(removed) ok",
            ),
            ("a\x1b[2Jb", "a[2Jb"),
        ] {
            assert_eq!(filter.redact_text(line), expected);
        }
        let ordinary = "E1228 token is expired: dial tcp 10.88.0.2:6443 https://kubernetes.default/api\n\
                        \t--tls-private-key-file=/etc/kubernetes/pki/apiserver.key größer\n";
        assert_eq!(filter.redact_text(ordinary), ordinary);
    }

    #[test]
    fn documents_are_redacted_by_name_and_by_pattern() {
        let filter = SecretFilter::new([].into_iter());
        let document =
            json!({"a": [{"oidc-client-secret": "x", "proxy": "http://a:b@c"}], "count": 3});
        assert_eq!(
            filter.redact_json(document),
            json!({"a": [{"oidc-client-secret": "(removed)", "proxy": "http://(removed)c"}], "count": 3})
        );
    }
}
