//! From claims, pods and marks to the engine's view of each database.

use super::marks::{Retirement, retirements};
use super::pods::{is_starting, problem};
use super::successor::IGNORE_CLAIM_SIZE;
use super::{DatabaseAnswers, DatabaseObject, Description, cnpg, controls, full_name, volume_name};
use crate::api::{is_ready, is_terminating};
use crate::storage::places::Places;
use crate::storage::scheduler::Scheduler;
use crate::storage::volumes::{claims_of, directory};
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use quorate_model::call::{
    DatabaseView, ReplicaState, ReplicaView, VolumeReplicaState, VolumeReplicaView, VolumeView,
};
use quorate_node::node_name;

/// The databases of a cluster, in order of name.
pub(in crate::storage) struct Databases<'a>(pub(super) Vec<Database<'a>>);

pub(super) struct Database<'a> {
    pub(super) workload: &'a DatabaseObject,
    pub(super) description: Description,
    pub(super) replicas: Vec<DatabaseReplica<'a>>,
    pod_problem: Option<String>,
}

/// A replica with its objects.
pub(super) struct DatabaseReplica<'a> {
    pub(super) view: ReplicaView,
    pub(super) claims: Vec<&'a PersistentVolumeClaim>,
    pub(super) volumes: Vec<&'a PersistentVolume>,
    pub(super) pod: Option<&'a Pod>,
    /// The other pods that mount its claims, such as that of the Job that fills them.
    pub(super) helpers: Vec<&'a Pod>,
    pub(super) retirement: Option<Retirement>,
    /// The nodes on which a provisioner may create directories for its successor.
    pub(super) disk_nodes: Vec<String>,
}

impl<'a> Databases<'a> {
    /// `local` are the volumes on the disk of a node.
    pub(in crate::storage) fn new(
        responses: &'a DatabaseAnswers,
        places: &Places<'a>,
        pods: &'a [Pod],
        volumes: &'a [PersistentVolume],
        local: &[VolumeView],
    ) -> Self {
        if responses.workloads.is_empty() {
            return Self(Vec::new());
        }
        let mut scheduler = Scheduler::new(&responses.placement, places.nodes, pods, volumes);
        let has_operator = pods.iter().any(cnpg::is_working_operator);
        let marks = retirements(places, volumes);
        let mut found = Vec::new();
        for workload in &responses.workloads {
            let metadata = workload.metadata();
            let near = (pods.iter()).filter(|pod| pod.metadata.namespace == metadata.namespace);
            let near: Vec<_> = near.collect();
            let own = (near.iter().copied()).filter(|pod| controls(metadata, &pod.metadata));
            let own: Vec<_> = own.collect();
            let mut claims = workload.claims(&responses.claims);
            let users = claims
                .iter()
                .flat_map(|(name, it)| helpers(name, it, &near));
            let mut database = Database {
                pod_problem: own.iter().copied().chain(users).find_map(problem),
                workload,
                description: workload.describe(&own, has_operator),
                replicas: Vec::new(),
            };
            let pod_of = |name: &str| own.iter().copied().find(|pod| pod.name_any() == name);
            for (mark, is_listed) in &marks {
                if Some(&mark.owner) == metadata.uid.as_ref() {
                    let of_name = claims.entry(mark.replica.clone()).or_default();
                    let old: Vec<_> = of_name.extract_if(.., |it| mark.has(it)).collect();
                    // The successor has the same name. The pod is the successor's as soon as that has a claim.
                    let pod = pod_of(&mark.replica);
                    let pod = pod.filter(|pod| of_name.is_empty() && !mark.is_elsewhere(pod));
                    database.add_marked(mark, *is_listed, old, pod, &near, local);
                }
            }
            for (name, claims) in claims {
                let pod = pod_of(&name);
                let replica = database.replica(name, claims, pod, &near, local);
                database.replicas.extend(replica);
            }
            database.find_volumes(places, volumes);
            database.find_successors(scheduler.as_mut().map_err(|it| it.to_string()));
            (database.replicas).sort_by(|a, b| a.view.name.cmp(&b.view.name));
            found.extend(Some(database).filter(|it| !it.replicas.is_empty()));
        }
        found.sort_by_key(|database| database.workload.name());
        Self(found)
    }

    pub(in crate::storage) fn views(&self) -> Vec<DatabaseView> {
        self.0.iter().map(Database::view).collect()
    }
}

impl<'a> Database<'a> {
    pub(super) fn view(&self) -> DatabaseView {
        DatabaseView {
            name: self.workload.name(),
            wanted: self.description.wanted,
            needed: self.description.needed,
            unsettled: self.description.unsettled.clone(),
            primary: self.description.primary.clone(),
            lacks_readiness_probe: self.description.lacks_readiness_probe,
            pod_problem: self.pod_problem.clone(),
            replicas: self.replicas.iter().map(|it| it.view.clone()).collect(),
        }
    }

