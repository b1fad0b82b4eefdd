//! Reads the INI files of vendors' tools, with the syntax of Python's configparser.

use crate::UserEnvironment;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The settings of one section, by lower-case name.
pub type Settings = BTreeMap<String, String>;

/// Reads the file that `variable` names, or else `in_home` in the home directory. A missing file is empty.
#[must_use]
pub fn read_file(user: &UserEnvironment, variable: &str, in_home: &str) -> String {
    let named = user
        .first_var(&[variable])
        .map(|path| expand_path(&path, user));
    let path = named.or_else(|| Some(user.home.as_ref()?.join(in_home)));
    let bytes = path.and_then(|path| std::fs::read(path).ok());
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}

/// Expands `$NAME`, `${NAME}` and a leading `~/` in a path.
pub(crate) fn expand_path(path: &str, user: &UserEnvironment) -> PathBuf {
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

/// Returns the settings of the sections whose headers `is_match` accepts, including those inherited from `[DEFAULT]`.
/// Returns `None` if there is no such section.
pub fn section(text: &str, is_match: impl Fn(&str) -> bool) -> Option<Settings> {
    let (mut own, mut inherited) = (Settings::new(), Settings::new());
    let (mut header, mut exists) = ("", false);
    // The indentation and name of the last setting. A line with deeper indentation continues its value.
    let mut last_setting: Option<(usize, String)> = None;
    for raw_line in text.trim_start_matches('\u{feff}').lines() {
        let line = raw_line.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let indent = raw_line.len() - raw_line.trim_start().len();
        let mut ignored = Settings::new();
        let settings = match header {
            "DEFAULT" => &mut inherited,
            _ if is_match(header) => &mut own,
            _ => &mut ignored,
        };
        if let Some((_, name)) = last_setting
            .as_ref()
            .filter(|(last_indent, _)| indent > *last_indent)
        {
            let value = settings.entry(name.clone()).or_default();
            value.extend(["\n", line]);
        } else if let Some((inner, _)) = line.strip_prefix('[').and_then(|it| it.rsplit_once(']')) {
            header = inner.trim();
            exists |= is_match(header);
            last_setting = None;
        } else if let Some((name, value)) = line.split_once(['=', ':']) {
            let name = name.trim().to_ascii_lowercase();
            settings.insert(name.clone(), value.trim().to_owned());
            last_setting = Some((indent, name));
        }
    }
    inherited.extend(own);
    exists.then_some(inherited)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_files_are_expanded() {
        let user = UserEnvironment {
            variables: BTreeMap::from([("A".to_owned(), "a".to_owned())]),
            home: Some(PathBuf::from("/home/ann")),
        };
        let expected = PathBuf::from("/home/ann/a/ab/$B");
        assert_eq!(expand_path("~/$A/${A}b/$B", &user), expected);
    }
}
