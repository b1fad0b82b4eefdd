//! Infers which Services a pod calls, from its environment variables, its arguments and its ConfigMaps.
//!
//! Any of that text can be a credential. So a [`Call`] has only the names of a Service and of a setting.

#[cfg(test)]
mod tests;

use super::Objects;
use crate::metadata::Name;
use crate::pod_spec::PodSpec;
use crate::settings::OWN_NAMESPACE;
use std::collections::BTreeMap;

/// A Service that the configuration of a pod names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call<'a> {
    /// The Service.
    pub service: &'a Name,
    /// The setting that contains its address, such as `variable DATABASE_URL`.
    pub evidence: &'a str,
    /// Whether the address is a name in the cluster's DNS, and not the cluster IP.
    pub is_by_name: bool,
}

/// Finds Services by their addresses.
pub struct ServiceResolver<'a> {
    objects: &'a Objects,
    by_cluster_ip: BTreeMap<&'a str, &'a Name>,
}

impl<'a> ServiceResolver<'a> {
    /// Creates a resolver for the Services among these objects.
    #[must_use]
    pub fn new(objects: &'a Objects) -> Self {
        let services = objects.services.iter();
        let addresses = services.filter_map(|(name, it)| Some((it.cluster_ip.as_deref()?, name)));
        Self {
            objects,
            by_cluster_ip: addresses.collect(),
        }
    }

    /// The Service that a host name or an IP address resolves to, for a client in this namespace.
    #[must_use]
    pub fn resolve(&self, host: &str, namespace: &str) -> Option<&'a Name> {
        let find = |name: &str, namespace_label: &str| {
            let is_own = namespace_label == OWN_NAMESPACE;
            let name = Name {
                namespace: if is_own { namespace } else { namespace_label }.to_owned(),
                name: name.to_owned(),
            };
            self.objects.services.get_key_value(&name)
        };
        // Only the pods of a headless Service have DNS names below the Service's name.
        let find_headless = |name, namespace| find(name, namespace).filter(|it| it.1.is_headless);
        let labels: Vec<&str> = host.split('.').collect();
        let found = match labels[..] {
            [name, ns, "svc", ..] | [_, name, ns, "svc", ..] => find(name, ns),
            [name] => find(name, namespace),
            [first, second] => find(first, second).or_else(|| find_headless(second, namespace)),
            [_, name, ns] => find_headless(name, ns),
            _ => return self.by_cluster_ip.get(host).copied(),
        };
        found.map(|it| it.0)
    }

    /// The Services that a pod calls, each with the first setting that names it.
    #[must_use]
    pub fn calls(&self, pod: &'a PodSpec) -> Vec<Call<'a>> {
        let namespace = &pod.template.namespace;
        let from_config_maps = pod.settings.config_maps.iter().flat_map(|(name, key)| {
            let name = Name {
                namespace: namespace.clone(),
                name: name.clone(),
            };
            let config_map = self.objects.config_maps.get(&name);
            config_map
                .into_iter()
                .flat_map(move |it| it.addresses(key.as_deref()))
        });
        let mut calls: Vec<Call<'a>> = Vec::new();
        for setting in pod.settings.addresses.iter().chain(from_config_maps) {
            let Some(service) = self.resolve(&setting.address.host, namespace) else {
                continue;
            };
            let object = &self.objects.services[service];
            let has_port =
                |port| object.is_headless || object.ports.iter().any(|it| it.port == port);
            if setting
                .address
                .required_port
                .is_some_and(|it| !has_port(it))
            {
                continue;
            }
            let is_by_name = object.cluster_ip.as_ref() != Some(&setting.address.host);
            match calls.iter_mut().find(|it| it.service == service) {
                Some(call) => call.is_by_name |= is_by_name,
                None => calls.push(Call {
                    service,
                    evidence: &setting.evidence,
                    is_by_name,
                }),
            }
        }
        calls
    }

    /// Environment variables that result in the same calls, but contain none of the pod's own values.
    pub(crate) fn equivalent_variables(&self, pod: &'a PodSpec) -> Vec<serde_json::Value> {
        let variables = self.calls(pod).into_iter().map(|call| {
            let Name { namespace, name } = call.service;
            let host = match &self.objects.services[call.service].cluster_ip {
                Some(ip) if !call.is_by_name => ip.clone(),
                _ => format!("{name}.{namespace}.svc"),
            };
            serde_json::json!({"name": call.evidence, "value": format!("tcp://{host}")})
        });
        variables.collect()
    }
}
