//! Decides how long a transfer retries failed requests.

use crate::ObjectError;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Requests are retried for this long after the first failure, which is enough for a router to reconnect.
const RETRY_PERIOD: Duration = Duration::from_secs(120);
const SHORTEST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// The failures of a transfer since it last made progress.
#[derive(Default)]
pub(super) struct TransferRetries {
    first_failure: Option<Instant>,
}

impl TransferRetries {
    /// Waits until the next attempt is due, or returns the error if the request must not be retried.
    pub(super) async fn wait_after(&mut self, error: ObjectError) -> Result<(), ObjectError> {
        let failing_for = self
            .first_failure
            .get_or_insert_with(Instant::now)
            .elapsed();
        if matches!(error, ObjectError::Refused(_)) || failing_for >= RETRY_PERIOD {
            return Err(error);
        }
        tracing::debug!(%error, "retrying a transfer");
        sleep(failing_for.clamp(SHORTEST_PAUSE, LONGEST_PAUSE)).await;
        Ok(())
    }
}

/// Sends a request until it succeeds, is refused, or has failed for [`RETRY_PERIOD`].
pub(super) async fn with_retries<T, F>(request: impl Fn() -> F) -> Result<T, ObjectError>
where
    F: Future<Output = Result<T, ObjectError>>,
{
    let mut retries = TransferRetries::default();
    loop {
        match request().await {
            Ok(response) => return Ok(response),
            Err(error) => retries.wait_after(error).await?,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn retries_end_at_a_refusal_or_after_the_retry_period() {
        for (error, least) in [
            (ObjectError::Refused("denied".to_owned()), Duration::ZERO),
            (ObjectError::Transient("lost".to_owned()), RETRY_PERIOD),
        ] {
            let started = Instant::now();
            let result = with_retries(|| async { Err::<(), _>(error.clone()) }).await;
            assert_eq!(result, Err(error));
            assert!((least..least + LONGEST_PAUSE).contains(&started.elapsed()));
        }
    }
}
