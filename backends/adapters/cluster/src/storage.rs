//! Locates a cluster's data, and removes machines from its replicated storage.
//!
//! Reads whatever is installed, and converts it to the engine's types. The engine's data guard decides whether a
//! machine may be removed. [`crate::addons`] installs the storage.

pub(crate) mod backups;
mod binding;
mod ceph;
mod databases;
mod local;
mod longhorn;
mod moves;
mod node_lookup;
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
use databases::{DatabaseResponses, Databases};
use k8s_openapi::api::core::v1::{Node, PersistentVolume, Pod};
use kube::api::ListParams;
use kube::{Client, ResourceExt as _};
use longhorn::Longhorn;
use moves::MoveResponses;
use node_lookup::NodeLookup;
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

/// The timeout for all storage reads. The whole observation has 15 s, including the search for a control plane node.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for all requests of one storage change. The whole call has 60 s.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(50);

/// The API responses about a cluster's volumes, databases and storage systems.
pub(crate) struct StorageResponses {
    volumes: Vec<PersistentVolume>,
    databases: DatabaseResponses,
    database_backups: DatabaseBackups,
    moves: MoveResponses,
    restoring: BTreeSet<String>,
    /// `None` if Longhorn is not installed.
    longhorn: Result<Option<Longhorn>, ApiError>,
    ceph: Result<Vec<Ceph>, ApiError>,
}

