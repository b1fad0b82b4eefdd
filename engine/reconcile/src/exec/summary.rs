//! The result of a plan, for the engine and for users.

use quorate_model::call::{ApiError, Reply};
use std::fmt;

/// The result of a plan.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct PlanSummary {
    /// Steps that succeeded.
    pub done: u32,
    /// The titles and errors of the steps that failed permanently, in the order in which they failed.
    pub failed: Vec<(String, ApiError)>,
    /// Steps that were not tried, because an earlier one failed or the run was cancelled.
    pub skipped: u32,
    /// Whether a step was skipped without a failure, so that the next plan has to continue the work.
    pub postponed: bool,
    /// The titles of the postponed add-on steps, each with what it is waiting for.
    pub unready: Vec<(String, ApiError)>,
    /// Whether the run was cancelled.
    pub cancelled: bool,
    /// The replies to read-only steps, by step index.
    pub replies: Vec<(u32, Reply)>,
}

impl PlanSummary {
    /// Whether every step succeeded.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.failed.is_empty() && self.skipped == 0
    }
}

/// `12 done, 1 failed, 3 skipped`, then a line for each failure.
impl fmt::Display for PlanSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} done", self.done)?;
        if !self.failed.is_empty() {
            write!(f, ", {} failed", self.failed.len())?;
        }
        if self.skipped > 0 {
            write!(f, ", {} skipped", self.skipped)?;
        }
        if self.cancelled {
            f.write_str(", canceled")?;
        }
        for (title, error) in &self.failed {
            write!(f, "\n  {title}: {error}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::call::ErrorClass;

    #[test]
    fn summary_is_displayed() {
        let mut summary = PlanSummary {
            done: 2,
            ..PlanSummary::default()
        };
        assert_eq!(summary.to_string(), "2 done");
        assert!(summary.is_complete());
        summary.skipped = 1;
        summary.cancelled = true;
        let error = ApiError::new(ErrorClass::Quota, "limit of 10 servers");
        summary.failed.push(("create shop/cp/3".to_owned(), error));
        assert_eq!(
            summary.to_string(),
            "2 done, 1 failed, 1 skipped, canceled\n  create shop/cp/3: quota: limit of 10 servers"
        );
        assert!(!summary.is_complete());
    }
}
