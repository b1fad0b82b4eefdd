//! Where the data of a cluster are, and how a machine leaves its replicated storage.
//!
//! Reads whatever is installed, and tells it in the engine's terms. Does not decide whether a machine
//! may leave: the engine's guard does. [`crate::addons`] installs the storage.

pub(crate) mod backups;
mod binding;
mod ceph;
mod databases;
mod local;
mod longhorn;
mod moves;
mod places;
mod requests;
mod scheduler;
mod volumes;
mod writers;

#[cfg(test)]
mod tests;

pub(crate) use ceph::osd_zones;

use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::api::Pages;
use backups::view::DatabaseBackups;
use ceph::Ceph;
use databases::{DatabaseAnswers, Databases};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, Pod};
use kube::api::ListParams;
use kube::{Client, ResourceExt as _};
use longhorn::Longhorn;
use moves::MoveAnswers;
use places::Places;
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::{Role, StorageEngine};
use quorate_model::call::{
    ApiError, Call, CallResult, DataView, ErrorClass, Reply, StorageNodeView, Verb,
};
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use requests::ApiRequests;
use std::collections::BTreeSet;
use std::time::Duration;

/// The limit for all requests of an observation, which has 15 s with the search for a control plane.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit for all requests of a change, whose call has 60 s.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(50);

/// The answers of a cluster about its data.
pub(crate) struct StorageAnswers {
    volumes: Vec<PersistentVolume>,
    databases: DatabaseAnswers,
    database_backups: DatabaseBackups,
    moves: MoveAnswers,
    restoring: BTreeSet<String>,
    /// None if it is not installed.
    longhorn: Result<Option<Longhorn>, ApiError>,
    ceph: Result<Vec<Ceph>, ApiError>,
}

/// Asks for volumes, databases and both storage systems at the same time.
///
/// # Errors
/// Only if the PersistentVolumes or the objects of databases cannot be listed.
pub(crate) async fn read(client: &Client) -> Result<StorageAnswers, ApiError> {
    let requests = ApiRequests::new(client, READ_TIMEOUT);
    let local = async {
        let volumes = volumes::list(&requests).await?;
        let (databases, moves) = tokio::try_join!(
            DatabaseAnswers::read(&requests, &volumes),
            MoveAnswers::read(&requests, &volumes),
        )?;
        Ok::<_, ApiError>((volumes, databases, moves))
    };
    let (volumes, restoring, longhorn, ceph) = tokio::join!(
        Box::pin(local),
        Box::pin(backups::rebinding::restoring(&requests)),
        Box::pin(Longhorn::read(&requests)),
        Box::pin(Ceph::read(&requests)),
    );
    let (volumes, databases, moves) = volumes?;
    let database_backups = Box::pin(DatabaseBackups::read(&requests, &volumes)).await;
    Ok(StorageAnswers {
        database_backups,
        volumes,
        databases,
        moves,
        restoring: restoring?,
        longhorn,
        ceph,
    })
}

async fn volumes_and_databases(
    requests: &ApiRequests,
) -> Result<(Vec<PersistentVolume>, DatabaseAnswers), ApiError> {
    let volumes = volumes::list(requests).await?;
    let databases = DatabaseAnswers::read(requests, &volumes).await?;
    Ok((volumes, databases))
}

