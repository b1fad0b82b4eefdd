//! Sets up the mesh peer of a machine, with its packet filter and the keys that may log in.
//!
//! A mistake in the last two could lock Quorate out. So the machine takes them back after a while,
//! unless a job confirms them over a new connection.

use crate::firewall::{client_ports, firewall_rules, inside_interfaces};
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

/// The job that sets up a peer.
fn peer_job(
    spec: &ResourceSpec,
    fingerprint: u64,
    trial: Duration,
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
    let yes = |is: bool| if is { "yes".to_owned() } else { String::new() };
    // At boot, and after a trial, nobody is logged in, so the ports of ssh come from a file, too.
    let known = "known_ports=$access/ports";
    let load = [
        ACCESS,
        known,
        "load_filter \"$access/rules\"",
        "note_filter",
    ];
    let revert = [ACCESS, known, "revert_access \"$1\""];
    MachineJob::changing("set up the mesh peer", &parts, LIMIT)
        .with("Q_PRINT", format!("{fingerprint:016x}"))
        .with("Q_ADDRESS", address.to_string())
        .with("Q_PORT", port.to_string())
        .with("Q_MTU", mtu.to_string())
        .with("Q_UP", job::standalone_script(&[MESH_UP, "mesh_up"]))
        .with("Q_RULES", firewall_rules(*port, access))
        .with("Q_INSIDE", inside_interfaces(access, cni).to_owned())
        .with("Q_CLIENTS", client_ports(access))
        .with("Q_LATER", yes(access.filter == HostFirewall::Later))
        .with("Q_KEYS", keys.collect())
        .with("Q_KEYS_SET", yes(access.keys.is_some()))
        .with("Q_LOAD", job::standalone_script(&load))
        .with("Q_REVERT", job::standalone_script(&revert))
        .with("Q_PATIENCE", trial.as_secs().to_string())
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Sets up the mesh peer, and uploads the mesh agent first if the machine needs it.
    pub(crate) async fn install_peer(
        &self,
        at: &RemoteMachine<'_, R>,
        spec: &ResourceSpec,
        fingerprint: u64,
    ) -> CallResult {
        let job = peer_job(spec, fingerprint, self.trial, self.cni);
        let output = self.run_with_program(at, job, ProgramRole::Agent).await?;
        let lines = output.stdout.lines();
        let mut keys = lines.filter_map(|line| line.strip_prefix("key "));
        let key: Option<MeshKey> = keys.next_back().and_then(|key| key.parse().ok());
        let Some(key) = key else {
            let message = format!(
                "{} ({}): the script printed no public key",
                at.machine, at.destination
            );
            return Err(ApiError::new(ErrorClass::Retryable, message));
        };
        if output
            .stdout
            .lines()
            .any(|line| line == "wants confirmation")
        {
            self.confirm_access(at, fingerprint).await?;
        }
        Ok(Reply::Machine(MachineReport {
            installed: vec![(Kind::Peer, fingerprint)],
            mesh_key: Some(key),
            ..MachineReport::default()
        }))
    }

    /// Shows the machine that its new packet filter and keys let Quorate in.
    async fn confirm_access(
        &self,
        at: &RemoteMachine<'_, R>,
        fingerprint: u64,
    ) -> Result<(), ApiError> {
        self.runner.disconnect(&at.machine).await;
        let parts = [ACCESS, SET_ACCESS, CONFIRM_ACCESS];
        let job = MachineJob::changing("confirm the host firewall and the keys", &parts, LIMIT)
            .with("Q_PRINT", format!("{fingerprint:016x}"));
        let Err(error) = at.run(job).await else {
            return Ok(());
        };
        // There was no connection, or no login.
        if !matches!(error.class, ErrorClass::Retryable | ErrorClass::Auth) {
            return Err(error);
        }
        let message = format!(
            "Quorate cannot log in with the machine's new host firewall and keys, so the machine \
             rolls them back within {} s: check `spec.firewall.ssh` and \
             `spec.ssh.authorizedKeys`: {}",
            self.trial.as_secs(),
            error.detail
        );
        Err(ApiError::new(ErrorClass::Invalid, message))
    }
}
