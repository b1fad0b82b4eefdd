//! Validates the IDs of existing subnets and disk encryption keys: their format at each vendor, and their region.

use crate::view::with_paths;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{ProviderKind, RegionSettings};

/// A vendor's ID formats. An uppercase segment matches any name, and `REGION` matches the region of the settings.
struct IdFormats {
    subnet: &'static str,
    key: &'static str,
}

fn id_formats(kind: ProviderKind) -> IdFormats {
    match kind {
        ProviderKind::Gcp => IdFormats {
            subnet: "projects/PROJECT/regions/REGION/subnetworks/NAME",
            key: "projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/NAME",
        },
        ProviderKind::Azure => IdFormats {
            subnet: "/subscriptions/ID/resourceGroups/GROUP/providers/Microsoft.Network/virtualNetworks/NETWORK/subnets/NAME",
            key: "/subscriptions/ID/resourceGroups/GROUP/providers/Microsoft.Compute/diskEncryptionSets/NAME",
        },
        _ => IdFormats {
            subnet: "subnet-ID",
            key: "arn:PARTITION:kms:REGION:ACCOUNT:KEY",
        },
    }
}

pub(super) fn validate(
    path: &Path,
    kind: ProviderKind,
    region: &str,
    settings: &RegionSettings,
    found: &mut Vec<Finding>,
) {
    let formats = id_formats(kind);
    let mut check_id = |path: &Path, id: &str, pattern: &str| {
        if !matches_format(id, pattern, region) {
            let message = format!("`{id}` is not a valid ID in {region}");
            let finding = Finding::error("resource-id-malformed", path, message);
            found.push(finding.fix(format!(
                "write it as `{}`",
                pattern.replace("REGION", region)
            )));
        }
    };
    let lists = [
        ("subnets", &settings.subnets),
        ("publicSubnets", &settings.public_subnets),
    ];
    for (field, ids) in lists {
        for (path, id) in with_paths(path.field(field), ids) {
            check_id(&path, id, formats.subnet);
        }
    }
    if let Some(key) = &settings.disk_encryption_key {
        check_id(&path.field("diskEncryptionKey"), key, formats.key);
    }
    for (field, ids) in lists {
        if kind != ProviderKind::Aws && ids.len() > 1 {
            let message = format!(
                "`{field}` lists {} subnets, and only one can be used",
                ids.len()
            );
            found.push(
                Finding::error("too-many-subnets", &path.field(field), message)
                    .why("at this vendor, a subnet spans all zones of its region")
                    .fix("keep one subnet"),
            );
        }
    }
}

/// Whether `id` matches a pattern of `IdFormats`. IDs become parts of request paths, so their segments may contain only
/// characters that are valid in names.
fn matches_format(id: &str, pattern: &str, region: &str) -> bool {
    if let Some(prefix) = pattern.strip_suffix("ID").filter(|it| it.ends_with('-')) {
        let digits = id.strip_prefix(prefix).unwrap_or_default();
        return !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_hexdigit());
    }
    let separator = if pattern.contains('/') { '/' } else { ':' };
    let is_name = |text: &str| {
        let is_allowed = |c: char| c.is_alphanumeric() || "-_.():/".contains(c);
        !text.trim_matches('.').is_empty() && text.chars().all(is_allowed)
    };
    let matches = |(part, expected): (&str, &str)| {
        if expected == "REGION" {
            part == region
        } else if !expected.is_empty() && expected.bytes().all(|it| it.is_ascii_uppercase()) {
            is_name(part)
        } else {
            // Azure's own tools are inconsistent in the case of these segments.
            part == expected || (pattern.starts_with('/') && part.eq_ignore_ascii_case(expected))
        }
    };
    id.split(separator).count() == pattern.split(separator).count()
        && id
            .split(separator)
            .zip(pattern.split(separator))
            .all(matches)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::rule_cases::{RuleCase, case};
    use serde_json::json;

    const GOOGLE_SUBNET: &str = "projects/host/regions/europe-west3/subnetworks/nodes";

    pub(crate) fn cases() -> Vec<RuleCase> {
        let by_name = json!({"eu-central-1": {"subnets": ["private-a"]}});
        let two = json!({"europe-west3": {"subnets": [GOOGLE_SUBNET, GOOGLE_SUBNET]}});
        vec![
            case("resource-id-malformed", "providers/1/regions", by_name).with_error(),
            case("too-many-subnets", "providers/2/regions", two).with_error(),
        ]
    }

    #[test]
    fn ids_need_their_vendors_format_and_their_entrys_region() {
        let [aws, google, azure] =
            [ProviderKind::Aws, ProviderKind::Gcp, ProviderKind::Azure].map(id_formats);
        let azure_subnet = |group: &str| {
            format!(
                "/subscriptions/1/resourcegroups/{group}/providers/Microsoft.Network/virtualNetworks/a/subnets/b"
            )
        };
        for (id, form, region, is_valid) in [
            ("subnet-0a1b", aws.subnet, "eu-central-1", true),
            ("subnet-", aws.subnet, "eu-central-1", false),
            ("vpc-0a1b", aws.subnet, "eu-central-1", false),
            (
                "arn:aws:kms:eu-central-1:123456789012:key/a-1",
                aws.key,
                "eu-central-1",
                true,
            ),
            (
                "arn:aws:kms:eu-west-1:123456789012:key/a-1",
                aws.key,
                "eu-central-1",
                false,
            ),
            (GOOGLE_SUBNET, google.subnet, "europe-west3", true),
            (GOOGLE_SUBNET, google.subnet, "europe-west1", false),
            ("nodes", google.subnet, "europe-west3", false),
            (
                &azure_subnet("network"),
                azure.subnet,
                "swedencentral",
                true,
            ),
            (&azure_subnet(".."), azure.subnet, "swedencentral", false),
            (&azure_subnet("a?b"), azure.subnet, "swedencentral", false),
            (&azure_subnet("network"), azure.key, "swedencentral", false),
        ] {
            assert_eq!(
                matches_format(id, form, region),
                is_valid,
                "{id} in {region}"
            );
        }
    }
}
