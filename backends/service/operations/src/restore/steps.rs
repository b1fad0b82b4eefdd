//! Carries out the steps of a restore, and waits until the API is served again.

use super::{RestoreContext, RestoreError};
use quorate_cluster::RestoreProgress;
use quorate_manifest::text::plain;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::RestoreStep;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The pause between two tries of a step, and their number. etcd may take 30 s to stop.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const RETRIES_MAX: u32 = 6;

/// How long the first control plane may take to load the data and serve the API.
const API_TIMEOUT: Duration = Duration::from_secs(300);

impl RestoreContext {
    pub(super) async fn carry_out(
        &self,
        recovery: &RestoreProgress,
        step: &RestoreStep,
    ) -> Result<(), RestoreError> {
        let mesh = recovery.control_planes[&step.machine];
        let id = &recovery.id;
        let mut left = RETRIES_MAX;
        loop {
            self.store.check_lock()?;
            left -= 1;
            let fault = match self.cluster.restore(&self.addresses, step, id, mesh).await {
                Ok(()) => return Ok(()),
                Err(fault) => fault,
            };
            // An upload of several hours may survive any number of interruptions.
            if fault.made_progress {
                left = RETRIES_MAX;
            }
            if left == 0 || !is_retryable(&fault) {
                return Err(RestoreError::Step(step.clone(), fault));
            }
            self.messages.write(&format!(
                "    {}; retrying in {} s\n",
                plain(&fault.to_string()),
                RETRY_INTERVAL.as_secs()
            ));
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Waits until the first control plane serves the API.
    pub(super) async fn await_service(
        &self,
        recovery: &RestoreProgress,
    ) -> Result<(), RestoreError> {
        self.messages.write(&format!(
            "    waiting until {} serves the API ...\n",
            recovery.onto
        ));
        let only = |(machine, _): &&(ResourceId, Ipv4Addr)| *machine == recovery.onto;
        let only: Vec<_> = self.addresses.iter().filter(only).cloned().collect();
        let served = async {
            while !self.cluster.api_answers(&only).await {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        };
        tokio::time::timeout(API_TIMEOUT, served)
            .await
            .map_err(|_| RestoreError::NotServing {
                onto: recovery.onto.clone(),
                waited: API_TIMEOUT,
            })
    }
}

/// Whether trying again may help.
fn is_retryable(fault: &ApiError) -> bool {
    matches!(
        fault.class,
        ErrorClass::Busy | ErrorClass::Retryable | ErrorClass::Unknown
    )
}
