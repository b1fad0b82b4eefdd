//! What each command does with the paths on its command line. A test fails for a path argument that is not listed here.

use clap::ArgMatches;
use std::path::PathBuf;

/// How a command uses a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PathRole {
    /// The command reads this file or directory. If it also edits the file, it parses the file first.
    Input,
    /// The command reads or updates the CSV files in this directory.
    Tables,
    /// A state directory or a bucket.
    State,
    /// The command creates files at this path, and never overwrites any.
    NewFiles,
    /// The command writes a report, a log or an archive to this file.
    Output,
    /// The command writes a kubeconfig to this file.
    KubeconfigOutput,
    /// The command writes a dump to this file.
    DumpOutput,
    /// The command writes files with this extension into this directory.
    OutputDirectory(&'static str),
}

/// A path on the command line, or an argument's default path.
#[derive(Debug)]
pub(crate) struct PathArgument {
    pub(crate) path: PathBuf,
    pub(crate) role: PathRole,
}

/// Returns the role of an argument. `command` is the name of the innermost subcommand.
fn role(command: &str, id: &str) -> Option<PathRole> {
    Some(match (command, id) {
        (_, "log")
        | (
            "chaos" | "report" | "drill",
            "json" | "junit" | "html" | "md" | "sarif" | "comment" | "metrics",
        )
        | ("test", "report")
        | ("bundle", "to") => PathRole::Output,
        ("kubeconfig", "to") => PathRole::KubeconfigOutput,
        (_, "save_dump") => PathRole::DumpOutput,
        ("report", "csv") => PathRole::OutputDirectory("csv"),
        ("chaos", "corpus") => PathRole::OutputDirectory("json"),
        ("man", "folder") => PathRole::OutputDirectory("1"),
        ("init", "file")
        | ("examples", "folder")
        | ("chaos" | "report", "write" | "write_advice" | "shrink")
        | ("snapshot", "to")
        | ("snapshots", "from") => PathRole::NewFiles,
        (_, "state") | ("replay", "journal") => PathRole::State,
        (_, "data") | ("check", "dir") => PathRole::Tables,
        (_, "file" | "files" | "agent" | "kubeconfig" | "encryption_keys")
        | ("chaos" | "report", "base" | "baseline" | "overlay" | "requirements")
        | ("apply", "plan")
        | ("drill", "manifest" | "yes_i_mean")
        | ("init", "from")
        | ("plan", "observed")
        | ("recover", "identity")
        | ("restore", "snapshot")
        | ("serve", "config" | "faults" | "image") => PathRole::Input,
        _ => return None,
    })
}

/// The subcommands of a command line with their arguments, from the outermost to the innermost.
fn subcommands(matches: &ArgMatches) -> impl Iterator<Item = (&str, &ArgMatches)> {
    std::iter::successors(matches.subcommand(), |(_, inner)| inner.subcommand())
}

/// Returns all paths of a command line.
pub(crate) fn path_arguments(matches: &ArgMatches) -> Vec<PathArgument> {
    let mut found = Vec::new();
    for (command, matches) in subcommands(matches) {
        for id in matches.ids().map(clap::Id::as_str) {
            if let (Some(role), Ok(Some(paths))) =
                (role(command, id), matches.try_get_many::<PathBuf>(id))
            {
                found.extend(paths.cloned().map(|path| PathArgument { path, role }));
            }
        }
    }
    found
}

/// Returns the value of `--cluster`.
pub(crate) fn selected_cluster(matches: &ArgMatches) -> Option<&str> {
    subcommands(matches)
        .find_map(|(_, it)| Some(it.try_get_one::<String>("cluster").ok()??.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::CommandLine;
    use clap::{Arg, Command, CommandFactory as _, value_parser};
    use std::any::TypeId;

    /// The path arguments that have no role, or are not of the type `PathBuf`.
    fn unguarded(command: &Command) -> Vec<String> {
        let name = command.get_name();
        let own = command.get_arguments().filter(|arg| {
            if arg.get_value_parser().type_id() == TypeId::of::<PathBuf>() {
                return role(name, arg.get_id().as_str()).is_none();
            }
            let mut values = arg.get_value_names().into_iter().flatten();
            values.any(|it| ["FILE", "DIR", "PATH"].contains(&it.as_str()))
        });
        let own = own.map(|arg| format!("{name} {}", arg.get_id()));
        own.chain(command.get_subcommands().flat_map(unguarded))
            .collect()
    }

    #[test]
    fn every_path_argument_has_a_role() {
        assert_eq!(unguarded(&CommandLine::command()), [""; 0]);
        let new = Command::new("new")
            .arg(Arg::new("to").value_parser(value_parser!(PathBuf)))
            .arg(Arg::new("pdf").value_name("FILE"));
        assert_eq!(unguarded(&new), ["new to", "new pdf"]);
    }
}
