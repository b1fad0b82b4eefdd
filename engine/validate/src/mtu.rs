//! Validates fixed MTUs: mesh packets must fit the underlying networks, and pod packets must fit the mesh.

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{CniName, Mtu, Role};
use quorate_model::catalog::{path_mtu, public_mtu};
use quorate_model::graph::MESH_OVERHEAD;

/// The overhead of VXLAN over IPv4 (RFC 7348), which Cilium, Calico and Flannel use by default.
const VXLAN_OVERHEAD: u16 = 50;
/// Every IPv6 link must support this MTU (RFC 8200), so it works even where path MTU discovery is blocked.
const MTU_MIN: u16 = 1_280;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let pools = view.spec.node_pools.iter();
    let kinds = pools.filter_map(|pool| view.kind(pool));
    let path_mtu = path_mtu(kinds.clone());
    let safe_mtu = path_mtu - MESH_OVERHEAD;
    let mesh_path = view.spec_path("mesh").field("mtu");
    let mesh_mtu = match view.spec.mesh.mtu {
        Mtu::Auto => safe_mtu,
        Mtu::Fixed(mtu) => mtu,
    };
    if mesh_mtu > safe_mtu {
        let message = format!(
            "an MTU of {mesh_mtu} is too large: the path MTU is {path_mtu}, and WireGuard uses \
             {MESH_OVERHEAD} bytes of it"
        );
        let finding = if mesh_mtu > public_mtu(kinds) - MESH_OVERHEAD {
            Finding::error("mesh-mtu-too-large", &mesh_path, message)
                .why("only large packets are dropped, so connections open and then hang")
        } else {
            Finding::warning("mesh-mtu-too-large", &mesh_path, message)
                .why("private networks fragment every large packet")
        };
        found.push(finding.fix(format!("write `mtu: auto`, or at most {safe_mtu}")));
    } else if mesh_mtu < MTU_MIN {
        let message = format!("an MTU of {mesh_mtu} is smaller than any network requires");
        found.push(
            Finding::error("mesh-mtu-too-small", &mesh_path, message)
                .why("IPv6 does not work below 1280, and each packet wastes more on headers")
                .fix(format!("write `mtu: auto`, or {MTU_MIN} to {safe_mtu}")),
        );
    }
    let Some(Mtu::Fixed(cni_mtu)) = view.spec.kubernetes.as_ref().map(|k| k.cni.mtu) else {
        return;
    };
    let path = view.spec_path("kubernetes").field("cni").field("mtu");
    let plugin = view.spec.kubernetes.as_ref().map(|k| k.cni.name);
    let overhead = match plugin {
        // The mesh routes to pods directly, without encapsulation.
        Some(CniName::Bridge) => 0,
        Some(CniName::Cilium | CniName::Calico | CniName::Flannel) | None => VXLAN_OVERHEAD,
    };
    let max = mesh_mtu.saturating_sub(overhead);
    if cni_mtu > max {
        let vxlan_note = match overhead {
            0 => String::new(),
            _ => format!(", and VXLAN uses {overhead} bytes of it"),
        };
        let message =
            format!("an MTU of {cni_mtu} is too large: the mesh MTU is {mesh_mtu}{vxlan_note}");
        found.push(
            Finding::error("cni-mtu-too-large", &path, message)
                .why(
                    "large packets between pods on different nodes are dropped, so connections \
                     hang",
                )
                .fix(format!("write `mtu: auto`, or at most {max}")),
        );
    } else if cni_mtu < MTU_MIN - overhead && view.pools_with_role(Role::Worker).next().is_some() {
        let message =
            format!("an MTU of {cni_mtu} is smaller than even the smallest mesh MTU requires");
        found.push(
            Finding::error("cni-mtu-too-small", &path, message)
                .why("each packet wastes more on headers")
                .fix(format!(
                    "write `mtu: auto`, or {} to {max}",
                    MTU_MIN - overhead
                )),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};

    const MESH: &str = "mesh/mtu";
    const CNI: &str = "kubernetes/cni/mtu";

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            // gcp's MTU is 1460, so 1380 is the maximum; hetzner's private networks carry 1370 unfragmented.
            case("mesh-mtu-too-large", MESH, 1381).with_error(),
            case("mesh-mtu-too-large", MESH, 1380).with_warning(),
            case("mesh-mtu-too-small", MESH, 1279),
            case("cni-mtu-too-large", CNI, 1321),
            case("cni-mtu-too-large", CNI, 1231).and_set(MESH, 1280),
            case("cni-mtu-too-small", CNI, 1229),
        ]
    }

    #[test]
    fn mtu_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn bridge_adds_no_overhead() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        let kubernetes = manifest.spec.kubernetes.as_mut().expect("given");
        kubernetes.cni.name = super::CniName::Bridge;
        kubernetes.cni.mtu = super::Mtu::Fixed(1_500);
        let found = crate::validate(&manifest);
        let finding = found.iter().find(|one| one.code == "cni-mtu-too-large");
        let message = &finding.expect("it is too large").message;
        assert!(message.ends_with("the mesh MTU is 1370"), "{message}");
    }

    #[test]
    fn mtu_accepts_its_bounds() {
        assert_codes(vec![
            RuleCase::clean(MESH, 1370),
            RuleCase::clean(MESH, 1280),
            RuleCase::clean(CNI, 1320),
            RuleCase::clean(CNI, 1230),
        ]);
    }
}
