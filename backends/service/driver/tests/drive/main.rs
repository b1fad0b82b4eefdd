//! The driver and the store with simulated providers and machines, in tokio's paused time.

mod accepted;
mod cancel;
mod crash;
mod growth;
mod outcomes;
mod progress;
mod replay;
mod secrets;
mod world;
