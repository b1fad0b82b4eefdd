//! This crate has no code. Cargo rebuilds a library and its dependents for each set of features. This crate enables the
//! features that the backends need, so that the engine and the simulator are built once for the program and all tests.
