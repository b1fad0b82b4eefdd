//! Builds the engine's view of each database from claims, pods and retirement markers.

use super::markers::{Retirement, retirements};
use super::pods::{is_starting, problem};
use super::successor::IGNORE_CLAIM_SIZE;
use super::{
    DatabaseDescription, DatabaseObject, DatabaseResponses, cnpg, controls, full_name, volume_name,
};
use crate::api::{is_ready, is_terminating};
use crate::storage::node_lookup::NodeLookup;
use crate::storage::scheduler::Scheduler;
use crate::storage::volumes::{claims_of, directory};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use quorate_model::call::{
    DatabaseView, ReplicaState, ReplicaView, VolumeReplicaState, VolumeReplicaView, VolumeView,
};
use quorate_node::node_name;

/// The databases of a cluster, sorted by name.
pub(in crate::storage) struct Databases<'a>(pub(super) Vec<Database<'a>>);

pub(super) struct Database<'a> {
    pub(super) workload: &'a DatabaseObject,
    pub(super) description: DatabaseDescription,
    pub(super) replicas: Vec<DatabaseReplica<'a>>,
    pod_problem: Option<String>,
}

/// A database replica with its Kubernetes objects.
pub(super) struct DatabaseReplica<'a> {
    pub(super) view: ReplicaView,
    pub(super) claims: Vec<&'a PersistentVolumeClaim>,
    pub(super) volumes: Vec<&'a PersistentVolume>,
    pub(super) pod: Option<&'a Pod>,
    /// The other pods that mount the replica's claims, such as the pod of the Job that initializes them.
    pub(super) helpers: Vec<&'a Pod>,
    pub(super) retirement: Option<Retirement>,
    /// The nodes on which a provisioner may create directories for the replica's successor (its replacement).
    pub(super) disk_nodes: Vec<String>,
}

impl<'a> Databases<'a> {
    pub(in crate::storage) fn new(
        responses: &'a DatabaseResponses,
        lookup: &NodeLookup<'a>,
        pods: &'a [Pod],
        volumes: &'a [PersistentVolume],
        local_volumes: &[VolumeView],
    ) -> Self {
        if responses.workloads.is_empty() {
            return Self(Vec::new());
        }
        let mut scheduler = Scheduler::new(&responses.placement, lookup.nodes, pods, volumes);
        let has_operator = pods.iter().any(cnpg::is_working_operator);
        let markers = retirements(lookup, volumes);
        let mut databases = Vec::new();
        for workload in &responses.workloads {
            let metadata = workload.metadata();
            let namespace_pods =
                (pods.iter()).filter(|pod| pod.metadata.namespace == metadata.namespace);
            let namespace_pods: Vec<_> = namespace_pods.collect();
            let own_pods =
                (namespace_pods.iter().copied()).filter(|pod| controls(metadata, &pod.metadata));
            let own_pods: Vec<_> = own_pods.collect();
            let mut claims = workload.claims(&responses.claims);
            let helper_pods = claims
                .iter()
                .flat_map(|(name, it)| helpers(name, it, &namespace_pods));
            let mut database = Database {
                pod_problem: own_pods
                    .iter()
                    .copied()
                    .chain(helper_pods)
                    .find_map(problem),
                workload,
                description: workload.describe(&own_pods, has_operator),
                replicas: Vec::new(),
            };
            let pod_of = |name: &str| own_pods.iter().copied().find(|pod| pod.name_any() == name);
            for (marker, is_recorded) in &markers {
                if Some(&marker.owner) == metadata.uid.as_ref() {
                    let replica_claims = claims.entry(marker.replica.clone()).or_default();
                    let old_claims: Vec<_> = replica_claims
                        .extract_if(.., |it| marker.has_claim(it))
                        .collect();
                    // The successor has the same name. The pod belongs to the successor once the successor has a claim.
                    let pod = pod_of(&marker.replica);
                    let pod =
                        pod.filter(|pod| replica_claims.is_empty() && !marker.is_elsewhere(pod));
                    database.add_retiring(
                        marker,
                        *is_recorded,
                        old_claims,
                        pod,
                        &namespace_pods,
                        local_volumes,
                    );
                }
            }
            for (name, claims) in claims {
                let pod = pod_of(&name);
                let replica = database.replica(name, claims, pod, &namespace_pods, local_volumes);
                database.replicas.extend(replica);
            }
            database.find_volumes(lookup, volumes);
            database.find_successors(scheduler.as_mut().map_err(|it| it.to_string()));
            (database.replicas).sort_by(|a, b| a.view.name.cmp(&b.view.name));
            databases.extend(Some(database).filter(|it| !it.replicas.is_empty()));
        }
        databases.sort_by_key(|database| database.workload.name());
        Self(databases)
    }

