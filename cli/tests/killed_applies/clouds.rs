//! Three simulated clouds in separate processes, and a directory with a manifest that has machines in all of them. No
//! command sees the environment variables or files of the user who runs the test.

use crate::harness::{assert_exit, kill, lines_of, split};
use crate::simulated_cluster::{generate_ssh_key, search_path};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

/// The vendor names that `quorate sim serve` uses.
const VENDORS: [&str; 3] = ["aws", "gcp", "azure"];

/// The number of machines in the manifest.
pub(crate) const MACHINES: usize = 3;

const MANIFEST: &str = r#"
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  providers: [{ name: aws, type: aws }, { name: gcp, type: gcp }, { name: az, type: azure }]
  nodePools:
    - { name: a, provider: aws, region: eu-central-1, machineType: t3.medium, count: 1,
        image: "136693071363/debian-12-amd64-*" }
    - { name: g, provider: gcp, region: europe-west3, machineType: e2-medium, count: 1,
        image: ubuntu-2404-lts-amd64 }
    - { name: z, provider: az, region: westeurope, machineType: Standard_B2s, count: 1,
        image: "Debian:debian-12:12-gen2:latest" }
  ssh: { credentials: { file: key } }
"#;

/// A fake `ssh` that refuses every login, which fails a step immediately. OpenSSH writes its errors to the file that
/// follows `-E`.
pub(crate) const LOCKED_SSH: &str = r#"#!/bin/sh
while [ $# -gt 0 ]; do [ "$1" = -E ] && log=$2; shift; done
echo 'root@machine: Permission denied (publickey).' >"${log:-/dev/stderr}"
exit 255"#;

/// How many times faster than real time the clouds work.
const SPEED: &str = "1000";

/// The mutating requests of Azure, Google Cloud and AWS.
const CHANGES: [&str; 7] = [
    "method: PUT",
    "method: DELETE",
    "method: POST, path: /projects/*",
    "path: /Create*",
    "path: /RunInstances",
    "path: /Delete*",
    "path: /TerminateInstances",
];

/// Returns a fault file. Its times are in the clouds' simulated time: lists lag by up to two real seconds.
pub(crate) fn faults() -> String {
    let mut file = "faults:\n\
        - { do: provider.stale-list, lag: 2000s }\n\
        - { do: provider.lost-reply, share: 0.5% }\n\
        - { do: provider.api-error, status: 503, share: 0.5% }\n"
        .to_owned();
    for requests in CHANGES {
        for fault in [
            "lost-reply, share: 4%",
            "api-error, status: 503, share: 4%",
            "api-throttle, rate: 0.5/s",
        ] {
            file += &format!("- {{ do: provider.{fault}, requests: {{ {requests} }} }}\n");
        }
    }
    file
}

/// A running simulated cloud.
struct CloudServer {
    vendor: &'static str,
    process: Child,
    address: String,
}

impl CloudServer {
    /// Sends a request that must succeed, and returns the response body. `request` is a method and a path.
    fn send(&self, request: &str, authorization: &str, body: &str) -> String {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        let length = body.len();
        let head = format!("authorization: {authorization}\r\ncontent-length: {length}");
        write!(stream, "{request} HTTP/1.0\r\n{head}\r\n\r\n{body}").unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        assert!(response.starts_with("HTTP/1.0 2"), "{request}: {response}");
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// Queries the server's internal state. `what` is `things` or `faults`.
    fn inspect(&self, what: &str) -> Vec<Value> {
        let body = self.send(&format!("GET /_quorate/{what}"), "none", "");
        let mut body: Value = serde_json::from_str(&body).unwrap();
        serde_json::from_value(body[what].take()).unwrap()
    }
}

impl Drop for CloudServer {
    fn drop(&mut self) {
        kill(&mut self.process);
    }
}

pub(crate) struct SimulatedClouds {
    dir: tempfile::TempDir,
    servers: Vec<CloudServer>,
    /// The environment variables that direct clients to the servers.
    variables: BTreeMap<String, String>,
}

impl SimulatedClouds {
    /// Starts all clouds with the same seed and faults.
    pub(crate) fn start(seed: u64, faults: &str) -> Self {
        Self::of(&VENDORS, seed, faults)
    }

    /// Like [`Self::start`], for other vendors.
    pub(crate) fn of(vendors: &[&'static str], seed: u64, faults: &str) -> Self {
        let mut clouds = Self {
            dir: tempfile::tempdir().unwrap(),
            servers: Vec::new(),
            variables: BTreeMap::new(),
        };
        let dir = clouds.dir.path();
        std::fs::write(dir.join("shop.yaml"), MANIFEST).unwrap();
        std::fs::write(dir.join("faults.yaml"), faults).unwrap();
        quorate_testing::write_program(&dir.join("bin/ssh"), LOCKED_SSH);
        generate_ssh_key(dir);
        for vendor in vendors {
            clouds.serve(vendor, seed, &[]);
        }
        clouds
    }

    /// Starts another cloud, with more options for `sim serve`.
    pub(crate) fn serve(&mut self, vendor: &'static str, seed: u64, options: &[&str]) {
        let seed = seed.to_string();
        let mut process = self
            .command(&["sim", "serve", "--provider", vendor, "--speed", SPEED])
            .args(["--seed", &seed, "--faults", "faults.yaml"])
            .args(options)
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let _watchdog = quorate_testing::Watchdog::start(&process);
        let mut printed = lines_of(process.stdout.take());
        let mut after = |begin: &str| {
            let line = printed.find_map(|line| Some(line.strip_prefix(begin)?.to_owned()));
            line.expect("the cloud prints its address and variables")
        };
        let address = after("listening on ");
        for variable in after("  export ").split_whitespace() {
            let (name, value) = variable.split_once('=').unwrap();
            self.variables.insert(name.to_owned(), value.to_owned());
        }
        self.servers.push(CloudServer {
            vendor,
            process,
            address,
        });
    }

    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let dir = self.dir.path();
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command
            .args(args)
            .current_dir(dir)
            .env_clear()
            .env("PATH", search_path(&dir.join("bin")))
            .env("HOME", dir)
            // `apply` queries the package server, but no request may leave this machine.
            .env("HTTPS_PROXY", "http://127.0.0.1:1")
            .envs(&self.variables)
            .stdin(Stdio::null());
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

    /// The working directory of all commands.
    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Where each cloud listens.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &str> {
        self.servers.iter().map(|server| server.address.as_str())
    }

    /// Sends a request to one vendor, as its owner would. `request` is a method and a path.
    pub(crate) fn send(&self, vendor: &str, request: &str, body: &str) -> String {
        let authorization = match vendor {
            "aws" => "AWS4-HMAC-SHA256 Credential=owner/20260101/eu-central-1/ec2/aws4_request",
            _ => "Bearer owner",
        };
        let server = self.servers.iter().find(|known| known.vendor == vendor);
        server.unwrap().send(request, authorization, body)
    }

    /// The id and the state of each machine, in the order of [`VENDORS`].
    pub(crate) fn machines(&self) -> Vec<(u64, String)> {
        let all = self
            .servers
            .iter()
            .flat_map(|server| server.inspect("things"));
        let all = all.filter(|it| it["kind"] == "instance" || it["kind"] == "virtualMachine");
        let shown = |it: Value| Some((it["id"].as_u64()?, it["state"].as_str()?.to_owned()));
        all.filter_map(shown).collect()
    }

    /// Lists all resources in all clouds, without the numeric suffixes that Azure's adapter appends to names.
    pub(crate) fn resources(&self) -> Vec<String> {
        let mut all = Vec::new();
        for server @ CloudServer { vendor, .. } in &self.servers {
            for object in server.inspect("things") {
                let kind = object["kind"].as_str().unwrap();
                let name = object["name"].as_str().unwrap();
                let name = match name.rsplit_once('-') {
                    Some((name, number)) if number.len() == 8 => name,
                    _ => name,
                };
                all.push(format!("{vendor} {kind} {name}"));
            }
        }
        all
    }

    /// Returns how often each kind of fault was triggered.
    pub(crate) fn fault_hits(&self) -> BTreeMap<String, u64> {
        let mut struck = BTreeMap::<String, u64>::new();
        for fault in self
            .servers
            .iter()
            .flat_map(|server| server.inspect("faults"))
        {
            let kind = fault["fault"]["do"].as_str().unwrap().to_owned();
            *struck.entry(kind).or_default() += fault["hits"].as_u64().unwrap();
        }
        struck
    }
}
