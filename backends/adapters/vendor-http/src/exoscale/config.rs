//! Finds an API key where the `exo` CLI does: in environment variables, then in its configuration file.
//!
//! The file can name a command to run, so a file in the working directory is ignored. No message quotes a value.

use crate::UserEnvironment;
use quorate_adapter_contract::PreflightProblem;
use serde_json::json;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The string values of each key in a TOML table. Keys are in lowercase, because the CLI ignores their case.
type Table = BTreeMap<String, Vec<String>>;

/// Returns the credentials: `configured` from the manifest, or else those of the `exo` CLI.
///
/// # Errors
/// Only one of the two variables is set, or the selected account cannot be read.
pub fn credentials(
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<String>, PreflightProblem> {
    let key = user.first_var(&["EXOSCALE_API_KEY", "EXOSCALE_KEY"]);
    let secret = user.first_var(&[
        "EXOSCALE_API_SECRET",
        "EXOSCALE_SECRET",
        "EXOSCALE_SECRET_KEY",
    ]);
    let read = |path: PathBuf| {
        from_file(&path, user).map_err(|cause| PreflightProblem {
            what: format!("{}: {cause}", path.display()),
            fix: "run `exo config`, or select a file and an account with EXOSCALE_CONFIG and EXOSCALE_ACCOUNT".to_owned(),
        })
    };
    match (key, secret) {
        _ if configured.is_some() => Ok(configured),
        (Some(key), Some(secret)) => Ok(Some(format!("{key}:{secret}"))),
        (None, None) => config_path(user).map(read).transpose(),
        _ => Err(PreflightProblem {
            what: "only one of EXOSCALE_API_KEY and EXOSCALE_API_SECRET is set".to_owned(),
            fix: "set both variables, or neither".to_owned(),
        }),
    }
}

fn config_path(user: &UserEnvironment) -> Option<PathBuf> {
    let variable = |name: &str| user.first_var(&[name]).map(PathBuf::from);
    let home = |dir: &str| user.home.as_ref().map(|it| it.join(dir));
    let config = if cfg!(target_os = "macos") {
        home("Library/Application Support")
    } else {
        variable("XDG_CONFIG_HOME").or_else(|| home(".config"))
    };
    let dirs = [
        config.map(|it| it.join("exoscale")),
        home(".exoscale"),
        home(""),
    ];
    let mut files = dirs.iter().flatten().map(|it| it.join("exoscale.toml"));
    variable("EXOSCALE_CONFIG").or_else(|| files.find(|it| it.exists()))
}

/// Returns the selected account's credentials as JSON. Runs the account's `secretCommand`, if it has one.
fn from_file(path: &Path, user: &UserEnvironment) -> Result<String, String> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
    let tables = parse_tables(text.trim_start_matches('\u{feff}'))?;
    let get =
        |table: &Table, key: &str| table.get(key)?.first().filter(|it| !it.is_empty()).cloned();
    let name = user.first_var(&["EXOSCALE_ACCOUNT"]);
    let name = name.or_else(|| get(&tables[0].1, "defaultaccount"));
    let name = name.ok_or("there is no default account")?;
    let mut accounts = tables.iter().filter(|it| it.0 == "accounts");
    let found = accounts.find(|it| get(&it.1, "name").as_ref() == Some(&name));
    let (_, account) = found.ok_or_else(|| format!("there is no account `{name}`"))?;
    let key = get(account, "key").ok_or("the account has no key")?;
    let secret = match account.get("secretcommand").and_then(|it| it.split_first()) {
        Some((program, arguments)) => match Command::new(program).args(arguments).output() {
            Ok(it) if it.status.success() => String::from_utf8_lossy(&it.stdout).into_owned(),
            Ok(it) => return Err(format!("`secretCommand` failed ({})", it.status)),
            Err(error) => return Err(format!("`secretCommand` cannot start: {error}")),
        },
        None => get(account, "secret").ok_or("the account has no secret")?,
    };
    // Ignore the URL of API v1, which old files have.
    let endpoint = get(account, "endpoint").filter(|it| !it.starts_with("https://api.exoscale."));
    let fields = json!({"apikey": key, "apisecret": secret, "endpoint": endpoint});
    Ok(fields.to_string())
}

/// Parses the subset of TOML that the CLI writes into named tables. The first table has the top-level keys.
fn parse_tables(text: &str) -> Result<Vec<(String, Table)>, String> {
    let mut tables = vec![(String::new(), Table::new())];
    let mut lines = text.lines().map(str::trim).zip(1..);
    while let Some((line, number)) = lines.next() {
        let unreadable = || format!("line {number} is not in the TOML format of `exo config`");
        if line.starts_with('[') {
            let (name, _) = line.split_once(']').ok_or_else(unreadable)?;
            tables.push((name.trim_matches(['[', ' ']).to_lowercase(), Table::new()));
        } else if !line.is_empty() && !line.starts_with('#') {
            let (key, value) = line.split_once('=').ok_or_else(unreadable)?;
            let values = parse_strings(value, || Some(lines.next()?.0)).ok_or_else(unreadable)?;
            let (_, table) = tables.last_mut().expect("there is a first table");
            table.insert(key.trim().to_lowercase(), values);
        }
    }
    Ok(tables)
}

/// Returns the strings in a value. An array may continue on the next lines.
fn parse_strings<'a>(
    mut rest: &'a str,
    mut next_line: impl FnMut() -> Option<&'a str>,
) -> Option<Vec<String>> {
    let (mut strings, mut in_array) = (Vec::new(), false);
    loop {
        rest = match rest.chars().next() {
            None | Some('#') if in_array => next_line()?,
            None | Some('#' | ']') => return Some(strings),
            Some('\'') => {
                let (text, after) = rest[1..].split_once('\'')?;
                strings.push(text.to_owned());
                after
            }
            Some('"') => {
                let mut stream = serde_json::Deserializer::from_str(rest).into_iter::<String>();
                strings.push(stream.next()?.ok()?);
                &rest[stream.byte_offset()..]
            }
            Some(other) => {
                in_array |= other == '[';
                &rest[other.len_utf8()..]
            }
        };
    }
}
