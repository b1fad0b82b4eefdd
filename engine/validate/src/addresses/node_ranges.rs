//! Validates each node's pod CIDR: Kubernetes must be able to allocate it, and it must fit the node's pods.

use crate::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{CniName, Kubernetes};

/// The prefix length of each node's pod CIDR with kubeadm's defaults.
pub(super) const POD_PREFIX: u8 = 24;
/// The controller manager allocates at most 2^16 ranges.
const MAX_SUBNET_BITS: u8 = 16;
/// The kubelet's default `maxPods`.
const MAX_PODS: u64 = 110;
/// The addresses of a pod CIDR that no pod can have: the network, gateway and broadcast addresses.
const RESERVED_ADDRESSES: u64 = 3;

/// The name and value of the controller manager argument that overrides the prefix length.
fn prefix_argument(kubernetes: &Kubernetes) -> Option<(&str, &str)> {
    let mut arguments = kubernetes.controller_manager.extra_args.pairs().into_iter();
    arguments.rfind(|(name, _)| ["node-cidr-mask-size", "node-cidr-mask-size-ipv4"].contains(name))
}

/// The prefix length of each node's pod CIDR. Only Flannel uses the controller manager's setting.
pub(super) fn node_prefix(kubernetes: &Kubernetes) -> u8 {
    let configured =
        prefix_argument(kubernetes).filter(|_| kubernetes.cni.name == CniName::Flannel);
    let configured = configured.and_then(|(_, value)| value.parse().ok());
    configured
        .filter(|prefix| *prefix <= 32)
        .unwrap_or(POD_PREFIX)
}

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    let path = view.spec_path("kubernetes");
    let args_path = path.field("controllerManager").field("extraArgs");
    let pod_cidr = kubernetes.pod_cidr;
    let allowed = pod_cidr.prefix_len()..=(pod_cidr.prefix_len() + MAX_SUBNET_BITS).min(32);
    if let Some((name, value)) = prefix_argument(kubernetes)
        && !value.parse().is_ok_and(|prefix| allowed.contains(&prefix))
    {
        let message = format!("{pod_cidr} cannot be divided by `{name}: {value}`");
        let (min, max) = allowed.into_inner();
        return found.push(
            Finding::error("node-range-impossible", &args_path, message)
                .why("the controller manager does not start with this value")
                .fix(format!("write a number from {min} to {max}; 24 is usual")),
        );
    }
    // The other plugins give a node more addresses when it needs them, or have settings of their own.
    if !matches!(kubernetes.cni.name, CniName::Flannel | CniName::Bridge) {
        return;
    }
    let prefix = node_prefix(kubernetes);
    let capacity = (1u64 << (32 - prefix)).saturating_sub(RESERVED_ADDRESSES);
    let configured = kubernetes.kubelet.get("maxPods").and_then(|it| it.as_u64());
    let pods = configured.unwrap_or(MAX_PODS);
    if pods > capacity {
        let path = configured.map_or(args_path, |_| path.field("kubelet").field("maxPods"));
        let message = format!(
            "a node accepts {pods} pods, but its /{prefix} has addresses for only {capacity}"
        );
        found.push(
            Finding::warning("max-pods-exceed-range", &path, message)
                .why("additional pods are scheduled on the node, but never start")
                .fix(format!("set `kubelet.maxPods` to {capacity} or less")),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let manager = "kubernetes/controllerManager";
        let mask = |size: &str| json!({"extraArgs": {"node-cidr-mask-size": size}});
        let many = json!({"maxPods": 400});
        let cases = [
            case("node-range-impossible", manager, mask("15")).with("pods-too-small"),
            case("node-range-impossible", manager, mask("/24")).with_error(),
            case("pods-too-small", manager, mask("16")).with_error(),
            case("max-pods-exceed-range", manager, mask("26")).with_warning(),
            case("max-pods-exceed-range", "kubernetes/kubelet", many),
            RuleCase::clean(manager, mask("23")),
        ];
        let flannel = |one: RuleCase| one.and_set("kubernetes/cni", json!({"name": "flannel"}));
        cases.map(flannel).into()
    }

    #[test]
    fn node_range_rules_report_their_codes() {
        assert_codes(cases());
    }
}
