//! Tests `quorate run` while its manifest changes.

use super::{code_after, edit};
use crate::harness::{assert_contains, kill, lines_of, send_signal};
use crate::killed_applies::clouds::SimulatedClouds;
use crate::stopped_machines::converged;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

/// How long to wait for a log line. Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(180);

struct RunningService {
    process: Child,
    log: Receiver<String>,
    address: String,
}

impl RunningService {
    fn start(clouds: &SimulatedClouds) -> Self {
        let mut command = clouds.command(&["run", "shop.yaml", "--agent", "clouds"]);
        command.args(["--interval=1", "--notice=3600", "--listen=127.0.0.1:0"]);
        let mut process = command.stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = lines_of(process.stderr.take());
        let (sender, log) = channel();
        std::thread::spawn(move || lines.try_for_each(|it| sender.send(it)));
        let mut service = Self {
            process,
            log,
            address: String::new(),
        };
        let printed = service.wait_for("http://");
        service.address = printed.rsplit("http://").next().unwrap().trim().to_owned();
        service.wait_for("the cluster matches the manifest");
        service
    }

    /// Returns the next lines of the log, up to the first line that contains `words`.
    fn wait_for(&self, words: &str) -> String {
        let mut printed = String::new();
        while !printed.contains(words) {
            let line = self.log.recv_timeout(TIMEOUT);
            printed += &line.unwrap_or_else(|_| panic!("no `{words}` in:\n{printed}"));
            printed.push('\n');
        }
        printed
    }

    /// Sends SIGHUP, which tells the service that the manifest file is complete.
    fn reload(&self) {
        send_signal(&self.process, "HUP");
    }

    fn is_waiting_for(&self, cause: &str) -> bool {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        write!(stream, "GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let mut metrics = String::new();
        stream.read_to_string(&mut metrics).unwrap();
        metrics.contains(&format!("quorate_withheld{{cause=\"{cause}\"}} 1"))
    }
}

impl Drop for RunningService {
    fn drop(&mut self) {
        kill(&mut self.process);
    }
}

#[test]
fn service_pauses_announces_and_takes_a_confirmation() {
    let clouds = converged();
    let service = RunningService::start(&clouds);
    edit(&clouds, "spec:\n", "spec:\n  paused: true\n");
    edit(&clouds, "count: 1", "count: 2");
    // Without a signal, the service waits until the file has stopped changing.
    service.wait_for("`spec.paused`");
    assert!(service.is_waiting_for("pause"));
    assert_eq!(clouds.machines().len(), 3);
    edit(&clouds, "  paused: true\n", "");
    service.reload();
    service.wait_for("the cluster matches the manifest");

    edit(&clouds, "count: 2", "count: 1");
    service.reload();
    service.wait_for("revert the change");
    edit(&clouds, "count: 1", "count: 2");
    service.reload();
    service.wait_for("the cluster matches the manifest");
    assert!(!service.is_waiting_for("notice"));

    edit(&clouds, "count: 2", "count: 1");
    service.reload();
    let printed = service.wait_for("in 1h00m the plan removes shop/a/2");
    assert!(service.is_waiting_for("notice") && !service.is_waiting_for("pause"));
    assert_eq!(clouds.machines().len(), 4);
    let code = code_after(&printed, "confirm: \"");
    edit(
        &clouds,
        "spec:\n",
        &format!("spec:\n  confirm: \"{code}\"\n"),
    );
    service.reload();
    service.wait_for("delete shop/a/2");
}

#[test]
fn service_keeps_its_manifest_while_a_changed_one_cannot_be_built() {
    let clouds = converged();
    let service = RunningService::start(&clouds);
    edit(&clouds, "ubuntu-2404-lts-amd64", "no-such-image");
    service.reload();
    let printed = service.wait_for("the service continues with the last one");
    assert_contains(&printed, "no-such-image");
    edit(&clouds, "no-such-image", "ubuntu-2404-lts-amd64");
    edit(&clouds, "count: 1", "count: 2");
    service.reload();
    let printed = service.wait_for("the cluster matches the manifest");
    assert!(!printed.contains("shop/g/2"), "{printed}");
    assert_eq!(clouds.machines().len(), 4);
}

#[test]
fn service_keeps_its_manifest_while_a_removal_is_unconfirmed() {
    let clouds = converged();
    edit(&clouds, "spec:\n", "spec:\n  protect: true\n");
    edit(&clouds, "count: 1", "count: 2");
    let service = RunningService::start(&clouds);
    edit(&clouds, "  protect: true\n", "");
    edit(&clouds, "count: 2", "count: 1");
    service.reload();
    let printed = service.wait_for("the service continues with the last one");
    assert!(printed.contains("removes shop/a/2, which `protect` covers"));
    assert!(service.is_waiting_for("confirmation"));

    let instance = clouds.machines()[0].0;
    let stop = format!("Action=StopInstances&Version=2016-11-15&InstanceId.1=i-{instance:017x}");
    clouds.send("aws", "POST /", &stop);
    service.wait_for("start shop/a/");
    service.wait_for("the cluster matches the manifest");
    assert!(service.is_waiting_for("confirmation"));

    assert_contains(&printed, "revert the change");
    edit(&clouds, "spec:\n", "spec:\n  protect: true\n");
    edit(&clouds, "count: 1", "count: 2");
    service.reload();
    assert!((0..3_600).any(|_| {
        std::thread::sleep(TIMEOUT / 3_600);
        !service.is_waiting_for("confirmation")
    }));

    // A wrong code confirms nothing.
    edit(&clouds, "count: 2", "count: 1");
    edit(&clouds, "protect: true", "confirm: \"0\"");
    service.reload();
    let code = code_after(&service.wait_for("confirm: \""), "confirm: \"");
    edit(&clouds, "confirm: \"0\"", &format!("confirm: \"{code}\""));
    service.reload();
    service.wait_for("delete shop/a/2");
    assert!(!service.is_waiting_for("confirmation"));
}

#[test]
fn restarted_service_keeps_the_accepted_manifest() {
    let clouds = converged();
    edit(&clouds, "spec:\n", "spec:\n  protect: true\n");
    edit(&clouds, "count: 1", "count: 2");
    drop(RunningService::start(&clouds));
    edit(&clouds, "count: 2", "count: 1");
    // `start` returns only if the cluster matches the manifest that the service uses.
    let service = RunningService::start(&clouds);
    assert!(service.is_waiting_for("confirmation"));
    assert_eq!(clouds.machines().len(), 4);
}

#[test]
fn service_takes_renewed_keys_from_their_file() {
    let clouds = converged();
    let renew = |session: &str| {
        let key = serde_json::json!({"AccessKeyId": "a", "SecretAccessKey": "b", "SessionToken": session});
        std::fs::write(clouds.dir().join("aws.json"), key.to_string()).unwrap();
    };
    renew("first");
    edit(
        &clouds,
        "type: aws }",
        "type: aws, credentials: { file: aws.json } }",
    );
    let service = RunningService::start(&clouds);
    renew("not\nvalid");
    service.wait_for("provider aws has new credentials");
    service.wait_for("characters that are invalid in an HTTP header");
    renew("third");
    service.wait_for("the cluster matches the manifest");
}
