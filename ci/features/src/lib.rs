//! No code, and no crate uses it. Cargo builds a library again for each set of features, and all that depends on it.
//! This crate asks for those that the backends need, so that engine and simulator are built once for all tests.
