//! `quorate chaos MANIFEST --write DIR`: saves the suite as scenario files that the user can change.

use super::failures;
use crate::args::ChaosArgs;
use crate::diagnostics;
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ChaosInput, CheckedInput};
use crate::new_files::write_new;
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_manifest::text::count_text;
use std::fmt::Display;
use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

/// Writes the scenarios of the suite into a directory without running them.
pub(crate) fn write(args: &ChaosArgs, dir: &Path) -> Exit {
    let [file] = args.files.as_slice() else {
        return refuse("`--write` takes one manifest");
    };
    if file.as_os_str() == "-" {
        return refuse(
            "`--write` needs the manifest as a file, because scenarios refer to it by its path",
        );
    }
    let input = match input::chaos(file, None, &MeasuredData::default()) {
        Ok(ChaosInput::Manifest(input)) => input,
        Ok(ChaosInput::Scenario(_)) => {
            return refuse("`--write` needs a manifest, and this is a scenario already");
        }
        Err(checked) => return invalid(&checked),
    };
    let manifest_path = match relative_path(dir, file) {
        Ok(path) => path,
        Err(error) => return refuse(&format!("{}: {error}", dir.display())),
    };
    let failures = match failures(&input, &manifest_path, &args.failures) {
        Ok(failures) => failures,
        Err(checked) => return invalid(&[checked]),
    };
    let scenarios = failures.iter().map(|failure| {
        let name = format!("{}.yaml", failure.scenario.name);
        (dir.join(name), failure.text())
    });
    match write_new(&scenarios.collect::<Vec<_>>()) {
        Ok(()) => {
            let dir = shell_word(&dir.to_string_lossy());
            terminal::print(&format!(
                "{} written. To run: quorate chaos {dir}/*.yaml\n",
                count_text(failures.len(), "scenario")
            ));
            Exit::Fine
        }
        Err(error) => refuse(&error),
    }
}

fn refuse(why: &(impl Display + ?Sized)) -> Exit {
    terminal::error(why);
    Exit::Invalid
}

fn invalid(checked: &[CheckedInput]) -> Exit {
    let coloured = terminal::stderr_coloured();
    terminal::eprint(&diagnostics::render(checked, coloured));
    Exit::Invalid
}

/// Why the scenarios in a directory cannot refer to their manifest.
#[derive(Debug, thiserror::Error)]
enum ManifestPathError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the path of the manifest is not valid UTF-8")]
    NotUtf8,
}

/// Returns the path of `file` relative to `dir`. Creates `dir` if it does not exist.
fn relative_path(dir: &Path, file: &Path) -> Result<String, ManifestPathError> {
    fs::create_dir_all(dir)?;
    let (from, to) = (dir.canonicalize()?, file.canonicalize()?);
    let (mut from, mut to) = (from.components().peekable(), to.components().peekable());
    while from.peek().is_some() && from.peek() == to.peek() {
        from.next();
        to.next();
    }
    let up = from.map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(to).collect();
    let path = path.into_os_string().into_string();
    path.map_err(|_| ManifestPathError::NotUtf8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relative_path_leads_to_the_manifest() {
        let root = tempfile::tempdir().unwrap();
        let manifest = root.path().join("shop.yaml");
        fs::write(&manifest, "").unwrap();
        let path = |dir: &str| relative_path(&root.path().join(dir), &manifest).unwrap();
        assert_eq!(path("."), "shop.yaml");
        assert_eq!(path("chaos"), "../shop.yaml");
        assert_eq!(path("ci/chaos"), "../../shop.yaml");
    }
}
