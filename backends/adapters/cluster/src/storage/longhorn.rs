//! Longhorn: reads its nodes, volumes, replicas and engines.

mod removal;
mod resources;
mod view;

use super::requests::ApiRequests;
use quorate_model::call::ApiError;
use resources::{LonghornEngine, LonghornNode, LonghornReplica, LonghornVolume};

/// The name of Longhorn's CSI driver.
pub(super) const DRIVER: &str = "driver.longhorn.io";
const API: &str = "/apis/longhorn.io/v1beta2";

/// The objects of an installed Longhorn.
pub(super) struct Longhorn {
    nodes: Vec<LonghornNode>,
    volumes: Vec<LonghornVolume>,
    replicas: Vec<LonghornReplica>,
    engines: Vec<LonghornEngine>,
}

impl Longhorn {
    /// Returns `None` if Longhorn is not installed.
    pub(super) async fn read(requests: &ApiRequests) -> Result<Option<Self>, ApiError> {
        let [nodes, volumes, replicas, engines] =
            ["nodes", "volumes", "replicas", "engines"].map(|kind| format!("{API}/{kind}"));
        let Some(nodes) = requests.list_custom(&nodes).await? else {
            return Ok(None);
        };
        // During the installation some kinds are not defined yet.
        let (volumes, replicas, engines) = tokio::try_join!(
            requests.list_custom(&volumes),
            requests.list_custom(&replicas),
            requests.list_custom(&engines),
        )?;
        Ok(Some(Self {
            nodes,
            volumes: volumes.unwrap_or_default(),
            replicas: replicas.unwrap_or_default(),
            engines: engines.unwrap_or_default(),
        }))
    }

    fn node(&self, name: &str) -> Option<&LonghornNode> {
        self.nodes.iter().find(|node| node.name() == name)
    }
}
