//! Writes files that the user will edit later, and therefore never overwrites an existing file.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::PathBuf;

/// Why a new file was not written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NewFileError {
    #[error("{0} exists already")]
    Exists(PathBuf),
    #[error("{0} cannot be written: {1}")]
    Unwritable(PathBuf, #[source] io::Error),
}

/// Writes all files, creating parent directories. Writes nothing if any file exists, since the user may have edited it.
pub(crate) fn write_new<T: AsRef<str>>(files: &[(PathBuf, T)]) -> Result<(), NewFileError> {
    if let Some((existing, _)) = files.iter().find(|(path, _)| path.exists()) {
        return Err(NewFileError::Exists(existing.clone()));
    }
    for (path, text) in files {
        let created_dirs = path.parent().map_or(Ok(()), fs::create_dir_all);
        let written = created_dirs.and_then(|()| File::create_new(path));
        written
            .and_then(|mut file| file.write_all(text.as_ref().as_bytes()))
            .map_err(|error| NewFileError::Unwritable(path.clone(), error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_new_writes_all_files_or_none() {
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str| (dir.path().join(name), "text");
        write_new(&[file("a/b.yaml"), file("c.yaml")]).unwrap();
        let refused = write_new(&[file("d.yaml"), file("c.yaml")]).unwrap_err();
        let refused = refused.to_string();
        assert!(refused.ends_with("c.yaml exists already"), "{refused}");
        assert!(!dir.path().join("d.yaml").exists());
    }
}
