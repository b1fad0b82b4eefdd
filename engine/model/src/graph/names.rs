//! The names of the Kubernetes API, those in its certificates, and the ids of record sets.

use crate::resource::ResourceId;
use quorate_manifest::manifest::{Dns, Kubernetes, LbKind, Manifest};
use std::collections::BTreeSet;

/// The id of a record set: that of its provider and its whole name.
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

/// The API's internal name, which never changes. Only nodes can resolve it. Credentials that were
/// made before the API had a DNS record expect it in the certificate.
#[must_use]
pub fn internal_api_name(cluster: &str) -> String {
    format!("api.{cluster}.internal")
}

/// The API's public name: the first DNS record that leads to a load balancer in front of it.
/// Without one, the internal name.
#[must_use]
pub fn api_name(manifest: &Manifest) -> String {
    let spec = &manifest.spec;
    let fronts_api = |name: &str| {
        let mut balancers = spec.load_balancers.iter().filter(|lb| lb.name == name);
        balancers.any(|lb| lb.roles.iter().any(|role| role.kind == LbKind::Api))
    };
    let dns = spec.dns.iter().find(|dns| fronts_api(&dns.load_balancer));
    dns.map_or_else(
        || internal_api_name(&manifest.metadata.name),
        Dns::full_name,
    )
}

/// Names and addresses for the certificates of API servers, besides those that kubeadm adds itself:
/// all names of the API, the loopback address, and the manifest's own. The internal name always
/// stays, for older credentials.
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
