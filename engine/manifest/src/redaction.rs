//! Removes known secrets from a text before it is stored or shown.

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use std::ops::Range;

/// The placeholder for a removed secret.
pub const REMOVED: &str = "(removed)";

/// A secret that is shorter than this is removed only where it is in quotes.
const MIN_WORD_LEN: usize = 4;
/// A secret that is shorter than this is removed only where it is not part of a longer word.
const MIN_SUBSTRING_LEN: usize = 8;

/// Replaces each secret with `replacement`, even where it is escaped, wrapped or base64-encoded.
#[must_use]
pub fn redact(
    text: &str,
    secrets: impl IntoIterator<Item: AsRef<str>>,
    replacement: &str,
) -> String {
    let (stripped, offsets) = alphanumerics(text);
    let mut hidden = vec![false; text.len()];
    for secret in secrets {
        for form in forms(secret.as_ref()) {
            let exact = text.match_indices(&form).map(|(at, _)| at..at + form.len());
            let mut ranges: Vec<_> = exact.collect();
            let (letters, _) = alphanumerics(&form);
            if letters.len() >= MIN_WORD_LEN {
                let found = stripped.match_indices(&letters);
                ranges
                    .extend(found.map(|(at, _)| offsets[at]..offsets[at + letters.len() - 1] + 1));
            }
            for range in ranges
                .into_iter()
                .filter(|it| is_significant_match(text, it, form.len()))
            {
                hidden[range].fill(true);
            }
        }
    }
    let mut result = String::new();
    for (at, character) in text.char_indices() {
        if !hidden[at] {
            result.push(character);
        } else if at == 0 || !hidden[at - 1] {
            result.push_str(replacement);
        }
    }
    result
}

/// The forms to search for: the secret, the passwords in it, and its base64 at each of the three alignments.
fn forms(secret: &str) -> Vec<String> {
    let mut forms = vec![secret.trim().to_owned()];
    forms.extend(named_secrets(secret).into_iter().map(str::to_owned));
    if secret.len() >= MIN_WORD_LEN {
        forms.push(BASE64_STANDARD_NO_PAD.encode(secret));
        let tails = (0..3).map(|skipped| &secret.as_bytes()[skipped..]);
        forms.extend(tails.map(|it| BASE64_STANDARD_NO_PAD.encode(&it[..it.len() / 3 * 3])));
    }
    forms.retain(|it| !it.is_empty());
    forms
}

/// Whether a match for a secret of this length is unlikely to be a coincidence.
fn is_significant_match(text: &str, range: &Range<usize>, length: usize) -> bool {
    let (before, after) = (&text[..range.start], &text[range.end..]);
    match length {
        ..MIN_WORD_LEN => before.ends_with(['"', '\'']) && after.starts_with(['"', '\'', '\\']),
        MIN_WORD_LEN..MIN_SUBSTRING_LEN => {
            !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric)
        }
        _ => true,
    }
}

/// Returns the ASCII letters and digits outside escape sequences, which quoting does not change, and their offsets.
fn alphanumerics(text: &str) -> (String, Vec<usize>) {
    let (mut letters, mut offsets, mut at) = (String::new(), Vec::new(), 0);
    while let Some(rest @ [first, ..]) = text.as_bytes().get(at..) {
        if first.is_ascii_alphanumeric() {
            letters.push(char::from(*first));
            offsets.push(at);
        }
        let is_hex = |digits: Range<usize>| {
            rest.get(digits)
                .is_some_and(|it| it.iter().all(u8::is_ascii_hexdigit))
        };
        at += match rest {
            [b'\\', b'n' | b'r' | b't', ..] => 2,
            [b'\\', b'x', ..] if is_hex(2..4) => 4,
            [b'\\', b'u', ..] if is_hex(2..6) => 6,
            [b'%', b'2', b'5', ..] if is_hex(3..5) => 5,
            [b'%', ..] if is_hex(1..3) => 3,
            [b'&', b'l' | b'g', b't', b';', ..] => 4,
            [b'&', b'#', _, _, b';', ..] | [b'&', b'a', b'm', b'p', b';', ..] => 5,
            [b'&', b'q', b'u', b'o', b't', b';', ..] => 6,
            _ => 1,
        };
    }
    (letters, offsets)
}

