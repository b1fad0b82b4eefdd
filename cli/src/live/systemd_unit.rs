//! Prints systemd units that run `quorate` as a service.

use crate::exit::Exit;
use crate::terminal;
use quorate_bucket::BucketUrl;
use std::path::Path;

/// Prints a unit that runs this program with `arguments`. `extra_lines` are added to the `[Service]` section.
pub(crate) fn print(description: &str, arguments: &[String], extra_lines: &str) -> Exit {
    if cfg!(not(target_os = "linux")) {
        terminal::error(
            "`--unit` needs Linux, because the unit contains this computer's paths. Run the command on the server.",
        );
        return Exit::Failed;
    }
    let program = std::env::current_exe().unwrap_or_else(|_| "quorate".into());
    let program = program.display().to_string();
    let words = std::iter::once(&program).chain(arguments);
    let words: Vec<_> = words.map(|word| quoted(word)).collect();
    terminal::print(&format!(
        "[Unit]\nDescription={description}\nWants=network-online.target\n\
         After=network-online.target\n# systemd restarts the service without a limit.\n\
         StartLimitIntervalSec=0\n\n[Service]\nType=exec\nExecStart={}\n\
         ExecReload=/bin/kill -HUP $MAINPID\n{extra_lines}\n[Install]\nWantedBy=multi-user.target\n",
        words.join(" ")
    ));
    Exit::Fine
}

/// Makes a path absolute, because a service starts in another directory. A bucket URL is returned unchanged.
pub(crate) fn absolute(path: &Path) -> String {
    if BucketUrl::is_bucket_path(path) {
        return path.display().to_string();
    }
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    absolute.display().to_string()
}

/// Quotes a word of a command line, the only place in a unit where `$` is special.
fn quoted(word: &str) -> String {
    quoted_value(word).replace('$', "$$")
}

/// Quotes a path in a list of paths.
pub(crate) fn quoted_path(path: &Path) -> String {
    quoted_value(&path.display().to_string())
}

fn quoted_value(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=,@".contains(c);
    if word.chars().all(is_plain) {
        word.to_owned()
    } else {
        let escaped = word.replace('\\', r"\\").replace('"', r#"\""#);
        format!("\"{}\"", escaped.replace('%', "%%"))
    }
}