    /// None unless all its bound claims are on the disk of one machine.
    fn replica(
        &self,
        name: String,
        claims: Vec<&'a PersistentVolumeClaim>,
        pod: Option<&'a Pod>,
        near: &[&'a Pod],
        local: &[VolumeView],
    ) -> Option<DatabaseReplica<'a>> {
        let volumes: Vec<_> = claims.iter().filter_map(|it| volume_name(it)).collect();
        let copy = only_copy(volumes.first()?, local)?;
        let is_there =
            |it: &&str| only_copy(it, local).is_some_and(|it| it.machine == copy.machine);
        if !volumes.iter().all(is_there) {
            return None;
        }
        let helpers = helpers(&name, &claims, near);
        let is_deleted = |it: &&PersistentVolumeClaim| it.metadata.deletion_timestamp.is_some();
        let state = match pod {
            _ if copy.state != VolumeReplicaState::Good => ReplicaState::Unknown,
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
            machine: copy.machine.clone(),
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

    /// Adds what is left of a replica that Quorate has begun to give up.
    fn add_marked(
        &mut self,
        mark: &Retirement,
        is_listed: bool,
        claims: Vec<&'a PersistentVolumeClaim>,
        pod: Option<&'a Pod>,
        near: &[&'a Pod],
        local: &[VolumeView],
    ) {
        let is_left = !claims.is_empty() || pod.is_some();
        let state = if is_left && self.description.primary.as_ref() == Some(&mark.replica) {
            // A failover has chosen it since. It must not go before another switchover.
            let found = self.replica(mark.replica.clone(), claims.clone(), pod, near, local);
            found.map_or(ReplicaState::Unknown, |it| it.view.state)
        } else if is_left {
            ReplicaState::Retiring
        } else if is_listed {
            ReplicaState::Retired
        } else {
            return;
        };
        self.replicas.push(DatabaseReplica {
            view: ReplicaView {
                name: mark.replica.clone(),
                machine: mark.machine.clone(),
                volumes: mark.volumes.clone(),
                state,
                no_successor: None,
                retained: None,
            },
            helpers: helpers(&mark.replica, &claims, near),
            claims,
            pod,
            retirement: Some(mark.clone()),
            volumes: Vec::new(),
            disk_nodes: Vec::new(),
        });
    }

    fn find_volumes(&mut self, places: &Places, all: &'a [PersistentVolume]) {
        for replica in &mut self.replicas {
            let named = |name| {
                all.iter()
                    .find(|it| it.metadata.name.as_ref() == Some(name))
            };
            replica.volumes = replica.view.volumes.iter().filter_map(named).collect();
            // A volume that has another claim now must not count as given up.
            let is_own = |it: &&&PersistentVolume| {
                replica.view.state != ReplicaState::Retired || Retirement::of_volume(it).is_some()
            };
            let own = replica.volumes.iter().filter(is_own);
            replica.view.volumes = own.map(|it| it.name_any()).collect();
        }
        for at in 0..self.replicas.len() {
            self.replicas[at].view.retained = self.retained(&self.replicas[at], places);
        }
    }

    fn find_successors(&mut self, mut scheduler: Result<&mut Scheduler, String>) {
        let annotations = self.workload.metadata().annotations.as_ref();
        let ignores_size = annotations.and_then(|all| all.get(IGNORE_CLAIM_SIZE));
        let ignores_size = ignores_size.is_some_and(|it| it == "true");
        let undecided = self.replicas.iter_mut();
        for replica in undecided.filter(|it| it.retirement.is_none()) {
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
                            provisioning.too_small().filter(|_| !ignores_size)
                        }
                        placed => placed.err(),
                    }
                }
            };
        }
    }
}

/// The machine of a volume, if there is no doubt about it.
fn only_copy<'a>(volume: &str, local: &'a [VolumeView]) -> Option<&'a VolumeReplicaView> {
    let entries = local.iter().filter(|it| it.name == volume);
    let mut copies = entries.flat_map(|it| &it.copies);
    copies.next().filter(|_| copies.next().is_none())
}

fn helpers<'a>(replica: &str, claims: &[&PersistentVolumeClaim], near: &[&'a Pod]) -> Vec<&'a Pod> {
    let claims: Vec<_> = claims.iter().map(|it| full_name(&it.metadata)).collect();
    let mounts = |pod: &&Pod| claims_of(pod).iter().any(|claim| claims.contains(claim));
    let others = near.iter().copied().filter(|pod| pod.name_any() != replica);
    others.filter(mounts).collect()
}
