//! The whole agent in network namespaces, configured by `wg`.
//!
//! Needs root, /dev/net/tun, `ip`, `wg` and `ping`. Processes inside a namespace are this test
//! program in another role.

use quorate_mesh::agent::{AgentError, AgentSettings, run};
use quorate_mesh::keys::PrivateKey;
use quorate_testing::wait_until;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::num::NonZeroUsize;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

/// The role of a process inside a namespace: `agent INTERFACE`, `sink ADDRESS` or `source ADDRESS`.
const ROLE: &str = "QUORATE_TEST_ROLE";
const STREAM_BYTES: usize = 32 << 20;
const PORT: &str = "51820";

fn missing_prerequisite() -> Option<&'static str> {
    let found = |program: &str, arg: &str| {
        let mut command = Command::new(program);
        let quiet = command.arg(arg).stdout(Stdio::null()).stderr(Stdio::null());
        quiet.status().is_ok()
    };
    let root = Command::new("id").arg("-u").output();
    if !root.is_ok_and(|id| id.stdout == b"0\n") {
        return Some("root, to make namespaces and interfaces");
    }
    if !Path::new("/dev/net/tun").exists() {
        return Some("/dev/net/tun (modprobe tun)");
    }
    let programs = [
        ("ip", "-V", "ip (package iproute2)"),
        ("wg", "--version", "wg (package wireguard-tools)"),
        ("ping", "-V", "ping (package iputils-ping)"),
    ];
    let absent = programs
        .iter()
        .find(|(program, arg, _)| !found(program, arg));
    absent.map(|(_, _, how)| *how)
}

fn run_checked(command: &mut Command) -> Output {
    let output = command.output().expect("the program starts");
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {printed}");
    output
}

fn ip(args: &str) {
    run_checked(Command::new("ip").args(args.split(' ')));
}

fn wg(args: &[&str]) -> String {
    let output = run_checked(Command::new("wg").args(args));
    String::from_utf8(output.stdout).expect("text")
}

/// The configuration socket of an interface.
fn socket_of(interface: &str) -> PathBuf {
    Path::new("/var/run/wireguard").join(format!("{interface}.sock"))
}

/// One namespace with its agent.
struct AgentProcess {
    netns: String,
    interface: String,
    key: PrivateKey,
    agent: Child,
}

impl AgentProcess {
    fn spawn_role(netns: &str, role: &str) -> Child {
        let program = std::env::current_exe().expect("this program");
        let mut command = Command::new("ip");
        command.args(["netns", "exec", netns]).arg(program);
        command.args([
            "--exact",
            "agent::a_process_in_a_namespace",
            "--ignored",
            "--nocapture",
        ]);
        let piped = command
            .env(ROLE, role)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        piped.spawn().expect("a process")
    }

    /// Starts an agent in the namespace of this name.
    fn start(tag: &str, name: &str) -> Self {
        let netns = format!("quorate-{tag}{}", &name[..1]);
        let interface = format!("q{tag}{name}");
        let agent = Self::spawn_role(&netns, &format!("agent {interface}"));
        let key = PrivateKey::generate().expect("entropy");
        let side = Self {
            netns,
            interface,
            key,
            agent,
        };
        wait_until("the configuration socket exists", || side.socket().exists());
        side
    }

    fn socket(&self) -> PathBuf {
        socket_of(&self.interface)
    }

    /// Configures the agent as an administrator would: applies a file with `wg setconf`, adds an address, sets it up.
    fn configure(&self, peer: &Self, address: &str, allowed_ips: &str, endpoint: &str) {
        let (private, public) = (self.key.secret_text(), peer.key.public());
        let text = format!(
            "[Interface]\nPrivateKey = {private}\nListenPort = {PORT}\n\
             [Peer]\nPublicKey = {public}\nAllowedIPs = {allowed_ips}\n\
             Endpoint = {endpoint}:{PORT}\n"
        );
        let mut file = tempfile::NamedTempFile::new().expect("a file");
        file.write_all(text.as_bytes()).expect("written");
        let path = file.path().to_str().expect("a plain path").to_owned();
        wg(&["setconf", &self.interface, &path]);
        // Applies the same file again, as a reload does.
        wg(&["syncconf", &self.interface, &path]);
        let (netns, interface) = (&self.netns, &self.interface);
        ip(&format!("-n {netns} address add {address} dev {interface}"));
        ip(&format!("-n {netns} link set {interface} up"));
    }