impl<R: JobRunner> ClusterAccess<R> {
    /// The data of the cluster, from its answers.
    pub(crate) fn data_view(
        &self,
        responses: &StorageAnswers,
        nodes: &[Node],
        pods: &[Pod],
        addresses: &PublicAddresses,
    ) -> DataView {
        let places = Places::new(self.cluster(), nodes);
        let volumes = &responses.volumes;
        let unlisted = |engine, error: &ApiError| {
            // Even a machine without a node may have copies.
            let machines = addresses.iter().map(|(machine, _)| machine);
            let machines = machines.filter(|machine| self.may_have_been_worker(machine));
            let cause = format!("the objects of {engine} cannot be listed: {}", error.detail);
            unread(cause, machines.cloned().chain(places.workers()))
        };
        let mut systems = Vec::new();
        match &responses.longhorn {
            Ok(found) => systems.extend(found.iter().map(|it| it.view(&places, volumes, pods))),
            Err(error) => systems.push(unlisted("Longhorn", error)),
        }
        match &responses.ceph {
            Ok(found) => systems.extend(found.iter().map(|it| it.view(&places, volumes))),
            Err(error) => systems.push(unlisted("Rook", error)),
        }
        let wanted = self.manifest.spec.storage.as_ref().map(|it| it.engine);
        let mut view = merge(systems, wanted);
        let mut local = local::volumes(&places, volumes, pods);
        let databases = Databases::new(&responses.databases, &places, pods, volumes, &local);
        let remnants = volumes
            .iter()
            .filter(|it| databases.is_remnant(it, &places));
        let remnants: Vec<_> = remnants.map(|volume| volume.name_any()).collect();
        local.retain(|volume| !remnants.contains(&volume.name));
        view.databases = databases.views();
        view.bytes_to_copy += responses.databases.bytes_to_copy();
        if self.manifest.spec.moves_volumes_with_proof() {
            view.writers = writers::by_machine(&places, pods, &local);
        }
        view.stranded = local::stranded(&places, volumes, pods);
        view.volumes.extend(local);
        responses
            .moves
            .add_groups(&mut view, &self.manifest, &places, (pods, volumes));
        view.volumes
            .sort_by(|a, b| (a.system, &a.name).cmp(&(b.system, &b.name)));
        let of_databases = &responses.database_backups;
        view.backups =
            backups::view::view(&self.manifest, &view, nodes, pods, volumes, of_databases);
        view.backups.restoring.clone_from(&responses.restoring);
        view
    }

    /// The same with the usage of local volumes. During a failure, the observation does not wait for that.
    pub(crate) async fn measured_data_view(
        &self,
        responses: &StorageAnswers,
        nodes: &[Node],
        pods: &[Pod],
        addresses: &PublicAddresses,
    ) -> DataView {
        let mut view = self.data_view(responses, nodes, pods, addresses);
        if !self.has_degraded()
            && nodes
                .iter()
                .all(|it| crate::api::node_ready(it) == Some(true))
        {
            self.measure_groups(&mut view.volume_groups, &responses.volumes, addresses)
                .await;
        }
        view
    }

    /// Whether a machine is a worker, or of a pool that the manifest no longer has.
    fn may_have_been_worker(&self, machine: &ResourceId) -> bool {
        let has = |role| self.has_role(machine, role);
        has(Role::Worker) || !(has(Role::ControlPlane) || has(Role::LoadBalancer))
    }

    /// Evacuates a machine, undoes that, takes its volumes, moves its primaries, gives up its replicas, or makes the
    /// storage forget it. Each can be repeated.
    ///
    /// # Errors
    /// `Busy`: the storage cannot do it yet. `Refused`: a database cannot spare a replica. Others as for the API.
    pub(crate) async fn change_storage_node(&self, call: &Call) -> CallResult {
        if call.target.is_monitor() || call.target.is_rook_operator() {
            return Box::pin(self.look_after_ceph(call)).await;
        }
        let client = self.api(&call.addresses).await?;
        if let Some(volume) = call.target.moved_volume() {
            return self
                .forget_route_on_error(Box::pin(self.move_volumes(&client, call, volume)).await);
        }
        let requests = ApiRequests::new(&client, CHANGE_TIMEOUT);
        let machine = call.target.machine();
        let done = match call.verb {
            _ if call.target.is_of_databases() => {
                Box::pin(self.change_databases(&requests, call)).await
            }
            verb => (self.change(&requests, verb, &node_name(&machine))).await,
        };
        self.forget_route_on_error(done)?;
        Ok(Reply::Done)
    }

