//! Reads RSA private keys, and signs with them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_model::call::{ApiError, ErrorClass};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};

/// Reads an unencrypted PKCS #1 or PKCS #8 key, in PEM format or as bare base64. Ignores text around a PEM block.
pub(crate) fn private_key(text: &str) -> Option<RsaKeyPair> {
    let encoded = text.split("-----").nth(2).unwrap_or(text);
    let encoded: String = encoded.split_whitespace().collect();
    let der = STANDARD.decode(encoded).ok()?;
    let key = RsaKeyPair::from_pkcs8(&der);
    key.or_else(|_| RsaKeyPair::from_der(&der)).ok()
}

/// Signs a text with SHA-256 and PKCS #1 v1.5 padding.
pub(crate) fn sign(key: &RsaKeyPair, text: &str) -> Result<Vec<u8>, ApiError> {
    let mut signature = vec![0; key.public().modulus_len()];
    let random = SystemRandom::new();
    match key.sign(&RSA_PKCS1_SHA256, &random, text.as_bytes(), &mut signature) {
        Ok(()) => Ok(signature),
        Err(_) => Err(ApiError::new(ErrorClass::Auth, "the RSA key cannot sign")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_testing::RSA_KEY;

    #[test]
    fn a_key_is_read_in_both_formats_and_with_text_around_it() {
        let saved = format!("\u{feff}{}OCI_API_KEY\n", RSA_KEY.replace('\n', "\r\n"));
        assert!(private_key(&saved).is_some());
        let inner: String = RSA_KEY.lines().filter(|it| !it.starts_with('-')).collect();
        // PKCS #8 puts a header of 26 bytes before the PKCS #1 key.
        let pkcs1 = STANDARD.encode(&STANDARD.decode(inner).unwrap()[26..]);
        assert!(private_key(&pkcs1).is_some());
        assert!(private_key(&pkcs1[..400]).is_none());
    }
}
