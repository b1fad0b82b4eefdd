//! The `quorate` program: parses the command line, runs a command, and exits with that command's exit code.
//!
//! Reading order: `args` (the command line), `exit` (exit codes), then one file for each command.
//! Commands that work with real clouds and machines are under `live`.

#![cfg_attr(
    not(feature = "live"),
    expect(
        dead_code,
        unused_imports,
        reason = "commands for real machines use the rest"
    )
)]

#[cfg(feature = "reports")]
mod advised_file;
mod args;
#[cfg(any(feature = "live", feature = "reports"))]
mod calendar;
mod campaign;
mod caught;
mod chaos;
mod check;
#[cfg(feature = "reports")]
mod data;
mod diagnostics;
mod examples;
mod existing;
mod exit;
mod explain;
mod gate;
mod init;
mod input;
#[cfg(feature = "live")]
mod live;
#[cfg(feature = "live")]
mod log;
mod new_files;
#[cfg(feature = "reports")]
mod opening;
mod path_guard;
mod plan;
mod plugin;
mod prepare;
mod printing;
mod read_manifest;
#[cfg(all(test, feature = "live"))]
mod reference;
mod rehearsal;
mod render;
mod replay;
#[cfg(feature = "reports")]
mod report;
mod sarif;
mod scenario_world;
mod schema;
mod shell_files;
mod shrink;
mod suite;
mod swarm;
mod terminal;

use args::{Command, CommandLine, DEFAULT_MANIFEST};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _};
use exit::Exit;
use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::Ordering::Relaxed;

/// mimalloc speeds up simulated runs, especially in static binaries, because musl's allocator has one lock for all
/// threads. It needs a C compiler, as the feature `live` does.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    #[cfg(feature = "live")]
    quorate_hosts::programs::set_embedded_agents(live::agents::EMBEDDED);
    let words = plugin::expand(std::env::args_os().collect());
    let exit = match parse(&words) {
        Ok(matches) => run(&matches),
        Err(exit) => exit,
    };
    terminal::write_failure().map_or_else(|| exit.into(), ExitCode::from)
}

/// Parses the command line, or prints the help or the usage error.
fn parse(words: &[OsString]) -> Result<ArgMatches, Exit> {
    let parsed = CommandLine::command().try_get_matches_from(words);
    parsed.or_else(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            let help = args::help_for(words).try_get_matches_from(words).err();
            Err(print_usage_error(&help.unwrap_or(error)))
        }
        ErrorKind::MissingRequiredArgument => match args::with_default_manifest(words) {
            Some(matches) if Path::new(DEFAULT_MANIFEST).exists() => {
                // Name the file: with `--yes` nobody reviews the plan, and the path may have been an empty variable.
                if words.iter().any(|word| word == "--yes" || word == "-y") {
                    terminal::eprint(&format!("Using {DEFAULT_MANIFEST}.\n"));
                }
                Ok(matches)
            }
            Some(_) => {
                let exit = print_usage_error(&error);
                terminal::eprint(&format!(
                    "\nThis directory has no {DEFAULT_MANIFEST}. Specify a manifest, or create one with `quorate init`.\n"
                ));
                Err(exit)
            }
            None => Err(print_usage_error(&error)),
        },
        _ => Err(print_usage_error(&error)),
    })
}

fn run(matches: &ArgMatches) -> Exit {
    let line = match CommandLine::from_arg_matches(matches) {
        Ok(line) => line,
        Err(error) => return print_usage_error(&error),
    };
    input::EXTENDS_ANYWHERE.store(line.extends_anywhere, Relaxed);
    if let Err(error) = path_guard::check(matches) {
        terminal::error(&error);
        return Exit::Usage;
    }
    #[cfg(feature = "live")]
    if let Err(exit) = log::start(&line.log) {
        return exit;
    }
    match line.command {
        Command::Init(args) => init::run(&args),
        Command::Check(args) => check::run(&args),
        Command::Explain(args) => explain::run(&args),
        Command::Render(args) => render::run(&args),
        Command::Schema(args) => schema::run(&args),
        #[cfg(feature = "live")]
        Command::Plan(args) if args.observed.is_none() && !args.offline => {
            plan::run_with(&args, live::plan::from_world)
        }
        Command::Plan(args) => plan::run(&args),
        #[cfg(feature = "live")]
        Command::Live(command) => live::run(&command),
        Command::Chaos(args) if args.migration => rehearsal::run(&args),
        Command::Chaos(args) => existing::chaos(&args).unwrap_or_else(|| chaos::run(&args)),
        Command::Replay(args) => replay::run(&args),
        #[cfg(feature = "reports")]
        Command::Report(args) => report::run(&args),
        #[cfg(feature = "reports")]
        Command::Data(command) => data::run(&command),
        Command::Examples(args) => examples::run(&args),
        Command::Completions(args) => shell_files::completions(&args),
        Command::Man(args) => shell_files::man(&args),
        Command::Version => {
            terminal::print(&CommandLine::command().render_version());
            #[cfg(feature = "live")]
            terminal::print(&live::agents::version_lines());
            Exit::Fine
        }
    }
}

/// Clap also reports `--help` and `--version` as errors; these print to stdout and exit with 0.
fn print_usage_error(error: &clap::Error) -> Exit {
    let text = error.render();
    let render = |is_coloured: bool| {
        if is_coloured {
            text.ansi().to_string()
        } else {
            text.to_string()
        }
    };
    if !error.use_stderr() {
        terminal::print(&render(terminal::stdout_coloured()));
        return Exit::Fine;
    }
    terminal::eprint(&render(terminal::stderr_coloured()));
    if let Some(command) = missing_command(error) {
        terminal::eprint(&format!(
            "\nThis build of quorate does not include `{command}`. \
             To build all commands: cargo build --release -p quorate\n"
        ));
    }
    Exit::Usage
}

/// Returns the command that the user typed, if it exists but is not part of this build.
fn missing_command(error: &clap::Error) -> Option<&str> {
    let Some(ContextValue::String(given)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    let missing =
        args::is_command(given) && CommandLine::command().find_subcommand(given).is_none();
    (missing && error.kind() == ErrorKind::InvalidSubcommand).then_some(given)
}
