//! Runs steps in a real shell, on files in a temporary directory and with stand-ins for programs.

use super::response;
use super::script::StepScript;
use crate::fake::assert_contains;
use quorate_hosts::MachineJob;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_node::{
    ApiRoute, ClusterObject, ClusterRequest, EtcdStep, FileChange, KubeadmCommand, KubeadmRun,
    NodeDriver, NodeResponse, NodeStep, Pending,
};
use quorate_testing::{wait_until, write_program};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

const TOKEN: &str = "abcdef.0123456789abcdef";

/// Executes steps on this computer.
pub(crate) struct LocalShell {
    dir: PathBuf,
    script: StepScript,
    /// The time that a procedure has left.
    remaining: Duration,
    started: Instant,
    /// All processes of a step are killed at this time.
    pub(crate) kill_at: Option<Instant>,
}

impl LocalShell {
    /// Programs in `dir/bin` take precedence.
    pub(crate) fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            script: StepScript::new("1.35.12", &dir.join("run").display().to_string()),
            remaining: Duration::from_secs(60),
            started: Instant::now(),
            kill_at: None,
        }
    }

    fn path(&self, name: &str) -> String {
        self.dir.join(name).display().to_string()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    fn program(&self, name: &str, text: &str) {
        let text = format!("#!/bin/sh\ncd '{}'\n{text}\n", self.dir.display());
        write_program(&self.dir.join("bin").join(name), &text);
    }

    fn start(&mut self, step: &NodeStep) -> Child {
        if let NodeStep::Read {
            lock: Some(dir), ..
        } = step
        {
            self.script.hold_lock(dir);
        }
        if let NodeStep::Etcd(EtcdStep::Upload(file, to)) = step {
            fs::copy(file, to).unwrap();
        }
        let job: MachineJob<'_> = self.script.job("test", step, self.remaining);
        let job = job.with("Q_OWNER", "shop".to_owned());
        // Ignore this computer's owner file and its systemd.
        let text = job
            .text()
            .replace("etc=/etc/quorate", &format!("etc={}", self.path("etc")));
        let mut shell = Command::new("sh");
        shell.args(["-c", &text.replace("/run/systemd/system ", "/nowhere ")]);
        shell.env(
            "PATH",
            format!("{}:{}", self.path("bin"), std::env::var("PATH").unwrap()),
        );
        shell.stdin(Stdio::null());
        shell.stdout(Stdio::piped()).stderr(Stdio::piped());
        shell.process_group(0).spawn().unwrap()
    }

    fn run_step(&mut self, step: &NodeStep) -> Result<NodeResponse, ApiError> {
        let mut child = self.start(step);
        while let Some(at) = self.kill_at.filter(|_| child.try_wait().unwrap().is_none()) {
            if Instant::now() >= at {
                kill(&child);
                break;
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        let output = child.wait_with_output().unwrap();
        let class = match output.status.code() {
            Some(0) => {
                let parsed =
                    response::parse(step, &String::from_utf8_lossy(&output.stdout)).unwrap();
                let at = Time::ZERO + super::span(self.started.elapsed());
                return Ok(NodeResponse { at, ..parsed });
            }
            Some(73) => ErrorClass::Exists,
            Some(75) => ErrorClass::Busy,
            _ => ErrorClass::Retryable,
        };
        Err(ApiError::new(
            class,
            String::from_utf8_lossy(&output.stderr),
        ))
    }

    /// Starts a procedure with exclusive access to the machine.
    fn lock(&mut self) -> Result<NodeResponse, ApiError> {
        self.run_step(&NodeStep::Read {
            lock: Some(self.path("run")),
            texts: Vec::new(),
            names: Vec::new(),
        })
    }
}

fn kill(child: &Child) {
    let group = format!("-{}", child.id());
    let killed = Command::new("kill").args(["-KILL", "--", &group]).output();
    killed.expect("there is kill");
}

impl NodeDriver for LocalShell {
    fn step<'a>(&'a mut self, _: &'static str, step: &'a NodeStep) -> Pending<'a, NodeResponse> {
        Box::pin(std::future::ready(self.run_step(step)))
    }
}

fn shell() -> (tempfile::TempDir, LocalShell) {
    let dir = tempfile::tempdir().unwrap();
    let shell = LocalShell::new(dir.path());
    (dir, shell)
}

fn kubeadm(command: KubeadmCommand, on_success: Vec<FileChange>) -> NodeStep {
    NodeStep::Kubeadm(KubeadmRun {
        command,
        release: "v1.35.12".to_owned(),
        arguments: vec!["join".to_owned(), "it's $HOME".to_owned()],
        config: Some(format!("token: {TOKEN}\n")),
        kubeconfig: Some("admin\n".to_owned()),
        on_success,
    })
}

