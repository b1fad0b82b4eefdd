//! Progress reporting for long calculations.

/// A progress callback. It receives the name of the current stage, its completed units of work, and their total.
pub type ReportProgress<'a> = dyn FnMut(&str, usize, usize) + 'a;
