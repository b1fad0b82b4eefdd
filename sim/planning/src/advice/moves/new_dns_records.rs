//! Adds a DNS name for each load balancer that has none. Without a name, clients know only a single address.

use super::{ChangedPart, ManifestChange, add};
use crate::advice::PatchOperation;
use quorate_manifest::manifest::{Cluster, Manifest};
use serde_json::json;

/// A placeholder for the user's zone, if the manifest names none.
const EXAMPLE_ZONE: &str = "example.com";

/// The provider and zone for a new DNS record.
struct DnsTarget {
    provider: String,
    /// `None` if the manifest names no zone at this provider.
    zone: Option<String>,
    /// The operation that adds the provider, if the manifest has no suitable DNS provider without machines.
    add_provider: Option<PatchOperation>,
}

pub(super) fn new_dns_records(manifest: &Manifest, moves: &mut Vec<ManifestChange>) {
    let spec = &manifest.spec;
    for balancer in &spec.load_balancers {
        if spec
            .dns
            .iter()
            .any(|dns| dns.load_balancer == balancer.name)
        {
            continue;
        }
        let target = dns_target(spec);
        let hostname = format!("{}.{}", balancer.name, manifest.metadata.name);
        let zone = target.zone.as_deref().unwrap_or(EXAMPLE_ZONE);
        let hint = match target.zone {
            Some(_) => "",
            None => " (replace the zone with your own)",
        };
        let text = format!(
            "the load balancer {} gets the DNS name {hostname}.{zone}{hint}",
            balancer.name
        );
        let record = json!({
            "provider": target.provider, "zone": zone, "hostname": hostname,
            "loadBalancer": balancer.name, "ttl": "60s",
            "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}});
        let mut patch: Vec<PatchOperation> = target.add_provider.into_iter().collect();
        // A manifest without DNS records may have no `dns` list.
        patch.push(if spec.dns.is_empty() {
            add("/spec/dns", json!([record]))
        } else {
            add("/spec/dns/-", record)
        });
        let part = ChangedPart::setting(format!("name of {}", balancer.name), text);
        moves.push(ManifestChange::new(part, patch));
    }
}

/// Prefers the provider of the cluster's existing records, and otherwise one that hosts no machines, so that DNS and
/// machines fail independently. Only providers that remove unhealthy addresses from their answers qualify.
fn dns_target(spec: &Cluster) -> DnsTarget {
    let mut records = spec.dns.iter();
    if let Some(record) = records.find(|dns| spec.checks_addresses(&dns.provider)) {
        return DnsTarget {
            provider: record.provider.clone(),
            zone: Some(record.zone.clone()),
            add_provider: None,
        };
    }
    let existing = spec.providers.iter().find(|provider| {
        let mut pools = spec.node_pools.iter();
        provider.kind.has_dns()
            && spec.checks_addresses(&provider.name)
            && !pools.any(|pool| pool.provider == provider.name)
    });
    let default_name = "names";
    DnsTarget {
        provider: existing
            .map_or(default_name, |existing| existing.name.as_str())
            .to_owned(),
        zone: None,
        add_provider: existing.is_none().then(|| {
            let endpoint = "/etc/quorate/dns";
            let provider = json!({"name": default_name, "type": "builtin", "endpoint": endpoint});
            add("/spec/providers/-", provider)
        }),
    }
}
