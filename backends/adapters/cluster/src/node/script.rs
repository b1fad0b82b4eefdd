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

/// The limit of a step that does not work on data and runs no kubeadm.
const STEP_LIMIT: Duration = Duration::from_secs(45);
/// How long a step waits for the lock. The call is repeated.
const LOCK_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for a failsafe, which has one attempt.
const FAILSAFE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// How long a script needs at most to end after its own limit.
const MARGIN: Duration = Duration::from_secs(15);

/// The end of the output of a step that runs no command.
const SUCCESS: &str = "answer true\n";

/// Makes the jobs of one procedure.
pub(crate) struct StepScript {
    /// The release that the manifest asks for.
    release: String,
    /// See [`paths::RUN`].
    run: String,
    /// The folder whose lock each step holds.
    lock: Option<String>,
}

/// One line of shell.
fn line<'a>(command: &str, arguments: impl IntoIterator<Item = &'a str>) -> String {
    let words = arguments
        .into_iter()
        .map(|it| format!(" {}", shell_quoted(it)));
    format!("{command}{}\n", words.collect::<String>())
}

fn words(all: &[String]) -> impl Iterator<Item = &str> {
    all.iter().map(String::as_str)
}

fn hold(folder: &str, patience: Duration) -> String {
    line("hold", [folder, &patience.as_secs().max(1).to_string()])
}

impl StepScript {
    pub(crate) fn new(release: &str, run: &str) -> Self {
        Self {
            release: release.to_owned(),
            run: run.to_owned(),
            lock: None,
        }
    }

    /// From now on each step holds the lock in this folder.
    pub(crate) fn hold(&mut self, folder: &str) {
        self.lock = Some(folder.to_owned());
    }

