//! Recognizes manifests, states and keys, even if they have syntax errors.
//!
//! Reports can quote a manifest, so only fields at the top level of a file identify it.

use crate::args::PathRole;
use quorate_manifest::text::to_utf8;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// The number of bytes that are read from the start of a file.
const HEAD_BYTES: u64 = 1 << 20;

/// The name of the state's database. The names of SQLite's journal files also start with it.
const DATABASE: &str = "state.db";

/// Other files in a state directory. A trailing hyphen marks a prefix.
const STATE_FILES: [&str; 7] = [
    "lock",
    "drill-undo.jsonl",
    "migration-command",
    "migration-phases",
    "recover.json",
    "share-",
    "snapshots.uid",
];

/// The magic number of etcd's database, at offset 16.
const BBOLT_MAGIC: [u8; 4] = 0xED0C_DAED_u32.to_le_bytes();

/// Fields that appear in cloud credentials files.
const SECRET_FIELDS: [&str; 9] = [
    "SecretAccessKey",
    "apisecret",
    "clientSecret",
    "client_secret",
    "clientsecret",
    "credential_source",
    "password",
    "private_key",
    "source_credentials",
];

/// A kind of file that an output must not overwrite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Manifest,
    /// Any other YAML file, such as the values of a chart. No report has this format.
    Configuration,
    /// A CSV table of planning data (`--data`). Some have the same names as the CSV files of a report.
    Table,
    Dump,
    State,
    Backup,
    Key,
    /// A kubeconfig like those of `quorate kubeconfig`: one cluster, and a client certificate.
    OwnKubeconfig,
    OtherKubeconfig,
}

impl Content {
    /// Recognizes a file. Pipes and devices are not read.
    pub(super) fn of(file: &Path) -> Option<Self> {
        if belongs_to_state(file) {
            return Some(Self::State);
        }
        if !file.is_file() {
            return None;
        }
        let mut head = Vec::new();
        File::open(file)
            .ok()?
            .take(HEAD_BYTES)
            .read_to_end(&mut head)
            .ok()?;
        if head.starts_with(b"SQLite format 3\0") {
            return Some(Self::State);
        }
        if head.starts_with(b"age-encryption.org/") || head.get(16..20) == Some(&BBOLT_MAGIC) {
            return Some(Self::Backup);
        }
        let is_yaml = file
            .extension()
            .is_some_and(|it| it == "yaml" || it == "yml");
        Self::of_text(
            String::from_utf8_lossy(&to_utf8(&head))
                .trim_start_matches('\u{feff}')
                .trim_start(),
            is_yaml,
        )
    }

    fn of_text(text: &str, is_yaml: bool) -> Option<Self> {
        let is_json = text.starts_with('{');
        let fields = if is_json {
            json_fields(text)
        } else {
            yaml_fields(text)
        };
        let has = |name: &str| fields.contains(&name);
        Some(if has("clusters") && has("users") {
            let is_own = text.matches("server:").count() == 1
                && has("client-key-data")
                && text.contains('@');
            if is_own {
                Self::OwnKubeconfig
            } else {
                Self::OtherKubeconfig
            }
        } else if text.starts_with("{\"apiVersion\":\"v1\",\"kind\":\"List\",\"items\":[\n") {
            Self::Dump
        } else if has("apiVersion") || has("spec") || has("extends") {
            Self::Manifest
        } else if has("format") && text.contains("\"quorate.dev/state\"") {
            Self::State
        } else if SECRET_FIELDS.into_iter().any(has) || is_key(text) {
            Self::Key
        } else if text.lines().next()?.ends_with(",source,evidence") {
            Self::Table
        } else if is_yaml && !is_json && !fields.is_empty() {
            Self::Configuration
        } else {
            return None;
        })
    }

    /// Returns whether this kind of file is what an earlier run writes for an argument with `role`.
    pub(super) fn is_written_by(self, role: PathRole) -> bool {
        matches!(
            (self, role),
            (Self::Dump, PathRole::DumpOutput) | (Self::OwnKubeconfig, PathRole::KubeconfigOutput)
        )
    }

