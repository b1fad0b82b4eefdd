//! Refuses a URL that a command would mistake for the path of a local directory.

use crate::args::{PathArgument, PathRole};
use quorate_chaos::results::shell_word;
use std::path::Path;

/// A URL in an argument that does not support it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SchemeError {
    #[error(
        "a state cannot be stored at a `{0}://` URL; specify a local directory, or an S3-compatible bucket as \
         `s3://BUCKET/PREFIX`"
    )]
    State(String),
    #[error(
        "a state cannot be stored at a `{scheme}://` URL, and an earlier release has stored this one in the local \
         directory {directory}. To keep using it, pass `--state {directory}`. To move it to an S3-compatible bucket, run \
         `quorate state export --state {directory} | quorate state import - --state s3://BUCKET/PREFIX`"
    )]
    LocalState { scheme: String, directory: String },
    #[error("a `{0}://` URL is not supported here; specify a local path")]
    NotLocal(String),
    #[error(
        "a `{scheme}://` URL is not supported here, and an earlier release has stored these files on this computer. To keep \
         using them, specify `{directory}`"
    )]
    LocalFiles { scheme: String, directory: String },
}

pub(super) fn check(PathArgument { path, role }: &PathArgument) -> Result<(), SchemeError> {
    let Some(scheme) = scheme_of(&path.to_string_lossy()).map(str::to_owned) else {
        return Ok(());
    };
    let directory = Path::new(".")
        .join(path)
        .to_string_lossy()
        .replace("//", "/");
    let directory = shell_word(&directory);
    Err(match role {
        // These arguments create no directories, so the command fails with its own message.
        PathRole::Input | PathRole::Output | PathRole::KubeconfigOutput | PathRole::DumpOutput => {
            return Ok(());
        }
        PathRole::State if scheme == "s3" => return Ok(()),
        PathRole::State if path.exists() => SchemeError::LocalState { scheme, directory },
        PathRole::State => SchemeError::State(scheme),
        _ if path.exists() => SchemeError::LocalFiles { scheme, directory },
        _ => SchemeError::NotLocal(scheme),
    })
}

/// Returns the scheme as RFC 3986 defines it. A path library may have removed one of the two slashes.
fn scheme_of(text: &str) -> Option<&str> {
    let (scheme, _) = text.split_once(":/")?;
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "+-.".contains(it);
    (scheme.starts_with(char::is_alphabetic) && scheme.chars().all(is_allowed)).then_some(scheme)
}
