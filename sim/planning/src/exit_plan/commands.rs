//! Recognizes the switchover commands in `spec.migration.dataSets` that cannot switch anything over.

use quorate_manifest::manifest::SwitchoverCommands;

/// What people write in place of a command.
const PLACEHOLDER_WORDS: &str = "todo tbd fixme xxx changeme change-me placeholder none n/a ... …";
/// Programs that neither read nor change a database.
const INERT_PROGRAMS: &str = "true false : echo printf exit sleep";

/// Whether a command is a note for later, or only a comment.
fn is_todo(command: &str) -> bool {
    let mut lines = command.lines().map(str::trim);
    let Some(line) = lines.find(|it| !it.is_empty() && !it.starts_with('#')) else {
        return true;
    };
    let word = line.split([' ', ':', '(']).next().unwrap_or_default();
    PLACEHOLDER_WORDS
        .split(' ')
        .any(|it| it.eq_ignore_ascii_case(word))
        || (line.starts_with('<') && line.ends_with('>'))
}

/// Whether a command has no effect, and has the same result for the old and the new cluster.
fn is_inert(command: &str) -> bool {
    let mut parts = command.split([';', '&', '\n']);
    !command.contains(['|', '>', '$', '`'])
        && parts.all(|part| {
            let program = part.split_whitespace().next();
            program.is_none_or(|name| INERT_PROGRAMS.split(' ').any(|it| it == name))
        })
}

/// Whether any of the commands is a placeholder. The `follow` command may be a no-op, because the `stopWrites` command
/// can do the work of both.
pub(super) fn have_placeholder(commands: &SwitchoverCommands) -> bool {
    let SwitchoverCommands {
        writable,
        stop_writes,
        position,
        promote,
        follow,
    } = commands;
    let mut required = [writable, stop_writes, position, promote].into_iter();
    required.any(|it| is_todo(it) || is_inert(it))
        || follow.as_deref().is_some_and(is_todo)
        // A command is not told which operation it is called for, so it cannot serve two different ones.
        || stop_writes == promote
        || writable == position
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_promote(promote: &str) -> SwitchoverCommands {
        SwitchoverCommands {
            writable: "./db writable".to_owned(),
            stop_writes: "./db stop".to_owned(),
            position: "./db position".to_owned(),
            promote: promote.to_owned(),
            follow: Some("true".to_owned()),
        }
    }

    #[test]
    fn notes_and_commands_without_an_effect_are_placeholders() {
        for command in [
            "todo",
            "TODO: ask the team",
            "# later",
            "<your command>",
            "true",
            "echo not yet; exit 1",
            "./db stop",
        ] {
            assert!(have_placeholder(&with_promote(command)), "{command}");
        }
    }

    #[test]
    fn real_commands_are_no_placeholders() {
        for command in [
            "./todo/promote",
            "psql -d todo -c 'SELECT pg_promote()'",
            "# TODO: add a timeout\n./db promote",
            "echo 'REPLICAOF NO ONE' | redis-cli",
            "sleep 1 && ./db promote",
        ] {
            assert!(!have_placeholder(&with_promote(command)), "{command}");
        }
    }
}
