//! Carries out the steps of a node's procedures over ssh: one job for each step, except for reads of the API.
//!
//! Must not know any procedure.

mod answer;
mod api_reads;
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
    reads: ApiReads,
    /// Its turn, once it has asked for the lock.
    turn: Option<OwnedMutexGuard<()>>,
    /// Its beginning, by the steady clock and by the calendar.
    begun: (Instant, Time),
    patience: Duration,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// The node of a machine, for one procedure. That ends as busy at its first step after `patience`.
    pub(crate) fn node<'a>(
        &'a self,
        machine: &ResourceId,
        addresses: &'a PublicAddresses,
        patience: Span,
    ) -> Result<NodeSession<'a>, ApiError> {
        let driver = SshNode::new(self, machine, addresses, patience);
        NodeSession::new(driver, &self.manifest, machine)
    }
}

/// The time since the Unix epoch.
pub(crate) fn calendar() -> Time {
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
        patience: Span,
    ) -> Self {
        let kubernetes = access.manifest.spec.kubernetes.as_ref();
        Self {
            access,
            machine: machine.clone(),
            addresses,
            script: StepScript::new(kubernetes.map_or("", |it| &it.version), paths::RUN),
            reads: ApiReads::default(),
            turn: None,
            begun: (Instant::now(), calendar()),
            patience: duration(patience),
        }
    }

    async fn carry_out(
        &mut self,
        title: &'static str,
        step: &NodeStep,
    ) -> Result<NodeResponse, ApiError> {
        if let NodeStep::Read {
            lock: Some(folder), ..
        } = step
        {
            self.script.hold(folder);
            self.turn = None;
            self.turn = Some(self.access.turns.take(&self.machine).await);
        }
        if let NodeStep::Etcd(EtcdStep::Upload(file, to)) = step {
            let (hosts, begun) = (self.access.machines(), Instant::now());
            Box::pin(hosts.upload(&self.machine, self.addresses, file, to)).await?;
            // A transfer may take any time, as long as it makes progress.
            self.patience += begun.elapsed();
        }
        let Some(left) = self.patience.checked_sub(self.begun.0.elapsed()) else {
            let (machine, seconds) = (&self.machine, self.patience.as_secs());
            let why = format!("{machine}: {title}: timed out after {seconds} s");
            return Err(ApiError::new(ErrorClass::Busy, why));
        };
        let mut answer = NodeResponse::default();
        let read = self
            .reads
            .output(self.access, &self.machine, self.addresses, step);
        if let Some(output) = read.await {
            answer.output = output;
        } else if let NodeStep::Pause(pause) = step {
            tokio::time::sleep(duration(*pause)).await;
        } else if let NodeStep::System(step) = step {
            answer = self.on_system(*step).await?;
        } else {
            let job = self.script.job(title, step, left);
            let mut output = self.access.run(&self.machine, self.addresses, job).await?;
            let read = answer::read(step, &output.stdout);
            output.stdout.zeroize();
            answer = read.ok_or_else(|| {
                let why = format!(
                    "{}: {title}: cannot read the machine's response",
                    self.machine
                );
                ApiError::new(ErrorClass::Retryable, why)
            })?;
        }
        answer.at = self.begun.1 + span(self.begun.0.elapsed());
        Ok(answer)
    }

    /// Packages belong to the adapter for machines.
    async fn on_system(&self, step: SystemStep) -> Result<NodeResponse, ApiError> {
        let (hosts, machine, addresses) = (self.access.machines(), &self.machine, self.addresses);
        let mut answer = NodeResponse::default();
        match step {
            SystemStep::Look => answer.output = hosts.system_facts(machine, addresses).await?,
            SystemStep::InstallUpdates => {
                answer.has_failed = !hosts.install_updates(machine, addresses).await?;
            }
            SystemStep::Reboot => hosts.reboot(machine, addresses).await?,
        }
        Ok(answer)
    }
}

impl<R: JobRunner> NodeDriver for SshNode<'_, R> {
    fn step<'a>(
        &'a mut self,
        title: &'static str,
        step: &'a NodeStep,
    ) -> Pending<'a, NodeResponse> {
        Box::pin(async move {
            let response = self.carry_out(title, step).await;
            self.reads.note(step, response.as_ref().ok());
            response
        })
    }
}

#[cfg(test)]
pub(crate) mod tests;