#[test]
fn files_change_on_the_disk_as_they_do_in_memory() {
    let (_dir, mut shell) = shell();
    let [text, copy, empty, public, link] =
        ["a.part/t", "copy", "empty", "public", "link"].map(|it| shell.path(&format!("f/{it}")));
    let changes = vec![
        FileChange::write(&text, "it's $(reboot)\\n\n\n".repeat(20) + "ä"),
        FileChange::write(&empty, ""),
        FileChange::Write {
            path: public.clone(),
            text: "all".to_owned(),
            is_public: true,
        },
        FileChange::Copy(text, copy.clone()),
        FileChange::Move(shell.path("f/a.part"), shell.path("f/a")),
        FileChange::MoveData(shell.path("f/a"), shell.path("f/b")),
        FileChange::Link(link.clone(), "/nowhere".to_owned()),
        FileChange::CreateDir(shell.path("f/gone/too")),
        FileChange::Remove(shell.path("f/gone")),
    ];
    let mut expected = quorate_node::NodeFiles::default();
    changes.iter().for_each(|it| expected.apply(it));
    shell.run_step(&NodeStep::Change(changes)).unwrap();
    let read = NodeStep::Read {
        lock: None,
        texts: vec![shell.path("f/*"), shell.path("f/*/*")],
        names: vec![link, shell.path("f/gone")],
    };
    assert_eq!(shell.run_step(&read).unwrap().files, expected);
    let mode = |path: &str| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(
        [&copy, &empty, &public].map(|it| mode(it)),
        [0o600, 0o600, 0o644]
    );

    let failing = vec![
        FileChange::Copy(shell.path("missing"), copy),
        FileChange::Remove(public),
    ];
    shell.run_step(&NodeStep::Change(failing)).unwrap_err();
    assert_eq!(
        shell.run_step(&read).unwrap().files,
        expected,
        "nothing follows a change that fails"
    );
}

#[test]
fn a_machine_of_another_cluster_is_not_changed() {
    let (_dir, mut shell) = shell();
    let write = |path: String| NodeStep::Change(vec![FileChange::write(path, "other\n")]);
    shell.run_step(&write(shell.path("etc/owner"))).unwrap();
    let error = shell.run_step(&write(shell.path("file"))).unwrap_err();
    assert_eq!(error.class, ErrorClass::Exists);
    assert_eq!(shell.read("file"), "");
}

#[test]
fn kubeadm_gets_its_files_and_leaves_no_secret() {
    let (_dir, mut shell) = shell();
    shell.program(
        "kubeadm",
        "echo \"$1|$2|$3|$5\"; cat \"$4\" \"$6\"; cat \"$4\" >&2; test ! -e fail",
    );
    shell.lock().unwrap();
    let done = |shell: &LocalShell| vec![FileChange::write(shell.path("done"), "yes")];
    let printed = shell
        .run_step(&kubeadm(KubeadmCommand::ListImages, Vec::new()))
        .unwrap();
    assert_eq!(
        printed.output,
        format!("join|it's $HOME|--config|--kubeconfig\ntoken: {TOKEN}\nadmin\n")
    );
    assert_eq!(printed.errors, "token: (token)\n");
    assert!(!printed.has_failed);
    for fails in [true, false] {
        drop(if fails {
            fs::write(shell.path("fail"), "")
        } else {
            fs::remove_file(shell.path("fail"))
        });
        let logged = shell
            .run_step(&kubeadm(KubeadmCommand::Join, done(&shell)))
            .unwrap();
        assert_eq!(logged.has_failed, fails);
        assert_eq!(shell.read("done").is_empty(), fails);
        let end = "token: (token)\nadmin\ntoken: (token)\n";
        assert!(logged.output.ends_with(end), "{}", logged.output);
        assert_eq!(shell.read("run/kubeadm.log"), logged.output);
    }
    for entry in fs::read_dir(shell.path("run")).unwrap() {
        let path = entry.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        assert!(!text.contains(TOKEN), "{}", path.display());
    }
}

#[test]
fn kubeadm_finishes_without_quorate_and_the_next_procedure_waits_for_it() {
    let (dir, mut shell) = shell();
    shell.program(
        "kubeadm",
        "echo yes >started; until [ -e go ]; do sleep 0.05; done",
    );
    shell.lock().unwrap();
    let done = vec![FileChange::write(shell.path("done"), "yes")];
    let mut first = shell.start(&kubeadm(KubeadmCommand::Join, done));
    wait_until("kubeadm starts", || !shell.read("started").is_empty());
    kill(&first);
    first.wait().unwrap();
    let mut next = LocalShell::new(dir.path());
    next.remaining = Duration::from_secs(1);
    assert_eq!(next.lock().unwrap_err().class, ErrorClass::Busy);
    fs::write(shell.path("go"), "").unwrap();
    shell.lock().unwrap();
    assert_eq!(shell.read("done"), "yes");
}

