//! DNS adapters. They manage record sets in Quorate's own name servers ([`builtin`]), in other name servers by
//! dynamic updates ([`rfc2136`]), or at a DNS provider ([`hosted`]).

mod adapter;
pub mod builtin;
pub mod hosted;
mod name_error;
pub mod rfc2136;

/// Prefix of the TXT record that names a record set's owner.
const OWNER_PREFIX: &str = "_quorate";
