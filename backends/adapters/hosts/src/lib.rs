//! The adapter for machines: prepares them over ssh, joins them to the mesh, installs HAProxy, and
//! observes what is installed.
//!
//! It handles the engine's calls for [`AdapterId::Machines`](quorate_model::call::AdapterId), each with one request and
//! one response. The work on a machine is done by POSIX sh scripts in `scripts/`. This crate chooses the script and its
//! arguments, and interprets the output. The engine decides when to call and what to do about an error.

mod agents;
mod cas;
mod certificates;
mod containerd;
mod delivery;
mod destination;
mod egress;
mod firewall;
mod haproxy;
mod health;
mod host_keys;
mod host_settings;
mod install;
mod job;
mod known_hosts;
mod kubernetes;
mod links;
mod liveness;
mod local_file;
mod machine;
mod maintenance;
mod package_source;
mod packages;
mod peer;
mod probe;
pub mod programs;
pub mod rotate;
mod routes;
mod rtt;
mod scripts;
mod signing_request;
mod socket_directory;
mod ssh;
mod standby;
mod support;
mod traffic;
mod transfer;
mod trial;
mod upload;
pub mod volume_backups;
mod x509;

pub use destination::{JumpNode, MachineRoute, SshDestination, SshDestinations, SshIdentity};
pub use haproxy::{READINESS_PORT, READYZ_PATH, ServiceOptions, WEIGHTS_ADDRESS};
pub use health::{LinkHealth, NetworkReport};
pub use host_keys::{HostKeyStore, MemoryHostKeys, key_fingerprint};
pub use host_settings::{
    ContentError, HostSettingsSource, expand_home, read_login, read_password, unreadable_sources,
};
pub use install::services_script;
pub use job::{JobOutput, JobRunner, MachineJob, SshTunnel, shell_quoted};
pub use known_hosts::keys_known_to_user;
pub use package_source::SourceCheck;
pub use packages::missing_programs;
pub use routes::{AllowedAddresses, MeshRoutes, Relays, tunnel_address};
pub use signing_request::requested_names;
pub use ssh::{SshRunner, SshTimeouts};
pub use standby::StandbySetup;
pub use support::SshLogin;
pub use trial::TrialMachine;
pub use x509::CertificateFields;

use kubernetes::ReleaseSettings;
use machine::RemoteMachine;
use package_source::PackageSource;
use quorate_manifest::manifest::{CniName, Maintenance, Packages};
use quorate_manifest::units::Date;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId};
use scripts::{ACCESS, FAILOVER_LIB, HAPROXY_LIB, PROBE, PROBE_HOST_SETTINGS, UPDATES};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};
use traffic::known_shares::KnownShares;

/// The time limit of jobs that install packages. It is long enough for a slow mirror.
const PREPARE_LIMIT: Duration = Duration::from_secs(600);
/// The default time limit of a job. Most jobs take a second, but may wait 10 s for the lock of another run.
const LIMIT: Duration = Duration::from_secs(45);

/// Settings of a [`MachineAdapter`].
pub struct MachineSettings {
    /// The name of the cluster. Each machine has an owner marker, a file with this name and `uid`.
    pub cluster: String,
    /// The cluster's unique ID, which distinguishes it from other clusters with the same name.
    pub uid: u64,
    /// How each machine is reached over ssh.
    pub destinations: Arc<dyn SshDestinations>,
    /// The pinned host keys.
    pub host_keys: Arc<dyn HostKeyStore>,
    /// The value of `--agent`: see [`programs`].
    pub agent_binary: Option<PathBuf>,
    /// The source of the Kubernetes packages. Defaults to the Kubernetes project's package repository.
    pub packages: Option<Packages>,
    /// The registry of Kubernetes' images, if not kubeadm's default.
    pub image_repository: Option<String>,
    /// The number of jobs that may run at the same time.
    pub parallel: usize,
    /// Time limits of ssh connections.
    pub timeouts: SshTimeouts,
}

/// Handles the engine's calls for the machines of one cluster.
pub struct MachineAdapter<R = SshRunner> {
    runner: R,
    cluster: String,
    uid: u64,
    destinations: Arc<dyn SshDestinations>,
    programs: programs::NodePrograms,
    program_sources: delivery::ProgramSources,
    /// See [`Self::with_agent_updates`].
    updates_agents: bool,
    release: ReleaseSettings,
    /// See [`SshTimeouts::trial`].
    trial_timeout: Duration,
    /// Packages for the machines' distributions, if the user keeps them on this computer.
    distro_packages: Option<packages::PackageTar>,
    /// See [`Self::with_maintenance`].
    maintenance: Option<Maintenance>,
    /// See [`Self::with_cas_issued_after`].
    cas_issued_after: Option<Date>,
    /// See [`Self::with_network_plugin`].
    cni: Option<CniName>,
    /// See [`Self::with_ceph_pools`].
    ceph_pools: Vec<String>,
    /// See [`Self::with_late_login_pools`].
    late_login_pools: Vec<String>,
    standbys: Option<StandbySetup>,
    host_settings: Option<HostSettingsSource>,
    host_keys: Arc<dyn HostKeyStore>,
    shares: KnownShares,
}

