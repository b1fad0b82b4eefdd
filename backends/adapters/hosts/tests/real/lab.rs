//! A real sshd for tests: on a loopback port or in a network namespace, with keys of its own,
//! started by the test and gone with it.

use quorate_hosts::{
    HostKeyStore, MachineSettings, MemoryHostKeys, SshDestination, SshDestinations, SshIdentity,
    SshTimeouts,
};
use quorate_model::resource::{ResourceId, ResourceSpec};
use quorate_testing::{Loopback, wait_until};
use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;

/// The program, where it is; else says how to get it.
pub(crate) fn program(name: &str, package: &str) -> Option<PathBuf> {
    let folders = ["/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/local/bin"];
    let found = folders
        .iter()
        .map(|folder| Path::new(folder).join(name))
        .find(|p| p.exists());
    if found.is_none() {
        quorate_testing::skip(format_args!("no {name} here (apt install {package})"));
    }
    found
}

/// Runs a program to its end; panics with what it said if it fails.
pub(crate) fn must(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output();
    let output = output.unwrap_or_else(|error| panic!("{program}: {error}"));
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{program} {arguments:?}: {said}");
    String::from_utf8(output.stdout).expect("text")
}

/// An ed25519 key pair in a file; the public half as text.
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
    pub(crate) folder: TempDir,
    pub(crate) address: String,
    pub(crate) port: u16,
    pub(crate) host_key: String,
    process: Child,
    stopped: bool,
    /// The loopback address, if it has one of its own.
    _loopback: Option<Loopback>,
}

/// The port of sshd on loopback, where 22 may belong to this computer's own.
const LOOPBACK_PORT: u16 = 2222;

/// The mark of a cluster that tests use.
pub(crate) const CLUSTER: &str = "shop";
pub(crate) const UID: u64 = 7;

impl TestSshd {
    /// Starts one on loopback; none if sshd is not installed.
    pub(crate) fn start() -> Option<Self> {
        let loopback = Loopback::reserve();
        let address = loopback.ip().to_string();
        Self::launch(&[], &address, LOOPBACK_PORT, Some(loopback))
    }

    /// Starts one with a command that prepares its environment, such as `ip netns exec NAME`.
    pub(crate) fn with(before: &[&str], address: &str, port: u16) -> Option<Self> {
        Self::launch(before, address, port, None)
    }

    fn launch(
        before: &[&str],
        address: &str,
        port: u16,
        loopback: Option<Loopback>,
    ) -> Option<Self> {
        let sshd = program("sshd", "openssh-server")?;
        // sshd demands this folder.
        fs::create_dir_all("/run/sshd").expect("root can");
        let folder = tempfile::Builder::new()
            .prefix("qhosts-")
            .tempdir()
            .expect("a folder");
        let host_key = keygen(&folder.path().join("host"));
        let user_key = keygen(&folder.path().join("user"));
        fs::write(folder.path().join("authorized"), user_key + "\n").expect("written");
        let at = folder.path().display();
        // bash reads this computer's `.bashrc` for ssh, unless another shell is around it.
        let settings = format!(
            "Port {port}\nListenAddress {address}\nHostKey {at}/host\nPidFile none\n\
             AuthorizedKeysFile {at}/authorized .ssh/authorized_keys\nStrictModes no\nUsePAM no\n\
             PasswordAuthentication no\nPermitRootLogin yes\nLoginGraceTime 120\n\
             MaxSessions 10\nMaxStartups 100\nPermitUserRC no\nSetEnv SHLVL=2\n"
        );
        fs::write(folder.path().join("settings"), settings).expect("written");
        let mut words: Vec<_> = before.iter().map(|word| (*word).to_owned()).collect();
        words.push(sshd.display().to_string());
        let log = fs::File::create(folder.path().join("log")).expect("a log");
        let process = Command::new(&words[0])
            .args(&words[1..])
            .args(["-D", "-e", "-f"])
            .arg(folder.path().join("settings"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("sshd starts");
        let mut sshd = Self {
            folder,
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
            let ended = self.process.try_wait().expect("a child of ours");
            let log = || fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
            assert!(ended.is_none(), "sshd ended: {}", log());
            TcpStream::connect((self.address.as_str(), self.port)).is_ok()
        });
    }

    /// Waits until no client has a connection to it, as far as the kernel knows.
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

    /// The destination, with the key that it accepts.
    pub(crate) fn reach(&self) -> SshDestination {
        SshDestination {
            address: self.address.clone(),
            port: Some(self.port),
            user: Some("root".to_owned()),
            key: SshIdentity::File(self.folder.path().join("user")),
        }
    }

    /// The processes of its sessions, without the listening one.
    pub(crate) fn sessions(&self) -> Vec<u32> {
        let parent = self.process.id().to_string();
        let output = Command::new("pgrep").args(["-P", &parent]).output();
        let text = String::from_utf8(output.expect("pgrep runs").stdout).expect("text");
        text.lines().filter_map(|line| line.parse().ok()).collect()
    }

    /// The listening process.
    pub(crate) fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Kills its sessions and itself, once: later its process id may belong to another process.
    pub(crate) fn stop(&mut self) {
        if self.stopped {
            return;
        }
        self.stopped = true;
        for session in self.sessions() {
            drop(
                Command::new("kill")
                    .args(["-9", &session.to_string()])
                    .status(),
            );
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

/// Time limits that no busy machine reaches. Tests that wait for one of them set that one.
pub(crate) fn patience() -> SshTimeouts {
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
        found.map(|(_, reach)| reach.clone())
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
        timeouts: patience(),
    };
    (settings, pins)
}

pub(crate) fn host_without_kubernetes() -> ResourceSpec {
    ResourceSpec::Host {
        kubernetes: String::new(),
        plane: false,
        pods: None,
        iscsi: false,
        egress: quorate_manifest::manifest::Egress::default(),
    }
}
