//! A directory with a manifest, and a simulated cloud on loopback.

use crate::harness::{assert_exit, bare_program, command_in, kill, lines_of, split};
use std::ffi::OsString;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

pub(crate) const TOKEN: &str = "a-token-that-must-stay-secret";

/// A fake `ssh`, because machines of a simulated cloud have no sshd and no connection may leave this host. OpenSSH
/// writes its errors to the file that follows `-E`.
const REFUSED_SSH: &str = r#"#!/bin/sh
while [ $# -gt 0 ]; do [ "$1" = -E ] && log=$2; shift; done
echo 'ssh: connect to host: Connection refused' >"${log:-/dev/stderr}"
exit 255"#;

pub(crate) struct SimulatedCluster {
    pub(crate) dir: tempfile::TempDir,
    cloud: Child,
    pub(crate) endpoint: String,
}

impl Drop for SimulatedCluster {
    fn drop(&mut self) {
        kill(&mut self.cloud);
    }
}

pub(crate) fn manifest(count: u32, machine_type: &str) -> String {
    format!(
        "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: {{ name: shop }}\nspec:\n  \
         providers:\n    - {{ name: htz, type: hetzner, credentials: {{ env: QTOKEN }} }}\n  \
         nodePools:\n    - {{ name: w, provider: htz, region: fsn1, machineType: {machine_type}, \
         image: debian-12, count: {count} }}\n  ssh:\n    credentials: {{ file: key }}\n"
    )
}

/// Returns `PATH` with the directory `first` prepended.
pub(crate) fn search_path(first: &Path) -> OsString {
    let others = std::env::var_os("PATH").unwrap_or_default();
    let others = std::env::split_paths(&others);
    std::env::join_paths([first.to_owned()].into_iter().chain(others)).unwrap()
}

/// Creates the files `key` and `key.pub` in `dir`.
pub(crate) fn generate_ssh_key(dir: &Path) {
    let args = ["-q", "-t", "ed25519", "-N", "", "-f", "key"];
    let key = Command::new("ssh-keygen")
        .args(args)
        .current_dir(dir)
        .status();
    assert!(key.unwrap().success(), "OpenSSH is installed");
}

impl SimulatedCluster {
    pub(crate) fn new() -> Self {
        Self::at("hetzner")
    }

    /// Starts a cloud, and writes a manifest with `count` machines.
    pub(crate) fn with_machines(count: u32) -> Self {
        let cluster = Self::new();
        cluster.write(&manifest(count, "cx23"));
        cluster
    }

    pub(crate) fn at(provider: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        generate_ssh_key(dir.path());
        quorate_testing::write_program(&dir.path().join("bin/ssh"), REFUSED_SSH);
        let mut cloud = bare_program()
            .args(["sim", "serve", "--provider", provider, "--speed", "100"])
            .args(["--token", TOKEN])
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let _watchdog = quorate_testing::Watchdog::start(&cloud);
        let endpoint = lines_of(cloud.stdout.take())
            .find_map(|line| {
                let at = line.find("http://")?;
                line[at..].split_whitespace().next().map(str::to_owned)
            })
            .expect("the cloud prints its address");
        Self {
            dir,
            cloud,
            endpoint,
        }
    }

    pub(crate) fn write(&self, text: &str) {
        std::fs::write(self.dir.path().join("shop.yaml"), text).unwrap();
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = command_in(self.dir.path(), args);
        command
            .env("PATH", search_path(&self.dir.path().join("bin")))
            .env("QTOKEN", TOKEN)
            .env("HCLOUD_ENDPOINT", &self.endpoint)
            .env("DIGITALOCEAN_API_URL", &self.endpoint);
        command
    }

    pub(crate) fn run(&self, args: &[&str]) -> Output {
        self.command(args).output().unwrap()
    }

    /// Runs a command line that must exit with `code`, and returns stdout followed by stderr.
    #[track_caller]
    pub(crate) fn expect(&self, line: &str, code: i32) -> String {
        assert_exit(&self.run(&split(line)), code)
    }

    /// Starts an apply, and kills it once it has created `machines` machines. The run could never finish, because
    /// machines of a simulated cloud have no sshd.
    pub(crate) fn kill_apply_after(&self, machines: usize) {
        let mut child = self
            .command(&["apply", "shop.yaml", "--yes"])
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let _watchdog = quorate_testing::Watchdog::start(&child);
        let created = lines_of(child.stderr.take())
            .filter(|line| line.contains(" s  create shop/w/") && !line.contains("retried"))
            .take(machines)
            .count();
        assert_eq!(created, machines, "the machines were created");
        kill(&mut child);
    }
}
