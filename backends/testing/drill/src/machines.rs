//! Injects faults on real machines: power faults with `virsh` and signals on this host, all others with scripts.
//!
//! Scripts run over SSH or, for a container on this host, in its network namespace, so that dropping packets needs no
//! program inside the container. `virsh` is run as a command, as an administrator would run it.

mod host_process;
mod scripts;
mod virsh;

use crate::action::{DrillAction, LocalDomain, MachineNetwork, UndoAction};
use crate::action_error::ActionError;
use crate::injector::{FaultInjector, InjectError};
use host_process::signal;
use quorate_hosts::{JobRunner, MachineAdapter, MachineJob, SshRunner};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_world::fault::FaultProcess;
use scripts::{
    BLOCK, DELAY, FIND_PROCESS, KILL_PROCESS, LEFTOVERS, PAUSE_PROCESS, PROCESS_RUNS,
    RESUME_PROCESS, UNBLOCK, UNDELAY, job, nft_rules, process_job, run_in_container, words,
};
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use host_process::process_of;
pub use virsh::is_owned;

/// The timeout for a machine to boot. A container takes seconds, a cloud machine about a minute.
const MACHINE_TIMEOUT: Duration = Duration::from_secs(180);

/// The timeout for a process to start. The kubelet backs off for up to five minutes after repeated crashes.
const PROCESS_TIMEOUT: Duration = Duration::from_secs(360);

/// Injects faults on real machines.
pub struct MachineInjector<R = SshRunner> {
    hosts: Arc<MachineAdapter<R>>,
    /// The SSH ports, which are never blocked.
    ssh_ports: Vec<u16>,
    /// The addresses of private nodes, to which SSH from jump nodes is never blocked.
    private_addresses: Vec<Ipv4Addr>,
}