    /// The job of a step, for a procedure with so much time left.
    pub(crate) fn job<'a>(
        &self,
        title: &'static str,
        step: &'a NodeStep,
        left: Duration,
    ) -> MachineJob<'a> {
        let mut text = "check_owner\n".to_owned();
        text.extend(self.lock.iter().map(|it| hold(it, left.min(LOCK_TIMEOUT))));
        let (mut release, mut limit) = (&self.release, left + MARGIN);
        match step {
            NodeStep::Kubeadm(run) if run.command.changes_node() => {
                let work = self.with_steps(&run.release, self.calls(step)).text();
                text += &line(
                    "in_background",
                    [&*work, &left.as_secs().max(1).to_string()],
                );
            }
            _ => text += &self.calls(step),
        }
        match step {
            NodeStep::Kubeadm(run) => release = &run.release,
            NodeStep::Etcd(_)
            | NodeStep::Change(_)
            | NodeStep::Api(_, ClusterRequest::RewriteSecrets) => {}
            _ if self.lock.is_some() => limit = limit.min(STEP_LIMIT + LOCK_TIMEOUT),
            _ => limit = limit.min(STEP_LIMIT),
        }
        MachineJob {
            title,
            limit,
            mutates: !only_reads(step),
            ..self.with_steps(release, text)
        }
    }

    fn with_steps(&self, release: &str, calls: String) -> MachineJob<'static> {
        MachineJob::changing("", &[STEPS], STEP_LIMIT)
            .with("Q_RELEASE", release.trim_start_matches('v').to_owned())
            .with("Q_RUN", self.run.clone())
            .with("Q_STEP", calls)
    }

    fn calls(&self, step: &NodeStep) -> String {
        let proxy = |orders: &[String]| {
            line(
                "answer ask_proxy",
                [paths::PROXY_SOCKET].into_iter().chain(words(orders)),
            )
        };
        // Load balancers and other nodes read the state in `own`.
        let set = |server: &str, state: &str| {
            ["api", "own"].map(|it| format!("set server {it}/{server} state {state}"))
        };
        match step {
            NodeStep::Read { texts, names, .. } => {
                line("texts", words(texts)) + &line("names", words(names)) + SUCCESS
            }
            NodeStep::Change(all) => changes(all) + SUCCESS,
            NodeStep::Pause(pause) => line("answer sleep", [&*pause.as_secs().max(1).to_string()]),
            NodeStep::Kubeadm(run) => kubeadm(run),
            NodeStep::Api(route, request) => api(*route, request),
            NodeStep::Probe(component) => probe(health_of(*component)),
            NodeStep::ProbeKubelet => probe(("http://127.0.0.1:10248", "/healthz")),
            NodeStep::Log(Some(component)) => line("answer pod_log", [component.name()]),
            NodeStep::Log(None) => {
                "answer journalctl -u kubelet -n 50 --no-pager -o cat\n".to_owned()
            }
            NodeStep::RestartKubelet { kill } => {
                line("answer restart_kubelet", [if *kill { "yes" } else { "" }])
            }
            NodeStep::ReloadUnits => "answer systemctl daemon-reload\n".to_owned(),
            NodeStep::SetAside(server) => {
                let close = format!("shutdown sessions server api/{server}");
                proxy(&[&set(server, "maint")[..], &[close]].concat())
            }
            NodeStep::UseServer(server) => {
                proxy(&[&set(server, "ready")[..], &["show stat".to_owned()]].concat())
            }
            NodeStep::KillApiServer(address) => line("answer kill_api_server", [&**address]),
            NodeStep::Failsafe {
                name,
                after,
                condition,
                steps,
            } => {
                let mut later = hold(&self.run, FAILSAFE_TIMEOUT) + &line("is_due", [&**condition]);
                // The journal of the machine gets its errors, and nothing else.
                later += "exec >/dev/null\n";
                later.extend(steps.iter().map(|it| self.calls(it)));
                let script = self.with_steps(&self.release, later).text();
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

/// Whether it is known that nothing has changed if the connection breaks.
fn only_reads(step: &NodeStep) -> bool {
    matches!(
        step,
        NodeStep::Read { .. } | NodeStep::Api(_, ClusterRequest::IsReady | ClusterRequest::Get(_))
    )
}

fn changes(all: &[FileChange]) -> String {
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
        FileChange::MakeFolder(path) => line("mkdir -p --", [&**path]),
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
        + &changes(&run.then)
}

/// The loopback port at which the administrator reaches the API. None for the kubelet, whose key stays on the node.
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
    // The words of `fixed` have no spaces.
    let kubectl = |fixed: &str, more: &[&str]| {
        let before = [kubeconfig, server, "--request-timeout", timeout];
        let arguments = before.into_iter().chain(fixed.split(' '));
        line("answer api", arguments.chain(more.iter().copied()))
    };
    let each = |fields: &str| format!("jsonpath={{range .items[*]}}{fields}{{\"\\n\"}}{{end}}");
    let marked = |kinds: &str, kind: &str, pod: &str, more: &str| {
        let mark = format!("{{{pod}.metadata.annotations.quorate\\.dev/authorities}}");
        let form = each(&format!(
            "{{{kind}}} {{.metadata.namespace}} {{.metadata.name}} {mark}{more}"
        ));
        let others = "app notin (rook-ceph-osd,rook-ceph-mon)";
        kubectl("get --all-namespaces", &[kinds, "-l", others, "-o", &form])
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
            let form = each("{.spec.containers[0].image}");
            kubectl("-n kube-system get pods -l component=etcd -o", &[&form])
        }
        ClusterRequest::ListWorkloads => marked(
            "deployments,daemonsets,statefulsets",
            ".kind",
            ".spec.template",
            "",
        ),
        ClusterRequest::ListPods => marked(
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

/// The path of an object of the core group.
pub(super) fn object_path(object: &ClusterObject) -> String {
    let namespace = object.namespace.as_ref();
    let namespace = namespace.map_or_else(String::new, |it| format!("/namespaces/{it}"));
    format!("/api/v1{namespace}/{}/{}", object.resource, object.name)
}

/// Where a static pod says whether it is ready: server and path.
fn health_of(component: Component) -> (&'static str, &'static str) {
    match component {
        Component::Etcd => ("http://127.0.0.1:2381", "/readyz"),
        Component::ApiServer => ("https://127.0.0.1:6443", "/readyz"),
        Component::ControllerManager => ("https://127.0.0.1:10257", "/healthz"),
        Component::Scheduler => ("https://127.0.0.1:10259", "/readyz"),
    }
}

/// Like the kubelet, this accepts any certificate, because controller manager and scheduler sign their own.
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
            folder,
            arguments,
        } => {
            let place = [image.as_deref().unwrap_or_default(), folder];
            line(
                "answer etcd_tool",
                place.into_iter().chain(words(arguments)),
            )
        }
    }
}
