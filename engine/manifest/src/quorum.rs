//! The size of a quorum, for etcd's voters and for Ceph's monitors.

use std::ops::{Add, Div};

/// The quorum size for `voters` voters, which is more than half of them. Accepts any integer type.
#[must_use]
pub fn quorum<N>(voters: N) -> N
where
    N: From<u8> + Div<Output = N> + Add<Output = N>,
{
    voters / N::from(2) + N::from(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The table in etcd's FAQ, "What is failure tolerance?".
    #[test]
    fn quorum_is_the_majority_of_etcd() {
        let voters = [1_u32, 2, 3, 4, 5, 6, 7, 8, 9];
        assert_eq!(voters.map(quorum), [1, 2, 2, 3, 3, 4, 4, 5, 5]);
    }
}
