//! Ceph with Rook: reads Rook's objects, and asks Ceph itself for its state.

mod answers;
mod command;
mod evacuation;
mod groups;
mod monitors;
mod new_workers;
mod pools;
mod removal;
mod rook;
mod view;

pub(crate) use rook::osd_zones;

use super::CHANGE_TIMEOUT;
use super::places::Places;
use super::requests::ApiRequests;
use crate::ClusterAccess;
use answers::{CephState, OsdMap, PgList};
use command::{CephCommand, Question};
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply};
use quorate_node::node_name;
use rook::Rook;

/// The end of the names of its CSI drivers.
pub(super) const DRIVERS: &str = ".csi.ceph.com";

/// One cluster of Ceph.
pub(super) struct Ceph {
    rook: Rook,
    /// Or why Ceph does not answer.
    state: Result<CephState, ApiError>,
}

/// What is needed to evacuate a node, or to forget it.
pub(super) struct NodeChange<'a> {
    ceph: &'a Ceph,
    requests: &'a ApiRequests,
    manifest: &'a Manifest,
    places: &'a Places<'a>,
    volumes: &'a [PersistentVolume],
    node: &'a str,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Moves a monitor or restarts Rook's operator, if that is still needed.
    ///
    /// # Errors
    /// `Busy`: Ceph does not answer, or the operator restarts. Others as for the API.
    pub(super) async fn look_after_ceph(&self, call: &Call) -> CallResult {
        let client = self.api(&call.addresses).await?;
        let requests = ApiRequests::new(&client, CHANGE_TIMEOUT);
        let work = async {
            let (nodes, all) = tokio::try_join!(
                requests.list::<Node>("/api/v1/nodes", ""),
                Box::pin(Ceph::read(&requests)),
            )?;
            let places = Places::new(self.cluster(), &nodes);
            for ceph in &all {
                if call.target.is_monitor() {
                    let node = node_name(&call.target.machine());
                    ceph.move_monitor(&requests, &places, &node).await?;
                } else {
                    ceph.find_new_workers(&requests, &places).await?;
                }
            }
            Ok(Reply::Done)
        };
        self.forget_route_on_error(Box::pin(work).await)
    }
}

impl Ceph {
    /// The state of Ceph, for a change that has to wait until Ceph answers.
    fn answered(&self) -> Result<&CephState, ApiError> {
        let busy = |why: &ApiError| ApiError::new(ErrorClass::Busy, &why.detail);
        self.state.as_ref().map_err(busy)
    }

    /// The clusters that Rook runs on these nodes.
    ///
    /// # Errors
    /// If Rook's objects cannot be listed. That Ceph does not answer is no error.
    pub(super) async fn read(requests: &ApiRequests) -> Result<Vec<Self>, ApiError> {
        let mut all = Vec::new();
        for rook in Rook::read(requests).await? {
            let state = Box::pin(read_state(requests, &rook)).await;
            all.push(Self { rook, state });
        }
        Ok(all)
    }

    pub(super) fn change<'a>(
        &'a self,
        requests: &'a ApiRequests,
        manifest: &'a Manifest,
        places: &'a Places<'a>,
        volumes: &'a [PersistentVolume],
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

async fn read_state(requests: &ApiRequests, rook: &Rook) -> Result<CephState, ApiError> {
    let ceph = CephCommand::new(requests, rook)?;
    let mut questions =
        Vec::from(["osd dump", "osd tree", "quorum_status"].map(Question::to_monitor));
    // Only a manager knows the placement groups, and a new cluster may have none yet.
    questions.extend(rook.has_had_osd.then(Question::placement_groups));
    let evacuated = rook.evacuations.iter();
    let evacuated: Vec<_> = evacuated.filter(|(_, it)| !it.osds.is_empty()).collect();
    questions.extend(
        evacuated
            .iter()
            .map(|(_, it)| Question::safe_to_destroy(it.osds.keys())),
    );
    let answers = ceph.ask(&questions).await?;
    let (answers, verdicts) = answers.split_at(answers.len() - evacuated.len());
    let map: OsdMap = answers[0].parse()?;
    let (tree, quorum) = (answers[1].parse()?, answers[2].parse()?);
    let listed: Option<PgList> = match answers.get(3) {
        Some(response) => Some(response.parse()?),
        None if map.osds.iter().all(|osd| osd.up_from == 0) => None,
        None => Some(ceph.ask(&[Question::placement_groups()]).await?[0].parse()?),
    };
    let verdicts = evacuated.iter().zip(verdicts);
    let in_use = verdicts.filter_map(|((node, _), it)| Some(((*node).clone(), it.refusal()?)));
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
        in_use: in_use.collect(),
    })
}

impl NodeChange<'_> {
    /// The state of Ceph and its command. None if it does not answer and never had data.
    fn reach(&self) -> Result<Option<(&CephState, CephCommand<'_>)>, ApiError> {
        if self.ceph.state.is_err() && !self.ceph.has_had_osd(self.volumes) {
            return Ok(None);
        }
        let state = self.ceph.answered()?;
        Ok(Some((
            state,
            CephCommand::new(self.requests, &self.ceph.rook)?,
        )))
    }

    /// The monitors on the node that Ceph has in its map.
    fn monitors<'s>(&self, state: &'s CephState) -> Vec<&'s str> {
        let nodes = &self.ceph.rook.monitors;
        let is_here = |name: &&str| nodes.get(*name).is_some_and(|node| node == self.node);
        state.quorum.members().filter(is_here).collect()
    }
}
