//! `quorate init`: writes a small manifest that can be applied unchanged, or used as a starting point.

mod answers;
mod design;
mod locations;
mod next_steps;
mod questions;
mod quotas;
#[cfg(feature = "reports")]
mod sized;
mod starter;

use crate::args::InitArgs;
use crate::diagnostics;
use crate::exit::Exit;
use crate::input;
use crate::new_files::{NewFileError, write_new};
use crate::terminal;
use design::StarterFiles;
use quorate_manifest::document::with_aliases;
use quorate_manifest::manifest::schema_of_manifest;
use quorate_manifest::text::plain;
use quorate_pages::terminal::Width;
use std::fmt::Display;
use std::io::{self, BufRead as _, IsTerminal as _};
use std::path::Path;

/// The schema for editors. A local file matches this release and needs no network.
const SCHEMA_FILE: &str = "quorate.schema.json";

/// The header of a manifest on stdout. No schema file is written then, so it replaces the `yaml-language-server` line.
const STDOUT_HEADER: &str = "# For editors: run `quorate schema manifest > quorate.schema.json`, and begin this file with\n\
    # `# yaml-language-server: $schema=./quorate.schema.json`.\n";

/// Writes a starter manifest. Never overwrites a file.
pub(crate) fn run(args: &InitArgs) -> Exit {
    let file = args.file.as_path();
    let to_stdout = file.as_os_str() == "-";
    if !to_stdout && file.exists() {
        return refuse(&NewFileError::Exists(file.to_owned()));
    }
    if to_stdout && args.sizes_from_cluster() {
        return refuse("specify a file instead of `-`: the workloads are written to a second file");
    }
    let name = args.name.clone().unwrap_or_else(|| cluster_name(file));
    let cluster = match questions::cluster(args, name, &mut ask) {
        Ok(cluster) => cluster,
        Err(error) => return refuse(&error),
    };
    let text = cluster.text();
    if let Err(checked) = input::manifest_text(file, &text) {
        let coloured = terminal::stderr_coloured();
        terminal::eprint(&diagnostics::render(&[checked], coloured));
        return refuse("nothing was written: choose other values");
    }
    if to_stdout {
        terminal::print(&format!("{STDOUT_HEADER}{text}"));
        return Exit::Fine;
    }
    let files = if args.sizes_from_cluster() {
        #[cfg(not(feature = "reports"))]
        return refuse("this build has no prices, so it cannot size a cluster");
        #[cfg(feature = "reports")]
        match sized::files(cluster, args) {
            Ok(files) => files,
            Err(exit) => return exit,
        }
    } else {
        StarterFiles {
            manifest: text,
            workloads: None,
            summary: next_steps::text(&cluster, file, args),
            exit: Exit::Fine,
        }
    };
    if let Err(error) = write(file, &files) {
        return refuse(&error);
    }
    terminal::print(&files.summary);
    files.exit
}

/// Writes the manifest and, unless it exists, the schema file that the manifest's first line refers to.
fn write(file: &Path, starter: &StarterFiles) -> Result<(), NewFileError> {
    let text = &starter.manifest;
    let text = format!("# yaml-language-server: $schema=./{SCHEMA_FILE}\n{text}");
    let mut files = vec![(file.to_owned(), text)];
    files.extend(starter.workloads.clone());
    let schema = file.with_file_name(SCHEMA_FILE);
    if !schema.exists() {
        files.push((
            schema,
            format!("{:#}\n", with_aliases(schema_of_manifest())),
        ));
    }
    write_new(&files)
}

fn refuse(why: &(impl Display + ?Sized)) -> Exit {
    terminal::error(why);
    Exit::Failed
}

/// Prompts the user. Returns `None` without a terminal or at the end of the input.
fn ask(question: &str) -> Option<String> {
    if !io::stdin().is_terminal() {
        return None;
    }
    let columns = match terminal::list_width() {
        Width::Columns(columns) => columns,
        Width::Unlimited => 80,
    };
    terminal::eprint(&wrapped(question, columns));
    let mut line = String::new();
    let byte_count = io::stdin().lock().read_line(&mut line).ok()?;
    (byte_count > 0).then(|| line.trim().to_owned())
}

/// Wraps a text at word boundaries.
fn wrapped(text: &str, columns: usize) -> String {
    let mut lines: Vec<String> = Vec::new();
    for line in text.lines().map(plain) {
        for (at, word) in line.split(' ').enumerate() {
            match lines.last_mut() {
                Some(last) if at > 0 && last.len() + word.len() < columns => {
                    *last += &format!(" {word}")
                }
                _ => lines.push(word.to_owned()),
            }
        }
    }
    lines.join("\n")
}

/// Derives a cluster name, which is a DNS label, from a file name.
fn cluster_name(file: &Path) -> String {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy();
    let lower = stem.to_lowercase();
    let words = lower.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    if words.is_empty() {
        "cluster".to_owned()
    } else {
        words.join("-")
    }
}

#[cfg(test)]
mod tests;
