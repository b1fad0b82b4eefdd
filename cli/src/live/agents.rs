//! The node agents in this program: those that `build.rs` has embedded, and its own agent subcommands.

use crate::exit::Exit;
use crate::terminal;
use quorate_hosts::programs::Architecture;
use sha2::{Digest as _, Sha256};

/// The embedded agents, at most one for each CPU architecture.
pub(crate) static EMBEDDED: &[&[u8]] = include!(concat!(env!("OUT_DIR"), "/agents.rs"));

/// A line for each embedded agent, for `quorate version`.
pub(crate) fn versions() -> String {
    let lines = EMBEDDED.iter().filter_map(|agent| {
        let (architecture, digest) = (Architecture::of_program(agent)?, Sha256::digest(agent));
        Some(format!("agent for {architecture}: sha256 {digest:x}\n"))
    });
    lines.collect()
}

/// Reports how an agent subcommand has ended.
pub(super) fn exit(result: std::io::Result<()>) -> Exit {
    match result {
        Ok(()) => Exit::Fine,
        Err(error) => {
            terminal::error(&error.to_string());
            Exit::Failed
        }
    }
}
