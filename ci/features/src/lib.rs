//! This crate has no code. Cargo rebuilds a library and its dependents for each set of features, so this crate enables
//! the features that the backends need. The engine and the simulator are then built once for the program and all tests.