    fn ping(&self, size: &str, to: &str) -> bool {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.netns, "ping", "-c1", "-W30", "-Mdo"]);
        let quiet = command
            .args(["-s", size, to])
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        quiet.status().expect("ping").success()
    }

    /// Stops the agent with SIGTERM, and returns its output.
    fn stop(mut self) -> Output {
        let pid = self.agent.id().to_string();
        run_checked(Command::new("kill").args(["-TERM", &pid]));
        let _watchdog = quorate_testing::Watchdog::start(&self.agent);
        self.agent.wait().expect("its end");
        self.wait_for_output()
    }

    fn wait_for_output(self) -> Output {
        let _watchdog = quorate_testing::Watchdog::start(&self.agent);
        self.agent.wait_with_output().expect("its output")
    }
}

/// Two namespaces with a link between them, removed when dropped.
struct NamespaceLab {
    tag: String,
}

impl NamespaceLab {
    fn new(test: &str) -> Self {
        let tag = format!("{}{test}", std::process::id() % 100_000);
        let lab = Self { tag };
        // An earlier process with this number may have been killed.
        lab.remove();
        let tag = &lab.tag;
        for side in ["a", "b"] {
            ip(&format!("netns add quorate-{tag}{side}"));
        }
        ip(&format!(
            "link add wire netns quorate-{tag}a type veth peer name wire netns quorate-{tag}b"
        ));
        for (side, last) in [("a", 1), ("b", 2)] {
            let netns = format!("quorate-{tag}{side}");
            ip(&format!(
                "-n {netns} address add 192.0.2.{last}/24 dev wire"
            ));
            ip(&format!(
                "-n {netns} address add fd00:2::{last}/64 dev wire nodad"
            ));
            ip(&format!("-n {netns} link set wire up"));
            ip(&format!("-n {netns} link set lo up"));
        }
        lab
    }

    fn agents(&self) -> [AgentProcess; 2] {
        ["a", "b"].map(|name| AgentProcess::start(&self.tag, name))
    }

    /// Removes the lab's processes, namespaces and sockets, if they exist.
    fn remove(&self) {
        for side in ["a", "b"] {
            let netns = format!("quorate-{}{side}", self.tag);
            let inside = Command::new("ip").args(["netns", "pids", &netns]).output();
            let pids = inside.map(|output| output.stdout).unwrap_or_default();
            for pid in String::from_utf8_lossy(&pids).split_whitespace() {
                let _ended = Command::new("kill").args(["-KILL", pid]).status();
            }
            let _gone = Command::new("ip")
                .args(["netns", "delete", &netns])
                .output();
        }
        for name in ["a", "b", "a2"] {
            let _gone = std::fs::remove_file(socket_of(&format!("q{}{name}", self.tag)));
        }
    }
}

impl Drop for NamespaceLab {
    fn drop(&mut self) {
        self.remove();
    }
}

/// Runs a test in a lab, or says what is missing.
fn in_lab(test: &str, body: impl FnOnce(&NamespaceLab)) {
    match missing_prerequisite() {
        Some(what) => quorate_testing::skip(format_args!("needs {what}")),
        None => body(&NamespaceLab::new(test)),
    }
}

