//! Detects machine types with ARM processors. An image runs on only one architecture.

use quorate_manifest::manifest::ProviderKind;

/// Whether a machine type has ARM processors, according to its vendor's naming scheme.
pub(super) fn has_arm(kind: ProviderKind, machine_type: &str) -> bool {
    // The suffix after the generation: `gd` in `m7gd`, `ps` in `D2ps`.
    let features = |series: &str| -> String {
        let rest = series.trim_start_matches(|c: char| c.is_ascii_alphabetic());
        rest.trim_start_matches(|c: char| c.is_ascii_digit())
            .to_owned()
    };
    match kind {
        ProviderKind::Hetzner => machine_type.starts_with("cax"),
        ProviderKind::Aws => {
            let series = machine_type.split('.').next().unwrap_or_default();
            series == "a1" || features(series).contains('g')
        }
        ProviderKind::Azure => {
            let series = machine_type.split('_').nth(1).unwrap_or_default();
            features(series).contains('p')
        }
        ProviderKind::Gcp => {
            let series = machine_type.split('-').next().unwrap_or_default();
            series.ends_with('a')
        }
        ProviderKind::Oci => [".A1.", ".A2."]
            .iter()
            .any(|series| machine_type.contains(series)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arm_is_seen_in_the_name() {
        for (kind, arm, others) in [
            (
                ProviderKind::Hetzner,
                &["cax11"][..],
                &["cx23", "ccx13", "cpx22"][..],
            ),
            (
                ProviderKind::Aws,
                &["t4g.medium", "m7gd.large", "g5g.xlarge", "a1.large"],
                &["t3a.large", "m6i.large", "g4dn.xlarge"],
            ),
            (
                ProviderKind::Azure,
                &["Standard_D2ps_v5", "Standard_B2pls_v2"],
                &["Standard_D2as_v5", "Standard_B2ms", "Standard_F2s_v2"],
            ),
            (
                ProviderKind::Gcp,
                &["t2a-standard-2", "c4a-standard-2"],
                &["t2d-standard-2", "e2-medium"],
            ),
            (
                ProviderKind::Oci,
                &["VM.Standard.A1.Flex 2/8"],
                &["VM.Standard.E5.Flex 2/8"],
            ),
        ] {
            for name in arm {
                assert!(has_arm(kind, name), "{name}");
            }
            for name in others {
                assert!(!has_arm(kind, name), "{name}");
            }
        }
    }
}