#[test]
fn a_failsafe_acts_unless_it_was_replaced_or_its_file_is_gone() {
    let (_dir, mut shell) = shell();
    shell.lock().unwrap();
    // No failsafe is due before all are armed.
    shell.program("sleep", "until [ -e due ]; do /bin/sleep 0.05; done");
    for (name, condition, marker) in [
        ("a", "run", "replaced"),
        ("a", "run", "acts"),
        ("b", "gone", "needless"),
    ] {
        let failsafe = NodeStep::Failsafe {
            name,
            after: Span::from_secs(1),
            condition: shell.path(condition),
            steps: vec![NodeStep::Change(vec![FileChange::write(
                shell.path(marker),
                "yes",
            )])],
        };
        assert!(!shell.run_step(&failsafe).unwrap().has_failed);
    }
    fs::write(shell.path("due"), "").unwrap();
    let waits = |entry: std::io::Result<fs::DirEntry>| {
        entry.unwrap().metadata().is_ok_and(|it| it.len() > 0)
    };
    wait_until("all have run", || {
        !fs::read_dir(shell.path("run")).unwrap().any(waits)
    });
    shell.lock().unwrap();
    assert_eq!(
        ["replaced", "acts", "needless"].map(|it| shell.read(it)),
        ["", "yes", ""]
    );
}

#[test]
fn secrets_that_others_have_changed_meanwhile_count_as_written() {
    let (_dir, mut shell) = shell();
    shell.program(
        "kubectl",
        "case $* in *' get '*) echo all ;; *) cat >got; cat errors >&2; exit 1 ;; esac",
    );
    let rewrite = NodeStep::Api(ApiRoute::Local, ClusterRequest::RewriteSecrets);
    for (errors, fails) in [
        ("(Conflict)\n(NotFound)\n", false),
        ("(Conflict)\n(Forbidden)\n", true),
    ] {
        fs::write(shell.path("errors"), errors).unwrap();
        let response = shell.run_step(&rewrite).unwrap();
        assert_eq!(response.has_failed, fails);
        assert_eq!(response.errors.contains("Forbidden"), fails);
        assert_eq!(response.output, "");
        assert_eq!(shell.read("got"), "all\n");
    }
}

#[test]
fn requests_name_their_server_and_their_object() {
    let (_dir, mut shell) = shell();
    shell.program("kubectl", "printf '%s|' \"$@\"");
    let get = |route, object| NodeStep::Api(route, ClusterRequest::Get(object));
    for (step, expected) in [
        (
            get(ApiRoute::Kubelet, ClusterObject::node("shop-w-1")),
            "--kubeconfig|/etc/kubernetes/kubelet.conf|--request-timeout|10s|get|--raw|/api/v1/nodes/shop-w-1|",
        ),
        (
            get(ApiRoute::Proxy, ClusterObject::new("pods", "a", "b")),
            "--kubeconfig|/etc/kubernetes/admin.conf|--server|https://127.0.0.1:7443|--request-timeout|20s|get|\
             --raw|/api/v1/namespaces/a/pods/b|",
        ),
    ] {
        assert_eq!(shell.run_step(&step).unwrap().output, expected);
    }
    for list in [ClusterRequest::ListWorkloads, ClusterRequest::ListPods] {
        let step = NodeStep::Api(ApiRoute::Local, list);
        let output = shell.run_step(&step).unwrap().output;
        assert_contains(&output, "|-l|app notin (rook-ceph-osd,rook-ceph-mon)|");
    }
}

#[test]
fn the_api_server_of_the_node_is_killed_and_that_of_a_pod_is_not() {
    let (_dir, mut shell) = shell();
    shell.program("kube-apiserver", "read -r _");
    let server = |address: &str| {
        let mut command = Command::new(shell.path("bin/kube-apiserver"));
        command.arg(format!("--advertise-address={address}"));
        command.stdin(Stdio::piped()).spawn().unwrap()
    };
    // No other process on this computer has this address.
    let address = format!("test-{}.invalid", std::process::id());
    let (mut own, mut other) = (server(&address), server(&format!("{address}.other")));
    shell.run_step(&NodeStep::KillApiServer(address)).unwrap();
    // A process that was not killed exits with a code once its input is closed.
    let ended = [&mut own, &mut other].map(|server| server.wait().unwrap().code());
    assert_eq!(ended, [None, Some(1)]);
}

#[test]
fn an_etcdctl_that_cannot_restore_is_not_used() {
    let (_dir, shell) = shell();
    let tool = NodeStep::Etcd(EtcdStep::Tool {
        image: Some("r/etcd:3.6.5-0".to_owned()),
        dir: "keep".to_owned(),
        arguments: vec!["status".to_owned()],
    });
    let mut job = shell
        .script
        .job("test", &tool, shell.remaining)
        .with("Q_OWNER", String::new());
    // etcdctl 3.6 prints the help of `snapshot` for the commands that it no longer has.
    let programs = "check_owner() { :; }; has() { [ \"$1\" = etcdctl ]; }
        etcdctl() { echo 'snapshot - Manages etcd node snapshots'; }; ctr() { echo \"$*\"; }";
    job.parts.insert(0, programs);
    let output = Command::new("sh")
        .args(["-c", &job.text()])
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(
        stdout.contains("r/etcd:3.6.5-0") && stdout.contains("etcdutl snapshot status"),
        "{output:?}"
    );
}
