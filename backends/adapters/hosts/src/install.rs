//! Installs and removes resources on a machine, with one or more jobs for each kind.

use crate::egress::with_egress;
use crate::machine::RemoteMachine;
use crate::scripts::{
    ACCESS, EGRESS, FAILOVER_LIB, HAPROXY_LIB, HOST_SETTINGS, HOST_SETTINGS_ROLLBACK,
    INSTALL_HAPROXY, MARK_PREPARED, MESH_DOWN, MESH_UP, OLD_CLUSTER, OTHER_CLUSTER,
    OTHER_FIREWALLS, PACKAGES, PODS, PREPARE_MACHINE, REGISTRIES, REMOVE_FAILOVER, REMOVE_HAPROXY,
    REMOVE_KUBERNETES, REMOVE_LINKS, REMOVE_PEER, REMOVE_STANDBY, RESET, SET_LINKS, STANDBY_LIB,
};
use crate::{
    JobRunner, LIMIT, MachineAdapter, MachineJob, PREPARE_LIMIT, haproxy, kubernetes, links,
    unsupported_call,
};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::graph::internal_api_name;
use quorate_model::mesh::{links_fingerprint, tunnels};
use quorate_model::resource::{ForwardedPort, Kind, ResourceSpec};
use std::time::Duration;

/// The time limit of a reset, which stops every pod and waits for HAProxy to close its connections.
const RESET_LIMIT: Duration = Duration::from_secs(180);

impl<R: JobRunner> MachineAdapter<R> {
    /// Creates or updates the resource of a call on the machine.
    pub(crate) async fn install(&self, call: &Call, remote: &RemoteMachine<'_, R>) -> CallResult {
        if call.target.is_agents() {
            return self.update_agents(call, remote).await;
        }
        let Some(resource) = &call.resource else {
            let message = format!("{} {}: the call has no spec", call.verb, call.target);
            return Err(ApiError::new(ErrorClass::Invalid, message));
        };
        let fingerprint = resource.spec.fingerprint();
        match &resource.spec {
            ResourceSpec::Host { .. } => {
                let prepared = self.prepare(remote, &resource.spec, fingerprint).await;
                prepared.map_err(|error| self.preparation_error(call, error))?;
                Ok(Reply::Done)
            }
            ResourceSpec::HostSettings { settings } => {
                let source = self.host_settings.as_ref();
                let source = source.ok_or_else(|| unsupported_call(call))?;
                source
                    .trial(&remote.machine, settings, self.trial_timeout)?
                    .run(remote)
                    .await
                    .map_err(|error| source.redacted(&remote.machine, error))?;
                Ok(Reply::Done)
            }
            ResourceSpec::LoadBalancer { forwards } => {
                let config = haproxy::load_balancer(forwards);
                let agent_ports: Vec<_> = forwards.iter().filter(|it| it.needs_agent()).collect();
                let agent_ports =
                    serde_json::to_string(&agent_ports).expect("a spec is plain data");
                let mut job = install_haproxy("balancer", fingerprint, config, String::new())
                    .with("Q_FORWARDS", agent_ports)
                    .with("Q_PUBLIC", remote.destination.address.clone());
                job.arguments.extend(self.share_arguments(forwards).await);
                remote.run_with_packages(job).await?;
                Ok(Reply::Done)
            }
            ResourceSpec::ApiProxy {
                name,
                port,
                servers,
            } => {
                let config = haproxy::api_proxy(&remote.machine, *port, servers);
                let internal = internal_api_name(&self.cluster);
                let names = haproxy::hosts_lines(&remote.machine, name, &internal, servers);
                let job = install_haproxy("api-proxy", fingerprint, config, names);
                remote.run_with_packages(job).await?;
                Ok(Reply::Done)
            }
            ResourceSpec::Peer { .. } => {
                self.install_peer(remote, &resource.spec, fingerprint).await
            }
            ResourceSpec::FailoverAgent { .. } => {
                self.install_failover(remote, &resource.spec, false).await
            }
            ResourceSpec::Standby { .. } => self.install_standby(remote, fingerprint).await,
            ResourceSpec::Links { keepalive_s } => {
                set_links(call, remote, *keepalive_s, fingerprint).await
            }
            ResourceSpec::Network { .. }
            | ResourceSpec::Firewall { .. }
            | ResourceSpec::Machine { .. }
            | ResourceSpec::EtcdMember { .. }
            | ResourceSpec::ControlPlane { .. }
            | ResourceSpec::Worker { .. }
            | ResourceSpec::RecordSet { .. }
            | ResourceSpec::Addon(_)
            | ResourceSpec::StoragePool { .. } => Err(unsupported_call(call)),
        }
    }

    /// Makes a refused login to a new machine retryable in the pools of [`Self::with_late_login_pools`].
    fn preparation_error(&self, call: &Call, error: ApiError) -> ApiError {
        let machine = call.target.machine();
        let has_late_login = self.late_login_pools.iter().any(|it| it == machine.pool());
        if !has_late_login || call.verb != Verb::Create || error.class != ErrorClass::Auth {
            return error;
        }
        // The default advice for a changed host key is to forget the pinned key, which would be wrong here.
        let cause = error.without_advice();
        let message = format!("the first boot script has not finished, or has failed: {cause}");
        ApiError::new(ErrorClass::Retryable, message)
    }

