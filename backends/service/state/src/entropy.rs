//! Random numbers from the operating system.

/// Returns 64 random bits from the operating system, for seeds and cluster UIDs.
///
/// # Panics
/// If the operating system provides no entropy.
#[must_use]
pub fn random_u64() -> u64 {
    getrandom::u64().expect("the operating system gives entropy")
}
