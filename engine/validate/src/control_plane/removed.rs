//! Well-known arguments that Kubernetes has removed. A component does not start with any of them.

/// The components of Kubernetes 1.34 reject all the arguments below. Older versions were not tested.
const REFUSED_SINCE: u32 = 34;

const BIND: &str = "write `bind-address`";
const NO_PLAIN_HTTP: &str = "remove it: there is no port without TLS";
const LOGS: &str = "remove it: logs go to standard error, and the container runtime keeps them";

/// Returns the advice for an argument that the component no longer accepts in this minor version.
pub(super) fn replacement_advice(
    minor: Option<u32>,
    component: &str,
    argument: &str,
) -> Option<&'static str> {
    if minor < Some(REFUSED_SINCE) {
        return None;
    }
    Some(match (component, argument) {
        (_, "address") => BIND,
        (_, "port") | ("apiServer", "insecure-port" | "insecure-bind-address") => NO_PLAIN_HTTP,
        (_, "logtostderr" | "alsologtostderr" | "log-dir" | "log-file") => LOGS,
        ("apiServer", "basic-auth-file") => {
            "use `apiServer.oidc`, or client certificates for users"
        }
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
            "pass a KubeSchedulerConfiguration file with `config`"
        }
        _ => return None,
    })
}
