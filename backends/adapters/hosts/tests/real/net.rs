//! Machines for tests: network namespaces on one bridge, each with its own sshd, interface and directories. Everything
//! is removed at the end of the test.

use super::lab::{TestSshd, attempt, must, program};
use quorate_hosts::{JobRunner, MachineAdapter, SshDestination};
use quorate_model::call::{AdapterId, Call, IdempotencyKey, MachineReport, Reply, Verb};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use quorate_testing::wait_until;
use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tempfile::TempDir;

/// A network with machines 1, 2, ...
pub(crate) struct TestNetwork {
    pub(crate) nodes: Vec<TestMachine>,
    bridge: String,
    prefix: String,
    dir: TempDir,
}

pub(crate) struct TestMachine {
    pub(crate) number: u8,
    pub(crate) namespace: String,
    pub(crate) sshd: TestSshd,
    pub(crate) public: Ipv4Addr,
}

/// Prepares the mounts of a machine before its sshd starts: private overlays of this computer's directories, which hide
/// any Kubernetes cluster that this computer has.
const PREPARE_MOUNTS: &str = "\
    mount -t tmpfs qhosts \"$1\"
    for folder in etc opt root var/lib usr/local; do
        mkdir -p \"$1/$folder\" \"$1/scratch/$folder\"
        mount -t overlay -o \"lowerdir=/$folder,upperdir=$1/$folder,workdir=$1/scratch/$folder\" \
            qhosts \"/$folder\"
    done
    for folder in /etc/kubernetes /var/lib/rancher /var/lib/k0s; do
        [ ! -d $folder ] || mount -t tmpfs qhosts $folder
    done
    mount -t tmpfs qhosts /run
    mkdir -p /run/sshd /run/wireguard /root/.ssh
    : >>/root/.ssh/authorized_keys
    echo 0 >/proc/sys/net/ipv4/ip_forward
    shift
    exec \"$@\"";

const SUBNET_COUNT: u32 = 20 * 250;

/// Runs `ip` with arguments that are separated by spaces.
fn ip(arguments: &str) {
    must("ip", &arguments.split(' ').collect::<Vec<_>>());
}

fn bridge_of(subnet: u32) -> String {
    format!("qh{subnet}b")
}

/// Reserves a subnet that no other test uses, not even a killed one, by creating its bridge: two bridges cannot have
/// the same name. Returns `None` if bridges cannot be created here.
fn reserve_subnet() -> Option<u32> {
    // Tests start at different numbers, so that few subnets have to be tried.
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let first =
        std::process::id().wrapping_mul(7) % SUBNET_COUNT + COUNT.fetch_add(1, Ordering::Relaxed);
    for subnet in (first..first + SUBNET_COUNT).map(|number| number % SUBNET_COUNT) {
        let bridge = bridge_of(subnet);
        let mut add = Command::new("ip");
        let result = add.args(["link", "add", &bridge, "type", "bridge"]);
        if result.output().is_ok_and(|result| result.status.success()) {
            return Some(subnet);
        }
        if !Path::new("/sys/class/net").join(bridge).exists() {
            return None;
        }
    }
    None
}

impl TestNetwork {
    /// Starts this many machines. Returns `None` if a program or a permission is missing.
    pub(crate) fn start(count: u8) -> Option<Self> {
        program("sshd", "openssh-server")?;
        program("ip", "iproute2")?;
        program("wg", "wireguard-tools")?;
        program("wireguard-go", "wireguard-go")?;
        program("ping", "iputils-ping")?;
        let Some(number) = reserve_subnet() else {
            quorate_testing::skip("no bridge can be made here (run as root with CAP_NET_ADMIN)");
            return None;
        };
        let (bridge, prefix) = (bridge_of(number), format!("qhosts-{number}-"));
        let [upper, subnet] = [(number / 250) as u8 + 220, (number % 250) as u8];
        ip(&format!(
            "address add 10.{upper}.{subnet}.254/24 dev {bridge}"
        ));
        ip(&format!("link set {bridge} up"));
        let dir = tempfile::Builder::new()
            .prefix("qhosts-net-")
            .tempdir()
            .expect("a folder");
        let mut net = Self {
            nodes: Vec::new(),
            bridge,
            prefix,
            dir,
        };
        for number in 1..=count {
            let public = Ipv4Addr::new(10, upper, subnet, number);
            let node = net.node(number, public)?;
            net.nodes.push(node);
        }
        Some(net)
    }

    fn node(&self, number: u8, public: Ipv4Addr) -> Option<TestMachine> {
        let namespace = format!("{}{number}", self.prefix);
        let veth = format!("{}{number}", self.bridge);
        for command in [
            format!("netns add {namespace}"),
            format!("link add {veth} type veth peer name eth0 netns {namespace}"),
            format!("link set {veth} master {} up", self.bridge),
            format!("-n {namespace} address add {public}/24 dev eth0"),
            format!("-n {namespace} link set eth0 up"),
            format!("-n {namespace} link set lo up"),
        ] {
            ip(&command);
        }
        let own = self.dir.path().join(number.to_string());
        fs::create_dir(&own).expect("a folder");
        let own = own.to_str().expect("text");
        let exec = [
            "ip",
            "netns",
            "exec",
            &namespace,
            "sh",
            "-euc",
            PREPARE_MOUNTS,
            "sh",
            own,
        ];
        let sshd = TestSshd::start_with(&exec, &public.to_string(), 22)?;
        Some(TestMachine {
            number,
            namespace,
            sshd,
            public,
        })
    }

