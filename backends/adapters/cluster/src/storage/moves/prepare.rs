//! Prepares a move: finds the volumes that move together, and chooses a node that can run their pods and has the space.

use super::pods::{namespace, pods_using, spec_of};
use super::record::{MoveEnd, MoveRecord, paths};
use super::space::total;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::api::{Pages, internal_addresses, node_ready};
use crate::storage::binding::definition;
use crate::storage::requests::ApiRequests;
use crate::storage::volumes::controller;
use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt as _;
use kube::api::ListParams;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ErrorClass, VolumeGroupView, VolumeUsage};
use quorate_model::resource::ResourceId;
use quorate_node::{MoveState, VolumeBinding, node_name};
use std::time::{SystemTime, UNIX_EPOCH};

const MEASURE_SECONDS: u64 = 25;

/// The current state of a volume group, ignoring any move of it that has started.
pub(super) struct GroupSurvey {
    pub(super) group: VolumeGroupView,
    pub(super) volumes: Vec<PersistentVolume>,
    pub(super) controllers: Vec<OwnerReference>,
    nodes: Vec<Node>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Returns `None` if the machine does not have this volume.
    pub(super) async fn survey_group(
        &self,
        requests: &ApiRequests,
        machine: &ResourceId,
        volume: &str,
    ) -> Result<Option<GroupSurvey>, ApiError> {
        let (nodes, pods, mut responses) = tokio::try_join!(
            Pages::nodes(&requests.client),
            Pages::pods(&requests.client, ListParams::default()),
            Box::pin(crate::storage::read(&requests.client)),
        )?;
        responses.moves.records.retain(|it| !it.has_volume(volume));
        let groups = self.data_view(&responses, &nodes, &pods, &[]).volume_groups;
        let is_requested = |it: &VolumeGroupView| {
            it.machine == *machine && it.volumes.iter().any(|it| it == volume)
        };
        let Some(mut group) = groups.into_iter().find(is_requested) else {
            return Ok(None);
        };
        let controllers = Vec::from_iter(
            pods_using(&pods, &group.claims)
                .into_iter()
                .filter_map(controller)
                .cloned(),
        );
        // A pod does not show whether its node was set by the scheduler or by its template.
        for owner in &controllers {
            let spec = spec_of(
                requests,
                namespace(&group.claims).unwrap_or_default(),
                owner,
            )
            .await?;
            if spec.is_some_and(|it| it["template"]["spec"]["nodeName"].is_string()) {
                group.placement = Err(format!(
                    "the pod template of the {} {} has a nodeName",
                    owner.kind, owner.name
                ));
            }
        }
        let named = |name: &String| responses.volumes.iter().find(|it| it.name_any() == *name);
        let volumes = group
            .volumes
            .iter()
            .filter_map(named)
            .map(definition)
            .collect();
        Ok(Some(GroupSurvey {
            group,
            volumes,
            controllers,
            nodes,
        }))
    }

    /// Returns the record for a move to the best of the `candidates`. The caller stores the record.
    ///
    /// # Errors
    /// `Refused`: no candidate can take the group now. `Invalid`: the group cannot move.
    pub(super) async fn prepare_move(
        &self,
        survey: GroupSurvey,
        candidates: &[ResourceId],
        addresses: &PublicAddresses,
    ) -> Result<MoveRecord, ApiError> {
        let group = &survey.group;
        let refusal = |class, why: &str| {
            ApiError::new(class, format!("{} cannot move: {why}", group.names()))
        };
        let placement = group
            .placement
            .as_ref()
            .map_err(|why| refusal(ErrorClass::Invalid, why))?;
        let source = move_end(&group.machine, &survey.nodes);
        let source = source.ok_or_else(|| refusal(ErrorClass::Invalid, "its node is not Ready"))?;
        let targets = placement.nodes.iter().filter(|it| candidates.contains(it));
        let targets: Vec<_> = targets
            .filter_map(|it| move_end(it, &survey.nodes))
            .collect();
        if targets.is_empty() {
            let why = "no remaining node is Ready, has the resources, and meets the scheduling constraints of its pods";
            return Err(refusal(ErrorClass::Refused, why));
        }
        let usage = total(
            self.volume_usage(
                &source.machine,
                paths(&survey.volumes),
                MEASURE_SECONDS,
                addresses,
            )
            .await?,
        );
        let needed = usage.unwrap_or(VolumeUsage {
            bytes: group.capacity,
            files: 0,
        });
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        let mut reasons = Vec::new();
        for target in targets {
            let record = MoveRecord {
                id: now.as_millis() as u64,
                state: MoveState::default(),
                source: source.clone(),
                target,
                volumes: survey.volumes.clone(),
                claims: group.claims.clone(),
                capacity: group.capacity,
                usage,
                controllers: survey.controllers.clone(),
                undoes: None,
            };
            let (target, directories) = (
                &record.target.machine,
                paths(&record.volumes_for(VolumeBinding::Target)),
            );
            if let Some(why) = self
                .space_shortage(target, directories, needed, addresses)
                .await?
            {
                reasons.push(why);
                continue;
            }
            let install =
                |machine| Box::pin(self.machines().install_program(machine, addresses, "rsync"));
            tokio::try_join!(install(&source.machine), install(target))?;
            return Ok(record);
        }
        reasons.truncate(3);
        Err(refusal(ErrorClass::Refused, &reasons.join("; ")))
    }
}

/// Describes a machine as the source or target of a move. Returns `None` unless its node is Ready.
fn move_end(machine: &ResourceId, nodes: &[Node]) -> Option<MoveEnd> {
    let name = node_name(machine);
    let node = nodes
        .iter()
        .find(|it| it.name_any() == name && node_ready(it) == Some(true))?;
    Some(MoveEnd {
        machine: machine.clone(),
        node_uid: node.uid(),
        mesh_address: internal_addresses(node).next()?,
    })
}
