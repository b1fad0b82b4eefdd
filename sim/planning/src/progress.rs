//! How a long calculation tells its caller about its progress.

/// Told about progress: the current part, and how much of it is done.
pub type ReportProgress<'a> = dyn FnMut(&str, usize, usize) + 'a;
