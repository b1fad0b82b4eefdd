//! The number of parallel runs, and their progress bar.

use crate::args::ChaosArgs;
use crate::terminal;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

/// Returns the number of parallel runs.
pub(crate) fn jobs(args: &ChaosArgs) -> usize {
    args.jobs.map_or_else(processors, usize::from)
}

/// The number of processors that the program may use.
pub(crate) fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Creates a progress bar, which is visible only in a terminal.
pub(crate) fn progress_bar(args: &ChaosArgs, total: usize) -> ProgressBar {
    if args.no_progress || !terminal::is_interactive() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:24} {pos}/{len} runs, {eta} left  {wide_msg}");
    let style = style
        .expect("the template is well-formed")
        .progress_chars("━━─");
    // Four updates a second are enough.
    ProgressBar::with_draw_target(Some(total as u64), ProgressDrawTarget::stderr_with_hz(4))
        .with_style(style)
}
