//! An authoritative round-robin name server that leaves out unhealthy addresses.
//!
//! The server has two halves. `zone`, `answer`, `message`, `health`, `limit` and `authority` are pure: they take time,
//! packets and seeds as arguments, and hickory-server parses and encodes messages. `serve` runs the tasks and the
//! health checks on a network stack from `net`: the kernel's, or a simulated one.

pub mod answer;
pub mod authority;
pub mod check;
pub mod config;
pub mod health;
pub mod limit;
pub mod message;
pub mod net;
pub mod serve;
pub mod zone;
