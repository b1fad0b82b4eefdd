//! `quorate failover`: the agent on machines.

use crate::args::FailoverCommand;
use crate::exit::Exit;
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_operations::runtime::block_on;

/// Runs a command of the agent.
pub(crate) fn run(command: &FailoverCommand) -> Exit {
    let result = match command {
        FailoverCommand::Run => block_on(quorate_failover_agent::run()).map(|never| match never {}),
        FailoverCommand::Identity => {
            block_on(quorate_failover_agent::keep_identity()).map(|never| match never {})
        }
        FailoverCommand::Undo => block_on(quorate_failover_agent::undo()),
    };
    match result {
        Ok(()) => Exit::Fine,
        Err(error) => {
            terminal::eprint(&format!("error: {}\n", plain(&error.to_string())));
            Exit::Failed
        }
    }
}
