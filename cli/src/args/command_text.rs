//! Commands that messages suggest, quoted so that they can be pasted into a POSIX shell.

use super::{ClusterArgs, LiveArgs};
use quorate_chaos::results::shell_word;
use std::path::Path;

impl ClusterArgs {
    /// Returns another command line for the same cluster, such as `quorate status shop.yaml --state 'my state'`.
    pub(crate) fn command(&self, name: &str) -> String {
        let mut line = format!(
            "quorate {name} {}",
            shell_word(&self.file.to_string_lossy())
        );
        let LiveArgs { state, agent, data } = &self.live;
        let path = |path: &Path| path.to_string_lossy().into_owned();
        for (option, value) in [
            ("cluster", self.cluster.clone()),
            ("state", state.as_deref().map(path)),
            ("agent", agent.as_deref().map(path)),
            ("data", data.as_deref().map(path)),
        ] {
            if let Some(value) = value {
                line.push_str(&format!(" --{option} {}", shell_word(&value)));
            }
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use crate::args::{Command, CommandLine, LiveCommand};
    use clap::Parser as _;

    #[test]
    fn printed_commands_are_quoted_for_a_shell() {
        for (given, printed) in [
            (&["shop.yaml"][..], "quorate status shop.yaml"),
            (
                &["it's.yaml", "--state", "a b", "--agent", "x"],
                r"quorate status 'it'\''s.yaml' --state 'a b' --agent x",
            ),
            (
                &["--data=$HOME", "--cluster", "shop", "all.yaml"],
                "quorate status all.yaml --cluster shop --data '$HOME'",
            ),
        ] {
            let line = [&["quorate", "apply"], given].concat();
            let Command::Live(live) = CommandLine::parse_from(line).command else {
                panic!("apply is a live command");
            };
            let LiveCommand::Apply(args) = *live else {
                panic!("it is apply");
            };
            assert_eq!(args.wanted.command("status"), printed);
        }
    }
}
