//! What this version can do with each type of provider, and what it needs there. For people: no adapter
//! reads it.

use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog;
use serde::Serialize;

/// How much of a provider this version covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ProviderSupport {
    /// `quorate apply` creates and changes resources there.
    Built,
    /// Plans, simulations and reports know its machine types or names.
    Planned,
    /// A manifest can name it. Its machine types are unknown, so the manifest has to give their
    /// `capacity`.
    Named,
}

impl ProviderSupport {
    /// That of a type. [`ProviderKind::WITH_ADAPTER`] alone decides what can be built.
    #[must_use]
    pub fn of(kind: ProviderKind) -> Self {
        let known = !kind.has_machines() || catalog::machines(kind).next().is_some();
        match (ProviderKind::WITH_ADAPTER.contains(&kind), known) {
            (true, _) => Self::Built,
            (false, true) => Self::Planned,
            (false, false) => Self::Named,
        }
    }
}

/// What a user has to have before something can be built at a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ProviderRequirements {
    /// Where credentials are found if the manifest names none.
    pub credentials: &'static str,
    /// What these credentials have to allow, in the provider's own words.
    pub permissions: &'static [&'static str],
}

impl ProviderRequirements {
    /// Those of a type; none without an adapter.
    #[must_use]
    pub fn of(kind: ProviderKind) -> Option<Self> {
        let (credentials, permissions): (_, &[_]) = match kind {
            ProviderKind::Hetzner => ("HCLOUD_TOKEN", &["Read & Write in one project"]),
            ProviderKind::Digitalocean => (
                "DIGITALOCEAN_TOKEN or DIGITALOCEAN_ACCESS_TOKEN",
                &[
                    "droplet:create, read, update, delete",
                    "vpc:create, read, update, delete",
                    "firewall:create, read, update, delete",
                    "ssh_key:create, read, delete",
                    "tag:create, read, delete",
                    "image:read",
                    "regions:read",
                    "sizes:read",
                    "for DNS records, domain:create, read, update, delete",
                ],
            ),
            ProviderKind::Libvirt => (
                "the socket of libvirtd, or SSH",
                &["read and write libvirt's socket (group libvirt, or root)"],
            ),
            ProviderKind::Static => ("ssh", &["log in as root, or sudo without a password"]),
            ProviderKind::Rfc2136 => (
                "none: set a TSIG key in `credentials`",
                &["dynamic updates (RFC 2136) of the zone"],
            ),
            ProviderKind::Builtin => (
                "SSH, or a local directory",
                &["write to the directory of the name server's file"],
            ),
            ProviderKind::Cloudflare => (
                "CLOUDFLARE_API_TOKEN",
                &["Zone Read and DNS Write for the zone"],
            ),
            ProviderKind::Aws => (
                "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ~/.aws",
                &["the policy in docs/reference/providers.md"],
            ),
            ProviderKind::Gcp => (
                "GOOGLE_APPLICATION_CREDENTIALS, or what gcloud has stored",
                &["the role in docs/reference/providers.md"],
            ),
            ProviderKind::Azure => (
                "`az login`, or AZURE_TENANT_ID, AZURE_CLIENT_ID, AZURE_CLIENT_SECRET and AZURE_SUBSCRIPTION_ID",
                &["the role in docs/reference/providers.md"],
            ),
            ProviderKind::Openstack | ProviderKind::Ovh => (
                "OS_CLOUD and clouds.yaml, or the variables of an openrc file",
                &["the role `member` in one project"],
            ),
            ProviderKind::Oci
            | ProviderKind::Exoscale
            | ProviderKind::Cloudrift
            | ProviderKind::Verda => return None,
        };
        Some(Self {
            credentials,
            permissions,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requirements_are_known_for_all_that_can_be_built() {
        for kind in ProviderKind::ALL {
            let built = ProviderSupport::of(kind) == ProviderSupport::Built;
            assert_eq!(built, ProviderKind::WITH_ADAPTER.contains(&kind), "{kind}");
            if built {
                let needs = ProviderRequirements::of(kind).unwrap_or_else(|| panic!("{kind}"));
                assert!(!needs.permissions.is_empty(), "{kind}");
            }
        }
    }

    #[test]
    fn support_tells_built_types_from_mere_names() {
        assert_eq!(
            ProviderSupport::of(ProviderKind::Ovh),
            ProviderSupport::Built
        );
        assert_eq!(
            ProviderSupport::of(ProviderKind::Verda),
            ProviderSupport::Named
        );
    }
}
