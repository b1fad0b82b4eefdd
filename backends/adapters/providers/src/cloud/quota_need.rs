//! A quota of an account, and what new machines need of it.

use super::account_check::problem;
use quorate_adapter_contract::PreflightProblem;

/// What new machines need of one quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaNeed<'a> {
    /// The region that has the quota; none if it counts for the whole account.
    pub region: Option<&'a str>,
    /// The vendor's name of the quota.
    pub quota: &'a str,
    /// What it counts: `cores`.
    pub unit: &'a str,
    /// So much the new machines need.
    pub needed: u64,
    /// So much is used already.
    pub used: u64,
    /// So much is allowed in all.
    pub limit: u64,
}

impl QuotaNeed<'_> {
    /// The problem, if the quota has too little left. `fix` says who raises it.
    #[must_use]
    pub fn problem(&self, fix: &str) -> Option<PreflightProblem> {
        let Self {
            region,
            quota,
            unit,
            needed,
            used,
            limit,
        } = self;
        let left = limit.saturating_sub(*used);
        (*needed > left).then(|| {
            let place = region.map_or("the account".to_owned(), |name| format!("region {name}"));
            let what = format!(
                "{place}: the new machines need {needed} {unit}, and the quota `{quota}` has \
                 {left} of {limit} left"
            );
            let alternative = match (left, *unit) {
                (0, _) => "",
                (_, "instances" | "public addresses") => ", or choose fewer machines",
                _ => ", or choose fewer or smaller machines",
            };
            problem(what, format!("{fix}{alternative}"))
        })
    }
}
