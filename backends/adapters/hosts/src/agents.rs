//! Installs the failover agent, and observes and updates the binaries of the failover agent and the mesh agent.
//!
//! An update of the failover agent succeeds if the new agent listens and then runs for four seconds. An update of the
//! mesh agent succeeds if the new agent starts on a test interface, and at least half of the peers that responded
//! before still respond.

use crate::machine::RemoteMachine;
use crate::programs::{NodePrograms, ProgramRole};
use crate::scripts::{
    FAILOVER_LIB, HAPROXY_LIB, INSTALL_FAILOVER, MACHINE_HEALTH, MESH_DOWN, PACKAGES, PROGRAMS,
    READ_FAILOVER, STANDBY_LIB, TELL_FAILOVER, UPDATE_MESH_AGENT,
};
use crate::{JobOutput, JobRunner, LIMIT, MachineAdapter, MachineJob, PREPARE_LIMIT};
use quorate_model::call::{AgentKind, AgentVersion, ApiError, Call, CallResult, Reply};
use quorate_model::graph::FAILOVER_PORT;
use quorate_model::resource::{ResourceId, ResourceSpec};
use std::net::Ipv4Addr;

impl<R: JobRunner> MachineAdapter<R> {
    /// The programs that the adapter can install on machines.
    pub fn programs(&self) -> &NodePrograms {
        &self.programs
    }

    /// Sets whether the adapter reports agent versions, so that outdated agents get updated. A standby disables this,
    /// because its own binaries may be outdated.
    #[must_use]
    pub fn with_agent_updates(mut self, updates_agents: bool) -> Self {
        self.updates_agents = updates_agents;
        self
    }

    /// Returns the versions of the agents in the output of `scripts/probe.sh`.
    pub(crate) async fn agent_versions(&self, probe: &JobOutput) -> Vec<AgentVersion> {
        let mut versions = Vec::new();
        let uname = probe.value("architecture").unwrap_or_default();
        for (agent, fact) in [
            (AgentKind::Failover, "failover-binary"),
            (AgentKind::Mesh, "peer agent"),
        ] {
            let Some(installed) = probe
                .value(fact)
                .filter(|it| self.updates_agents && !it.is_empty())
            else {
                continue;
            };
            let desired = match self.programs.get(ProgramRole::Agent, uname) {
                Ok(program) => program.digest().await.ok().cloned(),
                Err(_) => None,
            };
            versions.push(AgentVersion {
                agent,
                installed: installed.to_owned(),
                desired,
            });
        }
        versions
    }

    /// Replaces a machine's outdated agents, starting with the failover agent, whose failure interrupts no traffic.
    pub(crate) async fn update_agents(
        &self,
        call: &Call,
        remote: &RemoteMachine<'_, R>,
    ) -> CallResult {
        if let Some(failover) = &call.resource {
            self.install_failover(remote, &failover.spec, true).await?;
        }
        let parts = [PROGRAMS, MESH_DOWN, MACHINE_HEALTH, UPDATE_MESH_AGENT];
        let job = MachineJob::changing("update the mesh agent", &parts, PREPARE_LIMIT);
        self.run_with_program(remote, job, ProgramRole::Agent)
            .await?;
        Ok(Reply::Done)
    }

    /// Installs the agent with `spec` as its settings. A working agent keeps its binary unless `updates_binary` is set.
    pub(crate) async fn install_failover(
        &self,
        remote: &RemoteMachine<'_, R>,
        spec: &ResourceSpec,
        updates_binary: bool,
    ) -> CallResult {
        let ResourceSpec::FailoverAgent {
            address,
            witnesses,
            duties,
            ..
        } = spec
        else {
            panic!("{} is not a failover agent", spec.kind())
        };
        let uses_api =
            witnesses.contains(address) || !duties.balancers.is_empty() || duties.hints.is_some();
        let flag = |is_set: bool| if is_set { "yes" } else { "" }.to_owned();
        let parts = [
            PACKAGES,
            PROGRAMS,
            FAILOVER_LIB,
            HAPROXY_LIB,
            STANDBY_LIB,
            INSTALL_FAILOVER,
        ];
        let job = MachineJob::changing("set up the failover agent", &parts, PREPARE_LIMIT)
            .with("Q_UPDATE", flag(updates_binary))
            .with("Q_USES_API", flag(uses_api))
            .with("Q_SERVICES", flag(!duties.controllers.is_empty()))
            .with("Q_PRINT", format!("{:016x}", spec.fingerprint()));
        self.run_with_program(remote, with_settings(job, spec), ProgramRole::Agent)
            .await?;
        Ok(Reply::Done)
    }

    /// Tells a machine's failover agent which machines traffic should avoid, and keeps its other settings. Returns
    /// false if the machine is not a witness, or if its agent must be replaced first (plans do that one witness at a
    /// time). A later plan with different settings detects the drift and corrects it.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn set_avoided(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        avoided: &[Ipv4Addr],
    ) -> Result<bool, ApiError> {
        let remote = self.machine(machine, addresses)?;
        let job = MachineJob::reading(
            "read the failover agent's settings",
            &[READ_FAILOVER],
            LIMIT,
        );
        let Some(spec) = with_avoided(&remote.run(job).await?.stdout, avoided) else {
            return Ok(false);
        };
        let title = "change the failover agent's settings";
        let job = MachineJob::changing(title, &[TELL_FAILOVER], LIMIT);
        let output = remote.run(with_settings(job, &spec)).await?;
        Ok(output.value("wants").is_none())
    }
}

/// Adds the failover agent's settings and port to the arguments of a job.
fn with_settings<'a>(job: MachineJob<'a>, spec: &ResourceSpec) -> MachineJob<'a> {
    let settings = serde_json::to_string(spec).expect("a spec is plain data");
    job.with("Q_SETTINGS", settings)
        .with("Q_PORT", FAILOVER_PORT.to_string())
}

/// Returns the stored settings with the avoided machines replaced, or `None` if the settings are unreadable or do not
/// belong to a witness.
fn with_avoided(settings: &str, avoided: &[Ipv4Addr]) -> Option<ResourceSpec> {
    let mut spec = serde_json::from_str(settings).ok()?;
    match &mut spec {
        ResourceSpec::FailoverAgent {
            address,
            witnesses,
            duties,
            ..
        } if witnesses.contains(address) => {
            duties.avoided = avoided.to_vec();
            Some(spec)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::AgentDuties;

    #[test]
    fn only_a_witness_gets_avoided_machines_and_it_keeps_its_other_settings() {
        let at = |n| Ipv4Addr::new(10, 88, 0, n);
        let spec = |own, avoided| ResourceSpec::FailoverAgent {
            address: at(own),
            witnesses: vec![at(1), at(2)],
            relay_nodes: vec![at(3)],
            duties: AgentDuties {
                evicts: Some(300),
                avoided,
                ..AgentDuties::default()
            },
        };
        let changed = |own| {
            let stored = serde_json::to_string(&spec(own, vec![at(7)])).unwrap();
            with_avoided(&format!("{stored}\n"), &[at(9)])
        };
        assert_eq!(changed(1), Some(spec(1, vec![at(9)])));
        assert_eq!((changed(3), with_avoided("", &[at(9)])), (None, None));
    }
}
