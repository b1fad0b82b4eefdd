//! Reads a cluster's network settings from its ConfigMaps. For an adopted cluster, there is no other record of them.

use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use crate::ClusterAccess;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Client;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::CniName;
use quorate_manifest::yaml;
use quorate_model::call::{ApiError, ClusterNetwork};
use serde_json::Value;

/// The namespace and name of the ConfigMap that shows that a network plugin is installed.
const PLUGINS: [(CniName, &str, &str); 3] = [
    (CniName::Cilium, "kube-system", "cilium-config"),
    (CniName::Calico, "kube-system", "calico-config"),
    (CniName::Flannel, "kube-flannel", "kube-flannel-cfg"),
];

impl<R: JobRunner> ClusterAccess<R> {
    /// Reads the network once, because it never changes. Returns `None` on failure; the next observation tries again.
    pub(super) async fn cluster_network(&self, client: &Client) -> Option<ClusterNetwork> {
        let read = self.network.get_or_try_init(|| read_network(client)).await;
        read.ok().copied()
    }
}

async fn read_network(client: &Client) -> Result<ClusterNetwork, ApiError> {
    let plugin = |index: usize| config_map(client, PLUGINS[index].1, PLUGINS[index].2);
    let (settings, cilium, calico, flannel) = tokio::join!(
        config_map(client, "kube-system", "kubeadm-config"),
        plugin(0),
        plugin(1),
        plugin(2),
    );
    let installed = PLUGINS.iter().zip([cilium?, calico?, flannel?]);
    let plugins: Vec<CniName> = installed
        .filter_map(|((plugin, ..), map)| map.map(|_| *plugin))
        .collect();
    let data = settings?.and_then(|map| map.data).unwrap_or_default();
    let text = data.get("ClusterConfiguration").map_or("", String::as_str);
    Ok(network(text, &plugins))
}

/// Whether this plugin is installed. The bridge always is, because it is part of each machine.
pub(super) async fn has_plugin(client: &Client, plugin: CniName) -> Result<bool, ApiError> {
    match PLUGINS.iter().find(|(known, ..)| *known == plugin) {
        Some((_, namespace, name)) => Ok(config_map(client, namespace, name).await?.is_some()),
        None => Ok(true),
    }
}

async fn config_map(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<ConfigMap>, ApiError> {
    let maps = ResourceClient::namespaced(client, namespace, REQUEST_TIMEOUT);
    maps.find(name).await
}

/// Derives the network from kubeadm's `ClusterConfiguration` and the installed plugins.
fn network(configuration: &str, plugins: &[CniName]) -> ClusterNetwork {
    let parsed = yaml::parse(configuration.as_bytes());
    let document = parsed.documents.first();
    let settings: Value = document
        .and_then(|document| yaml::decode(document).ok())
        .unwrap_or_default();
    // A dual-stack cluster has two comma-separated ranges.
    let first = |ranges: &Value| ranges.as_str()?.split(',').next()?.trim().parse().ok();
    let networking = &settings["networking"];
    let bridged = has_argument(
        &settings["controllerManager"]["extraArgs"],
        "allocate-node-cidrs",
        "false",
    );
    ClusterNetwork {
        pods: first(&networking["podSubnet"]),
        services: first(&networking["serviceSubnet"]),
        plugin: match plugins {
            [plugin] => Some(*plugin),
            [] if bridged => Some(CniName::Bridge),
            // An unknown plugin, or leftovers of a second one.
            _ => None,
        },
    }
}

/// Whether a component has an argument. Arguments are a map, or a list since `v1beta4`.
fn has_argument(arguments: &Value, name: &str, value: &str) -> bool {
    let mut list = arguments.as_array().into_iter().flatten();
    arguments[name] == value || list.any(|one| one["name"] == name && one["value"] == value)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIGURATION: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n\
        networking:\n  dnsDomain: cluster.local\n  podSubnet: 10.244.0.0/16\n  \
        serviceSubnet: 10.96.0.0/12,fd00::/108\n";

    #[test]
    fn network_is_read_from_kubeadm_and_the_plugin() {
        let seen = network(CONFIGURATION, &[CniName::Calico]);
        let expected = ClusterNetwork {
            pods: Some("10.244.0.0/16".parse().unwrap()),
            services: Some("10.96.0.0/12".parse().unwrap()),
            plugin: Some(CniName::Calico),
        };
        assert_eq!(seen, expected);
        let two = [CniName::Cilium, CniName::Flannel];
        assert_eq!(network(CONFIGURATION, &two).plugin, None);
        assert_eq!(network("", &[]), ClusterNetwork::default());
    }

    #[test]
    fn bridge_is_known_by_the_controller_manager() {
        for arguments in [
            "{allocate-node-cidrs: \"false\"}",
            "[{name: allocate-node-cidrs, value: \"false\"}]",
        ] {
            let manager = format!("controllerManager:\n  extraArgs: {arguments}\n");
            let configuration = format!("{CONFIGURATION}{manager}");
            assert_eq!(network(&configuration, &[]).plugin, Some(CniName::Bridge));
        }
        assert_eq!(network(CONFIGURATION, &[]).plugin, None);
    }
}
