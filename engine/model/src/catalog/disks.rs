//! The disks that machines are created with. Adapters order them, and reports price them.

use quorate_manifest::manifest::ProviderKind;

/// The default root disk at AWS, in GiB. Machine images default to 8, which Kubernetes' container images almost fill.
pub const AWS_BOOT_GIB: u64 = 40;

/// The default boot disk at Google Cloud, in GiB. The vendor's own default is the size of the image, often 10.
pub const GCP_BOOT_GIB: u64 = 50;

/// The default boot disk at Exoscale, OCI and Verda, in GiB. OCI accepts no smaller size.
pub const DEFAULT_BOOT_GIB: u64 = 50;

/// Azure's disk tiers: the maximum size of each in GiB, and the number in its name.
const AZURE_TIERS: [(u64, u8); 14] = [
    (4, 1),
    (8, 2),
    (16, 3),
    (32, 4),
    (64, 6),
    (128, 10),
    (256, 15),
    (512, 20),
    (1_024, 30),
    (2_048, 40),
    (4_096, 50),
    (8_192, 60),
    (16_384, 70),
    (u64::MAX, 80),
];

/// Returns an SSD-backed disk type at Google Cloud, because the vendor's default is too slow for etcd. A3 Ultra, bare
/// metal and all machine types since the fourth generation, such as `n4-standard-2`, accept only Hyperdisk.
#[must_use]
pub fn gcp_disk_type(machine_type: &str) -> &'static str {
    let series = machine_type.split('-').next().unwrap_or_default();
    let generation = series.chars().find_map(|letter| letter.to_digit(10));
    let needs_hyperdisk = matches!(generation, Some(4..))
        || machine_type.starts_with("a3-ultragpu-")
        || machine_type.ends_with("-metal");
    if needs_hyperdisk {
        "hyperdisk-balanced"
    } else {
        "pd-balanced"
    }
}

/// Whether an Azure machine type supports premium disks, which etcd needs. Such types have an `s` in their size, as in
/// `Standard_D2s_v5`.
#[must_use]
pub fn azure_has_premium_disks(machine_type: &str) -> bool {
    let size = machine_type.split('_').nth(1).unwrap_or_default();
    size.contains(['s', 'S'])
}

/// Returns the name of a machine's disk in the vendor's price list, such as `pd-balanced` or `P10`. `None` if all of
/// the vendor's machine disks have the same price.
#[must_use]
pub fn billed_disk_type(kind: ProviderKind, machine_type: &str, gib: u64) -> Option<String> {
    match kind {
        ProviderKind::Gcp => Some(gcp_disk_type(machine_type).to_owned()),
        ProviderKind::Azure => {
            let (_, tier) = AZURE_TIERS
                .into_iter()
                .find(|(max_gib, _)| gib <= *max_gib)?;
            let premium = azure_has_premium_disks(machine_type);
            Some(format!("{}{tier}", if premium { 'P' } else { 'E' }))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ProviderKind::{Aws, Azure, Gcp};

    #[test]
    fn names_of_machine_types_say_which_disks_they_take() {
        for (kind, machine_type, gib, disk) in [
            (Gcp, "e2-standard-2", 50, Some("pd-balanced")),
            (Gcp, "n2d-standard-4", 50, Some("pd-balanced")),
            (Gcp, "c3-standard-4", 50, Some("pd-balanced")),
            (Gcp, "custom-4-5120", 50, Some("pd-balanced")),
            (Gcp, "n4-standard-2", 50, Some("hyperdisk-balanced")),
            (Gcp, "c4a-standard-4", 50, Some("hyperdisk-balanced")),
            (Gcp, "a3-highgpu-8g", 50, Some("pd-balanced")),
            (Gcp, "a3-ultragpu-8g", 50, Some("hyperdisk-balanced")),
            (Gcp, "c3-standard-192-metal", 50, Some("hyperdisk-balanced")),
            (Azure, "Standard_D2s_v5", 30, Some("P4")),
            (Azure, "Standard_DS2_v2", 128, Some("P10")),
            (Azure, "Standard_B2s", 129, Some("P15")),
            (Azure, "Standard_D2_v5", 30, Some("E4")),
            (Azure, "Standard_A2m_v2", 1_000, Some("E30")),
            (Azure, "Basic_A1", 33, Some("E6")),
            (Aws, "m7i.large", 40, None),
        ] {
            let found = billed_disk_type(kind, machine_type, gib);
            assert_eq!(found.as_deref(), disk, "{machine_type}");
        }
    }
}
