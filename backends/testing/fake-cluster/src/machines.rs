//! Machines without SSH, whose tunnels lead to servers on this computer.

use crate::{FakeApi, TestPki, control_plane};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_hosts::{
    HostKeyStore, JobOutput, JobRunner, MachineAdapter, MachineJob, MachineSettings,
    SshDestination, SshTimeouts, SshTunnel,
};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::{Arc, Mutex};
use tokio::net::{TcpStream, UnixListener};

/// The state of the fake machines: their job output, tunnel routes and reachability.
#[derive(Default)]
pub struct FakeMachines {
    /// The output of the job that reads credentials, by machine.
    pub credentials: BTreeMap<ResourceId, String>,
    /// The output of other jobs, by title.
    pub output: BTreeMap<&'static str, String>,
    /// The target of a tunnel, by machine and address. Other tunnels lead to the requested address itself.
    pub routes: BTreeMap<(ResourceId, SocketAddrV4), SocketAddr>,
    /// Machines that do not respond.
    pub dead: Mutex<BTreeSet<ResourceId>>,
    /// Machines on which a job was started, in order.
    pub job_machines: Mutex<Vec<ResourceId>>,
}

impl FakeMachines {
    /// Makes a machine stop responding.
    pub fn kill(&self, machine: &ResourceId) {
        self.dead.lock().unwrap().insert(machine.clone());
    }

    async fn hang_if_dead(&self, machine: &ResourceId) {
        if self.dead.lock().unwrap().contains(machine) {
            std::future::pending::<()>().await;
        }
    }
}

/// Runs jobs on fake machines. The test shares the machines with the runner, and can still modify them.
#[derive(Clone)]
pub struct FakeRunner(pub Arc<FakeMachines>);

impl JobRunner for FakeRunner {
    async fn run(
        &self,
        machine: &ResourceId,
        _: &SshDestination,
        job: &MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        self.0.job_machines.lock().unwrap().push(machine.clone());
        self.0.hang_if_dead(machine).await;
        let output_by_title = self.0.output.get(job.title);
        let output = output_by_title.or_else(|| self.0.credentials.get(machine));
        let stdout = output.ok_or_else(|| {
            let message = format!("{machine}: it is not a control plane node");
            ApiError::new(ErrorClass::Busy, message)
        })?;
        Ok(JobOutput {
            stdout: stdout.clone(),
            stderr: String::new(),
        })
    }

    async fn tunnel(
        &self,
        machine: &ResourceId,
        _: &SshDestination,
        to: SocketAddrV4,
    ) -> Result<SshTunnel, ApiError> {
        self.0.hang_if_dead(machine).await;
        let route = self.0.routes.get(&(machine.clone(), to)).copied();
        let to = route.unwrap_or(SocketAddr::V4(to));
        let tunnel = SshTunnel::new().unwrap();
        let listener = UnixListener::bind(tunnel.socket()).unwrap();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                tokio::spawn(async move {
                    if let Ok(mut server) = TcpStream::connect(to).await {
                        drop(tokio::io::copy_bidirectional(&mut client, &mut server).await);
                    }
                });
            }
        });
        Ok(tunnel)
    }
}

struct NoHostKeys;

impl HostKeyStore for NoHostKeys {
    fn get(&self, _: &ResourceId) -> Option<String> {
        None
    }

    fn put(&self, _: &ResourceId, _: &str) -> std::io::Result<()> {
        Ok(())
    }
}

/// The adapter for these machines.
pub fn machine_adapter(machines: &Arc<FakeMachines>) -> Arc<MachineAdapter<FakeRunner>> {
    let settings = MachineSettings {
        cluster: "shop".to_owned(),
        uid: 7,
        destinations: Arc::new(|_: &ResourceId, _: &[(ResourceId, Ipv4Addr)]| {
            Some(SshDestination {
                address: "192.0.2.1".to_owned(),
                port: None,
                user: None,
                key: quorate_hosts::SshIdentity::Agent,
            })
        }),
        host_keys: Arc::new(NoHostKeys),
        agent_binary: None,
        packages: None,
        image_repository: None,
        parallel: 4,
        timeouts: SshTimeouts::default(),
    };
    let hosts = MachineAdapter::with_runner(FakeRunner(Arc::clone(machines)), settings);
    Arc::new(hosts)
}

/// Starts an API server that also acts as the etcd member of control plane node 1. Returns the server, and an adapter
/// whose tunnels to that node's ports 2379 and 6443 lead to the server.
pub async fn serve_control_plane() -> (FakeApi, Arc<MachineAdapter<FakeRunner>>) {
    serve_machines(FakeMachines::default()).await
}

/// Like [`serve_control_plane`], but the machines also have the responses in `machines`.
pub async fn serve_machines(
    mut machines: FakeMachines,
) -> (FakeApi, Arc<MachineAdapter<FakeRunner>>) {
    let pki = TestPki::new(&[]);
    let api = FakeApi::serve(&pki).await;
    let member = json!({"header": {"member_id": "7"}, "leader": "7"});
    api.put("/v3/maintenance/status", member);
    for port in [2379, 6443] {
        let local = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        machines
            .routes
            .insert((control_plane(1), local), api.address);
    }
    machines
        .credentials
        .insert(control_plane(1), credentials(&pki));
    (api, machine_adapter(&Arc::new(machines)))
}

/// Returns the output of the job that reads the credentials of a control plane node.
pub fn credentials(pki: &TestPki) -> String {
    let [ca, certificate, key] =
        ["ca.crt", "node.crt", "node.key"].map(|file| STANDARD.encode(pki.text(file)));
    format!(
        "ca {ca}\ncertificate {certificate}\nkey {key}\n\
         etcd-ca {ca}\netcd-certificate {certificate}\netcd-key {key}\n"
    )
}
