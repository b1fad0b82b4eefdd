//! Raises this process's limit on open files.
//!
//! Each SSH job has three pipes, and each API connection has a socket. A cluster of some dozen machines can therefore
//! exceed the default of macOS, which is 256.

use nix::sys::resource::{Resource, getrlimit, rlim_t, setrlimit};

/// The value of `OPEN_MAX` on macOS. That system can refuse a higher limit even if the hard limit is unlimited.
const DESIRED_LIMIT: rlim_t = 10_240;

/// Raises the soft limit, and never lowers it. A failure is ignored, because small clusters work with the default.
pub(crate) fn raise_limit() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = setrlimit(
            Resource::RLIMIT_NOFILE,
            DESIRED_LIMIT.min(hard).max(soft),
            hard,
        );
    }
}
