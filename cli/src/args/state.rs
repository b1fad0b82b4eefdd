//! Arguments of `quorate state`.

use clap::{Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct StateDirArgs {
    /// The state directory, or `s3://BUCKET/PREFIX`
    #[arg(long, value_name = "DIR")]
    pub(crate) state: PathBuf,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StateCommand {
    /// Show the stored runs, machines and mesh peers
    ///
    /// The list does not say who ran a command. For an audit trail, apply changes from a CI job.
    /// With `--json`, start and end times are in Unix milliseconds.
    Show {
        #[command(flatten)]
        dir: StateDirArgs,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the whole state as one JSON document
    Export {
        #[command(flatten)]
        dir: StateDirArgs,
    },
    /// Replace the state with an exported document
    Import {
        #[command(flatten)]
        dir: StateDirArgs,
        /// The document; `-` reads from stdin
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// Import the document even if it is older or comes from a different state
        #[arg(long)]
        force: bool,
    },
    /// Trust the CAs that the cluster presents next, after you have replaced them
    ForgetCa {
        #[command(flatten)]
        dir: StateDirArgs,
    },
    /// Show which process holds the state lock; a process that has exited holds no lock
    Unlock {
        #[command(flatten)]
        dir: StateDirArgs,
        /// Remove the lock even if its process is still running
        #[arg(long)]
        force: bool,
    },
}