    /// A replacement for the mesh agent with the same command line, which runs wireguard-go.
    pub(crate) fn agent(&self) -> PathBuf {
        let path = self.dir.path().join("quorate");
        let text = "#!/bin/sh\n\
            [ \"$1 $2 $3 $5\" = 'mesh run --interface --mtu' ] || exit 64\n\
            exec wireguard-go -f \"$4\"\n";
        fs::write(&path, text).expect("written");
        path
    }

    pub(crate) fn destinations(&self) -> Vec<(ResourceId, SshDestination)> {
        let destination = |node: &TestMachine| (node.machine(), node.sshd.destination());
        self.nodes.iter().map(destination).collect()
    }
}

impl TestMachine {
    pub(crate) fn machine(&self) -> ResourceId {
        ResourceId::new(format!("shop/w/{}", self.number))
    }

    pub(crate) fn mesh(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 88, 0, self.number)
    }

    fn command(&self, script: &str) -> Command {
        // Enter the mount namespace of its sshd as well as the network namespace.
        let pid = self.sshd.pid().to_string();
        let mut command = Command::new("nsenter");
        command.args(["-t", &pid, "-m", "-n", "sh", "-euc", script]);
        command
    }

    /// Runs a script on the machine and returns its output.
    pub(crate) fn shell(&self, script: &str) -> String {
        let output = self.command(script).output().expect("nsenter runs");
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(
            output.status.success(),
            "{}: {script}: {stderr}",
            self.namespace
        );
        String::from_utf8(output.stdout)
            .expect("text")
            .trim()
            .to_owned()
    }

    /// Whether a script succeeds on the machine.
    pub(crate) fn succeeds(&self, script: &str) -> bool {
        self.command(script)
            .output()
            .expect("nsenter runs")
            .status
            .success()
    }

    /// The processes on the machine: their IDs and command lines.
    fn processes(&self) -> Vec<(String, String)> {
        let pids = must("ip", &["netns", "pids", &self.namespace]);
        let process = |pid: &str| {
            let line = fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
            Some((pid.to_owned(), line))
        };
        pids.split_whitespace().filter_map(process).collect()
    }

    /// The command lines of mesh agents on the machine.
    pub(crate) fn agents(&self) -> Vec<String> {
        let lines = self.processes().into_iter().map(|(_, line)| line);
        lines.filter(|line| line.contains("quorate0")).collect()
    }

    /// Ends the `sleep` processes on the machine that have this duration. A test can thus inspect the state before a
    /// timeout, however busy this computer is.
    pub(crate) fn end_sleep(&self, time: Duration) {
        let sleep = format!("sleep\0{}\0", time.as_secs());
        wait_until("a script sleeps on the machine", || {
            let mut sleeping = self.processes();
            sleeping.retain(|(_, line)| *line == sleep);
            for (pid, _) in &sleeping {
                drop(Command::new("kill").arg(pid).status());
            }
            !sleeping.is_empty()
        });
    }

    /// Whether a ping over the mesh gets a reply within 10 s, twice the time after which WireGuard retries a handshake.
    pub(crate) fn pings(&self, other: &Self) -> bool {
        self.succeeds(&format!("ping -q -n -c 1 -i 0.3 -w 10 {}", other.mesh()))
    }
}

impl Drop for TestNetwork {
    fn drop(&mut self) {
        for node in &mut self.nodes {
            node.sshd.stop();
            let pids = Command::new("ip")
                .args(["netns", "pids", &node.namespace])
                .output();
            let pids = pids.map(|output| output.stdout).unwrap_or_default();
            for pid in String::from_utf8_lossy(&pids).split_whitespace() {
                attempt("kill", &["-9", pid]);
            }
            // The namespace may exist until its last TCP connection has timed out.
            let host_veth = format!("{}{}", self.bridge, node.number);
            attempt("ip", &["link", "delete", &host_veth]);
            attempt("ip", &["netns", "delete", &node.namespace]);
        }
        attempt("ip", &["link", "delete", &self.bridge]);
    }
}

/// Observes a machine.
pub(crate) async fn probe(
    hosts: &MachineAdapter<impl JobRunner>,
    node: &TestMachine,
) -> MachineReport {
    let call = machine_call(Verb::Probe, node, Kind::Host, None, &[]);
    match hosts.call(&call).await {
        Ok(Reply::Machine(report)) => report,
        other => panic!("{other:?}"),
    }
}

/// Builds a call for a resource on this machine.
pub(crate) fn machine_call(
    verb: Verb,
    node: &TestMachine,
    kind: Kind,
    spec: Option<ResourceSpec>,
    peers: &[MeshPeer],
) -> Call {
    let target = node
        .machine()
        .child(kind.on_machine().expect("on a machine"));
    let resource = spec.map(|spec| Resource {
        id: target.clone(),
        provider: "lab".to_owned(),
        spec,
    });
    Call {
        adapter: AdapterId::Machines,
        verb,
        target,
        kind,
        resource: resource.map(Arc::new),
        key: IdempotencyKey(1),
        addresses: Vec::new(),
        peers: peers.iter().cloned().collect(),
        serial: None,
    }
}
