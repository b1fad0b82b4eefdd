//! A DNS name for each load balancer that has none. Without one, clients know a single address.

use super::{ChangedPart, ManifestChange, add};
use crate::advice::PatchOperation;
use quorate_manifest::manifest::{Cluster, Manifest};
use serde_json::json;

/// Stands for a zone of the user's, where the manifest names none.
const EXAMPLE_ZONE: &str = "example.com";

/// Where a new name is kept.
struct NamePlace {
    provider: String,
    /// None: the manifest names no zone there.
    zone: Option<String>,
    /// Adds the provider, if the manifest has none without machines that can keep names.
    new: Option<PatchOperation>,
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
        let place = place_for_names(spec);
        let hostname = format!("{}.{}", balancer.name, manifest.metadata.name);
        let zone = place.zone.as_deref().unwrap_or(EXAMPLE_ZONE);
        let own = match place.zone {
            Some(_) => "",
            None => " (replace the zone with your own)",
        };
        let text = format!(
            "the load balancer {} gets the DNS name {hostname}.{zone}{own}",
            balancer.name
        );
        let name = json!({
            "provider": place.provider, "zone": zone, "hostname": hostname,
            "loadBalancer": balancer.name, "ttl": "60s",
            "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}});
        let mut patch: Vec<PatchOperation> = place.new.into_iter().collect();
        // A manifest without names may have no list of them.
        patch.push(if spec.dns.is_empty() {
            add("/spec/dns", json!([name]))
        } else {
            add("/spec/dns/-", name)
        });
        let part = ChangedPart::setting(format!("name of {}", balancer.name), text);
        moves.push(ManifestChange::new(part, patch));
    }
}

/// Where the cluster has names already; else at a provider without machines, which does not fail with
/// them. Only providers that take dead addresses out of their answers are of use.
fn place_for_names(spec: &Cluster) -> NamePlace {
    let mut names = spec.dns.iter();
    if let Some(known) = names.find(|dns| spec.checks_addresses(&dns.provider)) {
        return NamePlace {
            provider: known.provider.clone(),
            zone: Some(known.zone.clone()),
            new: None,
        };
    }
    let keeper = spec.providers.iter().find(|provider| {
        let mut pools = spec.node_pools.iter();
        provider.kind.has_dns()
            && spec.checks_addresses(&provider.name)
            && !pools.any(|pool| pool.provider == provider.name)
    });
    let own = "names";
    NamePlace {
        provider: keeper.map_or(own, |keeper| keeper.name.as_str()).to_owned(),
        zone: None,
        new: keeper.is_none().then(|| {
            let endpoint = "/etc/quorate/dns";
            let provider = json!({"name": own, "type": "builtin", "endpoint": endpoint});
            add("/spec/providers/-", provider)
        }),
    }
}
