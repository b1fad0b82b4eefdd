//! A real sshd for tests, on a loopback port or in a network namespace. It has its own keys, and stops when the test
//! ends.

use quorate_hosts::{
    HostKeyStore, MachineSettings, MemoryHostKeys, SshDestination, SshDestinations, SshIdentity,
    SshTimeouts,
};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::{ResourceId, ResourceSpec};
use quorate_testing::{Loopback, wait_until};
use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// Returns the path of a program, or skips the test and says how to install the program.
pub(crate) fn program(name: &str, package: &str) -> Option<PathBuf> {
    let dirs = ["/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/local/bin"];
    let found = dirs
        .iter()
        .map(|dir| Path::new(dir).join(name))
        .find(|p| p.exists());
    if found.is_none() {
        quorate_testing::skip(format_args!("no {name} here (apt install {package})"));
    }
    found
}

/// Runs a program to completion. Panics with its standard error if it fails.
pub(crate) fn must(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let output = output.unwrap_or_else(|error| panic!("{program}: {error}"));
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{program} {arguments:?}: {stderr}");
    String::from_utf8(output.stdout).expect("text")
}

/// Runs a program that is allowed to fail, as during a cleanup.
pub(crate) fn attempt(program: &str, arguments: &[&str]) {
    drop(Command::new(program).args(arguments).status());
}

/// Asserts that an error has this class, and that its message contains `part`.
#[track_caller]
pub(crate) fn assert_error(error: &ApiError, class: ErrorClass, part: &str) {
    assert_eq!(error.class, class, "{error}");
    assert!(error.detail.contains(part), "{error}");
}

/// Creates an ed25519 key pair in a file, and returns the public key.
pub(crate) fn keygen(path: &Path) -> String {
    let text = path.to_str().expect("text");
    must(
        "ssh-keygen",
        &["-q", "-t", "ed25519", "-N", "", "-C", "", "-f", text],
    );
    let public = fs::read_to_string(path.with_extension("pub")).expect("the public half");
    public.trim().to_owned()
}

/// A running sshd.
pub(crate) struct TestSshd {
    pub(crate) dir: TempDir,
    pub(crate) address: String,
    pub(crate) port: u16,
    pub(crate) host_key: String,
    process: Child,
    stopped: bool,
    /// Its reserved loopback address, if it has one.
    _loopback: Option<Loopback>,
}

/// The port of sshd on loopback, because this computer's own sshd may use 22.
const LOOPBACK_PORT: u16 = 2222;

/// The name and the identity of the test cluster.
pub(crate) const CLUSTER: &str = "shop";
pub(crate) const UID: u64 = 7;

impl TestSshd {
    /// Starts an sshd on loopback. Returns `None` if sshd is not installed.
    pub(crate) fn start() -> Option<Self> {
        let loopback = Loopback::reserve();
        let address = loopback.ip().to_string();
        Self::launch(&[], &address, LOOPBACK_PORT, Some(loopback))
    }

    /// Starts an sshd through a wrapper command, such as `ip netns exec NAME`.
    pub(crate) fn start_with(wrapper: &[&str], address: &str, port: u16) -> Option<Self> {
        Self::launch(wrapper, address, port, None)
    }