impl MachineAdapter {
    /// An adapter that uses ssh.
    ///
    /// # Panics
    /// If `settings.parallel` is 0.
    #[must_use]
    pub fn new(settings: MachineSettings) -> Self {
        let runner = SshRunner::new(
            Arc::clone(&settings.host_keys),
            settings.timeouts,
            settings.parallel,
        )
        .with_routes(Arc::clone(&settings.destinations));
        Self::with_runner(runner, settings)
    }

    /// Prefers a fast key exchange to a post-quantum one. Use this only for calls that carry no secret.
    #[must_use]
    pub fn with_fast_login(mut self) -> Self {
        self.runner.fast_login = true;
        self
    }
}

impl<R: JobRunner> MachineAdapter<R> {
    /// Creates an adapter with a custom job runner. The parallelism and the connection timeouts in `settings` are then
    /// not used.
    pub fn with_runner(runner: R, settings: MachineSettings) -> Self {
        let distro_packages = match &settings.packages {
            Some(Packages::Directory(path)) => packages::PackageTar::distribution(Path::new(path)),
            _ => None,
        };
        Self {
            distro_packages,
            maintenance: None,
            cas_issued_after: None,
            cni: None,
            ceph_pools: Vec::new(),
            late_login_pools: Vec::new(),
            standbys: None,
            host_settings: None,
            program_sources: delivery::ProgramSources::new(Arc::clone(&settings.host_keys)),
            host_keys: settings.host_keys,
            shares: KnownShares::default(),
            runner,
            cluster: settings.cluster,
            uid: settings.uid,
            destinations: settings.destinations,
            programs: programs::NodePrograms::find(settings.agent_binary.as_deref()),
            updates_agents: true,
            trial_timeout: settings.timeouts.trial,
            release: ReleaseSettings {
                source: PackageSource::from_manifest(settings.packages.as_ref()),
                registry: settings.image_repository.unwrap_or_default(),
            },
        }
    }

    /// Makes nodes report that CAs issued before this date must be replaced.
    #[must_use]
    pub fn with_cas_issued_after(mut self, date: Option<Date>) -> Self {
        self.cas_issued_after = date;
        self
    }

    /// Enables a check that the machines of these node pools can mount Ceph volumes. The requirement is not in their
    /// spec, so that existing machines keep their fingerprints.
    #[must_use]
    pub fn with_ceph_pools(mut self, pools: Vec<String>) -> Self {
        self.ceph_pools = pools;
        self
    }

    /// Sets the node pools whose new machines accept connections before a script has installed their host key and
    /// login. Their preparation is retried if the login fails. A different host key is never accepted.
    #[must_use]
    pub fn with_late_login_pools(mut self, pools: Vec<String>) -> Self {
        self.late_login_pools = pools;
        self
    }

    /// Lets the adapter apply and observe host settings.
    #[must_use]
    pub fn with_host_settings(mut self, source: HostSettingsSource) -> Self {
        self.host_settings = Some(source);
        self
    }

    /// Allows the pod traffic of this network plugin through other firewalls on the machines.
    #[must_use]
    pub fn with_network_plugin(mut self, cni: Option<CniName>) -> Self {
        self.cni = cni;
        self
    }

    /// Executes a call. The caller may drop the future at any time. The script on the machine then runs to completion,
    /// and a repeated call waits for that script.
    ///
    /// # Errors
    /// `Auth`: the login is refused, or the host key has changed. `Busy`: the machine is booting, or another run is
    /// working on it. `Exists`: the machine belongs to another cluster. `Invalid`: a retry would also fail. `Quota`:
    /// the disk is full. `Unknown`: the connection broke during a change. `Retryable`: everything else.
    pub async fn call(&self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        let remote = RemoteMachine {
            serial: call.serial,
            ..self.machine(&machine, &call.addresses)?
        };
        self.shares.forget_replaced(&machine, &remote.destination);
        match call.verb {
            Verb::Probe => self.probe(&machine, &remote).await,
            Verb::Create | Verb::Update => Ok(self
                .install(call, &remote)
                .await?
                .with_notes(remote.into_notes())),
            Verb::Delete => Ok(self
                .remove(call, &remote)
                .await?
                .with_notes(remote.into_notes())),
            Verb::Read if call.kind == Kind::LoadBalancer => liveness::health_check(call).await,
            Verb::Read => liveness::handshakes(&remote).await,
            Verb::List
            | Verb::Await
            | Verb::Init
            | Verb::AddLearner
            | Verb::Promote
            | Verb::MoveLeader
            | Verb::RemoveMember
            | Verb::Drain
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire => Err(unsupported_call(call)),
        }
    }

