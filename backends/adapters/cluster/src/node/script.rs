//! Writes a step as calls of the functions in `scripts/steps.sh`. Every argument is quoted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_hosts::{MachineJob, shell_quoted};
use quorate_model::graph::API_PROXY_PORT;
use quorate_node::{
    ApiRoute, ClusterObject, ClusterRequest, Component, EtcdStep, FileChange, KubeadmRun, NodeStep,
    paths,
};
use std::time::Duration;

const STEPS: &str = include_str!("../../scripts/steps.sh");

/// The timeout of a step that neither works on data nor runs kubeadm.
const STEP_TIMEOUT: Duration = Duration::from_secs(45);
/// How long a step waits for the lock. After that, the call is retried.
const LOCK_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a failsafe, which has only one attempt, waits for the lock.
const FAILSAFE_LOCK_WAIT: Duration = Duration::from_secs(3_600);
/// The longest time that a script needs to exit after its own timeout.
const MARGIN: Duration = Duration::from_secs(15);

/// The shell line that reports success, for a step whose result is not that of a single command.
const SUCCESS: &str = "answer true\n";

/// Builds the jobs of one procedure.
pub(crate) struct StepScript {
    /// The Kubernetes version in the manifest.
    release: String,
    /// The directory for files that a reboot may delete: [`paths::RUN`].
    run_dir: String,
    /// The directory whose lock each step holds.
    lock_dir: Option<String>,
}

/// Formats a command and its quoted arguments as one line of shell.
fn line<'a>(command: &str, arguments: impl IntoIterator<Item = &'a str>) -> String {
    let words = arguments
        .into_iter()
        .map(|it| format!(" {}", shell_quoted(it)));
    format!("{command}{}\n", words.collect::<String>())
}

fn words(all: &[String]) -> impl Iterator<Item = &str> {
    all.iter().map(String::as_str)
}

fn lock_line(dir: &str, timeout: Duration) -> String {
    line("hold", [dir, &timeout.as_secs().max(1).to_string()])
}

impl StepScript {
    pub(crate) fn new(release: &str, run_dir: &str) -> Self {
        Self {
            release: release.to_owned(),
            run_dir: run_dir.to_owned(),
            lock_dir: None,
        }
    }

    /// Makes all later steps hold the lock in `dir`.
    pub(crate) fn hold_lock(&mut self, dir: &str) {
        self.lock_dir = Some(dir.to_owned());
    }

