//! `quorate completions` and `man`: generate shell completions and man pages from the command-line definition. The
//! packages include these files.

use crate::args::{CommandLine, CompletionsArgs, ManArgs, documented};
use crate::exit::Exit;
use crate::terminal;
use clap::CommandFactory as _;
use clap_complete::Shell;
use std::fs;

/// Prints the completions for a shell.
pub(crate) fn completions(args: &CompletionsArgs) -> Exit {
    terminal::print(&completions_for(args.shell));
    Exit::Fine
}

fn completions_for(shell: Shell) -> String {
    let mut script: Vec<u8> = Vec::new();
    clap_complete::generate(shell, &mut CommandLine::command(), "quorate", &mut script);
    String::from_utf8(script).expect("help texts are UTF-8")
}

/// Writes a man page for each command.
pub(crate) fn man(args: &ManArgs) -> Exit {
    let created = fs::create_dir_all(&args.folder);
    let written = created.and_then(|()| clap_mangen::generate_to(documented(), &args.folder));
    if let Err(error) = written {
        terminal::unwritable(&args.folder, &error);
        return Exit::Failed;
    }
    Exit::Fine
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum as _;

    #[test]
    fn every_shell_completes_commands_and_options() {
        for shell in Shell::value_variants() {
            let script = completions_for(*shell);
            for word in ["completions", "no-progress"] {
                assert!(script.contains(word), "{shell}: {word}");
            }
        }
    }

    #[test]
    fn every_command_has_a_man_page() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path().join("man1");
        let args = ManArgs {
            folder: dir.clone(),
        };
        assert_eq!(man(&args), Exit::Fine);
        let chaos = fs::read_to_string(dir.join("quorate-chaos.1")).unwrap();
        assert!(chaos.contains("SYNOPSIS") && chaos.contains("progress"));
        assert!(dir.join("quorate.1").exists());
    }
}
