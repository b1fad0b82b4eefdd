//! Executes the steps of a restore, and waits until the API server responds again.

use super::{RestoreContext, RestoreError};
use quorate_cluster::RestoreProgress;
use quorate_manifest::text::plain;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::RestoreStep;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The pause between attempts of a step, and the number of attempts. etcd may take 30 s to stop.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
const ATTEMPTS_MAX: u32 = 6;

/// How long the first control plane node may take to load the data and serve the API.
const API_TIMEOUT: Duration = Duration::from_secs(300);

impl RestoreContext {
    pub(super) async fn run_step(
        &self,
        progress: &RestoreProgress,
        step: &RestoreStep,
    ) -> Result<(), RestoreError> {
        let mesh_address = progress.control_planes[&step.machine];
        let restore_id = &progress.id;
        let mut attempts_left = ATTEMPTS_MAX;
        loop {
            self.store.check_lock()?;
            attempts_left -= 1;
            let error = match self
                .cluster
                .restore(&self.addresses, step, restore_id, mesh_address)
                .await
            {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };
            // An upload can take hours, so it may be interrupted any number of times if it makes progress.
            if error.made_progress {
                attempts_left = ATTEMPTS_MAX;
            }
            if attempts_left == 0 || !is_retryable(&error) {
                return Err(RestoreError::Step(step.clone(), error));
            }
            self.messages.write(&format!(
                "    {}; retrying in {} s\n",
                plain(&error.to_string()),
                RETRY_INTERVAL.as_secs()
            ));
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    /// Waits until the first control plane node serves the API.
    pub(super) async fn wait_for_api(
        &self,
        progress: &RestoreProgress,
    ) -> Result<(), RestoreError> {
        self.messages.write(&format!(
            "    waiting until {} serves the API ...\n",
            progress.onto
        ));
        let target = |(machine, _): &&(ResourceId, Ipv4Addr)| *machine == progress.onto;
        let target: Vec<_> = self.addresses.iter().filter(target).cloned().collect();
        let served = async {
            while !self.cluster.api_responds(&target).await {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        };
        tokio::time::timeout(API_TIMEOUT, served)
            .await
            .map_err(|_| RestoreError::NotServing {
                onto: progress.onto.clone(),
                waited: API_TIMEOUT,
            })
    }
}

fn is_retryable(error: &ApiError) -> bool {
    matches!(
        error.class,
        ErrorClass::Busy | ErrorClass::Retryable | ErrorClass::Unknown
    )
}
