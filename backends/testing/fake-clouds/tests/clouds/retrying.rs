//! An adapter that retries as the engine does. Without it, the first fault would end the conformance suite.
//!
//! It waits by advancing the fake cloud's clock.

use quorate_adapter_contract::{BoxFuture, Owner, PreflightReport, ProviderAdapter};
use quorate_fake_clouds::FakeCloud;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::Resource;
use quorate_providers::cloud::{CloudAdapter, VendorApi};
use std::sync::Arc;

/// Repeats calls after retryable errors. If a creation has an unknown outcome, reads the resource first.
pub(crate) struct RetryingAdapter<'a, V> {
    adapter: CloudAdapter<V>,
    cloud: &'a FakeCloud,
}

impl<'a, V: VendorApi> RetryingAdapter<'a, V> {
    const TRIES: u32 = 200;

    pub(crate) fn new(adapter: CloudAdapter<V>, cloud: &'a FakeCloud) -> Self {
        Self { adapter, cloud }
    }

    /// Waits from a second to about an hour: a throttled call succeeds only if all its requests are allowed.
    fn back_off(&self, failures: u32) {
        self.cloud.skip(Span::from_secs(4_u64.pow(failures.min(6))));
    }

    async fn call_with_retries(&self, call: &Call) -> CallResult {
        for failures in 0..Self::TRIES {
            let outcome = self.adapter.call(call).await;
            let class = match &outcome {
                Err(error) => error.class,
                Ok(_) => return outcome,
            };
            if !matches!(class, ErrorClass::Retryable | ErrorClass::Unknown) {
                return outcome;
            }
            if class != ErrorClass::Unknown || call.verb != Verb::Create {
                self.back_off(failures);
                continue;
            }
            self.cloud.skip(V::SETTLE);
            let mut read = call.clone();
            read.verb = Verb::Await;
            if let Ok(Reply::Exists(observed)) = self.adapter.call(&read).await {
                return Ok(Reply::Exists(observed));
            }
        }
        Err(ApiError::new(ErrorClass::Retryable, "too many errors"))
    }
}

impl<V: VendorApi> ProviderAdapter for RetryingAdapter<'_, V> {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.call_with_retries(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            for failures in 0..Self::TRIES {
                let found = self.adapter.preflight(desired).await;
                if !found.is_retryable {
                    return found;
                }
                self.back_off(failures);
            }
            panic!("preflight never succeeds");
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            for failures in 0..Self::TRIES {
                if let Ok(owners) = self.adapter.owners().await {
                    return Ok(owners);
                }
                self.back_off(failures);
            }
            self.adapter.owners().await
        })
    }
}
