//! Ids of members, sets of members, and the configuration of a cluster: its voters and learners.
//!
//! This module does not depend on raft's state. A member is a small number that a run uses only once, so a set of
//! members fits in 128 bits.

use std::fmt;

/// A member, numbered in order of creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(pub u8);

/// The maximum number of members in one run: the width of [`MemberSet`].
pub const MEMBER_LIMIT: usize = 128;

impl MemberId {
    /// The member's index in per-member tables.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

/// Formats as `m3`, a short form for notes and messages.
impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "m{}", self.0)
    }
}

/// A set of members, ordered by number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Hash)]
pub struct MemberSet(u128);

impl MemberSet {
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// The first `n` members.
    ///
    /// # Panics
    /// If `n` exceeds [`MEMBER_LIMIT`].
    #[must_use]
    pub const fn first(n: usize) -> Self {
        assert!(n <= MEMBER_LIMIT, "more members than a set can hold");
        if n == MEMBER_LIMIT {
            Self(u128::MAX)
        } else {
            Self((1 << n) - 1)
        }
    }

    /// Whether the set contains `member`.
    #[must_use]
    pub const fn contains(self, member: MemberId) -> bool {
        self.0 >> member.0 & 1 == 1
    }

    /// This set with `member`.
    #[must_use]
    pub const fn with(self, member: MemberId) -> Self {
        Self(self.0 | 1 << member.0)
    }

    /// This set without `member`.
    #[must_use]
    pub const fn without(self, member: MemberId) -> Self {
        Self(self.0 & !(1 << member.0))
    }

    /// Members of either set.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Members of both sets.
    #[must_use]
    pub const fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The number of members.
    #[must_use]
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set is empty.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl Iterator for MemberSet {
    type Item = MemberId;

    /// Removes and returns the lowest member.
    fn next(&mut self) -> Option<MemberId> {
        if self.0 == 0 {
            return None;
        }
        let lowest = self.0.trailing_zeros() as u8;
        self.0 &= self.0 - 1;
        Some(MemberId(lowest))
    }
}

impl FromIterator<MemberId> for MemberSet {
    fn from_iter<I: IntoIterator<Item = MemberId>>(members: I) -> Self {
        members.into_iter().fold(Self::NONE, Self::with)
    }
}

/// The members of a cluster. A member is a voter or a learner, never both.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MemberConfig {
    /// Members whose votes and acknowledgements count.
    pub voters: MemberSet,
    /// Members that only receive entries.
    pub learners: MemberSet,
}

/// A change of the configuration that concerns one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigChange {
    /// The member joins as a learner.
    AddLearner(MemberId),
    /// The member joins as a voter.
    AddVoter(MemberId),
    /// A learner becomes a voter.
    Promote(MemberId),
    /// A voter or learner is removed.
    Remove(MemberId),
}

impl ConfigChange {
    /// The member that the change concerns.
    #[must_use]
    pub const fn member(self) -> MemberId {
        match self {
            Self::AddLearner(m) | Self::AddVoter(m) | Self::Promote(m) | Self::Remove(m) => m,
        }
    }
}

impl MemberConfig {
    /// Voters and learners.
    #[must_use]
    pub const fn all(self) -> MemberSet {
        self.voters.union(self.learners)
    }

    /// The number of voters that form a quorum: n/2 + 1. This deliberately does not use the engine's `quorum`: the raft
    /// model tests the engine, so the two must not share a bug.
    #[must_use]
    pub const fn quorum(self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// The configuration after `change`. An invalid change has no effect, as in etcd's server
    /// (`ValidateConfigurationChange`).
    #[must_use]
    pub const fn with_change(self, change: ConfigChange) -> Self {
        let Self { voters, learners } = self;
        let is_member = self.all().contains(change.member());
        match change {
            ConfigChange::AddLearner(m) if !is_member => Self {
                voters,
                learners: learners.with(m),
            },
            ConfigChange::AddVoter(m) if !is_member => Self {
                voters: voters.with(m),
                learners,
            },
            ConfigChange::Promote(m) if learners.contains(m) => Self {
                voters: voters.with(m),
                learners: learners.without(m),
            },
            ConfigChange::Remove(m) if is_member => Self {
                voters: voters.without(m),
                learners: learners.without(m),
            },
            ConfigChange::AddLearner(_)
            | ConfigChange::AddVoter(_)
            | ConfigChange::Promote(_)
            | ConfigChange::Remove(_) => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_set_iterates_in_order() {
        let set: MemberSet = [5, 0, 127].into_iter().map(MemberId).collect();
        assert_eq!(set.map(|m| m.0).collect::<Vec<_>>(), [0, 5, 127]);
        assert_eq!(set.without(MemberId(5)).len(), 2);
        assert_eq!(
            MemberSet::first(3).map(|m| m.0).collect::<Vec<_>>(),
            [0, 1, 2]
        );
        assert_eq!(MemberSet::first(MEMBER_LIMIT).len(), MEMBER_LIMIT);
    }

    #[test]
    fn with_change_keeps_voters_and_learners_apart() {
        let m = MemberId(3);
        let three = MemberConfig {
            voters: MemberSet::first(3),
            learners: MemberSet::NONE,
        };
        let learning = three.with_change(ConfigChange::AddLearner(m));
        assert_eq!((learning.quorum(), learning.all().len()), (2, 4));
        let promoted = learning.with_change(ConfigChange::Promote(m));
        assert_eq!((promoted.quorum(), promoted.learners.len()), (3, 0));
        assert_eq!(promoted.with_change(ConfigChange::AddLearner(m)), promoted);
        assert_eq!(promoted.with_change(ConfigChange::Promote(m)), promoted);
        assert_eq!(learning.with_change(ConfigChange::AddVoter(m)), learning);
        assert_eq!(promoted.with_change(ConfigChange::Remove(m)), three);
    }
}
