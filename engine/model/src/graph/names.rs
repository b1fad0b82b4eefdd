//! The host names of the Kubernetes API, the names in its certificates, and the ids of record sets.

use crate::resource::ResourceId;
use quorate_manifest::manifest::{Dns, Kubernetes, LbKind, Manifest};
use std::collections::BTreeSet;

/// Returns the id of a record set, which consists of its provider and its fully qualified name.
#[must_use]
pub fn record_id(cluster: &str, provider: &str, name: &str) -> ResourceId {
    ResourceId::new(format!("{cluster}/dns.{provider}/{name}"))
}

/// The ids of all record sets of a manifest.
pub fn record_ids(manifest: &Manifest) -> impl Iterator<Item = ResourceId> {
    let cluster = &manifest.metadata.name;
    let entries = manifest.spec.dns.iter();
    entries.flat_map(move |dns| {
        let names = dns.full_names();
        names.map(move |name| record_id(cluster, &dns.provider, &name))
    })
}

/// Returns the API's internal host name, which never changes. Only nodes can resolve it. Credentials that were issued
/// before the API had a DNS record expect this name in the certificate.
#[must_use]
pub fn internal_api_name(cluster: &str) -> String {
    format!("api.{cluster}.internal")
}

/// Returns the API's public host name: the first DNS record that points to a load balancer with an API listener. Falls
/// back to the internal name.
#[must_use]
pub fn api_name(manifest: &Manifest) -> String {
    let spec = &manifest.spec;
    let fronts_api = |name: &str| {
        let mut balancers = spec.load_balancers.iter().filter(|lb| lb.name == name);
        balancers.any(|lb| lb.listeners.iter().any(|it| it.kind == LbKind::Api))
    };
    let dns = spec.dns.iter().find(|dns| fronts_api(&dns.load_balancer));
    dns.map_or_else(
        || internal_api_name(&manifest.metadata.name),
        Dns::full_name,
    )
}

/// Returns the SANs of API server certificates, besides those that kubeadm adds itself: all host names of the API, the
/// loopback address, and the SANs in the manifest. The internal name is always included, for older credentials.
#[must_use]
pub fn certificate_names(manifest: &Manifest, settings: &Kubernetes) -> Vec<String> {
    let internal = internal_api_name(&manifest.metadata.name);
    let mut names = BTreeSet::from([internal, "127.0.0.1".to_owned()]);
    names.extend(settings.cert_sans.iter().cloned());
    for dns in &manifest.spec.dns {
        names.extend(dns.full_names());
    }
    names.into_iter().collect()
}
