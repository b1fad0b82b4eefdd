//! Duplicates all DNS records at a second provider. Resolvers then query the provider that still responds.

use super::{ChangedPart, ManifestChange, add};
use crate::data::PlanningData;
use quorate_manifest::manifest::{Dns, Manifest, Provider};
use serde_json::json;

/// Returns one change for each provider that could also serve the records. If there is none, adds name servers.
pub(in crate::advice) fn second_dns_provider(
    manifest: &Manifest,
    data: &PlanningData,
) -> Vec<ManifestChange> {
    let spec = &manifest.spec;
    let Some(first) = spec.dns.first() else {
        return Vec::new();
    };
    let is_suitable = |provider: &&Provider| {
        provider.kind.has_dns()
            && !data.terms.excludes(provider.kind)
            && spec.checks_addresses(&provider.name)
            && spec.dns.iter().all(|dns| dns.provider != provider.name)
    };
    let suitable = spec.providers.iter().filter(is_suitable);
    let mut changes: Vec<_> = suitable
        .map(|one| duplicate_at(&one.name, &spec.dns))
        .collect();
    if changes.is_empty() {
        let name = format!("{}-2", first.provider);
        let endpoint = "ssh://root@ns2.example.com/etc/quorate/dns";
        let provider = json!({"name": name, "type": "builtin", "endpoint": endpoint});
        let mut change = duplicate_at(&name, &spec.dns);
        change.patch.insert(0, add("/spec/providers/-", provider));
        changes.push(change);
    }
    changes
}

fn duplicate_at(provider: &str, records: &[Dns]) -> ManifestChange {
    let repeated = |dns: &Dns| Dns {
        provider: provider.to_owned(),
        create_zone: false,
        ..dns.clone()
    };
    let patch = records
        .iter()
        .map(|dns| add("/spec/dns/-", json!(repeated(dns))));
    let text =
        format!("{provider} also serves all DNS records (delegate their zones to both providers)");
    ManifestChange::new(
        ChangedPart::setting("providers of names", text),
        patch.collect(),
    )
}
