//! Validates the components' arguments: their syntax, and conflicts with arguments that Quorate manages.

use super::removed;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{ExtraArgs, Kubernetes};

/// The arguments that Quorate manages, as component, argument, and advice for the user.
const MANAGED: [(&str, &str, &str); 9] = [
    (
        "apiServer",
        "advertise-address",
        "the API server uses the mesh address of its node",
    ),
    ("apiServer", "client-ca-file", "kubeadm manages this CA"),
    (
        "apiServer",
        "etcd-servers",
        "each API server uses the etcd member on its own node",
    ),
    (
        "apiServer",
        "secure-port",
        "load balancers and nodes expect 6443",
    ),
    (
        "apiServer",
        "service-cluster-ip-range",
        "set `spec.kubernetes.serviceCidr`",
    ),
    (
        "controllerManager",
        "allocate-node-cidrs",
        "the network plugin decides that",
    ),
    (
        "controllerManager",
        "cluster-cidr",
        "set `spec.kubernetes.podCidr`",
    ),
    (
        "controllerManager",
        "service-cluster-ip-range",
        "set `spec.kubernetes.serviceCidr`",
    ),
    (
        "scheduler",
        "kubeconfig",
        "kubeadm manages these credentials",
    ),
];

/// kubeadm's default DNS domain, which every cluster uses.
const DNS_DOMAIN: &str = "cluster.local";

/// Kubelets must configure pods with the cluster's DNS domain.
pub(super) fn check_dns_domain(kubernetes: &Kubernetes, path: &Path, found: &mut Vec<Finding>) {
    let domain = kubernetes.kubelet.get("clusterDomain");
    if domain.is_some_and(|domain| domain != DNS_DOMAIN) {
        let path = path.field("kubelet").field("clusterDomain");
        let message =
            format!("the DNS domain of the cluster is `{DNS_DOMAIN}` and cannot be changed");
        found.push(
            Finding::error("argument-owned", &path, message)
                .why("pods would look up Services in a domain that CoreDNS does not serve")
                .fix("remove it"),
        );
    }
}

/// The path of an argument in the manifest.
pub(super) fn argument_path(arguments: &ExtraArgs, index: usize, name: &str, path: &Path) -> Path {
    let path = path.field("extraArgs");
    match arguments {
        ExtraArgs::Map(_) => path.field(name),
        ExtraArgs::List(_) => path.index(index).field("name"),
    }
}

pub(super) fn validate(
    minor: Option<u32>,
    component: &str,
    arguments: &ExtraArgs,
    path: &Path,
    found: &mut Vec<Finding>,
) {
    for (at, (name, _)) in arguments.pairs().into_iter().enumerate() {
        let path = argument_path(arguments, at, name, path);
        let undashed = name.trim_start_matches('-');
        if undashed != name {
            let message = format!("`{name}` begins with a dash");
            found.push(
                Finding::error("argument-with-dash", &path, message)
                    .why("kubeadm adds the dashes itself, and the component would not start")
                    .fix(format!("write `{undashed}`")),
            );
        }
        if let Some(advice) = removed::replacement_advice(minor, component, undashed) {
            let message = format!("Kubernetes has removed the argument `{undashed}`");
            found.push(
                Finding::error("argument-removed", &path, message)
                    .why("the component does not start with this argument")
                    .fix(advice),
            );
        }
        let mut managed = MANAGED.iter();
        let entry =
            managed.find(|(target, argument, _)| (*target, *argument) == (component, undashed));
        if let Some((_, _, advice)) = entry {
            let message = format!("`{undashed}` is managed by Quorate and cannot be overridden");
            found.push(
                Finding::error("argument-owned", &path, message)
                    .why("other parts of the cluster rely on its value")
                    .fix(format!("remove it: {advice}")),
            );
        }
    }
}
