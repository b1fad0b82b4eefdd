//! One binary for all of these tests, because each would otherwise be linked separately.

mod agent;
mod device;
mod uapi;
