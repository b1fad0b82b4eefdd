//! One program for all of these tests: each would be linked on its own otherwise.

mod agent;
mod device;
mod uapi;
