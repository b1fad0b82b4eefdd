//! The mesh agent reaches machines with one upload, and is updated while the mesh is in use.

use super::mesh_lab::{MeshLab, peer};
use crate::lab::{self, host};
use crate::net::{TestMachine, machine_call, probe};
use quorate_hosts::{
    JobOutput, JobRunner, MachineAdapter, MachineJob, SshDestination, SshRunner, SshTunnel,
};
use quorate_model::call::{AgentKind, ApiError, Call, ErrorClass, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::fs;
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

/// Counts the jobs that carry a file.
struct CountingRunner<'a>(SshRunner, &'a AtomicU32);

impl JobRunner for CountingRunner<'_> {
    async fn run(
        &self,
        machine: &ResourceId,
        to: &SshDestination,
        job: &MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        self.1.fetch_add(job.input.is_some().into(), Relaxed);
        self.0.run(machine, to, job).await
    }

    async fn disconnect(&self, machine: &ResourceId) {
        self.0.disconnect(machine).await;
    }

    async fn tunnel(
        &self,
        machine: &ResourceId,
        via: &SshDestination,
        to: SocketAddrV4,
    ) -> Result<SshTunnel, ApiError> {
        self.0.tunnel(machine, via, to).await
    }
}

/// Returns the adapter of a new process, whose agent runs `line` first.
fn release<'a>(
    world: &MeshLab,
    line: &str,
    uploads: &'a AtomicU32,
) -> MachineAdapter<CountingRunner<'a>> {
    let agent = tempfile::NamedTempFile::new().unwrap();
    let text = fs::read_to_string(world.net.agent()).unwrap();
    fs::write(&agent, text.replacen('\n', &format!("\n{line}\n"), 1)).unwrap();
    let (mut settings, _) = lab::settings(world.net.destinations());
    settings.agent_binary = Some(agent.path().to_owned());
    let ssh = SshRunner::new(Arc::clone(&settings.host_keys), settings.timeouts, 8);
    MachineAdapter::with_runner(CountingRunner(ssh, uploads), settings)
}

async fn set_up(hosts: &MachineAdapter<impl JobRunner>, node: &TestMachine) -> Vec<String> {
    let call = machine_call(Verb::Create, node, Kind::Peer, Some(peer(node)), &[]);
    hosts.call(&call).await.unwrap().notes().to_vec()
}

async fn outdated(hosts: &MachineAdapter<impl JobRunner>, node: &TestMachine) -> Vec<AgentKind> {
    let report = probe(hosts, node).await;
    report.software.outdated_agents().collect()
}

fn update(node: &TestMachine) -> Call {
    Call {
        target: node.machine().agents(),
        ..machine_call(Verb::Update, node, Kind::FailoverAgent, None, &[])
    }
}

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn machines_copy_the_agent_from_each_other_and_keep_their_keys() {
    let Some(world) = MeshLab::start(5) else {
        return;
    };
    let [a, b, c, later, isolated] = &world.net.nodes[..] else {
        unreachable!("five")
    };
    for node in &world.net.nodes {
        world.create(node, host(), &[]).await.unwrap();
        node.shell("printf '# no final newline' >/root/.ssh/authorized_keys");
    }
    let uploads = AtomicU32::new(0);
    let first = release(&world, "", &uploads);
    let notes = tokio::join!(set_up(&first, a), set_up(&first, b), set_up(&first, c));
    if a.agents().is_empty() {
        return quorate_testing::skip("needs a kernel without WireGuard");
    }
    assert_eq!(uploads.load(Relaxed), 1, "{notes:?}");

    let second = release(&world, "", &uploads);
    assert_eq!(outdated(&second, b).await, []);
    set_up(&second, later).await;
    assert_eq!(uploads.load(Relaxed), 1);

    for source in [b, later] {
        isolated.shell(&format!("ip route add unreachable {}", source.public));
    }
    let notes = set_up(&second, isolated).await;
    assert!(notes.concat().contains("its own upload"), "{notes:?}");
    assert_eq!(uploads.load(Relaxed), 2);
    for node in &world.net.nodes {
        assert_eq!(
            node.shell("cat /root/.ssh/authorized_keys"),
            "# no final newline"
        );
        assert_eq!(node.agents().len(), 1);
    }
}

#[tokio::test]
#[ignore = "needs root, sshd and WireGuard"]
async fn an_update_keeps_the_interface_and_a_broken_agent_is_rolled_back() {
    let Some(world) = MeshLab::start(2) else {
        return;
    };
    let [a, b] = &world.net.nodes[..] else {
        unreachable!("two")
    };
    let peers = [world.join(a).await, world.join(b).await];
    tokio::join!(world.link(a, &peers), world.link(b, &peers));
    if a.agents().is_empty() {
        return quorate_testing::skip("needs a kernel without WireGuard");
    }
    assert!(a.pings(b));
    let interface = || a.shell("ip -o link show quorate0 | cut -d : -f 1");
    let (index, uploads) = (interface(), AtomicU32::new(0));
    let newer = release(&world, "# newer", &uploads);
    set_up(&newer, a).await;
    assert_eq!(uploads.load(Relaxed), 0, "settings upload nothing");
    assert_eq!(outdated(&newer, a).await, [AgentKind::Mesh]);

    for node in [a, b] {
        assert_eq!(newer.call(&update(node)).await, Ok(Reply::Done));
        assert_eq!(outdated(&newer, node).await, []);
    }
    assert_eq!((interface(), uploads.load(Relaxed)), (index, 1));

    for (line, result) in [
        ("exit 1", "previous one stays"),
        ("[ $4 != quorate0 ] || exit 1", "was restored"),
    ] {
        let broken = release(&world, line, &uploads);
        let error = broken.call(&update(a)).await.unwrap_err();
        lab::assert_error(&error, ErrorClass::Invalid, result);
        assert!(b.pings(a) && a.succeeds("grep -q newer /opt/quorate/bin/quorate"));
        assert_eq!(outdated(&newer, a).await, []);
        let process = a.shell("cat /run/quorate-mesh.pid");
        broken.call(&update(a)).await.unwrap_err();
        assert_eq!(a.shell("cat /run/quorate-mesh.pid"), process);
    }
}
