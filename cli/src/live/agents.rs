//! The node agents in this binary: the agents that `build.rs` embeds, and the binary's own agent subcommands.

use crate::exit::Exit;
use crate::terminal;
use quorate_hosts::programs::Architecture;
use sha2::{Digest as _, Sha256};

/// The embedded agents, at most one for each CPU architecture.
pub(crate) static EMBEDDED: &[&[u8]] = include!(concat!(env!("OUT_DIR"), "/agents.rs"));

/// Renders a line with the checksum of each embedded agent, for `quorate version`.
pub(crate) fn version_lines() -> String {
    let lines = EMBEDDED.iter().filter_map(|agent| {
        let (architecture, digest) = (Architecture::of_program(agent)?, Sha256::digest(agent));
        Some(format!("agent for {architecture}: sha256 {digest:x}\n"))
    });
    lines.collect()
}

/// Converts an agent subcommand's result to an exit status, and prints its error, if any.
pub(super) fn report_exit(result: std::io::Result<()>) -> Exit {
    match result {
        Ok(()) => Exit::Fine,
        Err(error) => {
            terminal::error(&error.to_string());
            Exit::Failed
        }
    }
}
