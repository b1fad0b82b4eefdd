//! Executes the steps of a node's procedures over SSH: one job for each step, except for reads of the API.
//!
//! This module knows only single steps, and must not depend on any particular procedure.

mod api_reads;
mod response;
mod script;

use crate::ClusterAccess;
use crate::access::PublicAddresses;
use api_reads::ApiReads;
use quorate_hosts::JobRunner;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::{
    EtcdStep, NodeDriver, NodeResponse, NodeSession, NodeStep, Pending, SystemStep, paths,
};
use script::StepScript;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::OwnedMutexGuard;
use zeroize::Zeroize as _;

struct SshNode<'a, R> {
    access: &'a ClusterAccess<R>,
    machine: ResourceId,
    addresses: &'a PublicAddresses,
    script: StepScript,
    api_reads: ApiReads,
    /// This process's own lock for the machine, held once a step has requested the procedure's lock.
    lock_guard: Option<OwnedMutexGuard<()>>,
    /// The procedure's start, by the monotonic clock and by the wall clock.
    started: (Instant, Time),
    timeout: Duration,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Opens a session on a machine for one procedure, which fails with `Busy` at its first step after `timeout`.
    pub(crate) fn node<'a>(
        &'a self,
        machine: &ResourceId,
        addresses: &'a PublicAddresses,
        timeout: Span,
    ) -> Result<NodeSession<'a>, ApiError> {
        let driver = SshNode::new(self, machine, addresses, timeout);
        NodeSession::new(driver, &self.manifest, machine)
    }
}

/// The time since the Unix epoch.
pub(crate) fn wall_clock() -> Time {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    Time::ZERO + span(now.unwrap_or_default())
}

pub(crate) fn duration(span: Span) -> Duration {
    Duration::from_nanos(span.0)
}

fn span(duration: Duration) -> Span {
    Span::from_ms(duration.as_millis() as u64)
}

impl<'a, R: JobRunner> SshNode<'a, R> {
    fn new(
        access: &'a ClusterAccess<R>,
        machine: &ResourceId,
        addresses: &'a PublicAddresses,
        timeout: Span,
    ) -> Self {
        let kubernetes = access.manifest.spec.kubernetes.as_ref();
        Self {
            access,
            machine: machine.clone(),
            addresses,
            script: StepScript::new(kubernetes.map_or("", |it| &it.version), paths::RUN),
            api_reads: ApiReads::default(),
            lock_guard: None,
            started: (Instant::now(), wall_clock()),
            timeout: duration(timeout),
        }
    }

    async fn execute(
        &mut self,
        title: &'static str,
        step: &NodeStep,
    ) -> Result<NodeResponse, ApiError> {
        if let NodeStep::Read {
            lock: Some(dir), ..
        } = step
        {
            self.script.hold_lock(dir);
            self.lock_guard = None;
            self.lock_guard = Some(self.access.node_locks.lock(&self.machine).await);
        }
        if let NodeStep::Etcd(EtcdStep::Upload(file, destination)) = step {
            let (hosts, started) = (self.access.machines(), Instant::now());
            Box::pin(hosts.upload(&self.machine, self.addresses, file, destination)).await?;
            // An upload does not count towards the timeout: it may take any time, as long as it makes progress.
            self.timeout += started.elapsed();
        }
        let Some(remaining) = self.timeout.checked_sub(self.started.0.elapsed()) else {
            let (machine, seconds) = (&self.machine, self.timeout.as_secs());
            let why = format!("{machine}: {title}: timed out after {seconds} s");
            return Err(ApiError::new(ErrorClass::Busy, why));
        };
        let mut result = NodeResponse::default();
        let read = self
            .api_reads
            .output(self.access, &self.machine, self.addresses, step);
        if let Some(output) = read.await {
            result.output = output;
        } else if let NodeStep::Pause(pause) = step {
            tokio::time::sleep(duration(*pause)).await;
        } else if let NodeStep::System(step) = step {
            result = self.system_step(*step).await?;
        } else {
            let job = self.script.job(title, step, remaining);
            let mut output = self.access.run(&self.machine, self.addresses, job).await?;
            let read = response::parse(step, &output.stdout);
            output.stdout.zeroize();
            result = read.ok_or_else(|| {
                let why = format!(
                    "{}: {title}: cannot read the machine's response",
                    self.machine
                );
                ApiError::new(ErrorClass::Retryable, why)
            })?;
        }
        result.at = self.started.1 + span(self.started.0.elapsed());
        Ok(result)
    }

    /// Delegates package management to the machine adapter.
    async fn system_step(&self, step: SystemStep) -> Result<NodeResponse, ApiError> {
        let (hosts, machine, addresses) = (self.access.machines(), &self.machine, self.addresses);
        let mut response = NodeResponse::default();
        match step {
            SystemStep::ReadFacts => {
                response.output = hosts.system_facts(machine, addresses).await?
            }
            SystemStep::InstallUpdates => {
                response.has_failed = !hosts.install_updates(machine, addresses).await?;
            }
            SystemStep::Reboot => hosts.reboot(machine, addresses).await?,
        }
        Ok(response)
    }
}

impl<R: JobRunner> NodeDriver for SshNode<'_, R> {
    fn step<'a>(
        &'a mut self,
        title: &'static str,
        step: &'a NodeStep,
    ) -> Pending<'a, NodeResponse> {
        Box::pin(async move {
            let response = self.execute(title, step).await;
            self.api_reads.track(step, response.as_ref().ok());
            response
        })
    }
}

#[cfg(test)]
pub(crate) mod tests;