    async fn change_databases(&self, requests: &ApiRequests, call: &Call) -> Result<(), ApiError> {
        let machine = &call.target.machine();
        // Pods are read before claims. A successor's pod without its claims would look like the pod that has to go.
        let (nodes, pods) = tokio::try_join!(
            Pages::nodes(&requests.client),
            Pages::pods(&requests.client, ListParams::default()),
        )?;
        let (volumes, responses) = volumes_and_databases(requests).await?;
        let places = Places::new(self.cluster(), &nodes);
        let local = local::volumes(&places, &volumes, &pods);
        let databases = Databases::new(&responses, &places, &pods, &volumes, &local);
        if call.target == machine.retained_volumes() {
            return databases.release(requests, machine).await;
        }
        if call.verb == Verb::Update {
            return databases.roll_back(requests, &places, machine).await;
        }
        if call.verb == Verb::Retire {
            (self.check_replica_space(&databases, &places, machine, &call.addresses)).await?;
            return databases.retire(requests, &places, machine).await;
        }
        let is_kept = |machine: &ResourceId| self.has_role(machine, Role::Worker);
        (databases.switch_over(requests, &places, machine, is_kept)).await
    }

    async fn change(&self, requests: &ApiRequests, verb: Verb, node: &str) -> Result<(), ApiError> {
        if matches!(verb, Verb::Evict | Verb::Detach) {
            return Box::pin(writers::change(requests, self.cluster(), verb, node)).await;
        }
        let (nodes, volumes, longhorn, ceph) = tokio::try_join!(
            requests.list::<Node>("/api/v1/nodes", ""),
            volumes::list(requests),
            Box::pin(Longhorn::read(requests)),
            Box::pin(Ceph::read(requests)),
        )?;
        let places = Places::new(self.cluster(), &nodes);
        if verb == Verb::Delete && places.node(node).is_some() {
            let message = format!(
                "{node} is still a Kubernetes node, so it cannot be removed from the storage \
                 system"
            );
            return Err(ApiError::new(ErrorClass::Busy, message));
        }
        if let Some(longhorn) = longhorn {
            match verb {
                Verb::Evacuate => longhorn.evacuate(requests, node).await?,
                Verb::Delete => longhorn.forget(requests, node).await?,
                _ => longhorn.end_evacuation(requests, node).await?,
            }
        }
        for ceph in &ceph {
            let change = ceph.change(requests, &self.manifest, &places, &volumes, node);
            match verb {
                Verb::Evacuate => Box::pin(change.evacuate()).await?,
                Verb::Delete => Box::pin(change.forget()).await?,
                _ => Box::pin(change.end_evacuation()).await?,
            }
        }
        Ok(())
    }
}

/// The view of a storage that could not be read, and may use these machines.
fn unread(cause: String, machines: impl Iterator<Item = ResourceId>) -> DataView {
    let node = |machine| StorageNodeView {
        machine,
        evacuating: false,
        in_use: None,
    };
    DataView {
        nodes: machines.map(node).collect(),
        unusable: Some(cause.clone()),
        unread: Some(cause),
        ..DataView::default()
    }
}

/// One view of all installed systems. It is named after the `wanted` one, if that is among them.
fn merge(mut systems: Vec<DataView>, wanted: Option<StorageEngine>) -> DataView {
    systems.sort_by_key(|system| (system.engine.is_none(), system.engine != wanted));
    let mut systems = systems.into_iter();
    let mut view = systems.next().unwrap_or_default();
    for other in systems {
        view.volumes.extend(other.volumes);
        view.nodes.extend(other.nodes);
        view.bytes_to_copy += other.bytes_to_copy;
        view.unread = view.unread.or(other.unread);
        view.details.merge(other.details);
    }
    view.nodes.sort_by(|a, b| a.machine.cmp(&b.machine));
    view.nodes.dedup_by(|later, first| {
        let same = later.machine == first.machine;
        if same {
            first.evacuating |= later.evacuating;
            first.in_use = first.in_use.take().or(later.in_use.take());
        }
        same
    });
    view
}
