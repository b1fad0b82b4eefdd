//! What a command asks providers before its first change, asked again if an answer is missing: one lost
//! answer among many must not end the command.
//!
//! The engine repeats its own calls. Adapters never repeat anything.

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

/// Problems with resources that are to be created.
pub(crate) async fn preflight(
    adapter: &dyn ProviderAdapter,
    wanted: &[Arc<Resource>],
) -> PreflightReport {
    for pause in PAUSES {
        let found = adapter.preflight(wanted).await;
        if !found.is_retryable {
            return found;
        }
        sleep(pause).await;
    }
    adapter.preflight(wanted).await
}

/// All clusters that have resources at a provider.
pub(crate) async fn owners(adapter: &dyn ProviderAdapter) -> Result<Vec<Owner>, ApiError> {
    for pause in PAUSES {
        let answer = adapter.owners().await;
        let missing = answer
            .as_ref()
            .is_err_and(|error| error.class == ErrorClass::Retryable);
        if !missing {
            return answer;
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

    /// Loses its first answer, and refuses what comes after the second.
    #[derive(Default)]
    struct ForgetfulProvider {
        asked: AtomicU32,
    }

    impl ForgetfulProvider {
        fn answer(&self) -> Result<(), ErrorClass> {
            match self.asked.fetch_add(1, Ordering::Relaxed) {
                0 => Err(ErrorClass::Retryable),
                1 => Ok(()),
                _ => Err(ErrorClass::Auth),
            }
        }
    }

    impl ProviderAdapter for ForgetfulProvider {
        fn call<'a>(&'a self, _call: &'a Call) -> BoxFuture<'a, CallResult> {
            panic!("only the engine makes calls")
        }

        fn preflight<'a>(&'a self, _wanted: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
            let failure = self.answer().err();
            let problem = failure.map(|class| PreflightProblem {
                what: class.to_string(),
                fix: match class {
                    ErrorClass::Retryable => PreflightProblem::NO_ANSWER_FIX.to_owned(),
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
            let answer = self.answer().map(|()| Vec::new());
            Box::pin(ready(answer.map_err(|class| ApiError::new(class, ""))))
        }
    }

    #[tokio::test]
    async fn missing_answers_are_asked_for_again_and_refusals_are_not() {
        let provider = ForgetfulProvider::default();
        assert_eq!(preflight(&provider, &[]).await.problems, []);
        assert_eq!(preflight(&provider, &[]).await.problems.len(), 1);
        assert_eq!(provider.asked.load(Ordering::Relaxed), 3);
        let provider = ForgetfulProvider::default();
        assert_eq!(owners(&provider).await, Ok(Vec::new()));
        assert!(owners(&provider).await.is_err());
        assert_eq!(provider.asked.load(Ordering::Relaxed), 3);
    }
}
