//! Sets up the mesh peer of a machine, with its packet filter and the keys that may log in.
//!
//! A wrong filter or wrong keys could lock Quorate out. So the machine rolls them back after a timeout, unless a job
//! confirms them over a new connection.

use crate::firewall::{client_ports, firewall_rules, internal_interfaces};
use crate::machine::RemoteMachine;
use crate::programs::ProgramRole;
use crate::scripts::{
    ACCESS, CONFIRM_ACCESS, INSTALL_PEER, MESH_DOWN, MESH_UP, OTHER_CLUSTER, OTHER_FIREWALLS,
    PROGRAMS, SET_ACCESS,
};
use crate::{JobRunner, LIMIT, MachineAdapter, MachineJob, job};
use quorate_manifest::manifest::CniName;
use quorate_model::call::{ApiError, CallResult, ErrorClass, MachineReport, Reply};
use quorate_model::mesh::MeshKey;
use quorate_model::resource::{HostFirewall, Kind, ResourceSpec};
use std::time::Duration;

/// Returns the job that sets up the mesh peer, the packet filter and the authorized keys.
fn peer_job(
    spec: &ResourceSpec,
    fingerprint: u64,
    trial_timeout: Duration,
    cni: Option<CniName>,
) -> MachineJob<'static> {
    let ResourceSpec::Peer {
        address,
        port,
        mtu,
        access,
        ..
    } = spec
    else {
        unreachable!("only the spec of a peer is set up");
    };
    let parts = [
        PROGRAMS,
        MESH_DOWN,
        MESH_UP,
        ACCESS,
        SET_ACCESS,
        OTHER_FIREWALLS,
        OTHER_CLUSTER,
        INSTALL_PEER,
    ];
    let keys = access.keys.iter().flatten().map(|key| format!("{key}\n"));
    let flag = |is_set: bool| {
        if is_set {
            "yes".to_owned()
        } else {
            String::new()
        }
    };
    // At boot and during a rollback nobody is logged in, so the ssh ports are also read from a file.
    let known_ports = "known_ports=$access/ports";
    let load_script = [
        ACCESS,
        known_ports,
        "load_filter \"$access/rules\"",
        "note_filter",
    ];
    let revert_script = [ACCESS, known_ports, "revert_access \"$1\""];
    MachineJob::changing("set up the mesh peer", &parts, LIMIT)
        .with("Q_PRINT", format!("{fingerprint:016x}"))
        .with("Q_ADDRESS", address.to_string())
        .with("Q_PORT", port.to_string())
        .with("Q_MTU", mtu.to_string())
        .with("Q_UP", job::standalone_script(&[MESH_UP, "mesh_up"]))
        .with("Q_RULES", firewall_rules(*port, access))
        .with("Q_INSIDE", internal_interfaces(access, cni).to_owned())
        .with("Q_CLIENTS", client_ports(access))
        .with("Q_LATER", flag(access.filter == HostFirewall::Later))
        .with("Q_KEYS", keys.collect())
        .with("Q_KEYS_SET", flag(access.keys.is_some()))
        .with("Q_LOAD", job::standalone_script(&load_script))
        .with("Q_REVERT", job::standalone_script(&revert_script))
        .with("Q_PATIENCE", trial_timeout.as_secs().to_string())
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Sets up the mesh peer, and uploads the mesh agent first if the machine needs it.
    pub(crate) async fn install_peer(
        &self,
        remote: &RemoteMachine<'_, R>,
        spec: &ResourceSpec,
        fingerprint: u64,
    ) -> CallResult {
        let job = peer_job(spec, fingerprint, self.trial_timeout, self.cni);
        let output = self
            .run_with_program(remote, job, ProgramRole::Agent)
            .await?;
        let lines = output.stdout.lines();
        let mut keys = lines.filter_map(|line| line.strip_prefix("key "));
        let key: Option<MeshKey> = keys.next_back().and_then(|key| key.parse().ok());
        let Some(key) = key else {
            let message = format!(
                "{} ({}): the script printed no public key",
                remote.machine, remote.destination
            );
            return Err(ApiError::new(ErrorClass::Retryable, message));
        };
        if output
            .stdout
            .lines()
            .any(|line| line == "wants confirmation")
        {
            self.confirm_access(remote, fingerprint).await?;
        }
        Ok(Reply::Machine(MachineReport {
            installed: vec![(Kind::Peer, fingerprint)],
            mesh_key: Some(key),
            ..MachineReport::default()
        }))
    }

    /// Confirms over a new connection that the machine's new packet filter and keys let Quorate in.
    async fn confirm_access(
        &self,
        remote: &RemoteMachine<'_, R>,
        fingerprint: u64,
    ) -> Result<(), ApiError> {
        self.runner.disconnect(&remote.machine).await;
        let parts = [ACCESS, SET_ACCESS, CONFIRM_ACCESS];
        let job = MachineJob::changing("confirm the host firewall and the keys", &parts, LIMIT)
            .with("Q_PRINT", format!("{fingerprint:016x}"));
        let Err(error) = remote.run(job).await else {
            return Ok(());
        };
        // Only a failed connection or a refused login suggests a lockout.
        if !matches!(error.class, ErrorClass::Retryable | ErrorClass::Auth) {
            return Err(error);
        }
        let message = format!(
            "Quorate cannot log in with the machine's new host firewall and keys, so the machine \
             rolls them back within {} s: check `spec.firewall.ssh` and \
             `spec.ssh.authorizedKeys`: {}",
            self.trial_timeout.as_secs(),
            error.detail
        );
        Err(ApiError::new(ErrorClass::Invalid, message))
    }
}