    pub(in crate::storage) fn views(&self) -> Vec<DatabaseView> {
        self.0.iter().map(Database::view).collect()
    }
}

impl<'a> Database<'a> {
    pub(super) fn view(&self) -> DatabaseView {
        DatabaseView {
            name: self.workload.name(),
            desired: self.description.desired,
            needed: self.description.needed,
            unsettled: self.description.unsettled.clone(),
            primary: self.description.primary.clone(),
            lacks_readiness_probe: self.description.lacks_readiness_probe,
            pod_problem: self.pod_problem.clone(),
            replicas: self.replicas.iter().map(|it| it.view.clone()).collect(),
        }
    }

    /// Returns `None` unless all bound claims of the replica are on the disk of one machine.
    fn replica(
        &self,
        name: String,
        claims: Vec<&'a PersistentVolumeClaim>,
        pod: Option<&'a Pod>,
        namespace_pods: &[&'a Pod],
        local_volumes: &[VolumeView],
    ) -> Option<DatabaseReplica<'a>> {
        let volumes: Vec<_> = claims.iter().filter_map(|it| volume_name(it)).collect();
        let location = only_replica(volumes.first()?, local_volumes)?;
        let is_colocated = |it: &&str| {
            only_replica(it, local_volumes).is_some_and(|it| it.machine == location.machine)
        };
        if !volumes.iter().all(is_colocated) {
            return None;
        }
        let helpers = helpers(&name, &claims, namespace_pods);
        let is_deleted = |it: &&PersistentVolumeClaim| it.metadata.deletion_timestamp.is_some();
        let state = match pod {
            _ if location.state != VolumeReplicaState::Good => ReplicaState::Unknown,
            Some(pod) if is_ready(pod) && !is_terminating(pod) => {
                match self.workload.state_of_ready(&name, &self.description) {
                    ReplicaState::Primary => ReplicaState::Primary,
                    _ if claims.iter().any(is_deleted) => ReplicaState::Unknown,
                    state => state,
                }
            }
            Some(pod) if is_starting(pod) => ReplicaState::CatchingUp,
            None if helpers.iter().any(|pod| is_starting(pod)) => ReplicaState::CatchingUp,
            _ => ReplicaState::Unknown,
        };
        let view = ReplicaView {
            name,
            machine: location.machine.clone(),
            volumes: volumes.into_iter().map(str::to_owned).collect(),
            state,
            no_successor: None,
            retained: None,
        };
        Some(DatabaseReplica {
            view,
            claims,
            pod,
            helpers,
            retirement: None,
            volumes: Vec::new(),
            disk_nodes: Vec::new(),
        })
    }

