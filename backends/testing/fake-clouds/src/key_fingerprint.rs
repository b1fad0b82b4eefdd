//! Fingerprints of ssh keys as vendors show them: by MD5, which is not safe for anything else.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest, Md5};

/// The fingerprint of a line of `authorized_keys`, in pairs of hexadecimal digits; `None` if the line
/// has no valid key.
pub(crate) fn fingerprint(line: &str) -> Option<String> {
    let (kind, rest) = line.trim().split_once(' ')?;
    let key = BASE64_STANDARD.decode(rest.split(' ').next()?).ok()?;
    // A key starts with the length and the name of its kind.
    let named = key.get(4..4 + kind.len()) == Some(kind.as_bytes());
    let known = ["ssh-ed25519", "ssh-rsa"].contains(&kind) || kind.starts_with("ecdsa-sha2-");
    let pairs = Md5::digest(&key)
        .into_iter()
        .map(|byte| format!("{byte:02x}"));
    (named && known).then(|| pairs.collect::<Vec<_>>().join(":"))
}