#[test]
#[ignore = "does nothing alone: other tests start it in a namespace"]
fn a_process_in_a_namespace() {
    let Ok(role) = std::env::var(ROLE) else {
        return;
    };
    match role.split_once(' ').expect("a role and its argument") {
        ("agent", interface) => {
            let mut settings = AgentSettings::new(interface);
            // One agent with one worker, the other with several queues and sockets.
            settings.workers = NonZeroUsize::new(if interface.ends_with('b') { 3 } else { 1 });
            run(&settings).expect("an agent");
        }
        ("sink", address) => {
            let listener = TcpListener::bind(address).expect("an address of the agent");
            let (mut stream, _) = listener.accept().expect("a source");
            let mut bytes = Vec::new();
            stream.read_to_end(&mut bytes).expect("the stream");
            assert!(bytes == stream_bytes(), "{} bytes, or others", bytes.len());
        }
        ("source", address) => {
            let mut stream = TcpStream::connect(address).expect("the sink");
            stream.write_all(&stream_bytes()).expect("sent");
        }
        (other, _) => panic!("no such role: {other}"),
    }
}

/// Sends a TCP stream to the agent with the address 10.88.0.2, and returns the output of the receiver.
fn send_stream(from: &AgentProcess, to: &AgentProcess) -> Output {
    let sink = AgentProcess::spawn_role(&to.netns, "sink 10.88.0.2:7000");
    wait_until("the stream is sent", || {
        let source = AgentProcess::spawn_role(&from.netns, "source 10.88.0.2:7000");
        source.wait_with_output().expect("its end").status.success()
    });
    sink.wait_with_output().expect("its end")
}

/// Bytes whose period is not the size of a segment.
fn stream_bytes() -> Vec<u8> {
    let mut state = 1_u64;
    let byte = |_| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 56) as u8
    };
    (0..STREAM_BYTES).map(byte).collect()
}

#[test]
#[ignore = "needs root, /dev/net/tun, ip, wg and ping"]
fn two_agents_carry_packets_and_clean_up() {
    in_lab("p", |lab| {
        let [a, b] = lab.agents();
        let metadata = a.socket().metadata().expect("a socket");
        assert_eq!(metadata.permissions().mode() & 0o777, 0o600);
        a.configure(&b, "10.88.0.1/24", "10.88.0.2/32,fd88::2/128", "192.0.2.2");
        b.configure(&a, "10.88.0.2/24", "10.88.0.1/32,fd88::1/128", "192.0.2.1");
        assert!(a.ping("56", "10.88.0.2"));
        // 1,420 bytes of MTU minus 28 of IP and ICMP; one byte more does not fit.
        assert!(b.ping("1392", "10.88.0.1"));
        assert!(!b.ping("1393", "10.88.0.1"));
        let handshakes = wg(&["show", &a.interface, "latest-handshakes"]);
        let second = handshakes.split_whitespace().nth(1).map(str::parse::<u64>);
        assert!(matches!(second, Some(Ok(1..))), "{handshakes}");
        let port = wg(&["show", &a.interface, "listen-port"]);
        assert_eq!(port.trim(), PORT);

        let sunk = send_stream(&a, &b);
        let printed = String::from_utf8_lossy(&sunk.stdout).into_owned();
        assert!(sunk.status.success(), "{printed}");

        let (netns, interface, socket) = (a.netns.clone(), a.interface.clone(), a.socket());
        assert!(a.stop().status.success());
        assert!(!socket.exists());
        let mut show = Command::new("ip");
        let show = show
            .args(["-n", &netns, "link", "show", &interface])
            .output();
        assert!(
            !show.expect("ip").status.success(),
            "the interface is still there"
        );
        assert!(b.stop().status.success());
    });
}

#[test]
#[ignore = "needs root, /dev/net/tun, ip, wg and ping"]
fn packets_above_the_wire_mtu_arrive_in_fragments() {
    in_lab("n", |lab| {
        let tag = &lab.tag;
        for side in ["a", "b"] {
            ip(&format!("-n quorate-{tag}{side} link set wire mtu 1400"));
        }
        for underlay in [["192.0.2.1", "192.0.2.2"], ["[fd00:2::1]", "[fd00:2::2]"]] {
            let [a, b] = lab.agents();
            a.configure(&b, "10.88.0.1/24", "10.88.0.2/32", underlay[1]);
            b.configure(&a, "10.88.0.2/24", "10.88.0.1/32", underlay[0]);
            assert!(a.ping("56", "10.88.0.2"), "{underlay:?}");
            assert!(a.ping("1392", "10.88.0.2"), "{underlay:?}");
            // Trains of segments must arrive too.
            let sunk = send_stream(&a, &b);
            assert!(sunk.status.success(), "{underlay:?}: the stream");
            assert!(a.stop().status.success() && b.stop().status.success());
        }
    });
}

