//! The manifest that a command reads if the command line names none.
//!
//! The default manifest is added only to a command line that is invalid without it. It never changes the meaning of a
//! valid one, such as `quorate destroy` or `quorate chaos --kubeconfig FILE`.

use super::CommandLine;
use clap::{ArgMatches, Command, CommandFactory as _};
use std::ffi::OsString;
use std::path::Path;

/// The default manifest's file name, in the current directory.
pub(crate) const DEFAULT_MANIFEST: &str = "cluster.yaml";

/// Commands whose file argument is not a manifest, or has a different default.
const EXEMPT_COMMANDS: [&str; 5] = ["init", "destroy", "drill", "import", "update-from"];

/// Whether the first argument of a command is a manifest that can be omitted.
pub(super) fn applies_to(command: &Command) -> bool {
    let first = command.get_positionals().next();
    first.is_some_and(|arg| matches!(arg.get_id().as_str(), "file" | "files"))
        && !EXEMPT_COMMANDS.contains(&command.get_name())
}

/// Parses an incomplete command line with the default manifest. Returns `None` if something else is missing.
pub(crate) fn with_default_manifest(words: &[OsString]) -> Option<ArgMatches> {
    let program = CommandLine::command();
    let (mut command, mut insert_at) = (&program, 0);
    for (at, pair) in words.windows(2).enumerate() {
        if let Some(inner) = command.find_subcommand(&pair[1])
            && pair[0] != "--log"
        {
            (command, insert_at) = (inner, at + 2);
        }
    }
    // The files of `chaos --merge` are reports.
    if !applies_to(command) || words.iter().any(|word| word == "--merge") {
        return None;
    }
    // `traffic avoid shop.yaml` is missing its provider, not its manifest.
    let mut extensions = words.iter().filter_map(|it| Path::new(it).extension());
    if command.get_positionals().count() > 1
        && extensions.any(|it| it == "yaml" || it == "yml" || it == "json")
    {
        return None;
    }
    let mut words = words.to_vec();
    words.insert(insert_at, DEFAULT_MANIFEST.into());
    program.try_get_matches_from(words).ok()
}

#[cfg(all(test, feature = "live", feature = "reports"))]
mod tests {
    use super::*;
    use clap::error::ErrorKind;
    use clap::{FromArgMatches as _, Parser as _};

    fn words(line: &str) -> Vec<OsString> {
        let line = format!("quorate {line}");
        line.split_whitespace().map(OsString::from).collect()
    }

    #[test]
    fn omitted_manifest_is_the_default_one() {
        for line in [
            "validate FILE",
            "--log check plan FILE --offline",
            "apply FILE --yes",
            "chaos FILE --seeds 1",
            "replay FILE --seed 1 --failure a",
            "report FILE",
            "providers --json test FILE",
            "traffic avoid FILE aws --yes",
            "etcd snapshot FILE",
            "mesh rotate FILE",
            "data refresh FILE",
        ] {
            let short = words(&line.replace("FILE", ""));
            let error = CommandLine::try_parse_from(&short).unwrap_err();
            assert_eq!(error.kind(), ErrorKind::MissingRequiredArgument, "{line}");
            let named = CommandLine::try_parse_from(words(&line.replace("FILE", DEFAULT_MANIFEST)));
            let completed = with_default_manifest(&short).expect(line);
            let completed = CommandLine::from_arg_matches(&completed).unwrap();
            assert_eq!(format!("{completed:?}"), format!("{:?}", named.unwrap()));
        }
    }

    #[test]
    fn default_manifest_replaces_no_other_argument() {
        for line in [
            "drill",
            "ssh",
            "chaos --merge",
            "state import --state a",
            "data update-from --data a",
            "traffic avoid",
            "traffic avoid shop.yaml --yes",
            "chaos a --corpus b",
        ] {
            assert!(with_default_manifest(&words(line)).is_none(), "{line}");
        }
    }
}