    /// Builds the job of a step. `remaining` is the time that the procedure has left.
    pub(crate) fn job<'a>(
        &self,
        title: &'static str,
        step: &'a NodeStep,
        remaining: Duration,
    ) -> MachineJob<'a> {
        let mut text = "check_owner\n".to_owned();
        text.extend(
            self.lock_dir
                .iter()
                .map(|it| lock_line(it, remaining.min(LOCK_TIMEOUT))),
        );
        let (mut release, mut limit) = (&self.release, remaining + MARGIN);
        match step {
            NodeStep::Kubeadm(run) if run.command.changes_node() => {
                let work = self.with_steps(&run.release, self.calls(step)).text();
                text += &line(
                    "in_background",
                    [&*work, &remaining.as_secs().max(1).to_string()],
                );
            }
            _ => text += &self.calls(step),
        }
        match step {
            NodeStep::Kubeadm(run) => release = &run.release,
            NodeStep::Etcd(_)
            | NodeStep::Change(_)
            | NodeStep::Api(_, ClusterRequest::RewriteSecrets) => {}
            _ if self.lock_dir.is_some() => limit = limit.min(STEP_TIMEOUT + LOCK_TIMEOUT),
            _ => limit = limit.min(STEP_TIMEOUT),
        }
        MachineJob {
            title,
            limit,
            mutates: !is_read_only(step),
            ..self.with_steps(release, text)
        }
    }

    fn with_steps(&self, release: &str, calls: String) -> MachineJob<'static> {
        MachineJob::changing("", &[STEPS], STEP_TIMEOUT)
            .with("Q_RELEASE", release.trim_start_matches('v').to_owned())
            .with("Q_RUN", self.run_dir.clone())
            .with("Q_STEP", calls)
    }

    fn calls(&self, step: &NodeStep) -> String {
        let proxy = |commands: &[String]| {
            line(
                "answer ask_proxy",
                [paths::PROXY_SOCKET].into_iter().chain(words(commands)),
            )
        };
        // Also sets the state in HAProxy's backend `own`, which load balancers and other nodes check.
        let set = |server: &str, state: &str| {
            ["api", "own"].map(|it| format!("set server {it}/{server} state {state}"))
        };
        match step {
            NodeStep::Read { texts, names, .. } => {
                line("texts", words(texts)) + &line("names", words(names)) + SUCCESS
            }
            NodeStep::Change(all) => change_lines(all) + SUCCESS,
            NodeStep::Pause(pause) => line("answer sleep", [&*pause.as_secs().max(1).to_string()]),
            NodeStep::Kubeadm(run) => kubeadm(run),
            NodeStep::Api(route, request) => api(*route, request),
            NodeStep::Probe(component) => probe(health_endpoint(*component)),
            NodeStep::ProbeKubelet => probe(("http://127.0.0.1:10248", "/healthz")),
            NodeStep::Log(Some(component)) => line("answer pod_log", [component.name()]),
            NodeStep::Log(None) => {
                "answer journalctl -u kubelet -n 50 --no-pager -o cat\n".to_owned()
            }
            NodeStep::RestartKubelet { kill } => {
                line("answer restart_kubelet", [if *kill { "yes" } else { "" }])
            }
            NodeStep::ReloadUnits => "answer systemctl daemon-reload\n".to_owned(),
            NodeStep::DisableServer(server) => {
                let close = format!("shutdown sessions server api/{server}");
                proxy(&[&set(server, "maint")[..], &[close]].concat())
            }
            NodeStep::EnableServer(server) => {
                proxy(&[&set(server, "ready")[..], &["show stat".to_owned()]].concat())
            }
            NodeStep::KillApiServer(address) => line("answer kill_api_server", [&**address]),
            NodeStep::Failsafe {
                name,
                after,
                condition,
                steps,
            } => {
                let mut deferred =
                    lock_line(&self.run_dir, FAILSAFE_LOCK_WAIT) + &line("is_due", [&**condition]);
                // The machine's journal gets only the failsafe's errors.
                deferred += "exec >/dev/null\n";
                deferred.extend(steps.iter().map(|it| self.calls(it)));
                let script = self.with_steps(&self.release, deferred).text();
                line("failsafe", [name, &*after.as_secs().to_string(), &script]) + SUCCESS
            }
            NodeStep::FindProgram(name) => line("answer has", [*name]),
            NodeStep::ListImages => "answer ctr -n k8s.io images ls -q\n".to_owned(),
            NodeStep::Random => "answer random\n".to_owned(),
            NodeStep::Etcd(step) => etcd(step),
            NodeStep::System(_) => unreachable!("another script has the packages"),
        }
    }
}

/// Whether the step is read-only, so that nothing can have changed if the connection breaks.
fn is_read_only(step: &NodeStep) -> bool {
    matches!(
        step,
        NodeStep::Read { .. } | NodeStep::Api(_, ClusterRequest::IsReady | ClusterRequest::Get(_))
    )
}

fn change_lines(all: &[FileChange]) -> String {
    let change = |change: &FileChange| match change {
        FileChange::Write {
            path,
            text,
            is_public,
        } => {
            let mode = if *is_public { "0644" } else { "0600" };
            line("write_text", [path, mode, &STANDARD.encode(text)])
        }
        FileChange::Copy(from, to) => line("copy", [&**from, to]),
        FileChange::Move(from, to) => line("mv -fT --", [&**from, to]),
        FileChange::MoveData(from, to) => line("move_data", [&**from, to]),
        FileChange::Link(path, target) => line("set_link", [&**path, target]),
        FileChange::CreateDir(path) => line("mkdir -p --", [&**path]),
        FileChange::Remove(path) => line("rm -rf --", [&**path]),
        FileChange::Sync => "sync\n".to_owned(),
    };
    all.iter().map(change).collect()
}

fn kubeadm(run: &KubeadmRun) -> String {
    let files = [&run.config, &run.kubeconfig].map(|it| it.as_deref().unwrap_or_default());
    let arguments = files.into_iter().chain(words(&run.arguments));
    if !run.command.changes_node() {
        return line("answer run_kubeadm", arguments);
    }
    line("answer logged run_kubeadm", arguments)
        + "[ \"$code\" = 0 ] || exit 0\n"
        + &change_lines(&run.on_success)
}

/// The loopback port of the API for requests as the administrator. `None` for the kubelet, whose key stays on the node.
pub(super) fn api_port(route: ApiRoute) -> Option<u16> {
    match route {
        ApiRoute::Local => Some(6443),
        ApiRoute::Proxy => Some(API_PROXY_PORT),
        ApiRoute::Kubelet => None,
    }
}

