//! Tests that a flag means the same in every command, and that its earlier names still work.

use super::surface::commands;
use super::{CommandLine, documented};
use clap::{Arg, Command, Parser as _};
use std::collections::BTreeMap;

/// A command line with the placeholder `FLAG`, the flag's name, and its alias.
const ALIASES: [(&str, &str, &str); 25] = [
    ("apply a FLAG", "--yes", "-y"),
    ("bundle a FLAG b", "--out", "--to"),
    ("chaos a FLAG b", "--job-image", "--kubernetes"),
    ("chaos a FLAG - --shard 1/2", "--json-file", "--json"),
    ("chaos a FLAG wire", "--world", "--rung"),
    (
        "dns serve --config a --listen 127.0.0.1:53 FLAG 2",
        "--threads",
        "--workers",
    ),
    ("drill a FLAG b", "--allow-machines", "--yes-i-mean"),
    ("drill a FLAG b", "--json-file", "--json"),
    ("drill a FLAG 5", "--settle", "--baseline"),
    ("etcd restore a FLAG b", "--first-node", "--onto"),
    ("etcd restore a FLAG b", "--lost-node", "--gone"),
    (
        "etcd snapshot a FLAG b --recipient c",
        "--bucket",
        "--backup",
    ),
    ("etcd snapshot a FLAG b", "--dir", "--to"),
    ("etcd snapshots a FLAG b", "--dir", "--from"),
    ("kubeconfig a FLAG b", "--out", "--to"),
    ("recover a FLAG b", "--backup", "--snapshot"),
    ("recover a FLAG b --identity c", "--bucket", "--from"),
    ("replay FLAG a", "--state", "--journal"),
    ("replay a FLAG 1.2", "--swarm-seed", "--swarm"),
    ("report a FLAG b", "--csv-dir", "--csv"),
    ("report a FLAG b", "--json-file", "--json"),
    ("run a FLAG 60", "--removal-delay", "--notice"),
    ("run a FLAG 60", "--repair-timeout", "--patience"),
    (
        "sim serve --provider aws FLAG a --image b",
        "--libvirt",
        "--machines",
    ),
    ("volume restore a shop/data FLAG b", "--name", "--to"),
];

/// Returns each flag or short letter that two commands document differently.
fn conflicts(program: &Command) -> Vec<String> {
    let mut first_uses = BTreeMap::new();
    let mut found = Vec::new();
    for (path, command) in commands(program) {
        for arg in command.get_arguments().filter(|it| !it.is_hide_set()) {
            let Some(long) = arg.get_long() else { continue };
            let usage = usage(arg, long);
            let short = arg.get_short().map(String::from);
            for name in std::iter::once(long.to_owned()).chain(short) {
                let entry = first_uses.entry(name);
                let (first_path, first_usage) =
                    entry.or_insert_with(|| (path.clone(), usage.clone()));
                if *first_usage != usage {
                    found.push(format!("{first_path} {first_usage}, but {path} {usage}"));
                }
            }
        }
    }
    found
}

/// The short letter, the name and the kind of value of a flag, such as `-n --namespace NAMES`.
fn usage(arg: &Arg, long: &str) -> String {
    let mut words = Vec::from_iter(arg.get_short().map(|short| format!("-{short}")));
    words.push(format!("--{long}"));
    if arg.get_action().takes_values() {
        let values = arg.get_value_names().unwrap_or_default();
        words.extend(values.iter().map(ToString::to_string));
    }
    words.join(" ")
}

#[test]
fn flag_has_the_same_kind_of_value_and_short_letter_in_every_command() {
    assert_eq!(conflicts(&documented()), [""; 0]);
}

#[test]
fn each_kind_of_conflict_is_found() {
    let flag = |name: &'static str| Arg::new(name).long(name).value_name("FILE");
    let switch = flag("out").action(clap::ArgAction::SetTrue);
    for (first, second, expected) in [
        (flag("out"), flag("out"), 0),
        (flag("out"), switch.clone().hide(true), 0),
        (flag("out"), switch, 1),
        (flag("out"), flag("out").value_name("DIR"), 1),
        (flag("out"), flag("out").short('o'), 1),
        (flag("out").short('o'), flag("only").short('o'), 1),
    ] {
        let commands = [Command::new("a").arg(first), Command::new("b").arg(second)];
        let found = conflicts(&Command::new("quorate").subcommands(commands));
        assert_eq!(found.len(), expected, "{found:?}");
    }
}

#[test]
fn help_shows_one_name_for_each_flag() {
    for (path, command) in commands(&documented()) {
        for arg in command.get_arguments() {
            let aliases = arg.get_visible_aliases().unwrap_or_default();
            assert_eq!(aliases, [""; 0], "{path}");
        }
    }
}

#[test]
fn other_names_of_a_flag_give_the_same_values() {
    for (line, name, alias) in ALIASES {
        let parsed = |flag: &str| {
            let line = format!("quorate {}", line.replace("FLAG", flag));
            let parsed = CommandLine::try_parse_from(line.split(' '));
            format!("{:?}", parsed.expect(&line))
        };
        assert_eq!(parsed(name), parsed(alias));
    }
}
