//! Random numbers from the operating system.

/// 64 random bits of the operating system, for seeds and the identity of a cluster.
///
/// # Panics
/// If the operating system gives no entropy.
#[must_use]
pub fn random_u64() -> u64 {
    getrandom::u64().expect("the operating system gives entropy")
}
