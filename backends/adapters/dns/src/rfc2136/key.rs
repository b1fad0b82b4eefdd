//! A TSIG key, whose secret is never printed.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hickory_proto::rr::TSigner;
use hickory_proto::rr::rdata::tsig::TsigAlgorithm;
use std::fmt;

/// The maximum allowed clock skew, in seconds (RFC 8945, section 10).
const FUDGE_S: u16 = 300;

/// A TSIG key, which signs our messages and verifies the server's responses.
#[derive(Clone)]
pub struct TsigKey {
    pub(super) signer: TSigner,
}

/// Why a string is not a valid key. The error never contains the string.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TsigKeyError {
    /// The string does not have the form `ALGORITHM:NAME:SECRET`.
    #[error("the TSIG key is not of the form `ALGORITHM:NAME:SECRET`")]
    Form,
    /// The algorithm is unknown or insecure.
    #[error("the TSIG key's algorithm must be one of hmac-sha256, hmac-sha384, hmac-sha512")]
    Algorithm,
    /// The key's name is not a domain name.
    #[error("the TSIG key's name is not a domain name")]
    Name,
    /// The secret is not base64.
    #[error("the TSIG key's secret is not base64")]
    Secret,
}

impl TsigKey {
    /// Parses `ALGORITHM:NAME:SECRET` with the secret in base64, as dig and knsupdate do; the
    /// default algorithm is hmac-sha256.
    ///
    /// # Errors
    /// Returns the first error in `text`.
    pub fn parse(text: &str) -> Result<Self, TsigKeyError> {
        let parts: Vec<_> = text.trim().split(':').collect();
        let (algorithm, name, secret) = match parts.as_slice() {
            [name, secret] => ("hmac-sha256", *name, *secret),
            [algorithm, name, secret] => (*algorithm, *name, *secret),
            _ => return Err(TsigKeyError::Form),
        };
        let algorithm = match algorithm.to_ascii_lowercase().as_str() {
            "hmac-sha256" => TsigAlgorithm::HmacSha256,
            "hmac-sha384" => TsigAlgorithm::HmacSha384,
            "hmac-sha512" => TsigAlgorithm::HmacSha512,
            _ => return Err(TsigKeyError::Algorithm),
        };
        let name = quorate_name_server::config::parse_fqdn(name).ok_or(TsigKeyError::Name)?;
        let secret = STANDARD.decode(secret).map_err(|_| TsigKeyError::Secret)?;
        if secret.is_empty() {
            return Err(TsigKeyError::Secret);
        }
        let signer = TSigner::new(secret, algorithm, name, FUDGE_S);
        let signer = signer.map_err(|_| TsigKeyError::Algorithm)?;
        Ok(Self { signer })
    }
}

impl fmt::Debug for TsigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", self.signer.signer_name())
    }
}