    fn launch(
        wrapper: &[&str],
        address: &str,
        port: u16,
        loopback: Option<Loopback>,
    ) -> Option<Self> {
        let sshd = program("sshd", "openssh-server")?;
        // sshd requires this directory.
        fs::create_dir_all("/run/sshd").expect("root can");
        let dir = tempfile::Builder::new()
            .prefix("qhosts-")
            .tempdir()
            .expect("a folder");
        let host_key = keygen(&dir.path().join("host"));
        let user_key = keygen(&dir.path().join("user"));
        fs::write(dir.path().join("authorized"), user_key + "\n").expect("written");
        let root = dir.path().display();
        // bash reads this computer's `.bashrc` under ssh, unless `SHLVL` shows that it is a nested shell.
        let settings = format!(
            "Port {port}\nListenAddress {address}\nHostKey {root}/host\nPidFile none\n\
             AuthorizedKeysFile {root}/authorized .ssh/authorized_keys\nStrictModes no\nUsePAM no\n\
             PasswordAuthentication no\nPermitRootLogin yes\nLoginGraceTime 120\n\
             MaxSessions 10\nMaxStartups 100\nPermitUserRC no\nSetEnv SHLVL=2\n"
        );
        fs::write(dir.path().join("settings"), settings).expect("written");
        let mut words: Vec<_> = wrapper.iter().map(|word| (*word).to_owned()).collect();
        words.push(sshd.display().to_string());
        let log = fs::File::create(dir.path().join("log")).expect("a log");
        let process = Command::new(&words[0])
            .args(&words[1..])
            .args(["-D", "-e", "-f"])
            .arg(dir.path().join("settings"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("sshd starts");
        let mut sshd = Self {
            dir,
            address: address.to_owned(),
            port,
            host_key,
            process,
            stopped: false,
            _loopback: loopback,
        };
        sshd.await_port();
        Some(sshd)
    }

    fn await_port(&mut self) {
        wait_until("sshd accepts connections", || {
            let exit = self.process.try_wait().expect("a child of ours");
            let log = || fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            assert!(exit.is_none(), "sshd ended: {}", log());
            TcpStream::connect((self.address.as_str(), self.port)).is_ok()
        });
    }

    /// Waits until the kernel lists no client connection to this sshd.
    pub(crate) fn await_no_clients(&self) {
        let ip: Ipv4Addr = self.address.parse().expect("an address");
        let ip = u32::from_ne_bytes(ip.octets());
        let remote = format!("{ip:08X}:{:04X}", self.port);
        wait_until("clients have closed their connections", || {
            let table = fs::read_to_string("/proc/net/tcp").expect("Linux has it");
            // Remote address and state; 06 is TIME_WAIT.
            !table.lines().any(|line| {
                let words: Vec<_> = line.split_whitespace().collect();
                words.get(2) == Some(&&*remote) && words.get(3) != Some(&"06")
            })
        });
    }

    /// The destination of this sshd, with the key that it accepts.
    pub(crate) fn destination(&self) -> SshDestination {
        SshDestination {
            address: self.address.clone(),
            port: Some(self.port),
            user: Some("root".to_owned()),
            key: SshIdentity::File(self.dir.path().join("user")),
        }
    }

    /// The session processes, without the listening process.
    pub(crate) fn sessions(&self) -> Vec<u32> {
        let parent = self.process.id().to_string();
        let output = Command::new("pgrep").args(["-P", &parent]).output();
        let text = String::from_utf8(output.expect("pgrep runs").stdout).expect("text");
        text.lines().filter_map(|line| line.parse().ok()).collect()
    }

    /// Sends a signal, such as `-STOP`, to the session processes.
    pub(crate) fn signal_sessions(&self, signal: &str) {
        for pid in self.sessions() {
            must("kill", &[signal, &pid.to_string()]);
        }
    }

    /// The listening process.
    pub(crate) fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Kills the sessions and the listening process, only once: later its process ID may belong to another process.
    pub(crate) fn stop(&mut self) {
        if self.stopped {
            return;
        }
        self.stopped = true;
        for session in self.sessions() {
            attempt("kill", &["-9", &session.to_string()]);
        }
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

impl Drop for TestSshd {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Time limits that even a busy machine does not reach. A test that waits for a limit shortens it.
pub(crate) fn long_timeouts() -> SshTimeouts {
    SshTimeouts {
        connect: Duration::from_secs(60),
        keepalive: Duration::from_secs(20),
        idle: Duration::from_secs(120),
        trial: Duration::from_secs(600),
    }
}

/// Settings with the destinations of these machines.
pub(crate) fn settings(
    machines: Vec<(ResourceId, SshDestination)>,
) -> (MachineSettings, Arc<MemoryHostKeys>) {
    let find = move |machine: &ResourceId, _: &[(ResourceId, Ipv4Addr)]| {
        let found = machines.iter().find(|(id, _)| id == machine);
        found.map(|(_, destination)| destination.clone())
    };
    let pins = Arc::new(MemoryHostKeys::default());
    let machines: Arc<dyn SshDestinations> = Arc::new(find);
    let settings = MachineSettings {
        cluster: CLUSTER.to_owned(),
        uid: UID,
        destinations: machines,
        host_keys: Arc::clone(&pins) as Arc<dyn HostKeyStore>,
        agent_binary: None,
        packages: None,
        image_repository: None,
        parallel: 8,
        timeouts: long_timeouts(),
    };
    (settings, pins)
}

/// A host without Kubernetes.
pub(crate) fn host() -> ResourceSpec {
    ResourceSpec::Host {
        kubernetes: String::new(),
        is_control_plane: false,
        pods: None,
        iscsi: false,
        egress: quorate_manifest::manifest::Egress::default(),
    }
}
