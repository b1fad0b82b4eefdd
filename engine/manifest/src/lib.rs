//! User input as typed values: manifests, their units, and every error with its position.
//!
//! Pure: bytes come in, values and diagnostics go out. Knows no rule about what makes a good
//! cluster, and no other crate of Quorate.

mod decimal;
pub mod diagnostic;
pub mod document;
pub mod manifest;
pub mod opaque;
pub mod quorum;
pub mod redaction;
pub mod text;
pub mod time;
pub mod units;
pub mod yaml;
