//! Claudie's cloud accounts, and what Claudie supports for each type of provider.

use quorate_manifest::manifest::ProviderKind;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Provider")]
pub(crate) struct ClaudieProvider {
    /// At most 15 characters.
    pub(crate) name: String,
    /// Which vendor.
    pub(crate) provider_type: ProviderType,
    /// The Secret with the credentials.
    pub(crate) secret_ref: SecretRef,
    /// Other templates than the default ones.
    pub(crate) templates_ref: Option<TemplatesRef>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum ProviderType {
    Gcp,
    Hetzner,
    Aws,
    Oci,
    Azure,
    Cloudflare,
    Openstack,
    Exoscale,
    Cloudrift,
    Verda,
    Ovh,
}

impl ProviderType {
    /// The corresponding kind in Quorate's manifest, which has the same name.
    pub(crate) fn kind(self) -> ProviderKind {
        match self {
            Self::Gcp => ProviderKind::Gcp,
            Self::Hetzner => ProviderKind::Hetzner,
            Self::Aws => ProviderKind::Aws,
            Self::Oci => ProviderKind::Oci,
            Self::Azure => ProviderKind::Azure,
            Self::Cloudflare => ProviderKind::Cloudflare,
            Self::Openstack => ProviderKind::Openstack,
            Self::Exoscale => ProviderKind::Exoscale,
            Self::Cloudrift => ProviderKind::Cloudrift,
            Self::Verda => ProviderKind::Verda,
            Self::Ovh => ProviderKind::Ovh,
        }
    }

    /// Whether Claudie can create spot machines at this provider.
    pub(crate) fn has_spot(self) -> bool {
        match self {
            Self::Gcp | Self::Verda | Self::Aws | Self::Azure | Self::Oci => true,
            Self::Hetzner | Self::Cloudflare | Self::Openstack => false,
            Self::Exoscale | Self::Cloudrift | Self::Ovh => false,
        }
    }

    /// Whether Claudie can host DNS zones at this provider.
    pub(crate) fn has_dns(self) -> bool {
        match self {
            Self::Gcp | Self::Aws | Self::Azure | Self::Oci | Self::Cloudflare => true,
            Self::Hetzner | Self::Exoscale | Self::Ovh => true,
            Self::Openstack | Self::Cloudrift | Self::Verda => false,
        }
    }

    /// Whether Claudie has DNS health checks at this provider; at Cloudflare they are a paid add-on.
    pub(crate) fn has_dns_checks(self) -> bool {
        match self {
            Self::Aws | Self::Azure | Self::Gcp | Self::Oci | Self::Cloudflare => true,
            Self::Hetzner | Self::Ovh | Self::Exoscale => false,
            Self::Openstack | Self::Cloudrift | Self::Verda => false,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SecretRef {
    /// The Secret's name.
    pub(crate) name: String,
    /// The Secret's namespace.
    pub(crate) namespace: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TemplatesRef {
    /// The TemplateGitReference's name.
    pub(crate) name: String,
    /// Its namespace.
    pub(crate) namespace: Option<String>,
}
