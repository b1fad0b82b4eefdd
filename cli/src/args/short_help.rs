//! The output of `-h`: the common flags of a command, on one screen. `--help` lists all of them.

use super::help::{COMMANDS, command_row, contains_word, documented, map_commands};
use clap::Command;
use std::ffi::OsString;
use std::fmt::Write as _;

/// The commands that `quorate -h` describes. It lists only the names of the others.
const COMMON_COMMANDS: &str = "init check chaos report plan apply status destroy";

/// The only flags that `-h` shows for these commands.
const COMMON_FLAGS: [(&str, &str); 9] = [
    ("init", "provider region zone control-planes workers from"),
    (
        "chaos",
        "failure advice html baseline full live survive rto swarm",
    ),
    (
        "report",
        "move change advice full section html json-file live",
    ),
    ("drill", "on allow-machines kubeconfig manifest undo html"),
    ("etcd restore", "state snapshot survivor lost-node yes"),
    ("dns serve", "listen config zone record ns status unit"),
    ("data show", "provider data json csv"),
    ("data refresh", "data yes"),
    ("measure rtt", "state data samples"),
];

/// The flags that `-h` omits for all other commands, unless they are required.
const RARE_FLAGS: &str = "agent cluster data encryption-keys force-quorum log no-progress verbose";

/// Returns the command line with the short or the full help, depending on which one `words` requests.
pub(crate) fn help_for(words: &[OsString]) -> Command {
    if words.iter().any(|word| word == "--help" || word == "help") {
        return documented();
    }
    let program = map_commands(documented(), "", shorten);
    let page = program_page(&program);
    program.help_template(page)
}

/// Removes the headings and the uncommon flags from a command's short help.
fn shorten(command: Command, path: &str) -> Command {
    let is_common = |flag: &str| match COMMON_FLAGS.iter().find(|it| it.0 == path) {
        Some((_, common)) => contains_word(common, flag),
        None => !contains_word(RARE_FLAGS, flag),
    };
    let command = command.mut_args(|arg| {
        let is_shown = arg.is_required_set() || arg.get_long().is_none_or(is_common);
        arg.help_heading(None).hide_short_help(!is_shown)
    });
    command.after_help(format!("Run `quorate {path} --help` for the full help."))
}

/// The template of `quorate -h`.
fn program_page(program: &Command) -> String {
    let style = *program.get_styles().get_header();
    let find = |name: &str| program.find_subcommand(name);
    let mut page = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    let rows: String = COMMON_COMMANDS
        .split(' ')
        .filter_map(find)
        .map(command_row)
        .collect();
    let _ = write!(page, "\n{style}Common commands:{style:#}\n{rows}");
    let _ = write!(page, "\n{style}All commands:{style:#}\n");
    for (heading, names) in COMMANDS {
        let commands = names.split(' ').filter_map(find);
        let names: Vec<&str> = commands.map(Command::get_name).collect();
        if !names.is_empty() {
            let _ = writeln!(page, "  {heading:26}{}", names.join(", "));
        }
    }
    page + "\nAdd `-h` to a command for its options, or run `quorate --help` for the full help."
}

#[cfg(all(test, feature = "live", feature = "reports"))]
mod tests {
    use super::*;
    use crate::args::surface::commands;
    use clap::error::ErrorKind;

    fn help(path: &str, flag: &str) -> String {
        let line = format!("quorate {path} {flag}");
        let words: Vec<OsString> = line.split_whitespace().map(OsString::from).collect();
        let program = help_for(&words).term_width(100);
        let help = program.try_get_matches_from(&words).unwrap_err();
        assert_eq!(help.kind(), ErrorKind::DisplayHelp, "{line}");
        help.render().to_string()
    }

    #[test]
    fn short_help_fits_on_one_screen_and_points_to_the_full_help() {
        for (path, _) in commands(&documented()) {
            let help = help(&path, "-h");
            let lines: Vec<&str> = help.lines().collect();
            assert!(lines.len() <= 40, "add to COMMON_FLAGS:\n{help}");
            assert!(lines.iter().all(|it| it.chars().count() <= 100), "{help}");
            assert!(lines[lines.len() - 1].contains("--help`"), "{help}");
        }
    }

    #[test]
    fn full_help_lists_every_visible_flag() {
        for (path, command) in commands(&documented()) {
            let help = help(&path, "--help");
            let visible = command.get_arguments().filter(|it| !it.is_hide_set());
            for flag in visible.filter_map(clap::Arg::get_long) {
                assert!(help.contains(&format!(" --{flag}")), "{flag}:\n{help}");
            }
        }
    }

    #[test]
    fn common_commands_and_flags_exist() {
        for name in COMMON_COMMANDS.split(' ') {
            assert!(help("", "-h").contains(&format!("\n  {name} ")), "{name}");
        }
        for (path, flags) in COMMON_FLAGS {
            let help = help(path, "-h");
            for flag in flags.split(' ') {
                assert!(help.contains(&format!(" --{flag} ")), "{flag}:\n{help}");
            }
        }
    }
}
