//! The etcd model compared with the Raft paper, computed tables, and a real etcd.
//!
//! The model's numbers come from the same [`super::raft::RaftMember`] and [`super::cluster::SimEtcd`] that run in the
//! simulated world, in a simpler environment. `known_results` has the numbers to compare with.

pub mod election;
pub mod fig16;
pub mod known_results;
pub mod slow_disk;
pub mod table;
pub mod uniform_env;

pub use table::{ComparisonRow, election_table, fig16_table, slow_disk_table};

/// The quantile of sorted values by nearest rank; 0 if there are none.
#[must_use]
pub fn quantile(sorted: &[f64], share: f64) -> f64 {
    let last = sorted.len().saturating_sub(1);
    let rank = libm::round(share * last as f64) as usize;
    sorted.get(rank.min(last)).copied().unwrap_or(0.0)
}

/// The arithmetic mean; 0 if there are no values.
#[must_use]
pub fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len().max(1) as f64
}
