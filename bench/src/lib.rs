//! Code that the benchmarks share. The programs are in `src/bin`.

pub mod clusters;

use std::time::Duration;

/// Returns the peak resident memory of this process in bytes (Linux's `VmHWM`).
///
/// # Panics
/// If the system is not Linux.
#[must_use]
pub fn peak_rss_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux has /proc");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB"));
    let kib: u64 = kib
        .and_then(|kib| kib.parse().ok())
        .expect("VmHWM is in kB");
    kib * 1024
}

/// Returns the CPU time of the main thread, which is the first value in Linux's `schedstat`. Other programs on the
/// machine do not count, although they share the CPU's caches.
///
/// # Panics
/// If the system is not Linux.
#[must_use]
pub fn cpu_time() -> Duration {
    let text = std::fs::read_to_string("/proc/self/schedstat").expect("Linux has /proc");
    let ns = text.split(' ').next().and_then(|text| text.parse().ok());
    Duration::from_nanos(ns.expect("schedstat begins with nanoseconds"))
}

/// Returns whether the only argument is `--quick`, which selects a run of about a second that only shows that the
/// benchmark works.
///
/// # Errors
/// Returns a usage message for any other arguments.
pub fn is_quick(mut args: impl Iterator<Item = String>) -> Result<bool, String> {
    match (args.next().as_deref(), args.next()) {
        (None, _) => Ok(false),
        (Some("--quick"), None) => Ok(true),
        _ => Err("expected: nothing, or --quick".to_owned()),
    }
}

/// Returns the median. For an even number of values, this is the upper of the two middle values.
///
/// # Panics
/// If there are no values.
#[must_use]
pub fn median(mut values: Vec<f64>) -> f64 {
    values.sort_unstable_by(f64::total_cmp);
    values[values.len() / 2]
}

#[cfg(test)]
mod tests {
    #[test]
    fn median_ignores_order_and_outliers() {
        assert!((super::median(vec![9e9, 1.0, 3.0, 2.0, -5.0]) - 2.0).abs() < f64::EPSILON);
    }
}
