//! Reads a profile from the files of AWS's tools. It accepts all of botocore's syntax, because an overlooked setting
//! could be the one that selects a role.

use crate::ini::section;
pub(super) use crate::ini::{Settings, read_file};

/// The settings of one profile in each of the two files.
pub(super) struct AwsProfile {
    /// From the shared credentials file.
    pub(super) shared: Settings,
    /// From the config file.
    pub(super) config: Settings,
}

impl AwsProfile {
    /// Reads a profile from the contents of the two files. If neither has the profile under its own header format
    /// (`[name]` or `[profile name]`), the other file's format is tried.
    pub(super) fn read(name: &str, shared: &str, config: &str) -> Self {
        let plain = |text: &str| section(text, |header| header == name);
        let prefixed = |text: &str| {
            section(text, |header| {
                let is_default = header == "default" && name == "default";
                is_default || shell_words(header).is_some_and(|words| words == ["profile", name])
            })
        };
        let (shared, config) = match (plain(shared), prefixed(config)) {
            (None, None) => (prefixed(shared), plain(config)),
            found => found,
        };
        Self {
            shared: shared.unwrap_or_default(),
            config: config.unwrap_or_default(),
        }
    }

    /// Returns a setting. The credentials file takes precedence.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let value = self.shared.get(name).or_else(|| self.config.get(name));
        value.map(String::as_str)
    }
}

/// Splits a line into words by a shell's quoting rules, without expansion. Returns `None` if a quotation or an escape
/// is incomplete.
pub(super) fn shell_words(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote: Option<char> = None;
    let mut chars = line.chars();
    while let Some(ch) = chars.next() {
        if quote.is_none() && ch.is_ascii_whitespace() {
            words.extend(word.take());
            continue;
        }
        let text = word.get_or_insert_with(String::new);
        match (quote, ch) {
            (None, '\'' | '"') => quote = Some(ch),
            (Some(open), _) if open == ch => quote = None,
            (None | Some('"'), '\\') => {
                let escaped = chars.next()?;
                if quote.is_some() && !matches!(escaped, '"' | '\\') {
                    text.push('\\');
                }
                text.push(escaped);
            }
            _ => text.push(ch),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profile_is_read_in_every_syntax_of_botocore() {
        let config = "[DEFAULT]\nregion = inherited\n[a b]\nlogin_session = no profile\n\
            [profile \"a b\"] # a comment\n  ROLE_ARN: arn:aws:iam::1:role/a\n  s3 =\n    \
            credential_process = nested\n  output = text\n";
        let profile = AwsProfile::read("a b", "[a b]\noutput = json\n", config);
        assert_eq!(profile.get("role_arn"), Some("arn:aws:iam::1:role/a"));
        assert_eq!(profile.get("region"), Some("inherited"));
        assert_eq!(profile.get("output"), Some("json"));
        assert_eq!(profile.get("credential_process"), None);
        assert_eq!(profile.get("login_session"), None);
        let other_form = AwsProfile::read("a", "[profile a]\nregion = b\n", "");
        assert_eq!(other_form.get("region"), Some("b"));
    }

    #[test]
    fn words_follow_the_quoting_of_a_shell() {
        let split = shell_words(r#" "/a b/c" --d='e "f"' g\ h "" "\i\"" $J"#).unwrap();
        assert_eq!(split, ["/a b/c", "--d=e \"f\"", "g h", "", "\\i\"", "$J"]);
        assert_eq!(shell_words("a 'b"), None);
    }
}
