//! WireGuard public keys and their text encoding.

use crate::random::mix;
use crate::resource::ResourceId;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// A WireGuard public key (Curve25519). As text: base64, 44 characters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MeshKey(pub [u8; 32]);

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

impl MeshKey {
    /// Returns a public key that has no private key, for simulated machines.
    #[must_use]
    pub fn simulated(machine: &ResourceId, seed: u64) -> Self {
        let mut bytes = [0; 32];
        let mut word = mix(machine.stable_hash() ^ seed);
        for chunk in bytes.chunks_exact_mut(8) {
            word = mix(word);
            chunk.copy_from_slice(&word.to_le_bytes());
        }
        Self(bytes)
    }
}

impl fmt::Display for MeshKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::with_capacity(44);
        for chunk in self.0.chunks(3) {
            let byte = |at: usize| u32::from(chunk.get(at).copied().unwrap_or(0));
            let bits = byte(0) << 16 | byte(1) << 8 | byte(2);
            for position in 0..4 {
                let digit = (bits >> (18 - 6 * position)) & 63;
                let padding = position > chunk.len();
                text.push(if padding {
                    '='
                } else {
                    char::from(ALPHABET[digit as usize])
                });
            }
        }
        f.pad(&text)
    }
}

impl fmt::Debug for MeshKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "MeshKey({self})")
    }
}

/// The error for text that is not a WireGuard key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a WireGuard key: 44 characters of base64 are expected")]
pub struct InvalidMeshKey(String);

impl FromStr for MeshKey {
    type Err = InvalidMeshKey;

    fn from_str(text: &str) -> Result<Self, InvalidMeshKey> {
        let invalid = || InvalidMeshKey(text.to_owned());
        let digits = text.strip_suffix('=').ok_or_else(invalid)?.as_bytes();
        if digits.len() != 43 {
            return Err(invalid());
        }
        let (mut bytes, mut bits, mut bit_count) = (Vec::with_capacity(32), 0u32, 0u32);
        for digit in digits {
            let value = ALPHABET
                .iter()
                .position(|c| c == digit)
                .ok_or_else(invalid)?;
            bits = bits << 6 | value as u32;
            bit_count += 6;
            if bit_count >= 8 {
                bit_count -= 8;
                bytes.push((bits >> bit_count) as u8);
                bits &= (1 << bit_count) - 1;
            }
        }
        // The last digit carries two bits that belong to no byte.
        if bits != 0 {
            return Err(invalid());
        }
        bytes.try_into().map(Self).map_err(|_| invalid())
    }
}

impl Serialize for MeshKey {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for MeshKey {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}
