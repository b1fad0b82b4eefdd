//! Warns of settings that work today, but lose data or cause an outage later unless another setting is added.

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{EncryptionProvider, Role};
use quorate_manifest::time::Span;
use serde_json::Value;

/// The sysctls that the kubelet requires and that differ from the defaults of Linux.
const KUBELET_SYSCTLS: [(&str, &str); 3] = [
    ("vm.overcommit_memory", "1"),
    ("kernel.panic", "10"),
    ("kernel.panic_on_oops", "1"),
];

/// The ports that the Services of many charts request by default.
const CONTESTED_PORTS: [u16; 2] = [80, 443];

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    found.extend(encryption_without_backup(view));
    found.extend(single_ssh_source(view));
    asynchronous_fast_failover(view, found);
    missing_kubelet_sysctls(view, found);
    unreserved_ports(view, found);
}

fn encryption_without_backup(view: ManifestView<'_>) -> Option<Finding> {
    let kubernetes = view.spec.kubernetes.as_ref()?;
    let provider = kubernetes.api_server.encryption.as_ref()?.provider;
    (provider != EncryptionProvider::Identity && kubernetes.etcd.backup.is_none()).then(|| {
        let path = view.spec_path("kubernetes").field("apiServer");
        let message = "only the control plane nodes have the key that encrypts Secrets";
        let path = path.field("encryption");
        Finding::warning("encryption-without-backup", &path, message)
            .why("if you lose these nodes, the Secrets in all etcd snapshots are unreadable")
            .fix("set `kubernetes.etcd.backup`, because backups include the key")
    })
}

fn single_ssh_source(view: ManifestView<'_>) -> Option<Finding> {
    let firewall = view.spec.firewall.as_ref()?;
    let [source] = firewall.ssh[..] else {
        return None;
    };
    (firewall.machines && source.prefix_len() == 32).then(|| {
        let path = view.spec_path("firewall").field("ssh");
        let message = format!("the machines accept SSH only from {}", source.addr());
        Finding::warning("ssh-from-one-address", &path, message)
            .why("if you lose that address, Quorate cannot log in to allow another one")
            .fix("add a second address, such as that of a bastion host")
    })
}

fn asynchronous_fast_failover(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    if !view.spec.failover.is_some_and(|it| it.endpoints) {
        return;
    }
    for (path, workload) in view.workloads() {
        let replication = workload.data.and_then(|data| data.replication);
        if replication.is_some_and(|it| it.fast_failover && it.lag.0 > Span::ZERO) {
            let path = path
                .field("data")
                .field("replication")
                .field("fastFailover");
            let name = &workload.name;
            let message = format!("`{name}` uses fast failover with asynchronous replication");
            found.push(
                Finding::warning("fast-failover-loses-writes", &path, message)
                    .why(
                        "a network interruption of 3 seconds causes a failover, and the writes that the old primary \
                         still acknowledges are lost",
                    )
                    .fix(
                        "require synchronous replication and set `lag: 0s`, or remove `fastFailover` and the pods' \
                         label",
                    ),
            );
        }
    }
}

fn missing_kubelet_sysctls(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let kubelet = view.spec.kubernetes.as_ref().map(|it| &it.kubelet);
    if kubelet.and_then(|it| it.get("protectKernelDefaults")) != Some(&Value::Bool(true)) {
        return;
    }
    let runs_kubelet = |role: &Role| matches!(role, Role::ControlPlane | Role::Worker);
    for (path, pool) in view.pools() {
        let missing: Vec<_> = KUBELET_SYSCTLS
            .iter()
            .filter(|(name, value)| {
                pool.sysctls
                    .get(*name)
                    .is_none_or(|it| it.to_string() != *value)
            })
            .map(|(name, value)| format!("{name}: {value}"))
            .collect();
        if !missing.is_empty() && pool.roles.iter().any(runs_kubelet) {
            let name = &pool.name;
            let message = format!("`{name}` lacks sysctls that `protectKernelDefaults` requires");
            found.push(
                Finding::warning("kubelet-sysctls-missing", &path, message)
                    .why("unless the image sets them, the kubelet does not start on a new or rebooted machine")
                    .fix(format!("add `{{ {} }}` to the pool's `sysctls`", missing.join(", "))),
            );
        }
    }
}

fn unreserved_ports(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, listener) in view.listeners() {
        let is_unreserved = listener.service && listener.reserved_for.is_none();
        if is_unreserved && CONTESTED_PORTS.contains(&listener.port) {
            let message = format!(
                "a Service in any namespace can claim port {}",
                listener.port
            );
            found.push(
                Finding::warning("port-not-reserved", &path.field("service"), message)
                    .why("while you recreate your Service, another one can take the port and its traffic")
                    .fix("name your Service in `reservedFor`, such as `gateway/traefik`"),
            );
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const SERVER: &str = "kubernetes/apiServer";
    const KUBELET: &str = "kubernetes/kubelet";
    const FIREWALL: &str = "firewall";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let listener = json!({"name": "http", "kind": "ingress", "port": 80, "service": true});
        let replication = json!({"lag": "1s", "failover": "30s", "fastFailover": true});
        vec![
            case(
                "encryption-without-backup",
                SERVER,
                json!({"encryption": {}}),
            ),
            case(
                "ssh-from-one-address",
                FIREWALL,
                json!({"ssh": ["192.0.2.7/32"]}),
            ),
            case(
                "kubelet-sysctls-missing",
                KUBELET,
                json!({"protectKernelDefaults": true}),
            ),
            case("port-not-reserved", "loadBalancers/1/roles/-", listener),
            case("fast-failover-loses-writes", "failover", json!({}))
                .and_set("workloads/1/data/replication", replication)
                .and_set("resilience/rpo", "1s")
                .with("operator-missing"),
        ]
    }

    #[test]
    fn missing_precautions_are_warnings() {
        assert_codes(cases().into_iter().map(RuleCase::with_warning).collect());
    }

    #[test]
    fn harmless_settings_need_no_precaution() {
        assert_codes(vec![
            RuleCase::clean(SERVER, json!({"encryption": {"provider": "identity"}})),
            RuleCase::clean(KUBELET, json!({"protectKernelDefaults": false})),
            RuleCase::clean(FIREWALL, json!({"ssh": ["192.0.2.0/24"]})),
            RuleCase::clean(
                FIREWALL,
                json!({"ssh": ["192.0.2.7/32"], "machines": false}),
            ),
        ]);
    }
}
