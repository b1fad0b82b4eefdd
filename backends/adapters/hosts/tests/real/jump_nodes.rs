//! Logins to a private machine through real jump nodes, which fail in different ways.

use super::lab::{self, TestSshd, long_timeouts};
use quorate_hosts::{
    HostKeyStore, JumpNode, MachineAdapter, MachineJob, MachineRoute, MemoryHostKeys,
    SshDestination, SshDestinations,
};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::jump_nodes::RouteKind;
use quorate_model::resource::ResourceId;
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

fn machine() -> ResourceId {
    ResourceId::new("shop/w/1")
}

fn jump_node(number: usize) -> ResourceId {
    ResourceId::new(format!("shop/lb/{number}"))
}

/// Resolves every machine to the same private machine.
struct Routes(SshDestination, Vec<MachineRoute>);

impl SshDestinations for Routes {
    fn destination(&self, _: &ResourceId, _: &[(ResourceId, Ipv4Addr)]) -> Option<SshDestination> {
        Some(self.0.clone())
    }

    fn routes(&self, _: &ResourceId) -> Vec<MachineRoute> {
        self.1.clone()
    }
}

/// Every server has its own host key and accepts only its own user key. The direct route leads to `direct`.
fn adapter(
    target: &TestSshd,
    jump_nodes: &[&TestSshd],
    direct: &TestSshd,
) -> (MachineAdapter, Arc<MemoryHostKeys>) {
    let (mut settings, pins) = lab::settings(Vec::new());
    let route = |kind, jump_node, to: &TestSshd| MachineRoute {
        kind,
        jump_node,
        address: to.address.parse().unwrap(),
    };
    let mut routes = Vec::new();
    for (number, sshd) in jump_nodes.iter().enumerate() {
        let (machine, destination) = (jump_node(number), sshd.destination());
        pins.put(&machine, &sshd.host_key).unwrap();
        let jump_node = JumpNode {
            machine,
            destination,
        };
        routes.push(route(RouteKind::PrivateNetwork, Some(jump_node), target));
    }
    routes.push(route(RouteKind::Direct, None, direct));
    let destination = SshDestination {
        address: direct.address.clone(),
        ..target.destination()
    };
    settings.destinations = Arc::new(Routes(destination, routes));
    (MachineAdapter::new(settings), pins)
}

fn servers() -> Option<[TestSshd; 4]> {
    Some([
        TestSshd::start()?,
        TestSshd::start()?,
        TestSshd::start()?,
        TestSshd::start()?,
    ])
}

async fn run(hosts: &MachineAdapter, machine: &ResourceId) -> Result<(), ApiError> {
    let job = MachineJob::reading("try it", &["true"], Duration::from_secs(600));
    hosts.run(machine, &[], job).await.map(drop)
}

/// Stops a server's processes, so that it neither responds nor closes connections.
fn freeze(sshd: &TestSshd) {
    for pid in sshd.sessions().into_iter().chain([sshd.pid()]) {
        lab::must("kill", &["-STOP", &pid.to_string()]);
    }
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn jobs_continue_through_another_jump_node_if_one_freezes() {
    let Some([target, first, second, stranger]) = servers() else {
        return;
    };
    let (hosts, pins) = adapter(&target, &[&first, &second], &stranger);
    run(&hosts, &machine()).await.unwrap();
    assert_eq!(pins.get(&machine()), Some(target.host_key.clone()));
    freeze(&first);
    // Only the jump node's own keepalives and the head start can end the waits before a minute has passed.
    let started = Instant::now();
    run(&hosts, &machine()).await.unwrap();
    let elapsed = started.elapsed();
    assert!(elapsed < long_timeouts().connect, "{elapsed:?}");
    assert!(!second.sessions().is_empty());
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn private_machines_share_one_login_at_their_jump_node() {
    let Some([target, jump, stranger, _]) = servers() else {
        return;
    };
    let (hosts, _) = adapter(&target, &[&jump], &stranger);
    // More than `MaxSessions`.
    for number in 0..12 {
        run(&hosts, &ResourceId::new(format!("shop/w/{number}")))
            .await
            .unwrap();
    }
    assert_eq!((jump.sessions().len(), target.sessions().len()), (1, 12));
    let to = format!("{}:{}", target.address, target.port)
        .parse()
        .unwrap();
    let tunnel = hosts.tunnel(&machine(), &[], to).await.unwrap();
    let mut stream = std::os::unix::net::UnixStream::connect(tunnel.socket()).unwrap();
    let mut banner = [0; 4];
    std::io::Read::read_exact(&mut stream, &mut banner).unwrap();
    assert_eq!(&banner, b"SSH-");
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn stranger_at_the_private_address_is_never_trusted() {
    let Some([target, stranger, ..]) = servers() else {
        return;
    };
    let (hosts, pins) = adapter(&target, &[], &stranger);
    let error = run(&hosts, &machine()).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable, "{error}");
    assert_eq!(pins.get(&machine()), None);
    pins.put(&machine(), &target.host_key).unwrap();
    let error = run(&hosts, &machine()).await.unwrap_err();
    lab::assert_error(&error, ErrorClass::Retryable, "another host key");

    let (hosts, pins) = adapter(&target, &[], &target);
    pins.put(&machine(), &target.host_key).unwrap();
    run(&hosts, &machine()).await.unwrap();
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn each_hop_has_to_present_its_own_pinned_key() {
    let Some([target, jump, stranger, _]) = servers() else {
        return;
    };
    let (hosts, pins) = adapter(&target, &[&jump], &stranger);
    pins.put(&jump_node(0), &stranger.host_key).unwrap();
    let error = run(&hosts, &machine()).await.unwrap_err();
    lab::assert_error(&error, ErrorClass::Retryable, "--host-key shop/lb/0");

    pins.put(&jump_node(0), &jump.host_key).unwrap();
    pins.put(&machine(), &jump.host_key).unwrap();
    let error = run(&hosts, &machine()).await.unwrap_err();
    lab::assert_error(&error, ErrorClass::Auth, "--host-key shop/w/1");
}

#[tokio::test]
#[ignore = "needs root and sshd"]
async fn jump_node_that_forbids_forwarding_is_named_and_skipped() {
    let Some([target, strict, other, stranger]) = servers() else {
        return;
    };
    // sshd rereads its configuration only when it restarts, but reads this file for every login.
    let keys = strict.dir.path().join("authorized");
    let key = std::fs::read_to_string(&keys).unwrap();
    std::fs::write(&keys, format!("no-port-forwarding {key}")).unwrap();
    let (hosts, _) = adapter(&target, &[&strict], &stranger);
    let error = run(&hosts, &machine()).await.unwrap_err();
    lab::assert_error(&error, ErrorClass::Retryable, "AllowTcpForwarding");
    let (hosts, _) = adapter(&target, &[&strict, &other], &stranger);
    run(&hosts, &machine()).await.unwrap();
}

#[test]
#[ignore = "needs root and sshd"]
fn other_programs_log_in_through_the_jump_node_that_works() {
    let Some([target, mut lost, jump, stranger]) = servers() else {
        return;
    };
    let (hosts, pins) = adapter(&target, &[&lost, &jump], &stranger);
    pins.put(&machine(), &target.host_key).unwrap();
    lost.stop();
    let login = hosts.login(&machine()).unwrap();
    let output = Command::new("ssh")
        .args(login.options.iter().map(|it| format!("-o{it}")))
        .args(["-oBatchMode=yes", "-lroot"])
        .args(["-p", &target.port.to_string(), "-i"])
        .arg(target.dir.path().join("user"))
        .args([login.destination.address.as_str(), "true"])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
