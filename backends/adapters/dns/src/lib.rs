//! Round-robin DNS that leaves out unhealthy addresses: an authoritative name server, and the
//! adapters that keep record sets in it, in another name server by RFC 2136, or at a DNS provider.
//!
//! The server has two halves. `zone`, `answer`, `message`, `health`, `limit` and `authority` are
//! pure: they take time, packets and seeds as arguments, and hickory-server parses and encodes
//! messages. `serve` has the tasks and the checks, on the network that `net` gives it: the
//! kernel's, or a simulated one.

mod adapter;
pub mod answer;
pub mod authority;
pub mod builtin;
pub mod check;
pub mod config;
pub mod health;
pub mod hosted;
pub mod limit;
pub mod message;
mod name_error;
pub mod net;
pub mod rfc2136;
pub mod serve;
pub mod zone;
