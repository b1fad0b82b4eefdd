//! Resolves the paths that a file names, and keeps them inside its repository.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Whether `--extends-anywhere` was given. Without it, the author of a pull request cannot use `extends` to read other
/// files of the CI job.
pub(crate) static EXTENDS_ANYWHERE: AtomicBool = AtomicBool::new(false);

/// Returns the directory that paths in a file are relative to. For the standard input, it is the current directory.
pub(super) fn directory(file: &Path) -> PathBuf {
    file.parent().map(Path::to_owned).unwrap_or_default()
}

/// Resolves a path that a manifest in `dir` names. `-` is treated as a file, not as the standard input.
pub(super) fn resolve(dir: &Path, file: impl AsRef<Path>) -> PathBuf {
    match dir.join(file) {
        path if path.as_os_str() == "-" => Path::new(".").join(path),
        path => path,
    }
}

/// Whether a file is outside the repository of `dir`, and the user has not allowed that.
pub(super) fn is_out_of_bounds(dir: &Path, file: &Path) -> bool {
    let is_allowed_by_env =
        || std::env::var("QUORATE_EXTENDS_ANYWHERE").is_ok_and(|it| it == "true");
    leaves_repository(dir, file) && !EXTENDS_ANYWHERE.load(Relaxed) && !is_allowed_by_env()
}

/// Whether `dir` is in a Git repository, and the file, after its links are resolved, is not in that work tree.
fn leaves_repository(dir: &Path, file: &Path) -> bool {
    let (Ok(dir), Ok(file)) = (Path::new(".").join(dir).canonicalize(), file.canonicalize()) else {
        return false;
    };
    // `.git` is a file in a linked work tree, and in a submodule, which counts as part of the enclosing repository.
    let roots: Vec<_> = dir
        .ancestors()
        .filter(|it| it.join(".git").exists())
        .collect();
    let root = roots
        .iter()
        .find(|it| it.join(".git").is_dir())
        .or(roots.last());
    root.is_some_and(|root| !file.starts_with(root) || file.starts_with(root.join(".git")))
}
