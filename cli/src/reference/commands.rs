//! Generates the command reference: a hand-written introduction, and the long help of each visible command.

use super::{assert_page, escaped, row, table_head};
use crate::args::{COMMANDS, documented};
use crate::exit;
use clap::builder::StyledStr;
use clap::{Arg, Command};

const INTRODUCTION: &str = include_str!("introduction.md");

/// A flag is listed only once if at least this many commands describe it in the same words.
const MIN_SHARED: usize = 4;

/// A flag or a positional argument.
#[derive(Clone, PartialEq)]
struct Flag {
    name: String,
    description: String,
}

impl Flag {
    fn new(arg: &Arg) -> Self {
        let mut description = plain(arg.get_long_help().or(arg.get_help()));
        let mut name = String::new();
        if let Some(short) = arg.get_short() {
            name += &format!("-{short}, ");
        }
        if let Some(long) = arg.get_long() {
            name += &format!("--{long}");
        }
        if arg.get_action().takes_values() {
            let value = arg.get_value_names().unwrap()[0].as_str();
            name += &if arg.is_require_equals_set() {
                format!("[={value}]")
            } else {
                format!(" {value}")
            };
            description += &values(arg);
        }
        let name = format!("`{}`", name.trim());
        Self { name, description }
    }
}

fn plain(text: Option<&StyledStr>) -> String {
    text.map(ToString::to_string).unwrap_or_default()
}

/// Renders the default and the possible values of an argument.
fn values(arg: &Arg) -> String {
    let mut text = String::new();
    if let (false, [default]) = (arg.is_hide_default_value_set(), arg.get_default_values()) {
        text += &format!(" [default: {}]", default.display());
    }
    let mut without_help = Vec::new();
    for value in arg.get_possible_values() {
        match value.get_help() {
            Some(help) => text += &format!("\n`{}`: {help}", value.get_name()),
            None => without_help.push(format!("`{}`", value.get_name())),
        }
    }
    if !without_help.is_empty() {
        text += &format!(" [values: {}]", without_help.join(", "));
    }
    text
}

fn table(title: &str, flags: &[Flag]) -> String {
    let rows = flags.iter().map(|it| row(&[&it.name, &it.description]));
    table_head(&[title, "Description"]) + &rows.collect::<String>()
}

/// Returns a command and all its visible subcommands, recursively.
fn tree(command: &Command) -> Vec<&Command> {
    let subcommands = command.get_subcommands();
    let subcommands = subcommands.filter(|it| !it.is_hide_set() && it.get_name() != "help");
    std::iter::once(command)
        .chain(subcommands.flat_map(tree))
        .collect()
}

fn visible_args(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|it| !it.is_hide_set())
}

/// Returns the arguments of a command, excluding the global arguments.
fn own_args<'a>(command: &'a Command, program: &Command) -> Vec<&'a Arg> {
    let is_global = |arg: &Arg| visible_args(program).any(|it| it.get_id() == arg.get_id());
    visible_args(command).filter(|it| !is_global(it)).collect()
}

/// Returns the flags that many commands share. If several have the same name, only the most common one is shared.
fn shared_flags(program: &Command) -> Vec<Flag> {
    let args = tree(program).into_iter();
    let args = args.flat_map(|command| own_args(command, program));
    let all: Vec<Flag> = args.map(Flag::new).collect();
    let uses = |flag: &Flag| all.iter().filter(|it| *it == flag).count();
    let mut shared = all.clone();
    shared.retain(|flag| uses(flag) >= MIN_SHARED);
    shared.sort_by_key(|flag| (flag.name.clone(), std::cmp::Reverse(uses(flag))));
    shared.dedup_by_key(|flag| flag.name.clone());
    shared
}

fn link(title: &str) -> String {
    format!("[{title}](#{})", title.to_lowercase().replace(' ', "-"))
}

