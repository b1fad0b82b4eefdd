//! The credentials and permissions that each type of provider needs, as `quorate providers` lists them.

use quorate_manifest::manifest::ProviderKind;
use serde::Serialize;

/// The credentials and permissions that a user needs to create resources at a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ProviderRequirements {
    /// Where credentials are found if the manifest names none.
    pub credentials: &'static str,
    /// The permissions that the credentials must grant, in the provider's own terms.
    pub permissions: &'static [&'static str],
}

impl ProviderRequirements {
    /// Returns the requirements of a provider type.
    #[must_use]
    pub fn of(kind: ProviderKind) -> Self {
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
            ProviderKind::Oci => (
                "an API key in ~/.oci/config",
                &["the policy in docs/reference/providers.md"],
            ),
            ProviderKind::Exoscale => (
                "EXOSCALE_API_KEY and EXOSCALE_API_SECRET",
                &["a role with the Compute service, and DNS for records"],
            ),
            ProviderKind::Cloudrift => ("CLOUDRIFT_API_KEY", &["an API key of a user or a team"]),
            ProviderKind::Verda => (
                "VERDA_CLIENT_ID and VERDA_CLIENT_SECRET",
                &["Cloud API credentials of one project"],
            ),
        };
        Self {
            credentials,
            permissions,
        }
    }
}
