//! MD5 fingerprints of SSH keys, as vendors show them. MD5 is not safe for any other purpose.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use md5::{Digest, Md5};

/// Returns the fingerprint of an `authorized_keys` line as pairs of hexadecimal digits, or `None` if the line has no
/// valid key.
pub(crate) fn fingerprint(line: &str) -> Option<String> {
    let (key_type, rest) = line.trim().split_once(' ')?;
    let key = BASE64_STANDARD.decode(rest.split(' ').next()?).ok()?;
    // The decoded key starts with the name of its type, after a 4-byte length.
    let has_same_type = key.get(4..4 + key_type.len()) == Some(key_type.as_bytes());
    let is_known =
        ["ssh-ed25519", "ssh-rsa"].contains(&key_type) || key_type.starts_with("ecdsa-sha2-");
    let pairs = Md5::digest(&key)
        .into_iter()
        .map(|byte| format!("{byte:02x}"));
    (has_same_type && is_known).then(|| pairs.collect::<Vec<_>>().join(":"))
}
