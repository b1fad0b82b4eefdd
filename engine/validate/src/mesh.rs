//! Validates the mesh's keepalives, and machines behind NAT.
//!
//! The mesh's addresses, ports and MTU are validated in other modules of this crate.

mod machines;
mod private_pools;
mod relay_nodes;

use super::view::ManifestView;
use machines::MeshMachines;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::NodePool;
use quorate_manifest::time::Span;

/// WireGuard stores the keepalive interval as a 16-bit number of seconds.
const KEEPALIVE_MAX: Span = Span::from_secs(65_535);
/// NATs drop UDP mappings after 30 s in practice (WireGuard's documentation recommends a keepalive of 25 s), although
/// RFC 4787 requires two minutes.
const NAT_TIMEOUT: Span = Span::from_secs(30);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let path = view.spec_path("mesh").field("keepalive");
    let keepalive = view.spec.mesh.keepalive;
    let has_nat = view.spec.node_pools.iter().any(is_behind_nat);
    if keepalive.0 > KEEPALIVE_MAX || !keepalive.0.0.is_multiple_of(1_000_000_000) {
        let message = format!("{keepalive} is not a valid keepalive");
        found.push(
            Finding::error("keepalive-out-of-bounds", &path, message)
                .why("WireGuard counts whole seconds up to 65535; 0 turns keepalives off")
                .fix("write `25s`"),
        );
    } else if (keepalive.0 == Span::ZERO || keepalive.0 > NAT_TIMEOUT) && has_nat {
        let message = format!("hosts behind NAT need a keepalive of at most 30s, not {keepalive}");
        found.push(
            Finding::warning("keepalive-outlives-nat", &path, message)
                .why("a NAT drops a connection after about 30 s without packets")
                .fix("write `25s`"),
        );
    }
    if has_nat {
        let machines = MeshMachines::of(view);
        relay_nodes::validate(view, &machines, found);
        private_pools::validate(view, &machines, found);
    }
}

fn is_behind_nat(pool: &NodePool) -> bool {
    pool.is_private() || pool.hosts.iter().any(|host| host.behind_nat)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};

    const KEEPALIVE: &str = "mesh/keepalive";
    const NAT: &str = "nodePools/3/hosts/0/behindNat";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let mut cases = vec![
            case("keepalive-out-of-bounds", KEEPALIVE, "1500ms"),
            case("keepalive-out-of-bounds", KEEPALIVE, "65536s"),
            case("keepalive-outlives-nat", KEEPALIVE, "31s").and_set(NAT, true),
            case("keepalive-outlives-nat", KEEPALIVE, "0s").and_set(NAT, true),
        ];
        cases.extend(super::relay_nodes::tests::cases());
        cases.extend(super::private_pools::tests::cases());
        cases
    }

    #[test]
    fn mesh_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn keepalive_accepts_its_bounds() {
        assert_codes(vec![
            RuleCase::clean(KEEPALIVE, "30s").and_set(NAT, true),
            RuleCase::clean(KEEPALIVE, "0s"),
            RuleCase::clean(KEEPALIVE, "65535s"),
        ]);
    }
}
