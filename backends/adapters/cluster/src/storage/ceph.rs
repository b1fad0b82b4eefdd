//! Ceph with Rook: reads Rook's objects, and queries Ceph itself for its state.

mod command;
mod evacuation;
mod groups;
mod monitors;
mod new_workers;
mod pools;
mod removal;
mod responses;
mod rook;
mod view;

pub(crate) use rook::osd_zones;

use super::CHANGE_TIMEOUT;
use super::node_lookup::NodeLookup;
use super::requests::ApiRequests;
use crate::ClusterAccess;
use command::{CephCommand, CephQuery};
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_node::node_name;
use responses::{CephState, OsdMap, PgList};
use rook::Rook;

/// The name suffix of Ceph's CSI drivers.
pub(super) const DRIVER_SUFFIX: &str = ".csi.ceph.com";

/// One Ceph cluster.
pub(super) struct Ceph {
    rook: Rook,
    /// Ceph's state, or the error if Ceph does not respond.
    state: Result<CephState, ApiError>,
}

/// The context for evacuating a node, or for removing it from Ceph.
pub(super) struct NodeChange<'a> {
    ceph: &'a Ceph,
    requests: &'a ApiRequests,
    manifest: &'a Manifest,
    lookup: &'a NodeLookup<'a>,
    volumes: &'a [PersistentVolume],
    node: &'a str,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Moves a monitor or restarts Rook's operator, if that is still needed.
    ///
    /// # Errors
    /// `Busy`: Ceph does not respond, or the operator is restarting. Errors of the Kubernetes API keep their class.
    pub(super) async fn maintain_ceph(&self, call: &Call) -> CallResult {
        let client = self.api(&call.addresses).await?;
        let requests = ApiRequests::new(&client, CHANGE_TIMEOUT);
        let maintenance = async {
            let (nodes, clusters) = tokio::try_join!(
                requests.list::<Node>("/api/v1/nodes", ""),
                Box::pin(Ceph::read(&requests)),
            )?;
            let lookup = NodeLookup::new(self.cluster(), &nodes);
            for ceph in &clusters {
                if call.target.is_monitor() {
                    let node = node_name(&call.target.machine());
                    ceph.move_monitor(&requests, &lookup, &node).await?;
                } else {
                    ceph.find_new_workers(&requests, &lookup).await?;
                }
            }
            Ok(Reply::Done)
        };
        self.forget_route_on_error(Box::pin(maintenance).await)
    }
}

impl Ceph {
    /// Returns Ceph's state, or `Busy` for a change that has to wait until Ceph responds.
    fn state_or_busy(&self) -> Result<&CephState, ApiError> {
        let busy = |why: &ApiError| ApiError::new(ErrorClass::Busy, &why.detail);
        self.state.as_ref().map_err(busy)
    }

    /// Reads the Ceph clusters that Rook runs in this Kubernetes cluster.
    ///
    /// # Errors
    /// If Rook's objects cannot be listed. It is not an error if Ceph does not respond.
    pub(super) async fn read(requests: &ApiRequests) -> Result<Vec<Self>, ApiError> {
        let mut clusters = Vec::new();
        for rook in Rook::read(requests).await? {
            let state = Box::pin(read_state(requests, &rook)).await;
            clusters.push(Self { rook, state });
        }
        Ok(clusters)
    }

    pub(super) fn change<'a>(
        &'a self,
        requests: &'a ApiRequests,
        manifest: &'a Manifest,
        lookup: &'a NodeLookup<'a>,
        volumes: &'a [PersistentVolume],
        node: &'a str,
    ) -> NodeChange<'a> {
        NodeChange {
            ceph: self,
            requests,
            manifest,
            lookup,
            volumes,
            node,
        }
    }

    /// Whether this Ceph cluster may have data, as far as Kubernetes knows.
    fn has_had_osd(&self, volumes: &[PersistentVolume]) -> bool {
        let is_own = |volume| pools::attributes(volume, &self.rook).is_some();
        self.rook.has_had_osd || volumes.iter().any(is_own)
    }
}

async fn read_state(requests: &ApiRequests, rook: &Rook) -> Result<CephState, ApiError> {
    let ceph = CephCommand::new(requests, rook)?;
    let mut queries =
        Vec::from(["osd dump", "osd tree", "quorum_status"].map(CephQuery::to_monitor));
    // Only a manager knows the placement groups, and a new cluster may have none yet.
    queries.extend(rook.has_had_osd.then(CephQuery::placement_groups));
    let evacuated = rook.evacuations.iter();
    let evacuated: Vec<_> = evacuated.filter(|(_, it)| !it.osds.is_empty()).collect();
    queries.extend(
        evacuated
            .iter()
            .map(|(_, it)| CephQuery::safe_to_destroy(it.osds.keys())),
    );
    let responses = ceph.query_all(&queries).await?;
    let (responses, verdicts) = responses.split_at(responses.len() - evacuated.len());
    let map: OsdMap = responses[0].parse()?;
    let (tree, quorum) = (responses[1].parse()?, responses[2].parse()?);
    let pg_list: Option<PgList> = match responses.get(3) {
        Some(response) => Some(response.parse()?),
        None if map.osds.iter().all(|osd| osd.up_from == 0) => None,
        None => Some(ceph.query_all(&[CephQuery::placement_groups()]).await?[0].parse()?),
    };
    let verdicts = evacuated.iter().zip(verdicts);
    let in_use = verdicts.filter_map(|((node, _), it)| Some(((*node).clone(), it.refusal()?)));
    if pg_list.as_ref().is_some_and(|pg_list| !pg_list.pg_ready) {
        let message = "Ceph's manager does not know all placement groups yet";
        return Err(ApiError::new(ErrorClass::Busy, message));
    }
    Ok(CephState {
        osd_nodes: rook.osd_nodes(&map, &tree),
        groups: pg_list.map(|pg_list| pg_list.pg_stats).unwrap_or_default(),
        map,
        tree,
        quorum,
        in_use: in_use.collect(),
    })
}

impl NodeChange<'_> {
    /// Returns Ceph's state and its command runner. `None` if Ceph does not respond and has never had data.
    fn connect(&self) -> Result<Option<(&CephState, CephCommand<'_>)>, ApiError> {
        if self.ceph.state.is_err() && !self.ceph.has_had_osd(self.volumes) {
            return Ok(None);
        }
        let state = self.ceph.state_or_busy()?;
        Ok(Some((
            state,
            CephCommand::new(self.requests, &self.ceph.rook)?,
        )))
    }

    /// The node's monitors that are in Ceph's monitor map.
    fn monitors<'s>(&self, state: &'s CephState) -> Vec<&'s str> {
        let nodes = &self.ceph.rook.monitors;
        let is_here = |name: &&str| nodes.get(*name).is_some_and(|node| node == self.node);
        state.quorum.members().filter(is_here).collect()
    }
}
