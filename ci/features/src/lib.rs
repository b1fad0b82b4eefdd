//! No code. Cargo builds a library again for each set of features, and all that depends on it. This crate asks for those
//! that the backends need, so that engine and simulator are built once for the program and all tests.
