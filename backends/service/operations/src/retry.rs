//! Retries the requests that a command sends to providers before its first change. One lost response among many must
//! not fail the command.
//!
//! The engine retries its own calls. Adapters never retry.

use quorate_adapter_contract::{Owner, PreflightReport, ProviderAdapter};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::Resource;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The pauses between the attempts.
const PAUSES: [Duration; 4] = [
    Duration::from_millis(250),
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
];

/// Returns the problems with the resources that are about to be created.
pub(crate) async fn preflight(
    adapter: &dyn ProviderAdapter,
    desired: &[Arc<Resource>],
) -> PreflightReport {
    for pause in PAUSES {
        let report = adapter.preflight(desired).await;
        if !report.is_retryable {
            return report;
        }
        sleep(pause).await;
    }
    adapter.preflight(desired).await
}

/// All clusters that have resources at a provider.
pub(crate) async fn owners(adapter: &dyn ProviderAdapter) -> Result<Vec<Owner>, ApiError> {
    for pause in PAUSES {
        let response = adapter.owners().await;
        let is_retryable = response
            .as_ref()
            .is_err_and(|error| error.class == ErrorClass::Retryable);
        if !is_retryable {
            return response;
        }
        sleep(pause).await;
    }
    adapter.owners().await
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_adapter_contract::{BoxFuture, PreflightProblem};
    use quorate_model::call::{Call, CallResult};
    use std::future::ready;
    use std::sync::atomic::{AtomicU32, Ordering};

    /// Loses its first response, accepts the second request, and rejects all later ones.
    #[derive(Default)]
    struct FlakyProvider {
        requests: AtomicU32,
    }

    impl FlakyProvider {
        fn respond(&self) -> Result<(), ErrorClass> {
            match self.requests.fetch_add(1, Ordering::Relaxed) {
                0 => Err(ErrorClass::Retryable),
                1 => Ok(()),
                _ => Err(ErrorClass::Auth),
            }
        }
    }

    impl ProviderAdapter for FlakyProvider {
        fn call<'a>(&'a self, _call: &'a Call) -> BoxFuture<'a, CallResult> {
            panic!("only the engine makes calls")
        }

        fn preflight<'a>(
            &'a self,
            _desired: &'a [Arc<Resource>],
        ) -> BoxFuture<'a, PreflightReport> {
            let failure = self.respond().err();
            let problem = failure.map(|class| PreflightProblem {
                what: class.to_string(),
                fix: match class {
                    ErrorClass::Retryable => PreflightProblem::NO_RESPONSE_FIX.to_owned(),
                    _ => "give a valid token".to_owned(),
                },
            });
            Box::pin(ready(PreflightReport {
                problems: Vec::from_iter(problem),
                notes: Vec::new(),
                is_retryable: failure == Some(ErrorClass::Retryable),
            }))
        }

        fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
            let response = self.respond().map(|()| Vec::new());
            Box::pin(ready(response.map_err(|class| ApiError::new(class, ""))))
        }
    }

    #[tokio::test]
    async fn lost_responses_are_retried_and_refusals_are_not() {
        let provider = FlakyProvider::default();
        assert_eq!(preflight(&provider, &[]).await.problems, []);
        assert_eq!(preflight(&provider, &[]).await.problems.len(), 1);
        assert_eq!(provider.requests.load(Ordering::Relaxed), 3);
        let provider = FlakyProvider::default();
        assert_eq!(owners(&provider).await, Ok(Vec::new()));
        assert!(owners(&provider).await.is_err());
        assert_eq!(provider.requests.load(Ordering::Relaxed), 3);
    }
}
