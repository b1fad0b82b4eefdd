//! The requests that a node sends to the API server.

use super::SimNode;
use super::processes::time_text;
use crate::env::NodeEnv;
use quorate_node::{ApiRoute, ClusterObject, ClusterRequest, Component, paths, sha256};
use serde_json::{Value, json};

impl SimNode {
    pub(crate) fn reaches_api(&self, env: &dyn NodeEnv, route: ApiRoute) -> bool {
        env.reaches_api(route)
            && (route != ApiRoute::Kubelet || self.files().exists(paths::KUBELET_CONF))
    }

    /// Returns kubectl's output or error message.
    pub(crate) fn request(
        &self,
        env: &mut dyn NodeEnv,
        route: ApiRoute,
        request: &ClusterRequest,
    ) -> Result<String, String> {
        if !self.reaches_api(env, route) {
            return Err("connection refused".to_owned());
        }
        let output = match request {
            ClusterRequest::IsReady => Some("ok".to_owned()),
            ClusterRequest::Get(object) => self.get(env, object).map(|it| it.to_string()),
            ClusterRequest::ListEtcdImages => {
                let etcd = self.running_pod(Component::Etcd);
                Some(etcd.map_or("", |it| it.image()).to_owned())
            }
            ClusterRequest::KeysInUse => {
                let has_read = self.processes.keys_read_at <= env.now();
                let hash = sha256(if has_read { self.read(paths::KEYS) } else { "" });
                Some(format!("info{{hash=\"sha256:{hash}\"}} 1\n"))
            }
            // The pods of workloads do not restart in this model.
            ClusterRequest::ListWorkloads
            | ClusterRequest::ListPods
            | ClusterRequest::AwaitReady(_) => Some(String::new()),
            ClusterRequest::Patch(..)
            | ClusterRequest::Delete(_)
            | ClusterRequest::RestartKubeProxy
            | ClusterRequest::RewriteSecrets => {
                env.objects_mut().write(request).map(|()| String::new())
            }
        };
        output.ok_or_else(|| "Error from server (NotFound): not found".to_owned())
    }

    fn get(&self, env: &dyn NodeEnv, object: &ClusterObject) -> Option<Value> {
        let status_text = |is_true: bool| if is_true { "True" } else { "False" };
        Some(match (object.resource.as_str(), object.name.as_str()) {
            // The controller manager publishes the CAs that the control plane nodes trust to pods.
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
                let (status, time) = (status_text(is_ready), time_text(report.date));
                let ready = json!({"type": "Ready", "status": status, "lastHeartbeatTime": time});
                let info = json!({"kubeletVersion": report.release});
                json!({"status": {"conditions": [ready], "nodeInfo": info}})
            }
            (_, name) => {
                let is_named = |it: &Component| name == format!("{}-{}", it.name(), self.name);
                let pod = self.running_pod(Component::ALL.into_iter().find(is_named)?)?;
                let marker = pod
                    .restart_marker()
                    .map(|it| json!({"quorate.dev/certificate": it}));
                // The mirror pod is never reported as Ready, which models the delay of the kubelet's readiness probe
                // and makes procedures probe the pod directly.
                let status = json!({
                    "conditions": [{"type": "Ready", "status": status_text(false)}],
                    "containerStatuses": [{"state": {"running": {}}}],
                });
                json!({"metadata": {"annotations": marker.unwrap_or(json!({}))}, "status": status})
            }
        })
    }
}
