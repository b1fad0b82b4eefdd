//! The provider that hosts the backup bucket, and the failure domains that include the bucket.

use crate::design::Design;
use quorate_manifest::manifest::{Manifest, Provider, ProviderKind, Role, VolumeBackups};
use quorate_model::domains::DomainKind;
use std::collections::BTreeSet;

/// The host name suffixes of the vendors' S3 endpoints.
const ENDPOINTS: [(&str, ProviderKind); 8] = [
    (".amazonaws.com", ProviderKind::Aws),
    (".cloud.ovh.net", ProviderKind::Ovh),
    (".digitaloceanspaces.com", ProviderKind::Digitalocean),
    (".exo.io", ProviderKind::Exoscale),
    (".googleapis.com", ProviderKind::Gcp),
    (".oraclecloud.com", ProviderKind::Oci),
    (".r2.cloudflarestorage.com", ProviderKind::Cloudflare),
    (".your-objectstorage.com", ProviderKind::Hetzner),
];

pub(super) struct Bucket<'a> {
    pub(super) kind: ProviderKind,
    pub(super) region: Option<String>,
    /// The provider that the manifest names, and all accounts at the endpoint's vendor.
    providers: Vec<&'a Provider>,
}

impl<'a> Bucket<'a> {
    /// Returns `None` if neither the manifest nor the endpoint identifies the bucket's provider.
    pub(super) fn of(manifest: &'a Manifest, settings: &VolumeBackups) -> Option<Self> {
        let location = settings.location(&manifest.metadata.name)?;
        let host = location.repositories.split('/').nth(2)?.split(':').next()?;
        let vendor = ENDPOINTS.iter().find(|(domain, _)| host.ends_with(domain));
        let vendor = vendor.map(|(_, kind)| *kind);
        let providers = manifest.spec.providers.iter();
        let accounts = providers
            .filter(|it| Some(it.kind) == vendor || Some(&it.name) == settings.provider.as_ref());
        Some(Self {
            kind: vendor.or_else(|| Some(accounts.clone().next()?.kind))?,
            region: location.region,
            providers: accounts.collect(),
        })
    }

    /// Returns the failure domains with both the bucket and a worker. Any worker may have an undeclared local volume.
    pub(super) fn fails_with(&self, design: &Design) -> BTreeSet<String> {
        let shared = design.domains.iter().filter(|domain| {
            let has_provider = |provider: &&Provider| match domain.kind {
                DomainKind::Group => provider.failure_groups.contains(&domain.name),
                DomainKind::Provider => provider.name == domain.name,
                _ => false,
            };
            self.providers.iter().any(has_provider)
                && design
                    .nodes_with_role(Role::Worker)
                    .any(|it| domain.nodes.contains(&it))
        });
        shared
            .map(|it| format!("{} {}", it.kind.word(), it.name))
            .collect()
    }
}
