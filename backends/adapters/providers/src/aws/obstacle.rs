//! The result of a check that both the preflight and the creation of a machine run.

use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, ErrorClass};

/// The reason why a check did not pass.
#[derive(Debug)]
pub(super) enum Obstacle {
    /// The check found a problem, which makes a creation fail with this error class.
    Found(ErrorClass, PreflightProblem),
    /// A request failed, so the result of the check is unknown.
    Unchecked(ApiError),
}

impl Obstacle {
    /// Creates an obstacle for an error in the manifest.
    pub(super) fn invalid(what: String, fix: impl Into<String>) -> Self {
        let fix = fix.into();
        Self::Found(ErrorClass::Invalid, PreflightProblem { what, fix })
    }

    /// Creates an obstacle for a denial by a policy or a setting of the account.
    pub(super) fn policy(what: String, fix: impl Into<String>) -> Self {
        let fix = fix.into();
        Self::Found(ErrorClass::Policy, PreflightProblem { what, fix })
    }
}

impl From<ApiError> for Obstacle {
    fn from(error: ApiError) -> Self {
        Self::Unchecked(error)
    }
}

impl From<Obstacle> for ApiError {
    fn from(obstacle: Obstacle) -> Self {
        match obstacle {
            Obstacle::Found(class, it) => Self::new(class, format!("{}; {}", it.what, it.fix)),
            Obstacle::Unchecked(error) => error,
        }
    }
}