/// Reads volumes, databases and both storage systems concurrently.
///
/// # Errors
/// Only if the PersistentVolumes or the objects of databases cannot be listed.
pub(crate) async fn read(client: &Client) -> Result<StorageResponses, ApiError> {
    let requests = ApiRequests::new(client, READ_TIMEOUT);
    let local = async {
        let volumes = volumes::list(&requests).await?;
        let (databases, moves) = tokio::try_join!(
            DatabaseResponses::read(&requests, &volumes),
            MoveResponses::read(&requests, &volumes),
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
    Ok(StorageResponses {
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
) -> Result<(Vec<PersistentVolume>, DatabaseResponses), ApiError> {
    let volumes = volumes::list(requests).await?;
    let databases = DatabaseResponses::read(requests, &volumes).await?;
    Ok((volumes, databases))
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Builds the view of the cluster's data from its responses.
    pub(crate) fn data_view(
        &self,
        responses: &StorageResponses,
        nodes: &[Node],
        pods: &[Pod],
        addresses: &PublicAddresses,
    ) -> DataView {
        let lookup = NodeLookup::new(self.cluster(), nodes);
        let volumes = &responses.volumes;
        let error_view = |engine, error: &ApiError| {
            // Even a machine without a node may have replicas.
            let machines = addresses.iter().map(|(machine, _)| machine);
            let machines = machines.filter(|machine| self.may_have_been_worker(machine));
            let cause = format!("the objects of {engine} cannot be listed: {}", error.detail);
            unreadable_view(cause, machines.cloned().chain(lookup.workers()))
        };
        let mut systems = Vec::new();
        match &responses.longhorn {
            Ok(found) => systems.extend(found.iter().map(|it| it.view(&lookup, volumes, pods))),
            Err(error) => systems.push(error_view("Longhorn", error)),
        }
        match &responses.ceph {
            Ok(found) => systems.extend(found.iter().map(|it| it.view(&lookup, volumes))),
            Err(error) => systems.push(error_view("Rook", error)),
        }
        let desired_engine = self.manifest.spec.storage.as_ref().map(|it| it.engine);
        let mut view = merge(systems, desired_engine);
        let mut local = local::volumes(&lookup, volumes, pods);
        let databases = Databases::new(&responses.databases, &lookup, pods, volumes, &local);
        let remnants = volumes
            .iter()
            .filter(|it| databases.is_remnant(it, &lookup));
        let remnants: Vec<_> = remnants.map(|volume| volume.name_any()).collect();
        local.retain(|volume| !remnants.contains(&volume.name));
        view.databases = databases.views();
        view.bytes_to_copy += responses.databases.bytes_to_copy();
        if self.manifest.spec.moves_volumes_with_fencing() {
            view.writers = writers::claims_by_machine(&lookup, pods, &local);
        }
        view.stranded = local::stranded(&lookup, volumes, pods);
        view.volumes.extend(local);
        responses
            .moves
            .add_groups(&mut view, &self.manifest, &lookup, (pods, volumes));
        view.volumes
            .sort_by(|a, b| (a.system, &a.name).cmp(&(b.system, &b.name)));
        let database_backups = &responses.database_backups;
        view.backups = backups::view::view(
            &self.manifest,
            &view,
            nodes,
            pods,
            volumes,
            database_backups,
        );
        view.backups.restoring.clone_from(&responses.restoring);
        view
    }

    /// Like [`Self::data_view`], plus the disk usage of local volumes, which is not measured during a failure.
    pub(crate) async fn measured_data_view(
        &self,
        responses: &StorageResponses,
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

    /// Whether a machine is a worker, or belongs to a pool that the manifest no longer has.
    fn may_have_been_worker(&self, machine: &ResourceId) -> bool {
        let has = |role| self.has_role(machine, role);
        has(Role::Worker) || !(has(Role::ControlPlane) || has(Role::LoadBalancer))
    }

    /// Starts or cancels the evacuation of a machine, detaches or moves its volumes, moves its database primaries,
    /// removes its database replicas, or removes it from the storage system. Each operation is idempotent.
    ///
    /// # Errors
    /// `Busy`: the storage cannot do it yet. `Refused`: a database cannot spare a replica. Errors of the Kubernetes API
    /// keep their class.
    pub(crate) async fn change_storage_node(&self, call: &Call) -> CallResult {
        if call.target.is_monitor() || call.target.is_rook_operator() {
            return Box::pin(self.maintain_ceph(call)).await;
        }
        let client = self.api(&call.addresses).await?;
        if let Some(volume) = call.target.moved_volume() {
            return self
                .forget_route_on_error(Box::pin(self.move_volumes(&client, call, volume)).await);
        }
        let requests = ApiRequests::new(&client, CHANGE_TIMEOUT);
        let machine = call.target.machine();
        let result = match call.verb {
            _ if call.target.is_of_databases() => {
                Box::pin(self.change_databases(&requests, call)).await
            }
            verb => (self.change_node(&requests, verb, &node_name(&machine))).await,
        };
        self.forget_route_on_error(result)?;
        Ok(Reply::Done)
    }

    async fn change_databases(&self, requests: &ApiRequests, call: &Call) -> Result<(), ApiError> {
        let machine = &call.target.machine();
        // Read pods before claims. Otherwise a new replica's pod could be listed without its claims, and be mistaken
        // for the pod to remove.
        let (nodes, pods) = tokio::try_join!(
            Pages::nodes(&requests.client),
            Pages::pods(&requests.client, ListParams::default()),
        )?;
        let (volumes, responses) = volumes_and_databases(requests).await?;
        let lookup = NodeLookup::new(self.cluster(), &nodes);
        let local = local::volumes(&lookup, &volumes, &pods);
        let databases = Databases::new(&responses, &lookup, &pods, &volumes, &local);
        if call.target == machine.retained_volumes() {
            return databases.release(requests, machine).await;
        }
        if call.verb == Verb::Update {
            return databases.roll_back(requests, &lookup, machine).await;
        }
        if call.verb == Verb::Retire {
            (self.check_replica_space(&databases, &lookup, machine, &call.addresses)).await?;
            return databases.retire(requests, &lookup, machine).await;
        }
        let is_in_manifest = |machine: &ResourceId| self.has_role(machine, Role::Worker);
        (databases.switch_over(requests, &lookup, machine, is_in_manifest)).await
    }

    async fn change_node(
        &self,
        requests: &ApiRequests,
        verb: Verb,
        node: &str,
    ) -> Result<(), ApiError> {
        if matches!(verb, Verb::Evict | Verb::Detach) {
            return Box::pin(writers::change(requests, self.cluster(), verb, node)).await;
        }
        let (nodes, volumes, longhorn, ceph) = tokio::try_join!(
            requests.list::<Node>("/api/v1/nodes", ""),
            volumes::list(requests),
            Box::pin(Longhorn::read(requests)),
            Box::pin(Ceph::read(requests)),
        )?;
        let lookup = NodeLookup::new(self.cluster(), &nodes);
        if verb == Verb::Delete && lookup.node(node).is_some() {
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
            let change = ceph.change(requests, &self.manifest, &lookup, &volumes, node);
            match verb {
                Verb::Evacuate => Box::pin(change.evacuate()).await?,
                Verb::Delete => Box::pin(change.forget()).await?,
                _ => Box::pin(change.end_evacuation()).await?,
            }
        }
        Ok(())
    }
}

/// The view of an unreadable storage system, which may have data on any of `machines`.
fn unreadable_view(cause: String, machines: impl Iterator<Item = ResourceId>) -> DataView {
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

/// Merges the views of all installed storage systems. The result's engine is `desired`, if that engine is installed.
fn merge(mut systems: Vec<DataView>, desired: Option<StorageEngine>) -> DataView {
    systems.sort_by_key(|system| (system.engine.is_none(), system.engine != desired));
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
