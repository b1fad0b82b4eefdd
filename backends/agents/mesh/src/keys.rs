//! The keys of a peer. A private key is never printed unless its text is requested.
//!
//! This module does not know where keys are stored.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_model::mesh::MeshKey;
use std::fmt;
use std::str::FromStr;
use x25519_dalek::{PublicKey, StaticSecret};

/// A peer's private key (Curve25519), wiped from memory when dropped.
#[derive(Clone)]
pub struct PrivateKey(StaticSecret);

/// An invalid private key. The error does not quote the input, which may contain most of a real key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a WireGuard private key: 44 characters of base64 are expected")]
pub struct InvalidPrivateKey;

impl PrivateKey {
    /// Generates a key from the operating system's random numbers.
    ///
    /// # Errors
    /// If the operating system provides no random numbers.
    pub fn generate() -> Result<Self, getrandom::Error> {
        let mut bytes = [0; 32];
        getrandom::fill(&mut bytes)?;
        Ok(Self::from_bytes(bytes))
    }

    /// A key from 32 bytes, clamped as in RFC 7748 (section 5) and `wg genkey`.
    #[must_use]
    pub fn from_bytes(mut bytes: [u8; 32]) -> Self {
        bytes[0] &= 0b1111_1000;
        bytes[31] &= 0b0111_1111;
        bytes[31] |= 0b0100_0000;
        Self(StaticSecret::from(bytes))
    }

    /// The 32 secret bytes.
    #[must_use]
    pub fn secret_bytes(&self) -> [u8; 32] {
        self.0.to_bytes()
    }

    /// The secret in `wg`'s format: base64, 44 characters.
    #[must_use]
    pub fn secret_text(&self) -> String {
        STANDARD.encode(self.0.as_bytes())
    }

    /// Returns the public key.
    #[must_use]
    pub fn public(&self) -> MeshKey {
        MeshKey(PublicKey::from(&self.0).to_bytes())
    }

    pub(crate) fn secret(&self) -> &StaticSecret {
        &self.0
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PrivateKey(of {})", self.public())
    }
}

impl PartialEq for PrivateKey {
    /// Compares the public keys, so that secret bytes are not compared.
    fn eq(&self, other: &Self) -> bool {
        self.public() == other.public()
    }
}

impl Eq for PrivateKey {}

impl FromStr for PrivateKey {
    type Err = InvalidPrivateKey;

    fn from_str(text: &str) -> Result<Self, InvalidPrivateKey> {
        let bytes = STANDARD.decode(text).map_err(|_| InvalidPrivateKey)?;
        let bytes = bytes.try_into().map_err(|_| InvalidPrivateKey)?;
        Ok(Self::from_bytes(bytes))
    }
}

/// An optional secret that two peers share in addition to their keys.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PresharedKey(pub [u8; 32]);

impl fmt::Debug for PresharedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PresharedKey(hidden)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 7748, section 6.1: Alice's and Bob's keys.
    #[test]
    fn public_key_matches_rfc_7748() {
        let cases = [
            (
                "dwdtCnMYpX08FsFyUbJmRd9ML4frwJkqsXf7pR25LCo=",
                "hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo=",
            ),
            (
                "XasIfmJKikt54X+Lg4AO5m87sSkmGLb9HC+LJ/+I4Os=",
                "3p7bfXt9wbTTW2HC7OQ1Nz+DQ8hbeGdNrfx+FG+IK08=",
            ),
        ];
        for (private, public) in cases {
            let key: PrivateKey = private.parse().unwrap();
            assert_eq!(key.public().to_string(), public);
            assert_eq!(public.parse(), Ok(key.public()));
        }
    }

    #[test]
    fn generate_gives_clamped_distinct_keys() {
        let [one, other] = [(); 2].map(|()| PrivateKey::generate().unwrap());
        assert_ne!(one, other);
        let bytes = one.secret_bytes();
        assert_eq!((bytes[0] & 7, bytes[31] >> 6), (0, 1));
        assert_eq!(one.secret_text().parse(), Ok(one));
    }

    #[test]
    fn debug_and_errors_hide_the_secret() {
        let key = PrivateKey::generate().unwrap();
        assert!(!format!("{key:?}").contains(&key.secret_text()));
        let wrong = key.secret_text() + "=";
        let refused = wrong.parse::<PrivateKey>().unwrap_err();
        assert!(!refused.to_string().contains(&key.secret_text()));
        assert!("AAAA".parse::<PrivateKey>().is_err());
    }
}
