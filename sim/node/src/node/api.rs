//! The objects of the cluster that procedures read and write, and the requests of a node for them.

use crate::env::NodeEnv;
use crate::node::SimNode;
use crate::processes::time_text;
use quorate_node::{ApiObject, ApiRequest, ApiRoute, Component, paths, sha256};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A ConfigMap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfigMap {
    /// Its annotations.
    pub annotations: BTreeMap<String, String>,
    /// Its data.
    pub data: BTreeMap<String, String>,
}

/// What kubeadm and Quorate keep in a cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterObjects {
    /// By name.
    pub maps: BTreeMap<String, ConfigMap>,
    /// The release of its add-ons, which an upgrade changes last.
    pub addons: String,
    /// The certificates and keys that control planes share, by their paths.
    pub(crate) shared: BTreeMap<String, String>,
    /// What the pods of kube-proxy have read.
    kube_proxy: BTreeMap<String, String>,
}

impl ClusterObjects {
    /// Empty if it is missing.
    #[must_use]
    pub fn value(&self, map: &str, key: &str) -> &str {
        let value = self.maps.get(map).and_then(|it| it.data.get(key));
        value.map_or("", String::as_str)
    }

    /// Sets a value in a ConfigMap, which is made if it is missing.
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

    /// Whether the pods of kube-proxy have not read their ConfigMap as it is.
    #[must_use]
    pub fn is_kube_proxy_outdated(&self) -> bool {
        let map = self.maps.get("kube-proxy");
        map.is_some_and(|it| it.data != self.kube_proxy)
    }

    /// None if the object is missing. Changes of other objects than ConfigMaps have no effect here.
    fn write(&mut self, request: &ApiRequest) -> Option<()> {
        match request {
            ApiRequest::Patch(object, patch) if object.resource == "configmaps" => {
                let map = self.maps.get_mut(&object.name)?;
                merge(&mut map.annotations, &patch["metadata"]["annotations"]);
                merge(&mut map.data, &patch["data"]);
            }
            ApiRequest::Delete(object) => drop(self.maps.remove(&object.name)?),
            ApiRequest::RestartKubeProxy => {
                self.kube_proxy = self.maps.get("kube-proxy")?.data.clone();
            }
            _ => {}
        }
        Some(())
    }
}

fn merge(into: &mut BTreeMap<String, String>, patch: &Value) {
    for (key, value) in patch.as_object().into_iter().flatten() {
        match value.as_str() {
            Some(text) => into.insert(key.clone(), text.to_owned()),
            None => into.remove(key),
        };
    }
}

impl SimNode {
    pub(crate) fn reaches_api(&self, env: &dyn NodeEnv, route: ApiRoute) -> bool {
        env.reaches_api(route)
            && (route != ApiRoute::Kubelet || self.files().exists(paths::KUBELET_CONF))
    }

    /// The output of kubectl, or its errors.
    pub(crate) fn request(
        &self,
        env: &mut dyn NodeEnv,
        route: ApiRoute,
        request: &ApiRequest,
    ) -> Result<String, String> {
        if !self.reaches_api(env, route) {
            return Err("connection refused".to_owned());
        }
        let output = match request {
            ApiRequest::IsReady => Some("ok".to_owned()),
            ApiRequest::Get(object) => self.get(env, object).map(|it| it.to_string()),
            ApiRequest::ListEtcdImages => {
                let own = self.running_pod(Component::Etcd);
                Some(own.map_or("", |it| it.image()).to_owned())
            }
            ApiRequest::KeysInUse => {
                let has_read = self.processes.keys_read_at <= env.now();
                let hash = sha256(if has_read { self.read(paths::KEYS) } else { "" });
                Some(format!("info{{hash=\"sha256:{hash}\"}} 1\n"))
            }
            // The pods of workloads do not restart in this model.
            ApiRequest::ListWorkloads | ApiRequest::ListPods | ApiRequest::AwaitReady(_) => {
                Some(String::new())
            }
            ApiRequest::Patch(..)
            | ApiRequest::Delete(_)
            | ApiRequest::RestartKubeProxy
            | ApiRequest::RewriteSecrets => {
                env.objects_mut().write(request).map(|()| String::new())
            }
        };
        output.ok_or_else(|| "Error from server (NotFound): not found".to_owned())
    }

    fn get(&self, env: &dyn NodeEnv, object: &ApiObject) -> Option<Value> {
        let word = |holds: bool| if holds { "True" } else { "False" };
        Some(match (object.resource.as_str(), object.name.as_str()) {
            // The controller manager gives pods what control planes trust.
            ("configmaps", "kube-root-ca.crt") => json!({"data": {"ca.crt": self.read(paths::CA)}}),
            ("configmaps", name) => {
                let map = env.objects().maps.get(name)?;
                json!({"metadata": {"annotations": map.annotations}, "data": map.data})
            }
            ("nodes", _) => {
                let is_ready = env.node_is_ready()?;
                let Some(report) = self.last_report(env) else {
                    return Some(json!({}));
                };
                let (status, time) = (word(is_ready), time_text(report.date));
                let ready = json!({"type": "Ready", "status": status, "lastHeartbeatTime": time});
                let info = json!({"kubeletVersion": report.release});
                json!({"status": {"conditions": [ready], "nodeInfo": info}})
            }
            (_, name) => {
                let is_named = |it: &Component| name == format!("{}-{}", it.name(), self.name);
                let pod = self.running_pod(Component::ALL.into_iter().find(is_named)?)?;
                let mark = pod.mark().map(|it| json!({"quorate.dev/certificate": it}));
                // The kubelet's own probe is late.
                let status = json!({
                    "conditions": [{"type": "Ready", "status": word(false)}],
                    "containerStatuses": [{"state": {"running": {}}}],
                });
                json!({"metadata": {"annotations": mark.unwrap_or(json!({}))}, "status": status})
            }
        })
    }
}