fn api(route: ApiRoute, request: &ClusterRequest) -> String {
    let server = api_port(route).map(|port| format!("https://127.0.0.1:{port}"));
    let (kubeconfig, server, timeout) = match &server {
        Some(server) => (paths::ADMIN_CONF, server.as_str(), "20s"),
        None => (paths::KUBELET_CONF, "", "10s"),
    };
    // `fixed` is split at spaces; each item of `extra` is one argument.
    let kubectl = |fixed: &str, extra: &[&str]| {
        let common = [kubeconfig, server, "--request-timeout", timeout];
        let arguments = common.into_iter().chain(fixed.split(' '));
        line("answer api", arguments.chain(extra.iter().copied()))
    };
    let per_item = |fields: &str| format!("jsonpath={{range .items[*]}}{fields}{{\"\\n\"}}{{end}}");
    let list_with_ca_marker = |kinds: &str, kind_path: &str, pod_path: &str, extra: &str| {
        let marker = format!("{{{pod_path}.metadata.annotations.quorate\\.dev/authorities}}");
        let template = per_item(&format!(
            "{{{kind_path}}} {{.metadata.namespace}} {{.metadata.name}} {marker}{extra}"
        ));
        let selector = "app notin (rook-ceph-osd,rook-ceph-mon)";
        kubectl(
            "get --all-namespaces",
            &[kinds, "-l", selector, "-o", &template],
        )
    };
    match request {
        ClusterRequest::IsReady => kubectl("get --raw /readyz", &[]),
        ClusterRequest::Get(object) => kubectl("get --raw", &[&object_path(object)]),
        ClusterRequest::Delete(object) => kubectl("delete --raw", &[&object_path(object)]),
        ClusterRequest::Patch(object, patch) => {
            let (namespace, patch) = (object.namespace.as_deref(), patch.to_string());
            let options = ["-n", namespace.unwrap_or("default"), "-p", &patch];
            let target = ["--", &object.resource, &object.name];
            kubectl("patch --type=merge", &[&options[..], &target].concat())
        }
        ClusterRequest::AwaitReady(node) => {
            kubectl("wait --for=condition=Ready --timeout=3s node", &[node])
        }
        ClusterRequest::RestartKubeProxy => {
            kubectl("-n kube-system rollout restart daemonset kube-proxy", &[])
        }
        ClusterRequest::ListEtcdImages => {
            let template = per_item("{.spec.containers[0].image}");
            kubectl("-n kube-system get pods -l component=etcd -o", &[&template])
        }
        ClusterRequest::ListWorkloads => list_with_ca_marker(
            "deployments,daemonsets,statefulsets",
            ".kind",
            ".spec.template",
            "",
        ),
        ClusterRequest::ListPods => list_with_ca_marker(
            "pods",
            ".metadata.ownerReferences[0].kind",
            "",
            " {.status.phase} {.metadata.creationTimestamp}",
        ),
        ClusterRequest::KeysInUse => {
            let name = "apiserver_encryption_config_controller_last_config_info";
            line("answer metric", [name, kubeconfig, server])
        }
        ClusterRequest::RewriteSecrets => line("answer rewrite_secrets", [kubeconfig, server]),
    }
}

/// The API path of an object in the core group.
pub(super) fn object_path(object: &ClusterObject) -> String {
    let namespace = object.namespace.as_ref();
    let namespace = namespace.map_or_else(String::new, |it| format!("/namespaces/{it}"));
    format!("/api/v1{namespace}/{}/{}", object.resource, object.name)
}

/// The server and path of a static pod's health endpoint.
fn health_endpoint(component: Component) -> (&'static str, &'static str) {
    match component {
        Component::Etcd => ("http://127.0.0.1:2381", "/readyz"),
        Component::ApiServer => ("https://127.0.0.1:6443", "/readyz"),
        Component::ControllerManager => ("https://127.0.0.1:10257", "/healthz"),
        Component::Scheduler => ("https://127.0.0.1:10259", "/readyz"),
    }
}

/// Like the kubelet, accepts any certificate, because those of the controller manager and scheduler are self-signed.
fn probe((server, path): (&str, &str)) -> String {
    let options = [
        "--insecure-skip-tls-verify",
        "--request-timeout=2s",
        "get",
        "--raw",
        path,
    ];
    line(
        "answer api",
        [paths::ADMIN_CONF, server].into_iter().chain(options),
    )
}

fn etcd(step: &EtcdStep) -> String {
    match step {
        EtcdStep::IsStopped(database) => line("answer etcd_stopped", [&**database]),
        // The driver has already transferred the file.
        EtcdStep::Upload(_, to) => line("answer is_whole", [&**to]),
        EtcdStep::Tool {
            image,
            dir,
            arguments,
        } => {
            let location = [image.as_deref().unwrap_or_default(), dir];
            line(
                "answer etcd_tool",
                location.into_iter().chain(words(arguments)),
            )
        }
    }
}