    /// Prepares a machine for the mesh, and for Kubernetes if it will be a node.
    async fn prepare(
        &self,
        remote: &RemoteMachine<'_, R>,
        spec: &ResourceSpec,
        fingerprint: u64,
    ) -> Result<(), ApiError> {
        let ResourceSpec::Host {
            kubernetes,
            is_control_plane,
            pods,
            iscsi,
            egress,
        } = spec
        else {
            unreachable!("only the spec of a machine is prepared");
        };
        if kubernetes.is_empty() {
            let parts = [
                PACKAGES,
                EGRESS,
                OTHER_CLUSTER,
                PREPARE_MACHINE,
                MARK_PREPARED,
            ];
            let job = MachineJob::changing("prepare the machine", &parts, PREPARE_LIMIT)
                .with("Q_PRINT", format!("{fingerprint:016x}"));
            return remote
                .run_with_packages(with_egress(job, egress))
                .await
                .map(drop);
        }
        let node = kubernetes::NodeRequirements {
            version: kubernetes,
            control_plane: *is_control_plane,
            pods: pods.as_ref(),
            iscsi: *iscsi,
            rbd: self.ceph_pools.iter().any(|it| it == remote.machine.pool()),
            egress,
        };
        kubernetes::prepare(remote, &self.release, &node, fingerprint).await
    }

    /// Removes the resource of a call from the machine.
    pub(crate) async fn remove(&self, call: &Call, remote: &RemoteMachine<'_, R>) -> CallResult {
        let job = match call.kind {
            Kind::Host => {
                let parts = [
                    MESH_DOWN,
                    ACCESS,
                    OTHER_FIREWALLS,
                    EGRESS,
                    FAILOVER_LIB,
                    STANDBY_LIB,
                    HAPROXY_LIB,
                    PODS,
                    OTHER_CLUSTER,
                    REMOVE_KUBERNETES,
                    HOST_SETTINGS,
                    REGISTRIES,
                    HOST_SETTINGS_ROLLBACK,
                    RESET,
                ];
                MachineJob::changing("reset the machine", &parts, RESET_LIMIT)
            }
            Kind::Peer => {
                let parts = [MESH_DOWN, ACCESS, OTHER_FIREWALLS, REMOVE_PEER];
                MachineJob::changing("remove the mesh peer", &parts, LIMIT)
            }
            Kind::Links => {
                MachineJob::changing("remove the mesh links", &[MESH_UP, REMOVE_LINKS], LIMIT)
            }
            Kind::FailoverAgent => {
                let parts = [FAILOVER_LIB, HAPROXY_LIB, REMOVE_FAILOVER];
                MachineJob::changing("remove the failover agent", &parts, LIMIT)
            }
            Kind::Standby => {
                MachineJob::changing("remove the standby", &[STANDBY_LIB, REMOVE_STANDBY], LIMIT)
            }
            Kind::LoadBalancer => remove_haproxy("balancer"),
            Kind::ApiProxy => remove_haproxy("api-proxy"),
            Kind::Network
            | Kind::Firewall
            | Kind::Machine
            | Kind::EtcdMember
            | Kind::ControlPlane
            | Kind::Worker
            | Kind::RecordSet
            | Kind::Addon
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::StorageNode => return Err(unsupported_call(call)),
        };
        remote.run(job).await?;
        Ok(Reply::Done)
    }
}

/// Sets the peers of a machine.
async fn set_links<R: JobRunner>(
    call: &Call,
    remote: &RemoteMachine<'_, R>,
    keepalive_s: u16,
    fingerprint: u64,
) -> CallResult {
    let table = &call.peers;
    let Some(own) = table.get(&remote.machine) else {
        let message = format!("{}: the machine is not a peer of the mesh yet", call.target);
        return Err(ApiError::new(ErrorClass::Busy, message));
    };
    let mut others = table.values().filter(|peer| peer.machine != own.machine);
    let has_neighbours = own.is_at_provider() && others.any(|peer| peer.underlay == own.underlay);
    let private = own.private.filter(|_| has_neighbours);
    let fingerprint = links_fingerprint(fingerprint, table.fingerprint(), &remote.machine);
    let links_text = links::write_links(&tunnels(&remote.machine, table), keepalive_s, fingerprint);
    let job = MachineJob::changing("set the mesh links", &[MESH_UP, SET_LINKS], LIMIT)
        .with("Q_LINKS", links_text)
        .with("Q_PUBLIC", remote.destination.address.clone())
        .with(
            "Q_PRIVATE",
            private.map(|it| it.to_string()).unwrap_or_default(),
        );
    remote.run(job).await?;
    Ok(Reply::Done)
}

/// Returns the script that configures a machine's HAProxy for Services. `owner` identifies the cluster that owns it.
#[must_use]
pub fn services_script(owner: &str, ports: &[(ForwardedPort, haproxy::ServiceOptions)]) -> String {
    let job = match ports {
        [] => remove_haproxy("services"),
        ports => install_haproxy("services", 0, haproxy::services(ports), String::new()),
    };
    job.with("Q_OWNER", owner.to_owned()).text()
}

/// Returns the job that installs a HAProxy instance, or changes its configuration.
fn install_haproxy(
    name: &str,
    fingerprint: u64,
    config: String,
    hosts_lines: String,
) -> MachineJob<'static> {
    let parts = [PACKAGES, HAPROXY_LIB, OLD_CLUSTER, INSTALL_HAPROXY];
    MachineJob::changing("configure HAProxy", &parts, PREPARE_LIMIT)
        .with("Q_PROXY", name.to_owned())
        .with("Q_PRINT", format!("{fingerprint:016x}"))
        .with("Q_CONFIG", config)
        .with("Q_HOSTS", hosts_lines)
}

fn remove_haproxy(name: &str) -> MachineJob<'static> {
    MachineJob::changing("remove HAProxy", &[HAPROXY_LIB, REMOVE_HAPROXY], LIMIT)
        .with("Q_PROXY", name.to_owned())
}
