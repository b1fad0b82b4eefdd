//! Keepalives of the mesh, and etcd members behind NAT.
//!
//! Addresses, ports and MTU of the mesh have rules of their own in this crate.

use super::view::{ManifestView, error_or_warning};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Domain, Role};
use quorate_manifest::time::Span;

/// WireGuard counts keepalives in 16 bits of seconds.
const KEEPALIVE_MAX: Span = Span::from_secs(65_535);
/// NATs forget UDP after 30 s in practice (WireGuard's documentation asks for 25 s), although
/// RFC 4787 wants two minutes.
const NAT_TIMEOUT: Span = Span::from_secs(30);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let path = view.spec_path("mesh").field("keepalive");
    let keepalive = view.spec.mesh.keepalive;
    let hosts = || view.spec.node_pools.iter().flat_map(|pool| &pool.hosts);
    if keepalive.0 > KEEPALIVE_MAX || !keepalive.0.0.is_multiple_of(1_000_000_000) {
        let message = format!("{keepalive} is not a valid keepalive");
        found.push(
            Finding::error("keepalive-out-of-bounds", &path, message)
                .why("WireGuard counts whole seconds up to 65535; 0 turns keepalives off")
                .fix("write `25s`"),
        );
    } else if (keepalive.0 == Span::ZERO || keepalive.0 > NAT_TIMEOUT)
        && hosts().any(|host| host.behind_nat)
    {
        let message = format!("hosts behind NAT need a keepalive of at most 30s, not {keepalive}");
        found.push(
            Finding::warning("keepalive-outlives-nat", &path, message)
                .why("a NAT drops a connection after about 30 s without packets")
                .fix("write `25s`"),
        );
    }
    let members = view
        .pools_with_role(Role::ControlPlane)
        .flat_map(|pool| &pool.hosts);
    if members.filter(|host| host.behind_nat).count() > 1 {
        let hard = view.must_survive(Domain::Node);
        let message = "two etcd members are behind NAT and cannot connect to each other";
        found.push(
            error_or_warning(
                hard,
                "etcd-behind-nat",
                &view.spec_path("nodePools"),
                message,
            )
            .why("members that cannot reach each other count as lost")
            .fix("for all members but one, use hosts that others can connect to"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    const KEEPALIVE: &str = "/spec/mesh/keepalive";
    const NAT: &str = "/spec/nodePools/3/hosts/0/behindNat";

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("keepalive-out-of-bounds", KEEPALIVE, json!("1500ms")),
            case("keepalive-out-of-bounds", KEEPALIVE, json!("65536s")),
            case("keepalive-outlives-nat", KEEPALIVE, json!("31s")).and_set(NAT, json!(true)),
            case("keepalive-outlives-nat", KEEPALIVE, json!("0s")).and_set(NAT, json!(true)),
            case("etcd-behind-nat", NAT, json!(true))
                .and_set("/spec/nodePools/3/hosts/1/behindNat", json!(true))
                .and_set(
                    "/spec/nodePools/3/roles",
                    json!(["control-plane", "worker"]),
                )
                .with("zero-slack-after-loss")
                .with_error(),
        ]
    }

    #[test]
    fn mesh_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn keepalive_accepts_its_bounds() {
        assert_codes(vec![
            RuleCase::clean(KEEPALIVE, json!("30s")).and_set(NAT, json!(true)),
            RuleCase::clean(KEEPALIVE, json!("0s")),
            RuleCase::clean(KEEPALIVE, json!("65535s")),
        ]);
    }
}
