//! Progress reporting for long calculations.

/// A progress callback. It receives the current part and how much of that part is done.
pub type ReportProgress<'a> = dyn FnMut(&str, usize, usize) + 'a;
