//! Moves Ceph's data and monitor off a node (an evacuation), or cancels the evacuation.
//!
//! An OSD gets the CRUSH weight 0 and is marked out. If it kept its weight, its data would move a second time when it
//! is purged.
//!
//! A monitor is removed from Ceph's map. Rook then replaces it at its next health check
//! (`pkg/operator/ceph/cluster/mon/health.go`), whereas it waits ten minutes for a monitor that is only stopped.

use super::NodeChange;
use super::responses::CephState;
use crate::addons::EVACUATING;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::ConfigMap;
use quorate_model::call::{ApiError, ErrorClass};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The record of an evacuation, with the information to undo it. It is stored in a ConfigMap, which outlasts the node.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Evacuation {
    pub(super) osds: BTreeMap<i64, PreviousOsdState>,
    pub(super) had_monitor: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PreviousOsdState {
    weight: f64,
    was_in: bool,
}

impl Evacuation {
    /// Lists the records by node.
    pub(super) async fn list(
        requests: &ApiRequests,
        namespace: &str,
    ) -> Result<BTreeMap<String, Self>, ApiError> {
        let maps: Vec<ConfigMap> = requests.list(&config_maps(namespace), EVACUATING).await?;
        let record = |map: &ConfigMap| {
            let data = map.data.as_ref()?;
            let evacuation = serde_json::from_str(data.get("before")?).ok()?;
            Some((data.get("node")?.clone(), evacuation))
        };
        Ok(maps.iter().filter_map(record).collect())
    }
}

impl NodeChange<'_> {
    /// # Errors
    /// `Busy`, before any change, if a monitor cannot move yet.
    pub(in crate::storage) async fn evacuate(self) -> Result<(), ApiError> {
        let Some((state, ceph)) = self.connect()? else {
            return Ok(());
        };
        let monitors = self.monitors(state);
        if let Some(monitor) = monitors.first()
            && let Some(why) = self.why_monitors_cannot_move(state, &monitors)
        {
            let message = format!(
                "the Ceph monitor {monitor} cannot be moved off {}: {why}",
                self.node
            );
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        let previous_record = self.ceph.rook.evacuations.get(self.node);
        let mut record = previous_record.cloned().unwrap_or_default();
        record.had_monitor |= !monitors.is_empty();
        for osd in state.osds_on(self.node) {
            record.osds.entry(osd.osd).or_insert(PreviousOsdState {
                weight: state.tree.weight(osd.osd).unwrap_or(0.0),
                was_in: osd.is_in(),
            });
        }
        self.write_record(&record).await?;
        self.label_node(json!("true")).await?;
        self.shrink_empty_pools(state).await?;
        for osd in state.osds_on(self.node) {
            let name = format!("osd.{}", osd.osd);
            if state.tree.weight(osd.osd) > Some(0.0) {
                ceph.run(&["osd", "crush", "reweight", &name, "0"]).await?;
            }
            if osd.is_in() {
                ceph.run(&["osd", "out", &name]).await?;
            }
        }
        for monitor in monitors {
            ceph.run(&["mon", "remove", monitor]).await?;
        }
        Ok(())
    }

    /// Restores the CRUSH weight and the `in` state of the node's OSDs. A monitor that has moved is not moved back.
    pub(in crate::storage) async fn end_evacuation(self) -> Result<(), ApiError> {
        let Some(record) = self.ceph.rook.evacuations.get(self.node) else {
            return Ok(());
        };
        if let Some((state, ceph)) = self.connect()? {
            for osd in state.osds_on(self.node) {
                let Some(previous) = record.osds.get(&osd.osd) else {
                    continue;
                };
                let (name, weight) = (format!("osd.{}", osd.osd), previous.weight.to_string());
                if previous.was_in && !osd.is_in() {
                    ceph.run(&["osd", "in", &name]).await?;
                }
                if state.tree.weight(osd.osd) == Some(0.0) {
                    let reweight = ["osd", "crush", "reweight", &name, &weight];
                    ceph.run(&reweight).await?;
                }
            }
        }
        self.label_node(Value::Null).await?;
        self.delete_record().await
    }

    /// A removed monitor does not return, so its replacement needs a free node and a quorum of the other monitors.
    fn why_monitors_cannot_move(&self, state: &CephState, leaving: &[&str]) -> Option<String> {
        let rook = &self.ceph.rook;
        let running = state.quorum.quorum_names.iter();
        let others = running.filter(|it| !leaving.contains(&it.as_str())).count();
        let needed = rook.desired_monitors.saturating_sub(1).max(1);
        if others < needed as usize {
            return Some(format!(
                "{others} other monitors are in the quorum, and {needed} are required"
            ));
        }
        if !rook.avoids_evacuated_nodes {
            return Some(format!(
                "`spec.placement.mon.nodeAffinity` of the CephCluster does not exclude nodes with the \
                 label {EVACUATING}"
            ));
        }
        let why = "every other worker node has a monitor or a taint, is not ready, or is being \
             removed: add a worker node";
        let free = rook.free_for_monitor(self.lookup).next();
        free.is_none().then(|| why.to_owned())
    }

    async fn label_node(&self, value: Value) -> Result<(), ApiError> {
        let label = json!({"metadata": {"labels": {EVACUATING: value}}});
        self.requests.merge("/api/v1/nodes", self.node, label).await
    }

    async fn write_record(&self, record: &Evacuation) -> Result<(), ApiError> {
        let namespace = &self.ceph.rook.namespace;
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {
                "name": record_name(self.node), "namespace": namespace, "labels": {EVACUATING: "true"},
            },
            "data": {"node": self.node, "before": json!(record).to_string()},
        });
        self.requests.apply(&config_maps(namespace), &map).await
    }

    pub(super) async fn delete_record(&self) -> Result<(), ApiError> {
        let maps = config_maps(&self.ceph.rook.namespace);
        self.requests.delete(&maps, &record_name(self.node)).await
    }
}

fn record_name(node: &str) -> String {
    format!("quorate-evacuation-{node}")
}

fn config_maps(namespace: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/configmaps")
}
