//! Reads objects of Kubernetes, which may be far larger than a manifest.

use super::file::{STDIN_NAME, put_back};
use quorate_engine::yaml::MAX_BYTES;
use quorate_kubernetes::{Objects, ReadError, are_objects};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// The name of a file and its objects; none if it is something else, which can then be read as usual.
pub(crate) fn dump(file: &Path) -> Option<(String, Result<Objects, ReadError>)> {
    let is_stdin = file.as_os_str() == "-";
    let (name, mut input): (String, Box<dyn Read>) = match is_stdin {
        true => (STDIN_NAME.to_owned(), Box::new(io::stdin())),
        false => (file.display().to_string(), Box::new(File::open(file).ok()?)),
    };
    let mut beginning = Vec::new();
    let mut limited = input.by_ref().take(MAX_BYTES as u64 + 1);
    limited.read_to_end(&mut beginning).ok()?;
    if !are_objects(&beginning) {
        if is_stdin || !file.is_file() {
            put_back(file, beginning);
        }
        return None;
    }
    let mut objects = Objects::default();
    let read = objects.read(&mut beginning.as_slice().chain(input));
    Some((name, read.map(|()| objects)))
}