/// Writes the sections of commands, and refers to an earlier table instead of repeating it.
struct Sections<'a> {
    program: &'a Command,
    shared: Vec<Flag>,
    /// The tables written so far, each with the name of its command.
    tables: Vec<(String, &'a str)>,
}

impl<'a> Sections<'a> {
    fn section(&mut self, command: &'a Command) -> String {
        let name = command.get_bin_name().unwrap();
        let about = plain(command.get_long_about().or(command.get_about()));
        let (summary, details) = about.split_once("\n\n").unwrap_or((&about, ""));
        let mut text = format!("\n### {name}\n\n{}.", escaped(summary));
        for alias in command.get_visible_aliases() {
            text += &format!(" Alias: `{alias}`.");
        }
        text += "\n";
        if !command.is_subcommand_required_set() {
            let usage = command.clone().render_usage().to_string();
            let usage = usage.trim_start_matches("Usage: ");
            text += &format!("\n```text\n{usage}\n```\n");
        }
        if !details.is_empty() {
            text += &format!("\n{}\n", escaped(details));
        }
        text += &self.flags(command);
        if let Some(codes) = command.get_after_help() {
            text += &format!("\n{}.\n", escaped(&codes.to_string()));
        }
        text
    }

    fn flags(&mut self, command: &'a Command) -> String {
        let mut groups: Vec<(Option<&str>, Vec<Flag>)> = vec![(None, Vec::new())];
        let mut shared = Vec::new();
        for arg in own_args(command, self.program) {
            let (flag, heading) = (Flag::new(arg), arg.get_help_heading());
            if self.shared.contains(&flag) {
                shared.push(flag.name);
            } else if let Some(group) = groups.iter_mut().find(|it| it.0 == heading) {
                group.1.push(flag);
            } else {
                groups.push((heading, vec![flag]));
            }
        }
        let mut text = String::new();
        for (heading, flags) in groups.iter().filter(|it| !it.1.is_empty()) {
            let rows = table(heading.unwrap_or("Argument"), flags);
            let earlier = self.tables.iter().find(|it| it.0 == rows);
            if let (Some(heading), Some((_, other))) = (heading, earlier) {
                text += &format!("\n{heading}: the same flags as for {}.\n", link(other));
            } else {
                text += &rows;
                self.tables.push((rows, command.get_bin_name().unwrap()));
            }
        }
        if !shared.is_empty() {
            text += &format!("\n{}: {}.\n", link("Shared arguments"), shared.join(", "));
        }
        text
    }
}

#[test]
fn page_of_commands_is_current() {
    let mut program = documented();
    program.build();
    let mut sections = Sections {
        program: &program,
        shared: shared_flags(&program),
        tables: Vec::new(),
    };
    let (mut index, mut commands) = (table_head(&["Task", "Commands"]), String::new());
    for (heading, names) in COMMANDS {
        let links = names
            .split(' ')
            .map(|it| format!("[`{it}`](#quorate-{it})"));
        index += &row(&[heading, &links.collect::<Vec<_>>().join(", ")]);
        commands += &format!("\n## {heading}\n");
        for name in names.split(' ') {
            for command in tree(program.find_subcommand(name).unwrap()) {
                commands += &sections.section(command);
            }
        }
    }
    let global = visible_args(&program).filter(|it| it.is_global_set());
    let global: Vec<Flag> = global.map(Flag::new).collect();
    let text = format!(
        "# Command reference\n\nThis page lists the commands of `quorate` and their flags. To read about a \
        command in your terminal, run\n`quorate help COMMAND`, or pass `-h` for a summary.\n{index}\n\
        {INTRODUCTION}\n## Exit codes\n\n```text\n{}\n```\n\n## Shared arguments\n\nEvery command accepts \
        these flags:\n{}\nEach command lists which of the following arguments it accepts:\n{}{commands}",
        exit::TABLE.trim_start_matches("Exit codes:\n"),
        table("Flag", &global),
        table("Argument", &sections.shared),
    );
    assert_page("commands.md", &text);
}