    /// Observes what is installed on a machine.
    async fn probe(&self, machine: &ResourceId, remote: &RemoteMachine<'_, R>) -> CallResult {
        let parts = [
            ACCESS,
            FAILOVER_LIB,
            HAPROXY_LIB,
            UPDATES,
            PROBE_HOST_SETTINGS,
            PROBE,
        ];
        let standbys = self
            .standbys
            .iter()
            .map(StandbySetup::expected_identity)
            .collect();
        let job = MachineJob::reading("observe the machine", &parts, LIMIT)
            .with("Q_UPDATES", self.desired_updates().to_owned())
            .with("Q_STANDBY", standbys);
        self.program_sources.forget(machine);
        let output = remote.run(job).await?;
        let mut report = probe::parse_probe(&output.stdout, &remote.owner);
        if report.marked {
            self.shares.observe(remote, &output.stdout, &mut report);
            self.program_sources.observe(remote, &output.stdout);
            report.software.agents = self.agent_versions(&output).await;
            report.software.uses_relays = output.value("detour").is_some();
            let now = SystemTime::now();
            report.certificates = certificates::parse_certificates(&output.stdout, now);
            report.is_renewing = output.value("renewal").is_some();
            report.kubelet_certificate = certificates::kubelet_age(&output.stdout, now);
            let issued_after = self.cas_issued_after;
            report.cas = cas::parse_cas(&output.stdout, issued_after, now);
            report.maintenance = self.maintenance_report(&output.stdout);
            if let Some(source) = &self.host_settings {
                *report.host_settings = source.report(machine, &output.stdout);
            }
        }
        Ok(Reply::Machine(report))
    }

    /// Returns the UID of the cluster that owns a machine, or `None` if no cluster with this name owns it.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn cluster_identity(&self, machine: &ResourceId) -> Result<Option<u64>, ApiError> {
        let job = MachineJob::reading(
            "read the owner of the machine",
            &[ACCESS, FAILOVER_LIB, HAPROXY_LIB, UPDATES, PROBE],
            LIMIT,
        );
        let output = self.machine(machine, &[])?.run(job).await?;
        Ok(probe::cluster_identity(&output.stdout, &self.cluster))
    }

    /// Runs a job from another crate on a machine of the cluster. The script gets the owner marker in `Q_OWNER`.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn run(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        job: MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        self.machine(machine, addresses)?.run(job).await
    }

    /// Installs the distribution's package that is named after a program, unless the machine already has the program.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn install_program(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        program: &str,
    ) -> Result<(), ApiError> {
        let parts = [scripts::PACKAGES, scripts::INSTALL_PROGRAM];
        let job = MachineJob::changing("install a package", &parts, PREPARE_LIMIT);
        let job = job.with("Q_PROGRAM", program.to_owned());
        let machine = self.machine(machine, addresses)?;
        machine.run_with_packages(job).await.map(drop)
    }

    /// Opens a tunnel through a machine to an address that the machine can reach.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn tunnel(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
        to: SocketAddrV4,
    ) -> Result<SshTunnel, ApiError> {
        let remote = self.machine(machine, addresses)?;
        self.runner.tunnel(machine, &remote.destination, to).await
    }

    /// Resolves a machine's SSH destination, and returns a handle for running jobs on the machine.
    fn machine(
        &self,
        machine: &ResourceId,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<RemoteMachine<'_, R>, ApiError> {
        let Some(destination) = self.destinations.destination(machine, addresses) else {
            let message = format!("{machine}: its address is not known yet");
            return Err(ApiError::new(ErrorClass::Busy, message));
        };
        Ok(self.machine_at(machine, destination))
    }

    fn machine_at(
        &self,
        machine: &ResourceId,
        destination: SshDestination,
    ) -> RemoteMachine<'_, R> {
        RemoteMachine {
            runner: &self.runner,
            owner: format!("{} {:016x} {machine}", self.cluster, self.uid),
            machine: machine.clone(),
            destination,
            serial: None,
            distro_packages: self.distro_packages.as_ref(),
            notes: Mutex::default(),
        }
    }
}

fn unsupported_call(call: &Call) -> ApiError {
    let message = format!(
        "{} {} {}: this build does not support it on machines",
        call.verb, call.kind, call.target
    );
    ApiError::new(ErrorClass::Invalid, message)
}

#[cfg(test)]
mod tests;