#[test]
#[ignore = "needs root, /dev/net/tun, ip, wg and ping"]
fn agents_connect_over_ipv6_and_after_roaming() {
    in_lab("r", |lab| {
        let [a, b] = lab.agents();
        a.configure(&b, "10.88.0.1/24", "10.88.0.2/32", "[fd00:2::2]");
        b.configure(&a, "10.88.0.2/24", "10.88.0.1/32", "[fd00:2::1]");
        assert!(a.ping("56", "10.88.0.2"));
        // a changes its port; b learns the new one from a's packets.
        wg(&["set", &a.interface, "listen-port", "51999"]);
        assert!(a.ping("56", "10.88.0.2"));
        let endpoints = wg(&["show", &b.interface, "endpoints"]);
        assert!(
            endpoints.trim().ends_with("[fd00:2::1]:51999"),
            "{endpoints}"
        );
        assert!(b.ping("56", "10.88.0.1"));
        assert!(a.stop().status.success() && b.stop().status.success());
    });
}

#[test]
#[ignore = "needs root, /dev/net/tun, ip, wg and ping"]
fn set_refuses_a_listen_port_in_use() {
    in_lab("u", |lab| {
        let [a, b] = lab.agents();
        let second = AgentProcess::start(&lab.tag, "a2");
        wg(&["set", &a.interface, "listen-port", PORT]);
        let before = wg(&["show", &second.interface, "listen-port"]);
        assert_ne!(before.trim(), "0");
        let mut taken = Command::new("wg");
        let taken = taken.args(["set", &second.interface, "listen-port", PORT, "fwmark", "9"]);
        let refused = taken.output().expect("wg");
        let printed = String::from_utf8_lossy(&refused.stderr).into_owned();
        assert!(
            !refused.status.success() && printed.contains("in use"),
            "{printed}"
        );
        assert_eq!(wg(&["show", &second.interface, "listen-port"]), before);
        assert_eq!(wg(&["show", &second.interface, "fwmark"]).trim(), "off");
        for side in [a, b, second] {
            assert!(side.stop().status.success());
        }
    });
}

#[test]
#[ignore = "needs root, /dev/net/tun, ip, wg and ping"]
fn agent_exits_when_its_interface_is_removed() {
    in_lab("d", |lab| {
        let [a, b] = lab.agents();
        ip(&format!("-n {} link delete {}", a.netns, a.interface));
        let (socket, mut a) = (a.socket(), a);
        wait_until("the agent ends", || {
            a.agent.try_wait().expect("a child").is_some()
        });
        let ended = a.wait_for_output();
        let printed = String::from_utf8_lossy(&ended.stderr).into_owned();
        assert!(
            !ended.status.success() && printed.contains("Removed"),
            "{printed}"
        );
        assert!(!socket.exists());
        assert!(b.stop().status.success());
    });
}

#[test]
fn run_refuses_invalid_interface_names() {
    for name in ["", "sixteen-letters-", "a/b", "a b", "..", "a%d"] {
        let mut settings = AgentSettings::new(name);
        settings.socket_dir = tempfile::tempdir().expect("a directory").path().to_owned();
        let refused = run(&settings);
        assert!(
            matches!(refused, Err(AgentError::Name(_))),
            "{name}: {refused:?}"
        );
    }
}

#[test]
fn run_refuses_an_interface_name_in_use() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("qtaken.sock");
    let _listening = std::os::unix::net::UnixListener::bind(&path).expect("a socket");
    let mut settings = AgentSettings::new("qtaken");
    settings.socket_dir = dir.path().to_owned();
    assert!(matches!(run(&settings), Err(AgentError::Running(at)) if at == path));
    assert!(path.exists(), "the other agent's socket is left alone");
}
