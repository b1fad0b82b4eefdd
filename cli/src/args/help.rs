//! The layout of help pages: headings in long lists, and the default manifest.

use super::CommandLine;
use super::default_manifest::{self, DEFAULT_MANIFEST};
use clap::{Command, CommandFactory as _};
use quorate_pages::terminal::wrapped;
use std::fmt::Write as _;

/// Each heading with its space-separated commands, for a build with all features.
pub(crate) const COMMANDS: [(&str, &str); 7] = [
    (
        "Get started",
        "init explain examples completions man version",
    ),
    (
        "Check and plan",
        "check render plan providers report data objects schema",
    ),
    ("Simulate", "chaos replay sim"),
    (
        "Operate a cluster",
        "apply destroy run status kubeconfig traffic measure drill",
    ),
    ("Inspect machines", "ssh inventory bundle"),
    (
        "Manage state and recover",
        "state adopt forget etcd volume recover",
    ),
    ("Run agents and servers", "standby failover mesh dns"),
];

const EXISTING_FLAGS: &str = "live kubeconfig context namespace overlay overlay-namespace no-webhooks save-dump metrics push-metrics";
const OBJECTIVE_FLAGS: &str =
    "survive rto min-available strict-budgets lost-nodes requirements ignore";

/// A command, a heading, and the space-separated flags under that heading. Other flags are listed under "Options".
const FLAGS: [(&str, &str, &str); 20] = [
    (
        "init",
        "Providers",
        "provider region host host-price image libvirt",
    ),
    (
        "init",
        "Machines",
        "control-planes workers size kubernetes ssh-user",
    ),
    (
        "init",
        "Load balancers and DNS",
        "zone dns-provider load-balancers",
    ),
    (
        "apply",
        "Approval",
        "yes plan confirm lost-provider force-quorum",
    ),
    ("chaos", "Runs", "failure world seeds seed jobs"),
    ("chaos", "Advice", "advice write-advice provider"),
    ("chaos", "Reports", "json-file junit html md base sarif"),
    (
        "chaos",
        "Checks in CI",
        "baseline update-baseline reason fail-on-unknown",
    ),
    ("chaos", "Existing clusters", EXISTING_FLAGS),
    ("chaos", "Objectives for existing clusters", OBJECTIVE_FLAGS),
    ("chaos", "Random search", "swarm corpus shrink"),
    ("chaos", "Sharding", "shard merge job-image shards"),
    (
        "report",
        "Changes",
        "change seeds fail-on-irreversible comment",
    ),
    ("report", "Exit plans", "move copy-rate overlap"),
    ("report", "Advice", "advice write-advice provider"),
    ("report", "Output", "full section html md json-file csv-dir"),
    ("report", "Existing clusters", EXISTING_FLAGS),
    (
        "report",
        "Objectives for existing clusters",
        OBJECTIVE_FLAGS,
    ),
    ("drill", "Targets", "on allow-machines dns-pid"),
    ("drill", "Reports", "json-file junit html"),
];

/// Commands that accept `--agent`, but neither install nor compare agents. Their help omits it.
const WITHOUT_AGENTS: [&str; 10] = [
    "kubeconfig",
    "inventory",
    "etcd snapshot",
    "etcd snapshots",
    "volume backup",
    "volume backups",
    "volume restore",
    "traffic shift",
    "traffic switchover",
    "traffic status",
];

/// The widths of a command's name and of its description.
const NAME_COLUMNS: usize = 13;
const ABOUT_COLUMNS: usize = 85;

/// Whether a build with all features has this command.
pub(crate) fn is_command(name: &str) -> bool {
    COMMANDS.iter().any(|(_, names)| contains_word(names, name))
}

pub(super) fn contains_word(names: &str, name: &str) -> bool {
    names.split(' ').any(|one| one == name)
}

/// Applies `change` to a command and all its subcommands, passing each one's path, such as `etcd snapshot`.
pub(super) fn map_commands(
    command: Command,
    path: &str,
    change: fn(Command, &str) -> Command,
) -> Command {
    change(command, path).mut_subcommands(|inner| {
        let path = format!("{path} {}", inner.get_name());
        map_commands(inner, path.trim_start(), change)
    })
}

/// Returns the command line as `--help` and man pages describe it.
pub(crate) fn documented() -> Command {
    let program = map_commands(CommandLine::command(), "", lay_out);
    // Clap has no headings for commands.
    let mut page = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    let style = *program.get_styles().get_header();
    for (heading, names) in COMMANDS {
        let commands = names
            .split(' ')
            .filter_map(|name| program.find_subcommand(name));
        let rows: String = commands.map(command_row).collect();
        if !rows.is_empty() {
            let _ = write!(page, "\n{style}{heading}:{style:#}\n{rows}");
        }
    }
    page += "\nRun `quorate help COMMAND` for the options of a command.\n";
    let _ = write!(
        page,
        "\n{style}Options:{style:#}\n{{options}}{{after-help}}"
    );
    program.help_template(page)
}

pub(super) fn command_row(command: &Command) -> String {
    let mut about = command
        .get_about()
        .map(ToString::to_string)
        .unwrap_or_default();
    for alias in command.get_visible_aliases() {
        let _ = write!(about, " [alias: {alias}]");
    }
    let about = wrapped(&about, ABOUT_COLUMNS).join(&format!("\n  {:NAME_COLUMNS$}", ""));
    format!("  {:NAME_COLUMNS$}{about}\n", command.get_name())
}

/// Adds the headings and the default manifest to a command's help, and hides `--agent` where it has no effect.
fn lay_out(command: Command, path: &str) -> Command {
    let has_default = default_manifest::applies_to(&command);
    let has_later_required = command
        .get_positionals()
        .skip(1)
        .any(|arg| arg.is_required_set());
    let command = command.mut_args(|arg| {
        if has_default && matches!(arg.get_id().as_str(), "file" | "files") {
            let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
            return arg
                .required(false)
                .help(format!("{help} [default: {DEFAULT_MANIFEST}]"));
        }
        let flag = arg.get_long().unwrap_or_default();
        if flag == "agent" && WITHOUT_AGENTS.contains(&path) {
            return arg.hide(true);
        }
        let found = FLAGS
            .into_iter()
            .find(|it| it.0 == path && contains_word(it.2, flag));
        match found {
            Some((_, heading, _)) => arg.help_heading(heading),
            None => arg,
        }
    });
    command.allow_missing_positional(has_default && has_later_required)
}

#[cfg(all(test, feature = "live", feature = "reports"))]
mod tests {
    use super::*;

    #[test]
    fn headings_list_every_command_and_only_flags_that_exist() {
        let program = documented();
        for command in program.get_subcommands() {
            assert!(is_command(command.get_name()), "{command}");
        }
        for (name, heading, flags) in FLAGS {
            let all = program.find_subcommand(name).unwrap().get_arguments();
            let listed = all.filter(|arg| arg.get_help_heading() == Some(heading));
            assert_eq!(
                listed.count(),
                flags.split(' ').count(),
                "{name}: {heading}"
            );
        }
        program.debug_assert();
    }
}
