//! Arguments of `quorate examples`, `completions` and `man`, which write files that are embedded in the program.

use clap::Args;
use clap_complete::Shell;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub(crate) struct ExamplesArgs {
    /// The directory to write the examples to; none of the files may exist yet [default: only list
    /// the examples]
    #[arg(value_name = "DIR")]
    pub(crate) folder: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// The shell to generate completions for
    #[arg(value_enum)]
    pub(crate) shell: Shell,
}

#[derive(Debug, Args)]
pub(crate) struct ManArgs {
    /// The directory to write the man pages to
    #[arg(value_name = "DIR")]
    pub(crate) folder: PathBuf,
}