    /// Adds what remains of a replica being retired. `is_recorded` is true if the marker is on a cordoned node or on a
    /// retained volume.
    fn add_retiring(
        &mut self,
        marker: &Retirement,
        is_recorded: bool,
        claims: Vec<&'a PersistentVolumeClaim>,
        pod: Option<&'a Pod>,
        namespace_pods: &[&'a Pod],
        local_volumes: &[VolumeView],
    ) {
        let has_objects = !claims.is_empty() || pod.is_some();
        let state = if has_objects && self.description.primary.as_ref() == Some(&marker.replica) {
            // A failover has since promoted this replica. It must not be removed before another switchover.
            let found = self.replica(
                marker.replica.clone(),
                claims.clone(),
                pod,
                namespace_pods,
                local_volumes,
            );
            found.map_or(ReplicaState::Unknown, |it| it.view.state)
        } else if has_objects {
            ReplicaState::Retiring
        } else if is_recorded {
            ReplicaState::Retired
        } else {
            return;
        };
        self.replicas.push(DatabaseReplica {
            view: ReplicaView {
                name: marker.replica.clone(),
                machine: marker.machine.clone(),
                volumes: marker.volumes.clone(),
                state,
                no_successor: None,
                retained: None,
            },
            helpers: helpers(&marker.replica, &claims, namespace_pods),
            claims,
            pod,
            retirement: Some(marker.clone()),
            volumes: Vec::new(),
            disk_nodes: Vec::new(),
        });
    }

    fn find_volumes(&mut self, lookup: &NodeLookup, volumes: &'a [PersistentVolume]) {
        for replica in &mut self.replicas {
            let named = |name| {
                volumes
                    .iter()
                    .find(|it| it.metadata.name.as_ref() == Some(name))
            };
            replica.volumes = replica.view.volumes.iter().filter_map(named).collect();
            // A volume that is now bound to another claim must not count as retired.
            let is_own = |it: &&&PersistentVolume| {
                replica.view.state != ReplicaState::Retired || Retirement::of_volume(it).is_some()
            };
            let own = replica.volumes.iter().filter(is_own);
            replica.view.volumes = own.map(|it| it.name_any()).collect();
        }
        for index in 0..self.replicas.len() {
            self.replicas[index].view.retained = self.retained(&self.replicas[index], lookup);
        }
    }

    fn find_successors(&mut self, mut scheduler: Result<&mut Scheduler, String>) {
        let annotations = self.workload.metadata().annotations.as_ref();
        let ignores_size = annotations.and_then(|all| all.get(IGNORE_CLAIM_SIZE));
        let ignores_size = ignores_size.is_some_and(|it| it == "true");
        let replicas = self.replicas.iter_mut();
        for replica in replicas.filter(|it| it.retirement.is_none()) {
            let claims: Vec<_> = replica.claims.iter().map(|it| it.name_any()).collect();
            let node = node_name(&replica.view.machine);
            replica.view.no_successor = match (&mut scheduler, replica.pod) {
                (Err(error), _) => Some(format!("a node or a pod cannot be read: {error}")),
                (_, None) => Some(
                    "it has no pod from which to read the requirements of a new replica".to_owned(),
                ),
                (Ok(scheduler), Some(pod)) => {
                    let templates = &self.description.templates;
                    let has_directory = replica.volumes.iter().any(|it| directory(it).is_some());
                    match scheduler.place(pod, &node, &claims, templates) {
                        Ok(Some(provisioning)) if has_directory => {
                            replica.disk_nodes =
                                provisioning.nodes.iter().map(|it| it.name_any()).collect();
                            provisioning.why_too_small().filter(|_| !ignores_size)
                        }
                        placed => placed.err(),
                    }
                }
            };
        }
    }
}

/// Returns the only replica of a local volume, or `None` if the volume's machine is ambiguous.
fn only_replica<'a>(volume: &str, local: &'a [VolumeView]) -> Option<&'a VolumeReplicaView> {
    let entries = local.iter().filter(|it| it.name == volume);
    let mut replicas = entries.flat_map(|it| &it.replicas);
    replicas.next().filter(|_| replicas.next().is_none())
}

fn helpers<'a>(replica: &str, claims: &[&PersistentVolumeClaim], pods: &[&'a Pod]) -> Vec<&'a Pod> {
    let claims: Vec<_> = claims.iter().map(|it| full_name(&it.metadata)).collect();
    let mounts = |pod: &&Pod| claims_of(pod).iter().any(|claim| claims.contains(claim));
    let others = pods.iter().copied().filter(|pod| pod.name_any() != replica);
    others.filter(mounts).collect()
}
