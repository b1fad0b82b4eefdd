//! Resolves the paths that a file names, and keeps them inside its repository.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Whether `--extends-anywhere` was given. The author of a pull request chooses the paths in `extends`, and must not choose
/// among the files of the job.
pub(crate) static EXTENDS_ANYWHERE: AtomicBool = AtomicBool::new(false);

/// Paths in a file are relative to its directory; for the standard input, to the current one.
pub(super) fn directory(file: &Path) -> PathBuf {
    file.parent().map(Path::to_owned).unwrap_or_default()
}

/// The path of a file that a manifest in this folder names. `-` is a file there, and not the standard input.
pub(super) fn below(folder: &Path, named: impl AsRef<Path>) -> PathBuf {
    match folder.join(named) {
        path if path.as_os_str() == "-" => Path::new(".").join(path),
        path => path,
    }
}

/// Whether a file lies outside the repository of this folder, and the user has not allowed that.
pub(super) fn is_out_of_bounds(folder: &Path, file: &Path) -> bool {
    let is_asked_for = || std::env::var("QUORATE_EXTENDS_ANYWHERE").is_ok_and(|it| it == "true");
    leaves_repository(folder, file) && !EXTENDS_ANYWHERE.load(Relaxed) && !is_asked_for()
}

/// Whether the folder is in a Git repository, and the file, after its links are resolved, is not in that work tree.
fn leaves_repository(folder: &Path, file: &Path) -> bool {
    let (Ok(folder), Ok(file)) = (
        Path::new(".").join(folder).canonicalize(),
        file.canonicalize(),
    ) else {
        return false;
    };
    // In a submodule, which belongs to the repository around it, and in a second work tree, `.git` is a file.
    let roots: Vec<_> = folder
        .ancestors()
        .filter(|it| it.join(".git").exists())
        .collect();
    let root = roots
        .iter()
        .find(|it| it.join(".git").is_dir())
        .or(roots.last());
    root.is_some_and(|root| !file.starts_with(root) || file.starts_with(root.join(".git")))
}
