//! User input as typed values: manifests, their units, and every error with its position.
//!
//! This crate does no IO: it takes bytes, and returns values and diagnostics. The rules for a good cluster are in
//! `quorate-validate`. Of Quorate's other crates, it depends only on `quorate-placement`.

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
