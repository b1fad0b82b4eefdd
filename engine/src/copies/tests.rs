//! Tests of the guard for copies.