/// Whether the name of a field or a variable says that its value is a secret.
#[must_use]
pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('-', "_");
    let words = [
        "password",
        "passwd",
        "passphrase",
        "secret",
        "token",
        "apikey",
        "accesskey",
        "secretkey",
        "privatekey",
    ];
    let joined = name.replace('_', "");
    words.iter().any(|it| joined.ends_with(it))
        || ["_pwd", "_pass", "cli_auth"]
            .iter()
            .any(|it| name.ends_with(it))
}

/// The literal secrets in a text: passwords in URLs, and values as in `PGPASSWORD=VALUE` or `token: VALUE`.
#[must_use]
pub fn named_secrets(text: &str) -> Vec<&str> {
    let found = text.match_indices([':', '=']).filter_map(|(at, sign)| {
        let (before, after) = (&text[..at], &text[at + 1..]);
        if let Some(url) = after.strip_prefix("//").filter(|_| sign == ":") {
            let authority = url.split(['/', ' ', '\n']).next()?;
            return Some(authority.rsplit_once('@')?.0.split_once(':')?.1);
        }
        let mut names = before
            .trim_end_matches(['"', ' '])
            .rsplit(|it: char| !it.is_alphanumeric() && !"_-".contains(it));
        // Skip the field `secret:`, whose value is only the name of a Kubernetes Secret.
        names
            .next()
            .filter(|it| is_secret_name(it) && (*it, sign) != ("secret", ":"))?;
        let value = after.trim_start_matches(' ');
        match value.chars().next()? {
            quote @ ('"' | '\'') => value[1..].split([quote, '\n']).next(),
            _ => value
                .split([' ', '\t', '\r', '\n', ',', ';', '}', '"', '\''])
                .next(),
        }
    });
    // Variables, substitutions and templates only refer to a secret.
    let is_literal = |it: &&str| {
        !it.starts_with(['$', '`', '{', '\\']) && !["true", "false", "null"].contains(it)
    };
    found
        .filter(|it| it.len() >= MIN_WORD_LEN)
        .filter(is_literal)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_removed_however_it_is_quoted() {
        for quoted in [
            "hun\"ter<2\nüx",
            "hun\"ter<2 üx",
            r#"hun\"ter\u003c2\n\u00fcx"#,
            r#"hun\\\"ter<2\\n\xc3\xbcx"#,
            "hun%22ter%3C2%0A%C3%BCx",
            "hun&#34;ter&lt;2 üx",
            "aHVuInRlcjwyCsO8eA",
        ] {
            assert_eq!(
                redact(&format!("ä '{quoted}'."), ["hun\"ter<2\nüx"], "*"),
                "ä '*'."
            );
        }
        for user in ["a:", "ab:", "abc:"] {
            let login = BASE64_STANDARD_NO_PAD.encode(format!("{user}correct-horse-battery"));
            assert!(redact(&login, ["correct-horse-battery"], "").len() < 12);
        }
    }

    #[test]
    fn short_values_leave_other_words_intact() {
        let text = redact("1 pod is not ready: read '1'", ["1", "read", "", "is"], "*");
        assert_eq!(text, "1 pod is not ready: * '*'");
    }

    #[test]
    fn references_are_not_named_secrets() {
        let text = "PGPASSWORD='a b c' psql pg://u:p@ss@db:5432/a {token: abcd} ssh://git@host:22 \
                    PGPASSWORD=\"$OTHER\" secret: default/aws passwordFile: /run/a";
        assert_eq!(named_secrets(text), ["a b c", "p@ss", "abcd"]);
    }
}
