//! Tests that every command, option and manifest field that a message mentions exists.

use super::{format_of, in_repository};
use crate::args::CommandLine;
use clap::CommandFactory as _;
use regex::Regex;
use std::path::Path;

/// Collects the text of all sources except tests, with comments removed and continued strings joined.
fn read_sources(dir: &Path, sources: &mut Vec<(String, String)>) {
    for entry in std::fs::read_dir(dir).unwrap().flatten() {
        let (path, name) = (entry.path(), entry.file_name().into_string().unwrap());
        if path.is_dir() && !["tests", "reference"].contains(&name.as_str()) {
            read_sources(&path, sources);
        } else if path.extension().is_some_and(|it| it == "rs" || it == "sh") && name != "tests.rs"
        {
            let text = std::fs::read_to_string(&path).unwrap();
            let lines = text.lines().take_while(|it| *it != "mod tests {");
            let lines = lines
                .map(str::trim)
                .filter(|it| !it.starts_with(['/', '#']));
            let text = lines.collect::<Vec<_>>().join("\n").replace("\\\n", "");
            sources.push((path.display().to_string(), text));
        }
    }
}

/// Returns the first capture group of each match of `pattern` in the sources, with its file.
fn find_in_sources(pattern: &str) -> Vec<(String, String)> {
    let (pattern, mut files) = (Regex::new(pattern).unwrap(), Vec::new());
    for dir in ["engine", "sim", "backends", "cli"] {
        read_sources(&in_repository(dir), &mut files);
    }
    let found = files.iter().flat_map(|(file, text)| {
        let matches = pattern.captures_iter(text);
        matches.map(|it| (it[1].to_owned(), file.clone()))
    });
    found.collect()
}

/// Whether the subcommands and the options of a command line exist.
fn is_command(line: &str, mut command: &clap::Command) -> bool {
    for word in line.split_whitespace() {
        if let Some(option) = word.strip_prefix("--") {
            let name = option.split('=').next();
            if command.get_arguments().all(|it| it.get_long() != name) {
                return false;
            }
        } else if command.has_subcommands()
            && word.bytes().all(|it| it.is_ascii_lowercase() || it == b'-')
        {
            match command.find_subcommand(word) {
                Some(sub) => command = sub,
                None if command.get_positionals().next().is_some() => {}
                None => return false,
            }
        }
    }
    true
}

#[test]
fn commands_in_messages_exist() {
    let mut program = CommandLine::command();
    program.build();
    let mut lines = find_in_sources(r"`quorate ([^`\n]+?)\\?`");
    assert!(lines.len() > 50, "{lines:?}");
    assert!(!is_command("apply --no-such-option", &program) && !is_command("aply", &program));
    lines.retain(|(line, _)| !line.starts_with('{') && !is_command(line, &program));
    assert_eq!(lines, []);
}

#[test]
fn fields_in_messages_exist() {
    let manifest = format_of("manifest");
    let mut paths =
        find_in_sources(r#""[^"\n]*[ `](spec(?:\.[a-zA-Z]+)+)(?:[^a-zA-Z("\n][^"\n]*)?""#);
    assert!(paths.len() > 30, "{paths:?}");
    let rook_prefix = "spec.placement.";
    paths.retain(|(path, _)| !path.starts_with(rook_prefix));
    paths.retain(|(path, _)| {
        let mut names = path.split('.');
        names
            .try_fold(&manifest, |field, name| field.field(name))
            .is_none()
    });
    assert_eq!(paths, []);
}