    pub(super) fn description(self) -> &'static str {
        match self {
            Self::Manifest => "a manifest",
            Self::Configuration => "a configuration file",
            Self::Table => "a table for `--data`",
            Self::Dump => "a dump of a cluster",
            Self::State => "part of a cluster's state",
            Self::Backup => "a snapshot or an encrypted backup",
            Self::Key => "a key or a credentials file",
            Self::OwnKubeconfig => "a kubeconfig",
            Self::OtherKubeconfig => "a kubeconfig with other clusters or credentials",
        }
    }
}

/// Whether a file is part of a state. Decides by its name, because the command may be about to create the file.
fn belongs_to_state(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let matches = |it: &str| name == it || (it.ends_with('-') && name.starts_with(it));
    name.starts_with(DATABASE)
        || (STATE_FILES.into_iter().any(matches) && file.with_file_name(DATABASE).exists())
}

fn is_key(text: &str) -> bool {
    let file_prefixes = [
        "-----BEGIN ",
        "ssh-ed25519 ",
        "ssh-rsa ",
        "ecdsa-sha2-",
        "hmac-sha",
    ];
    let line_prefixes = ["AGE-SECRET-KEY-", "aws_secret_access_key"];
    file_prefixes.iter().any(|it| text.starts_with(it))
        || text.lines().any(|line| {
            line.ends_with("PRIVATE KEY-----")
                || line_prefixes.iter().any(|it| line.starts_with(it))
        })
}

/// Returns the top-level fields, or only the first one if the text is incomplete or invalid.
fn json_fields(text: &str) -> Vec<&str> {
    match serde_json::from_str::<BTreeMap<&str, IgnoredAny>>(text) {
        Ok(fields) => fields.into_keys().collect(),
        Err(_) => Vec::from_iter(field_of(text)),
    }
}

/// Returns the fields at any depth, if the text starts with a field. Stops at a Markdown code fence.
fn yaml_fields(text: &str) -> Vec<&str> {
    let lines = text
        .lines()
        .map(str::trim)
        .take_while(|it| !it.starts_with("```"));
    let lines =
        lines.filter(|it| !it.is_empty() && !it.starts_with(['#', '%']) && !it.starts_with("---"));
    let mut fields = lines.map(field_of).peekable();
    match fields.peek() {
        Some(Some(_)) => fields.flatten().collect(),
        _ => Vec::new(),
    }
}

fn field_of(line: &str) -> Option<&str> {
    let name = line.split_once(':')?.0;
    let name = name.trim_matches(|it: char| it.is_whitespace() || "{-\"'".contains(it));
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "-_./".contains(it);
    (name.starts_with(char::is_alphabetic) && name.chars().all(is_allowed)).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::Content::*;
    use super::*;

    #[test]
    fn files_are_recognized_and_reports_that_quote_them_are_not() {
        let kubeconfig = "clusters:\n- cluster:\n    server: a\ncurrent-context: a@b\nusers:\n- user:\n    client-key-data: a\n";
        for (text, expected) in [
            (
                "# Shop\n---\napiVersion: quorate.dev/v1\nspec: [",
                Some(Manifest),
            ),
            ("\u{feff}spec: { protect: true }", Some(Manifest)),
            ("{ apiVersion: v1 }", Some(Manifest)),
            (r#"{"kind": "Cluster", "spec": {}}"#, Some(Manifest)),
            (
                r#"{"format": "quorate.dev/state", "journal": ["#,
                Some(State),
            ),
            (
                r#"{"type": "service_account", "private_key": ""}"#,
                Some(Key),
            ),
            ("# created: today\nAGE-SECRET-KEY-1", Some(Key)),
            ("age-encryption.org/v1\n", Some(Backup)),
            (kubeconfig, Some(OwnKubeconfig)),
            (
                &kubeconfig.replace("client-key-data", "token"),
                Some(OtherKubeconfig),
            ),
            (&format!("{kubeconfig}server: b"), Some(OtherKubeconfig)),
            ("", None),
            (r#"{"runs": [{"apiVersion": "v1"}]}"#, None),
            ("# Report\nFix: this\n```yaml\nspec: {}\n```", None),
            ("<html><pre>\nspec: {}", None),
            ("2027-01-02T10:00:00Z DEBUG\napiVersion: v1", None),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, text).unwrap();
            assert_eq!(Content::of(file.path()), expected, "{text}");
        }
    }
}
