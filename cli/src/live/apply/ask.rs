//! Asks for confirmation before a change.

use crate::terminal;
use std::io::{self, BufRead as _, IsTerminal as _};
use std::thread;
use tokio::sync::oneshot;

/// Asks whether to continue. Without a terminal the answer is no, with a hint to use `--yes`.
pub(super) async fn confirm(deletes: bool) -> bool {
    let question = if deletes {
        "This deletes the resources above and the data stored on them. Continue?"
    } else {
        "Continue?"
    };
    let (sender, receiver) = oneshot::channel();
    // Nothing waits for this thread, so the program can end before the user answers.
    thread::spawn(move || sender.send(ask(question)));
    let line = receiver.await.ok().flatten();
    line.is_some_and(|line| means_yes(&line, deletes))
}

/// Asks the user to confirm an irreversible action. Only the full word `yes` is accepted.
pub(crate) fn confirm_irreversible(question: &str) -> bool {
    ask(question).is_some_and(|line| means_yes(&line, true))
}

#[cfg(feature = "reports")]
pub(crate) fn confirm_reversible(question: &str) -> bool {
    ask(question).is_some_and(|line| means_yes(&line, false))
}

fn ask(question: &str) -> Option<String> {
    if !io::stdin().is_terminal() {
        terminal::eprint(
            "Cannot ask for confirmation without a terminal: use `--yes` to confirm.\n",
        );
        return None;
    }
    terminal::eprint(&format!("\n{question} [yes/no] "));
    let mut line = String::new();
    io::stdin().lock().read_line(&mut line).ok()?;
    Some(line)
}

/// Whether an answer confirms the action. A deletion requires the full word `yes`.
fn means_yes(line: &str, deletes: bool) -> bool {
    match line.trim() {
        "yes" => true,
        "y" => !deletes,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destroy_needs_the_whole_word_yes() {
        for (line, apply, destroy) in [
            ("yes\n", true, true),
            ("y\n", true, false),
            ("", false, false),
            ("no\n", false, false),
            ("yes please", false, false),
        ] {
            assert_eq!(means_yes(line, false), apply, "{line:?}");
            assert_eq!(means_yes(line, true), destroy, "{line:?}");
        }
    }
}
