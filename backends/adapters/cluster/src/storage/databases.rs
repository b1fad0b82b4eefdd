//! Databases whose replicas are on local volumes: CloudNativePG Clusters, and StatefulSets that are annotated as such.
//!
//! No other pod counts as a replica. Its volumes remain plain local volumes, which block the removal of their machine.

mod cnpg;
mod disk_space;
mod markers;
pub(super) mod pods;
mod retained;
mod retirement;
mod rollback;
mod stateful_set;
mod successor;
mod switchover;
mod view;

pub(super) use view::Databases;

use super::local::may_be_local;
use super::requests::ApiRequests;
use super::scheduler::PlacementResponses;
use super::volumes::was_claimed;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt as _;
use quorate_model::call::{ApiError, ReplicaState};
use std::collections::{BTreeMap, BTreeSet};

/// The responses of the API server and the primaries about the databases.
#[derive(Default)]
pub(super) struct DatabaseResponses {
    workloads: Vec<DatabaseObject>,
    claims: Vec<PersistentVolumeClaim>,
    placement: PlacementResponses,
}

/// The object that controls a database.
enum DatabaseObject {
    Cnpg(Box<cnpg::CnpgCluster>),
    StatefulSet(Box<k8s_openapi::api::apps::v1::StatefulSet>),
}

/// A database as its controller describes it.
struct DatabaseDescription {
    desired: u32,
    /// The number of replicas that writes need.
    needed: u32,
    /// Why the database is not in a steady state, such as a switchover or a rollout.
    unsettled: Option<String>,
    /// The replica that is the primary, healthy or not.
    primary: Option<String>,
    /// Whether the primary role is passing from one replica to another.
    is_switching: bool,
    lacks_readiness_probe: bool,
    /// The claims that a new replica gets.
    templates: Vec<successor::ClaimTemplate>,
}

impl DatabaseResponses {
    /// Sends no requests in a cluster without local volumes.
    ///
    /// # Errors
    /// A list cannot be read. It is not an error if a primary does not respond.
    pub(super) async fn read(
        requests: &ApiRequests,
        volumes: &[PersistentVolume],
    ) -> Result<Self, ApiError> {
        let local = volumes
            .iter()
            .filter(|it| was_claimed(it) && may_be_local(it));
        let local: BTreeSet<_> = local.map(|volume| volume.name_any()).collect();
        if local.is_empty() {
            return Ok(Self::default());
        }
        let (clusters, sets) =
            tokio::try_join!(cnpg::list(requests), stateful_set::list(requests))?;
        let clusters = clusters.into_iter().map(Box::new).map(DatabaseObject::Cnpg);
        let sets = sets
            .into_iter()
            .map(Box::new)
            .map(DatabaseObject::StatefulSet);
        let mut workloads: Vec<_> = clusters.chain(sets).collect();
        if workloads.is_empty() {
            return Ok(Self::default());
        }
        let (claims, placement) = tokio::try_join!(
            requests.list("/api/v1/persistentvolumeclaims", ""),
            PlacementResponses::read(requests),
        )?;
        workloads.retain(|workload| {
            let mut own = workload.claims(&claims).into_values().flatten();
            own.any(|claim| volume_name(claim).is_some_and(|name| local.contains(name)))
        });
        let queries = workloads.iter_mut().filter_map(|workload| match workload {
            DatabaseObject::Cnpg(cluster) => Some(cluster.query_primary(requests)),
            DatabaseObject::StatefulSet(_) => None,
        });
        futures_util::future::join_all(queries.collect::<Vec<_>>()).await;
        Ok(Self {
            workloads,
            claims,
            placement,
        })
    }

    /// The bytes that new replicas still have to copy.
    pub(super) fn bytes_to_copy(&self) -> u64 {
        let bytes = self.workloads.iter().map(|workload| match workload {
            DatabaseObject::Cnpg(cluster) => cluster.bytes_to_copy(),
            DatabaseObject::StatefulSet(_) => 0,
        });
        bytes.sum()
    }
}

impl DatabaseObject {
    fn metadata(&self) -> &ObjectMeta {
        match self {
            Self::Cnpg(cluster) => &cluster.metadata,
            Self::StatefulSet(set) => &set.metadata,
        }
    }

    /// `namespace/name`.
    fn name(&self) -> String {
        full_name(self.metadata())
    }

    /// The database's claims, by the name of the replica's pod.
    fn claims<'a>(
        &self,
        claims: &'a [PersistentVolumeClaim],
    ) -> BTreeMap<String, Vec<&'a PersistentVolumeClaim>> {
        let mut by_replica = BTreeMap::<_, Vec<_>>::new();
        let namespace = &self.metadata().namespace;
        for claim in claims
            .iter()
            .filter(|it| it.metadata.namespace == *namespace)
        {
            let replica = match self {
                Self::Cnpg(cluster) => cluster.replica_of(claim),
                Self::StatefulSet(set) => stateful_set::replica_of(set, claim),
            };
            if let Some(replica) = replica {
                by_replica.entry(replica).or_default().push(claim);
            }
        }
        by_replica
    }

    /// `pods` are the pods that this object controls.
    fn describe(&self, pods: &[&Pod], has_operator: bool) -> DatabaseDescription {
        match self {
            Self::Cnpg(cluster) => cluster.describe(pods, has_operator),
            Self::StatefulSet(set) => stateful_set::describe(set, pods),
        }
    }

    /// The state of a replica whose pod and node are ready.
    fn state_of_ready(&self, replica: &str, description: &DatabaseDescription) -> ReplicaState {
        match self {
            Self::Cnpg(cluster) => cluster.state_of_ready(replica),
            Self::StatefulSet(_) if description.primary.as_deref() == Some(replica) => {
                ReplicaState::Primary
            }
            Self::StatefulSet(_) => ReplicaState::Current,
        }
    }
}

fn full_name(metadata: &ObjectMeta) -> String {
    let parts = [&metadata.namespace, &metadata.name];
    parts.map(|it| it.as_deref().unwrap_or_default()).join("/")
}

/// Whether `owner` controls `object`. Compares UIDs, so an earlier owner with the same name does not count.
fn controls(owner: &ObjectMeta, object: &ObjectMeta) -> bool {
    let mut references = object.owner_references.iter().flatten();
    references.any(|it| it.controller == Some(true) && Some(&it.uid) == owner.uid.as_ref())
}

fn volume_name(claim: &PersistentVolumeClaim) -> Option<&str> {
    claim.spec.as_ref()?.volume_name.as_deref()
}
