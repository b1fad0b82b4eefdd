//! Reduces kube-router to its firewall, which enforces NetworkPolicies beside another pod network.

use crate::addons::cni::use_api_proxy;
use crate::addons::release_edits::{container, find_object, remove_field};
use quorate_manifest::manifest::Builtin;
use quorate_model::call::ApiError;
use quorate_model::graph::builtin::version;
use serde_json::{Value, json};

const NAME: &str = "kube-router";
/// The upstream manifests specify no tag.
const IMAGE: &str = "docker.io/cloudnativelabs/kube-router";

const FIREWALL_ONLY: [&str; 5] = [
    "--run-firewall=true",
    "--run-router=false",
    "--run-service-proxy=false",
    "--enable-cni=false",
    "--health-addr=127.0.0.1",
];

/// The volumes that kube-router would use to install its own pod network, or to read a kubeconfig.
const UNUSED_VOLUMES: [&str; 4] = ["cni-conf-dir", "kube-router-cfg", "kubeconfig", "host-opt"];

/// Isolates bridged pods from other machines in the node's network. The bridge has such a rule in the `filter` table,
/// but kube-router accepts traffic before that rule applies, so this rule is in the earlier `mangle` table.
const NO_NEIGHBORS: &str = "FORWARD -t mangle ! -i quorate+ -o quorate-pods \
                            -m conntrack ! --ctstate ESTABLISHED,RELATED,DNAT -j DROP";

/// Adapts the upstream objects. `ranges` are kube-router's arguments for the address and port ranges of Services.
pub(super) fn adapt(
    objects: &mut Vec<Value>,
    ranges: &[String],
    is_bridged: bool,
) -> Result<(), ApiError> {
    objects.retain(|it| it["metadata"]["name"] != "kube-router-cfg");
    let daemon_set = find_object(objects, "DaemonSet", NAME)?;
    let router = container(daemon_set, NAME)?;
    if router["image"] == IMAGE {
        router["image"] = json!(format!("{IMAGE}:v{}", version(Builtin::NetworkPolicy)));
    }
    router["imagePullPolicy"] = json!("IfNotPresent");
    set_arguments(router, ranges);
    // With resource requests, kube-router's pods would preempt others on full nodes. kube-proxy has none either.
    remove_field(router, "resources");
    remove_unused_volumes(&mut router["volumeMounts"]);
    let health = json!({"host": "127.0.0.1", "path": "/healthz", "port": 20_244});
    router["readinessProbe"] = json!({"httpGet": health, "periodSeconds": 2, "timeoutSeconds": 5});
    router["livenessProbe"] =
        json!({"httpGet": health, "initialDelaySeconds": 60, "timeoutSeconds": 5});
    let script =
        format!("iptables -w -C {NO_NEIGHBORS} 2>/dev/null || iptables -w -A {NO_NEIGHBORS}");
    let protection = json!({
        "name": "protect-bridge", "image": router["image"], "imagePullPolicy": "IfNotPresent",
        "command": ["/bin/sh", "-c", script],
        "securityContext": router["securityContext"], "volumeMounts": router["volumeMounts"],
    });

    let pod = &mut daemon_set["spec"]["template"]["spec"];
    remove_unused_volumes(&mut pod["volumes"]);
    remove_field(pod, "hostPID");
    remove_field(pod, "initContainers");
    if is_bridged {
        pod["initContainers"] = json!([protection]);
    }
    // Policies must follow pods that move while an API server is down.
    use_api_proxy(daemon_set);
    Ok(())
}

/// Sets the firewall and range arguments, and keeps all others.
fn set_arguments(router: &mut Value, ranges: &[String]) {
    let mut required_args = FIREWALL_ONLY.to_vec();
    required_args.extend(ranges.iter().map(String::as_str));
    let given = router["args"].as_array().into_iter().flatten();
    let mut args: Vec<&str> = given.filter_map(Value::as_str).collect();
    args.retain(|old| {
        required_args
            .iter()
            .all(|new| new.split('=').next() != old.split('=').next())
    });
    args.extend(required_args);
    router["args"] = json!(args);
}

fn remove_unused_volumes(list: &mut Value) {
    if let Some(list) = list.as_array_mut() {
        list.retain(|it| UNUSED_VOLUMES.iter().all(|name| it["name"] != *name));
    }
}
