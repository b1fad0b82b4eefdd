//! Reads a profile from the files of AWS's tools, with the syntax that botocore accepts. A setting that
//! is overlooked here could be the one that selects a role.

use crate::UserEnvironment;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The names and values of one section.
pub(super) type Settings = BTreeMap<String, String>;

/// The settings of one profile in each of the two files.
pub(super) struct AwsProfile {
    /// From the credentials file.
    pub(super) shared: Settings,
    /// From the config file.
    pub(super) config: Settings,
}

impl AwsProfile {
    /// `shared` and `config` are the texts of the files. If neither has the profile under its own form
    /// of header, the form of the other file counts.
    pub(super) fn read(name: &str, shared: &str, config: &str) -> Self {
        let plain = |text: &str| section(text, |header| header == name);
        let prefixed = |text: &str| {
            section(text, |header| {
                let is_default = header == "default" && name == "default";
                is_default || words(header).is_some_and(|words| words == ["profile", name])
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

    /// A setting. The credentials file has priority.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let value = self.shared.get(name).or_else(|| self.config.get(name));
        value.map(String::as_str)
    }
}

/// The text of a file of AWS's tools; empty if there is none.
pub(super) fn file(user: &UserEnvironment, variable: &str, in_home: &str) -> String {
    let named = user.first(&[variable]).map(|path| expanded(&path, user));
    let path = named.or_else(|| Some(user.home.as_ref()?.join(in_home)));
    let bytes = path.and_then(|path| std::fs::read(path).ok());
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}

/// Replaces `$NAME`, `${NAME}` and a leading `~/` in a path.
fn expanded(path: &str, user: &UserEnvironment) -> PathBuf {
    let mut parts = path.split('$');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let bare = part.split_at(end.unwrap_or(part.len()));
        let braced = part.strip_prefix('{').and_then(|it| it.split_once('}'));
        let (name, rest) = braced.unwrap_or(bare);
        match user.variables.get(name) {
            Some(value) => text.extend([value.as_str(), rest]),
            None => text.extend(["$", part]),
        }
    }
    match (text.strip_prefix("~/"), &user.home) {
        (Some(rest), Some(home)) => home.join(rest),
        _ => PathBuf::from(&text),
    }
}

/// The settings under the headers that `is_wanted` accepts, with those that `[DEFAULT]` gives to every
/// section. `None` if there is no such header.
fn section(text: &str, is_wanted: impl Fn(&str) -> bool) -> Option<Settings> {
    let (mut own, mut inherited) = (Settings::new(), Settings::new());
    let (mut header, mut exists) = ("", false);
    // The indentation and the name of the setting that a line with more indentation continues.
    let mut last: Option<(usize, String)> = None;
    for whole in text.lines() {
        let line = whole.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let depth = whole.len() - whole.trim_start().len();
        let mut others = Settings::new();
        let settings = match header {
            "DEFAULT" => &mut inherited,
            _ if is_wanted(header) => &mut own,
            _ => &mut others,
        };
        if let Some((_, name)) = last.as_ref().filter(|(above, _)| depth > *above) {
            let value = settings.entry(name.clone()).or_default();
            value.extend(["\n", line]);
        } else if let Some((inner, _)) = line.strip_prefix('[').and_then(|it| it.rsplit_once(']')) {
            header = inner.trim();
            exists |= is_wanted(header);
            last = None;
        } else if let Some((name, value)) = line.split_once(['=', ':']) {
            let name = name.trim().to_ascii_lowercase();
            settings.insert(name.clone(), value.trim().to_owned());
            last = Some((depth, name));
        }
    }
    inherited.extend(own);
    exists.then_some(inherited)
}

/// Splits a line into words by the quoting rules of a shell, and expands nothing. `None` if a quotation
/// or an escape is incomplete.
pub(super) fn words(line: &str) -> Option<Vec<String>> {
    let mut all = Vec::new();
    let mut word: Option<String> = None;
    let mut quote: Option<char> = None;
    let mut letters = line.chars();
    while let Some(letter) = letters.next() {
        if quote.is_none() && letter.is_ascii_whitespace() {
            all.extend(word.take());
            continue;
        }
        let text = word.get_or_insert_with(String::new);
        match (quote, letter) {
            (None, '\'' | '"') => quote = Some(letter),
            (Some(open), _) if open == letter => quote = None,
            (None | Some('"'), '\\') => {
                let escaped = letters.next()?;
                if quote.is_some() && !matches!(escaped, '"' | '\\') {
                    text.push('\\');
                }
                text.push(escaped);
            }
            _ => text.push(letter),
        }
    }
    all.extend(word);
    quote.is_none().then_some(all)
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
    fn paths_of_files_are_expanded() {
        let user = UserEnvironment {
            variables: BTreeMap::from([("A".to_owned(), "a".to_owned())]),
            home: Some(PathBuf::from("/home/ann")),
        };
        let expected = PathBuf::from("/home/ann/a/ab/$B");
        assert_eq!(expanded("~/$A/${A}b/$B", &user), expected);
    }

    #[test]
    fn words_follow_the_quoting_of_a_shell() {
        let split = words(r#" "/a b/c" --d='e "f"' g\ h "" "\i\"" $J"#).unwrap();
        assert_eq!(split, ["/a b/c", "--d=e \"f\"", "g h", "", "\\i\"", "$J"]);
        assert_eq!(words("a 'b"), None);
    }
}
