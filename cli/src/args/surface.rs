//! Lists the command line as lines of text, so that a test finds released names that are missing.

use clap::{Arg, ArgAction, Command};

/// Returns a command and all its subcommands, each with its path, such as `etcd snapshot`.
pub(super) fn commands(program: &Command) -> Vec<(String, &Command)> {
    let mut all = vec![(String::new(), program)];
    for inner in program.get_subcommands() {
        for (subpath, command) in commands(inner) {
            let path = format!("{} {subpath}", inner.get_name());
            all.push((path.trim_end().to_owned(), command));
        }
    }
    all
}

/// A line for each command, option and argument, in the order of the command line.
fn surface(program: &Command) -> Vec<String> {
    let mut lines = Vec::new();
    for (path, command) in commands(program) {
        let path = format!("quorate {path}").trim_end().to_owned();
        lines.push(path.clone());
        for arg in command.get_arguments() {
            for name in names(arg) {
                lines.push(format!("{path} {name}{}", value_description(arg)));
            }
        }
    }
    lines
}

/// All names of an argument, including aliases: a renamed option keeps its old name as an alias.
fn names(arg: &Arg) -> Vec<String> {
    let long = arg.get_long_and_visible_aliases().unwrap_or_default();
    let hidden = arg.get_all_aliases().unwrap_or_default();
    let short = arg.get_short().map(|short| format!("-{short}"));
    let mut names: Vec<String> = long
        .iter()
        .chain(&hidden)
        .map(|name| format!("--{name}"))
        .collect();
    names.sort();
    names.dedup();
    names.extend(short);
    if names.is_empty() {
        names.push(format!("<{}>", arg.get_id()));
    }
    names
}

/// The possible values of an argument, whether it is repeatable or required, and its default.
fn value_description(arg: &Arg) -> String {
    let mut text = String::new();
    if matches!(arg.get_action(), ArgAction::Set | ArgAction::Append) {
        let values: Vec<String> = arg
            .get_possible_values()
            .iter()
            .map(|value| value.get_name().to_owned())
            .collect();
        text.push_str(&format!(" VALUE[{}]", values.join("|")));
    }
    if matches!(arg.get_action(), ArgAction::Append) {
        text.push_str(" repeatable");
    }
    if arg.is_required_set() {
        text.push_str(" required");
    }
    let defaults: Vec<_> = arg
        .get_default_values()
        .iter()
        .map(|value| value.to_string_lossy())
        .collect();
    if !defaults.is_empty() {
        text.push_str(&format!(" default={}", defaults.join(",")));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::CommandLine;
    use clap::CommandFactory as _;

    /// Release 0.1.0 generated `released.txt`. Later commands and options are added to it.
    #[test]
    fn released_commands_and_options_still_work() {
        let today = surface(&CommandLine::command());
        let missing: Vec<&str> = include_str!("released.txt")
            .lines()
            .filter(|line| !today.iter().any(|one| is_compatible(one, line)))
            .collect();
        assert!(
            missing.is_empty(),
            "released, but missing now:\n{}",
            missing.join("\n")
        );
    }

    #[test]
    fn every_command_and_option_is_listed_as_released() {
        let released: Vec<&str> = include_str!("released.txt").lines().collect();
        let mut new = surface(&CommandLine::command());
        new.retain(|line| !released.contains(&line.as_str()));
        assert!(new.is_empty(), "add to released.txt:\n{}", new.join("\n"));
    }

    /// Whether an option still accepts everything that the released one accepted. It may accept
    /// more.
    fn is_compatible(current: &str, released: &str) -> bool {
        let parts = |line: &str| {
            let (before, rest) = line.split_once("VALUE[").unwrap_or((line, "]"));
            let (values, after) = rest.split_once(']').expect("values end");
            let values: Vec<String> = values.split('|').map(str::to_owned).collect();
            (before.to_owned(), values, after.to_owned())
        };
        let (current, released) = (parts(current), parts(released));
        (&current.0, &current.2) == (&released.0, &released.2)
            && released.1.iter().all(|value| current.1.contains(value))
    }

    #[test]
    fn is_compatible_finds_each_breaking_change() {
        let released = "quorate chaos --rung VALUE[model|wire] default=model";
        for (today, expected) in [
            ("quorate chaos --rung VALUE[model|wire] default=model", true),
            (
                "quorate chaos --rung VALUE[drill|model|wire] default=model",
                true,
            ),
            ("quorate chaos --rung VALUE[model] default=model", false),
            ("quorate chaos --rung VALUE[model|wire] default=wire", false),
            (
                "quorate chaos --rung VALUE[model|wire] required default=model",
                false,
            ),
            ("quorate chaos --rung", false),
            (
                "quorate chaos --world VALUE[model|wire] default=model",
                false,
            ),
        ] {
            assert_eq!(is_compatible(today, released), expected, "{today}");
        }
    }
}
