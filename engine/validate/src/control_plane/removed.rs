//! Well-known arguments that Kubernetes has removed. A component does not start with one.

use super::arguments::argument_path;
use quorate_engine::diagnostic::{Finding, Path};
use quorate_engine::manifest::ExtraArgs;

/// The programs of this minor version refuse all of them. Older ones were not asked.
pub(super) const REFUSED_SINCE: u32 = 34;

const BIND: &str = "write `bind-address`";
const NO_PLAIN_HTTP: &str = "remove it: there is no port without TLS";
const LOGS: &str = "remove it: logs go to standard error, and the container runtime keeps them";

/// What to do instead, if a component has lost this argument.
fn successor(component: &str, argument: &str) -> Option<&'static str> {
    Some(match (component, argument) {
        (_, "address") => BIND,
        (_, "port") | ("apiServer", "insecure-port" | "insecure-bind-address") => NO_PLAIN_HTTP,
        (_, "logtostderr" | "alsologtostderr" | "log-dir" | "log-file") => LOGS,
        ("apiServer", "basic-auth-file") => "use `apiServer.oidc`, or certificates for people",
        ("apiServer", "service-account-api-audiences") => "write `api-audiences`",
        ("apiServer", "experimental-encryption-provider-config") => "use `apiServer.encryption`",
        ("apiServer", "cloud-provider" | "cloud-config") => {
            "remove it: a cloud controller manager does that work"
        }
        ("apiServer", "kubelet-https" | "enable-swagger-ui" | "target-ram-mb")
        | ("controllerManager", "enable-taint-manager") => "remove it",
        ("controllerManager", "pod-eviction-timeout") => {
            "set `default-not-ready-toleration-seconds` and \
             `default-unreachable-toleration-seconds` of the API server"
        }
        ("controllerManager", "experimental-cluster-signing-duration") => {
            "write `cluster-signing-duration`"
        }
        ("controllerManager", "horizontal-pod-autoscaler-downscale-delay") => {
            "write `horizontal-pod-autoscaler-downscale-stabilization`"
        }
        ("controllerManager", "horizontal-pod-autoscaler-upscale-delay") => {
            "set `behavior` in each HorizontalPodAutoscaler"
        }
        ("scheduler", "policy-config-file" | "policy-configmap" | "algorithm-provider") => {
            "name a KubeSchedulerConfiguration by `config`"
        }
        _ => return None,
    })
}

pub(super) fn validate(
    component: &str,
    arguments: &ExtraArgs,
    path: &Path,
    found: &mut Vec<Finding>,
) {
    for (at, (name, _)) in arguments.pairs().into_iter().enumerate() {
        if let Some(instead) = successor(component, name) {
            let path = argument_path(arguments, at, name, path);
            let message = format!("Kubernetes has removed the argument `{name}`");
            found.push(
                Finding::error("argument-removed", &path, message)
                    .why("the component does not start with it")
                    .fix(instead),
            );
        }
    }
}
