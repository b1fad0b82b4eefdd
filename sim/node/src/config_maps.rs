//! The ConfigMaps and other data that kubeadm and Quorate store in a cluster.

use quorate_node::ClusterRequest;
use serde_json::Value;
use std::collections::BTreeMap;

/// A ConfigMap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredConfigMap {
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// Its data.
    pub data: BTreeMap<String, String>,
}

/// The objects that kubeadm and Quorate store in a cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterObjects {
    /// The ConfigMaps, by name.
    pub maps: BTreeMap<String, StoredConfigMap>,
    /// The release of the cluster's add-ons, which an upgrade changes last.
    pub addons_release: String,
    /// The certificates and keys that control plane nodes share, by path.
    pub(crate) shared_pki: BTreeMap<String, String>,
    /// The ConfigMap data that the kube-proxy pods last read.
    kube_proxy_data: BTreeMap<String, String>,
}

impl ClusterObjects {
    /// A value in a ConfigMap, or an empty string if it is missing.
    #[must_use]
    pub fn value(&self, map: &str, key: &str) -> &str {
        let value = self.maps.get(map).and_then(|it| it.data.get(key));
        value.map_or("", String::as_str)
    }

    /// Sets a value in a ConfigMap, and creates the ConfigMap if it is missing.
    pub fn set(&mut self, map: &str, key: &str, value: impl Into<String>) {
        let data = &mut self.maps.entry(map.to_owned()).or_default().data;
        data.insert(key.to_owned(), value.into());
    }

    /// kubeadm's configuration.
    #[must_use]
    pub fn config(&self) -> Value {
        let text = self.value("kubeadm-config", "ClusterConfiguration");
        serde_json::from_str(text).unwrap_or_default()
    }

    /// Whether the kube-proxy pods have not read the current version of their ConfigMap.
    #[must_use]
    pub fn is_kube_proxy_outdated(&self) -> bool {
        let map = self.maps.get("kube-proxy");
        map.is_some_and(|it| it.data != self.kube_proxy_data)
    }

    /// Applies a request. Returns `None` if its object is missing. Changes to anything but ConfigMaps are ignored.
    pub(crate) fn write(&mut self, request: &ClusterRequest) -> Option<()> {
        match request {
            ClusterRequest::Patch(object, patch) if object.resource == "configmaps" => {
                let map = self.maps.get_mut(&object.name)?;
                merge(&mut map.annotations, &patch["metadata"]["annotations"]);
                merge(&mut map.data, &patch["data"]);
            }
            ClusterRequest::Delete(object) => drop(self.maps.remove(&object.name)?),
            ClusterRequest::RestartKubeProxy => {
                self.kube_proxy_data = self.maps.get("kube-proxy")?.data.clone();
            }
            _ => {}
        }
        Some(())
    }
}

fn merge(target: &mut BTreeMap<String, String>, patch: &Value) {
    for (key, value) in patch.as_object().into_iter().flatten() {
        match value.as_str() {
            Some(text) => target.insert(key.clone(), text.to_owned()),
            None => target.remove(key),
        };
    }
}