impl<R: JobRunner + 'static> MachineInjector<R> {
    /// Creates an injector that never blocks `ssh_port` or port 22.
    #[must_use]
    pub fn new(hosts: Arc<MachineAdapter<R>>, ssh_port: u16) -> Self {
        let mut ssh_ports = vec![22, ssh_port];
        ssh_ports.dedup();
        Self {
            hosts,
            ssh_ports,
            private_addresses: Vec::new(),
        }
    }

    /// Lets jump nodes open SSH connections to these private addresses during faults, so that the faults of
    /// private machines can be injected and undone.
    #[must_use]
    pub fn with_private_machines(mut self, addresses: Vec<Ipv4Addr>) -> Self {
        self.private_addresses = addresses;
        self
    }

    /// Lists the drill faults that are still in effect on a machine. The text is empty if there are none.
    ///
    /// # Errors
    /// The machine does not respond.
    pub async fn leftovers(&self, machine: &ResourceId) -> Result<String, ApiError> {
        let job = job("find faults that are not undone", LEFTOVERS);
        let output = self.hosts.run(machine, &[], job).await?;
        Ok(output.stdout.trim().to_owned())
    }

    /// Runs a script in a machine's network namespace.
    async fn run(&self, target: &MachineNetwork, job: MachineJob<'_>) -> Result<(), InjectError> {
        if let Some(domain) = &target.container {
            let pid = virsh::pid(domain).await?;
            let job = job.with("Q_INSIDE", "1".to_owned());
            // Finding a process needs the container's PID and mount namespaces; packet filters need only its network.
            let all_namespaces = job.parts.contains(&FIND_PROCESS);
            return run_in_container(pid, all_namespaces, &job).await;
        }
        let result = self.hosts.run(&target.machine, &[], job).await;
        result.map(|_| ()).map_err(|error| match error.class {
            ErrorClass::Invalid => InjectError::Unsupported(error.into()),
            _ => InjectError::Failed(error.into()),
        })
    }

    /// Runs a script, and returns the instant at which it finished.
    async fn run_and_time(
        &self,
        target: &MachineNetwork,
        job: MachineJob<'_>,
    ) -> Result<Instant, InjectError> {
        self.run(target, job).await?;
        Ok(Instant::now())
    }

    /// Runs an undo script in a machine's network namespace. A container that is off has nothing to undo.
    async fn undo_in_network(
        &self,
        target: &MachineNetwork,
        job: MachineJob<'_>,
    ) -> Result<(), ActionError> {
        if let Some(domain) = &target.container
            && !virsh::is_running(domain).await?
        {
            return Ok(());
        }
        self.run(target, job).await.map_err(InjectError::into_cause)
    }

    /// Waits until a process is running. A machine that is off starts the process when it boots.
    async fn await_process(
        &self,
        target: &MachineNetwork,
        process: FaultProcess,
    ) -> Result<(), ActionError> {
        let started = Instant::now();
        loop {
            let job = process_job("check whether a process runs", PROCESS_RUNS, process);
            match self.undo_in_network(target, job).await {
                Ok(()) => return Ok(()),
                Err(error) if started.elapsed() > PROCESS_TIMEOUT => return Err(error),
                Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        }
    }

    async fn await_machine(&self, machine: &ResourceId) -> Result<(), ActionError> {
        let started = Instant::now();
        loop {
            match self.leftovers(machine).await {
                Ok(_) => return Ok(()),
                Err(error) if started.elapsed() > MACHINE_TIMEOUT => return Err(error.into()),
                Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        }
    }
}

/// Cuts the power of a machine and starts it again; returns the instant at which the power was cut.
async fn reset(domain: &LocalDomain) -> Result<Instant, ActionError> {
    let died_at = virsh::power_cut(domain).await?;
    virsh::start(domain, MACHINE_TIMEOUT).await?;
    Ok(died_at)
}

impl<R: JobRunner + 'static> FaultInjector for MachineInjector<R> {
    async fn inject(&self, action: &DrillAction) -> Result<Instant, InjectError> {
        match action {
            DrillAction::PowerCut(domain) => Ok(virsh::power_cut(domain).await?),
            DrillAction::Reset(domain) => Ok(reset(domain).await?),
            DrillAction::Reboot(machine) => {
                // Delay the reboot until after the SSH response, which would be lost otherwise.
                let script = "(sleep 1; systemctl reboot || reboot) </dev/null >/dev/null 2>&1 &";
                let reboot = self.hosts.run(machine, &[], job("reboot", script));
                reboot.await.map_err(ActionError::Ssh)?;
                Ok(Instant::now() + Duration::from_secs(1))
            }
            DrillAction::Pause(domain) => virsh::suspend(domain).await,
            DrillAction::Block {
                at,
                key,
                traffic,
                expires_after,
            } => {
                let job = job("drop packets", BLOCK)
                    .with("Q_KEY", key.clone())
                    .with("Q_SECONDS", expires_after.as_secs().to_string())
                    .with(
                        "Q_RULES",
                        nft_rules(key, traffic, &self.ssh_ports, &self.private_addresses),
                    );
                self.run_and_time(at, job).await
            }
            DrillAction::Delay {
                at,
                key,
                own_address,
                destinations,
                netem,
                expires_after,
            } => {
                let job = job("delay packets", DELAY)
                    .with("Q_KEY", key.clone())
                    .with("Q_SECONDS", expires_after.as_secs().to_string())
                    .with("Q_OWN", own_address.to_string())
                    .with("Q_NETEM", netem.clone())
                    .with("Q_TOWARDS", words(destinations))
                    .with("Q_PRIVATE", words(&self.private_addresses))
                    .with("Q_SSH", words(&self.ssh_ports));
                self.run_and_time(at, job).await
            }
            DrillAction::PauseHostProcess(process) => {
                signal(process, "STOP").await?;
                Ok(Instant::now())
            }
            DrillAction::KillProcess { at, process } => {
                let job = process_job("kill a process", KILL_PROCESS, *process);
                self.run_and_time(at, job).await
            }
            DrillAction::PauseProcess {
                at,
                process,
                key,
                expires_after,
            } => {
                let job = process_job("pause a process", PAUSE_PROCESS, *process)
                    .with("Q_KEY", key.clone())
                    .with("Q_SECONDS", expires_after.as_secs().to_string());
                self.run_and_time(at, job).await
            }
        }
    }

    async fn undo(&self, undo: &UndoAction) -> Result<(), ActionError> {
        match undo {
            UndoAction::StartMachine(domain) => virsh::start(domain, MACHINE_TIMEOUT).await,
            UndoAction::ResumeMachine(domain) => virsh::resume(domain).await,
            UndoAction::AwaitMachine { machine } => self.await_machine(machine).await,
            UndoAction::Unblock { at, key } => {
                let job = job("stop dropping packets", UNBLOCK).with("Q_KEY", key.clone());
                self.undo_in_network(at, job).await
            }
            UndoAction::Undelay {
                at,
                key,
                own_address,
            } => {
                let job = job("end the delay", UNDELAY)
                    .with("Q_KEY", key.clone())
                    .with("Q_OWN", own_address.to_string());
                self.undo_in_network(at, job).await
            }
            UndoAction::AwaitProcess { at, process } => self.await_process(at, *process).await,
            UndoAction::ResumeProcess { at, process, key } => {
                let job = process_job("resume a process", RESUME_PROCESS, *process)
                    .with("Q_KEY", key.clone());
                self.undo_in_network(at, job).await
            }
            UndoAction::ResumeHostProcess(process) => match process_of(process.pid) {
                Some(current) if current == *process => signal(process, "CONT").await,
                // The process has exited, and another one may have its PID.
                Some(_) | None => Ok(()),
            },
        }
    }
}

#[cfg(test)]
mod tests;
