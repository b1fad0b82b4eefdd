//! Refuses a command line whose paths would destroy a user's file, before the command starts.
//!
//! An output may not be an input of the same command, or a file that `content` recognizes. Files are compared by
//! inode, so links and other spellings of a path make no difference. `args/paths.rs` says which arguments are outputs.

mod content;
mod scheme;

use crate::args::{PathArgument, PathRole, path_arguments, selected_cluster};
use crate::input::named_files;
use clap::ArgMatches;
use content::Content;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Component, Path, PathBuf};

/// A path that prevents a command from starting.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PathError {
    #[error(transparent)]
    Scheme(#[from] scheme::SchemeError),
    #[error("the output could overwrite {0}, which is {1}; choose another path for the output")]
    Protected(PathBuf, &'static str),
}

/// Checks all paths of a command line.
pub(crate) fn check(matches: &ArgMatches) -> Result<(), PathError> {
    let (arguments, cluster) = (path_arguments(matches), selected_cluster(matches));
    arguments.iter().try_for_each(scheme::check)?;
    // Manifests are parsed only if an output already exists.
    let inputs = std::cell::LazyCell::new(|| {
        let paths = arguments.iter().flat_map(|it| input_files(it, cluster));
        Vec::from_iter(paths.filter_map(|it| file_identity(&it)))
    });
    for argument in &arguments {
        for path in output_files(argument) {
            let file = resolved(&path);
            let content = Content::of(&file);
            if let Some(content) = content.filter(|it| !it.is_written_by(argument.role)) {
                return Err(PathError::Protected(path, content.description()));
            }
            // Object files below an input directory count as inputs. An earlier report there does not.
            let mut parts = file
                .ancestors()
                .take(if content.is_some() { usize::MAX } else { 1 });
            if file.is_file()
                && parts.any(|it| file_identity(it).is_some_and(|it| inputs.contains(&it)))
            {
                return Err(PathError::Protected(path, "an input of this command"));
            }
        }
    }
    Ok(())
}

fn output_files(PathArgument { path, role }: &PathArgument) -> Vec<PathBuf> {
    match role {
        PathRole::Output | PathRole::KubeconfigOutput | PathRole::DumpOutput => vec![path.clone()],
        PathRole::OutputDirectory(extension) => files_in(path, extension),
        PathRole::Input | PathRole::Tables | PathRole::State | PathRole::NewFiles => Vec::new(),
    }
}

fn input_files(PathArgument { path, role }: &PathArgument, cluster: Option<&str>) -> Vec<PathBuf> {
    match role {
        PathRole::Input if path.as_os_str() == "-" => vec!["/dev/stdin".into()],
        PathRole::Input => named_files(path, cluster),
        PathRole::Tables => files_in(path, "csv"),
        _ => Vec::new(),
    }
}

fn files_in(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = resolved(directory)
        .read_dir()
        .into_iter()
        .flatten()
        .flatten();
    let paths = entries.map(|it| directory.join(it.file_name()));
    paths
        .filter(|path| {
            path.extension()
                .is_some_and(|it| it.eq_ignore_ascii_case(extension))
        })
        .collect()
}

fn file_identity(path: &Path) -> Option<(u64, u64)> {
    path.metadata().ok().map(|it| (it.dev(), it.ino()))
}

/// Resolves a path as it will be after a command has created its missing directories.
fn resolved(path: &Path) -> PathBuf {
    let mut result = std::env::current_dir().unwrap_or_default();
    for part in path.components() {
        if part == Component::ParentDir {
            result.pop();
        } else {
            result.push(part);
            result = result.canonicalize().unwrap_or(result);
        }
    }
    result
}
