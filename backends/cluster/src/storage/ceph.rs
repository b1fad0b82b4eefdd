//! Ceph with Rook: reads Rook's objects, and asks Ceph itself for its state.

mod answers;
mod command;
mod evacuation;
mod groups;
mod pools;
mod removal;
mod rook;
mod view;

pub(crate) use rook::osd_zones;

use super::places::Places;
use super::requests::Requests;
use answers::{CephState, OsdMap, OsdTree, PgList, Quorum};
use command::CephCommand;
use k8s_openapi::api::core::v1::PersistentVolume;
use quorate_engine::manifest::Manifest;
use quorate_engine::seam::{ApiError, ErrorClass};
use rook::Rook;
use std::collections::BTreeMap;

/// The end of the names of its CSI drivers.
pub(super) const DRIVERS: &str = ".csi.ceph.com";
/// The label of a node that is evacuated. It keeps new monitors away.
pub(crate) const EVACUATING: &str = "quorate.dev/evacuating";

/// One cluster of Ceph.
pub(super) struct Ceph {
    rook: Rook,
    /// Or why Ceph does not answer.
    state: Result<CephState, String>,
}

/// What is needed to evacuate a node, or to forget it.
pub(super) struct NodeChange<'a> {
    ceph: &'a Ceph,
    requests: &'a Requests,
    manifest: &'a Manifest,
    places: &'a Places<'a>,
    volumes: &'a [PersistentVolume],
    node: &'a str,
}

impl Ceph {
    /// The clusters that Rook runs on these nodes.
    ///
    /// # Errors
    /// If Rook's objects cannot be listed. That Ceph does not answer is no error.
    pub(super) async fn read(requests: &Requests) -> Result<Vec<Self>, ApiError> {
        let mut all = Vec::new();
        for rook in Rook::read(requests).await? {
            let state = Box::pin(read_state(requests, &rook)).await;
            let state = state.map_err(|error| error.detail);
            all.push(Self { rook, state });
        }
        Ok(all)
    }

    pub(super) fn change<'a>(
        &'a self,
        requests: &'a Requests,
        manifest: &'a Manifest,
        (places, volumes): (&'a Places<'a>, &'a [PersistentVolume]),
        node: &'a str,
    ) -> NodeChange<'a> {
        NodeChange {
            ceph: self,
            requests,
            manifest,
            places,
            volumes,
            node,
        }
    }

    /// Whether it may have data, as far as Kubernetes knows.
    fn has_had_osd(&self, volumes: &[PersistentVolume]) -> bool {
        let is_own = |volume| pools::attributes(volume, &self.rook).is_some();
        self.rook.has_had_osd || volumes.iter().any(is_own)
    }
}

async fn read_state(requests: &Requests, rook: &Rook) -> Result<CephState, ApiError> {
    let ceph = CephCommand::new(requests, rook)?;
    // Only a manager knows the placement groups, and a new cluster may have none yet.
    let groups = async |wanted: bool| match wanted {
        true => ceph.read::<PgList>(&["pg", "ls"]).await.map(Some),
        false => Ok(None),
    };
    let (map, tree, quorum, early, in_use) = tokio::try_join!(
        ceph.read::<OsdMap>(&["osd", "dump"]),
        ceph.read::<OsdTree>(&["osd", "tree"]),
        ceph.read::<Quorum>(&["quorum_status"]),
        groups(rook.has_had_osd),
        why_in_use(&ceph, rook),
    )?;
    let listed = match early {
        Some(listed) => Some(listed),
        None => groups(map.osds.iter().any(|osd| osd.up_from > 0)).await?,
    };
    if listed.as_ref().is_some_and(|listed| !listed.pg_ready) {
        let message = "Ceph's manager does not know all placement groups yet";
        return Err(ApiError::new(ErrorClass::Busy, message));
    }
    Ok(CephState {
        osd_nodes: rook.osd_nodes(&map, &tree),
        groups: listed.map(|listed| listed.pg_stats).unwrap_or_default(),
        map,
        tree,
        quorum,
        in_use,
    })
}

/// By evacuated node: why its OSDs are not safe to destroy.
async fn why_in_use(
    ceph: &CephCommand<'_>,
    rook: &Rook,
) -> Result<BTreeMap<String, String>, ApiError> {
    let mut reasons = BTreeMap::new();
    for (node, evacuation) in &rook.evacuations {
        let ids: Vec<_> = evacuation.osds.keys().map(i64::to_string).collect();
        if ids.is_empty() {
            continue;
        }
        let mut words = vec!["osd", "safe-to-destroy"];
        words.extend(ids.iter().map(String::as_str));
        if let Some(refusal) = ceph.refusal(&words).await? {
            reasons.insert(node.clone(), refusal);
        }
    }
    Ok(reasons)
}

impl NodeChange<'_> {
    /// The state of Ceph and its command. None if it does not answer and never had data.
    fn reach(&self) -> Result<Option<(&CephState, CephCommand<'_>)>, ApiError> {
        match &self.ceph.state {
            Ok(state) => {
                let command = CephCommand::new(self.requests, &self.ceph.rook)?;
                Ok(Some((state, command)))
            }
            Err(_) if !self.ceph.has_had_osd(self.volumes) => Ok(None),
            Err(why) => Err(ApiError::new(ErrorClass::Busy, why.clone())),
        }
    }

    /// The monitors on the node that Ceph has in its map.
    fn monitors<'s>(&self, state: &'s CephState) -> Vec<&'s str> {
        let nodes = &self.ceph.rook.monitors;
        let is_here = |name: &&str| nodes.get(*name).is_some_and(|node| node == self.node);
        state.quorum.members().filter(is_here).collect()
    }
}
