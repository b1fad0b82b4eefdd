//! Compares an account's quota with the amount that new machines need.

use super::account_check::problem;
use quorate_adapter_contract::PreflightProblem;

/// The amount of one quota that new machines need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaNeed<'a> {
    /// The quota's region, or `None` if it applies to the whole account.
    pub region: Option<&'a str>,
    /// The vendor's name for the quota.
    pub quota: &'a str,
    /// The unit, such as `cores`.
    pub unit: &'a str,
    /// The amount that the new machines need.
    pub needed: u64,
    /// The amount that is already in use.
    pub used: u64,
    /// The total amount that is allowed.
    pub limit: u64,
}

impl QuotaNeed<'_> {
    /// Returns a problem if too little of the quota remains. `fix` explains how to raise it.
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
            let scope = region.map_or("the account".to_owned(), |name| format!("region {name}"));
            let what = format!(
                "{scope}: the new machines need {needed} {unit}, and the quota `{quota}` has \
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
