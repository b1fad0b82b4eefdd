//! Collects the machines' measurements of the network between them.

use super::incident::IncidentScope;
use super::pings::PingTotals;
use crate::world::RealWorld;
use quorate_failover::AgentStatus;
use quorate_hosts::{LinkHealth, NetworkReport};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::call::ApiError;
use quorate_model::graph::mesh_mtu;
use quorate_model::jump_nodes::ssh_addresses;
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

/// The number of machines in a sample: half of the SSH session limit, so that an observation can run at the same time.
const SAMPLE_SIZE: usize = 16;

/// A background read queries this many machines at once, and leaves the other SSH sessions to repairs.
const BACKGROUND_SESSIONS: usize = 8;

/// The response of one machine.
pub(super) type MachineResponse = (ResourceId, Result<NetworkReport, ApiError>);

/// A machine in the mesh.
#[derive(Debug, Clone)]
pub struct MeshMachine {
    /// The machine's ID.
    pub id: ResourceId,
    /// The name of its provider.
    pub provider: String,
    pub(super) region: String,
    pub(super) address: Ipv4Addr,
    pub(super) roles: Vec<Role>,
}

/// The pings from one machine to another.
#[derive(Clone, Copy)]
pub(super) struct MeasuredLink<'a> {
    pub(super) ends: [&'a MeshMachine; 2],
    pub(super) health: &'a LinkHealth,
}

/// The measurements from one provider to another, or within one.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ProviderPath {
    /// The share of pings without a reply, from 0 to 1.
    pub loss: f64,
    /// The shortest round-trip time in milliseconds, if any ping got a reply.
    pub rtt_ms: Option<f64>,
}

/// The machines of the mesh, and the reports of those that were queried.
#[derive(Debug, Default)]
pub struct NetworkView {
    /// The machines whose node pool is in the manifest.
    pub machines: BTreeMap<ResourceId, MeshMachine>,
    /// The report of each queried machine, or the error of the request.
    pub reports: BTreeMap<ResourceId, Result<NetworkReport, ApiError>>,
}

impl NetworkView {
    /// Returns a view without reports, for machines with these mesh addresses.
    pub fn new(
        manifest: &Manifest,
        machines: impl IntoIterator<Item = (ResourceId, Ipv4Addr)>,
    ) -> Self {
        let locate = |(id, address): (ResourceId, Ipv4Addr)| {
            let pool = manifest
                .spec
                .node_pools
                .iter()
                .find(|it| it.name == id.pool())?;
            let machine = MeshMachine {
                id: id.clone(),
                provider: pool.provider.clone(),
                region: pool.region.as_ref().unwrap_or(&pool.provider).clone(),
                address,
                roles: pool.roles.clone(),
            };
            Some((id, machine))
        };
        Self {
            machines: machines.into_iter().filter_map(locate).collect(),
            reports: BTreeMap::new(),
        }
    }

    pub(super) fn from_peers(manifest: &Manifest, peers: &[MeshPeer]) -> Self {
        Self::new(
            manifest,
            peers.iter().map(|it| (it.machine.clone(), it.address)),
        )
    }

    /// Reads the reports of the `queried` machines. To limit the load, only a sample of the machines ping each other.
    pub async fn read_in_background(
        world: &RealWorld,
        peers: &[MeshPeer],
        queried: &BTreeSet<ResourceId>,
    ) -> Self {
        let mut view = Self::from_peers(&world.manifest, peers);
        let sample = view.sample();
        let ping_targets = peers
            .iter()
            .filter(|it| sample.contains(&it.machine))
            .cloned()
            .collect();
        for (machines, ping_targets) in [
            (queried - &sample, Vec::new()),
            (queried & &sample, ping_targets),
        ] {
            let responses =
                request_reports(world, &machines, peers, &ping_targets, BACKGROUND_SESSIONS);
            view.reports.extend(responses.join_all().await);
        }
        view
    }

    /// Returns up to [`SAMPLE_SIZE`] machines, spread evenly over the regions. Within a region, control plane nodes and
    /// load balancers are preferred.
    pub(super) fn sample(&self) -> BTreeSet<ResourceId> {
        let mut machines: Vec<_> = self.machines.values().collect();
        machines.sort_by_key(|it| {
            [Role::ControlPlane, Role::LoadBalancer].map(|role| !it.roles.contains(&role))
        });
        let mut region_counts = BTreeMap::<_, usize>::new();
        let mut ordered = BTreeSet::new();
        for machine in machines {
            let index_in_region = region_counts
                .entry((&machine.provider, &machine.region))
                .or_default();
            *index_in_region += 1;
            ordered.insert((*index_in_region, &machine.id));
        }
        ordered
            .into_iter()
            .take(SAMPLE_SIZE)
            .map(|it| it.1.clone())
            .collect()
    }

    /// The report of a machine that has responded.
    pub fn report(&self, machine: &ResourceId) -> Option<&NetworkReport> {
        self.reports.get(machine)?.as_ref().ok()
    }

    pub(super) fn providers(&self) -> BTreeSet<&String> {
        self.machines.values().map(|it| &it.provider).collect()
    }

    pub(super) fn members(&self, scope: &IncidentScope) -> Vec<&MeshMachine> {
        self.machines
            .values()
            .filter(|it| it.is_in(scope))
            .collect()
    }

    /// Whether a fault in this scope affects the tunnel between two machines.
    pub fn affects(&self, scope: &IncidentScope, from: &ResourceId, to: &ResourceId) -> bool {
        let ends = self.machines.get(from).zip(self.machines.get(to));
        ends.is_some_and(|ends| touches(scope, ends.into()))
    }

    pub(super) fn links(&self) -> Vec<MeasuredLink<'_>> {
        let mut links = Vec::new();
        for from in self.machines.values() {
            let reported = self.report(&from.id).into_iter().flat_map(|it| &it.links);
            links.extend(
                reported
                    .filter(|it| it.pings_sent > 0)
                    .filter_map(|health| {
                        let ends = [from, self.machines.get(&health.machine)?];
                        Some(MeasuredLink { ends, health })
                    }),
            );
        }
        links
    }

    /// The control plane nodes whose agent has a status that this release can read.
    pub(super) fn witnesses(&self) -> Vec<(&MeshMachine, AgentStatus)> {
        let machines = self
            .machines
            .values()
            .filter(|it| it.roles.contains(&Role::ControlPlane));
        let witnesses = machines.filter_map(|it| {
            let status = self.report(&it.id)?.agent_status.as_ref()?;
            Some((it, serde_json::from_str(status).ok()?))
        });
        witnesses.collect()
    }

    /// The paths between providers. Witnesses' measurements take precedence, because they cover the direct path even
    /// while traffic is relayed.
    pub fn provider_paths(&self) -> BTreeMap<[String; 2], ProviderPath> {
        let mut totals = BTreeMap::<_, PingTotals>::new();
        for link in self.links() {
            totals
                .entry(link.ends.map(|it| it.provider.clone()))
                .or_default()
                .add(link.health);
        }
        let path = |(ends, totals): (_, PingTotals)| {
            Some((
                ends,
                ProviderPath {
                    loss: totals.loss()?,
                    rtt_ms: totals.rtt_ms(),
                },
            ))
        };
        let mut paths: BTreeMap<_, _> = totals.into_iter().filter_map(path).collect();
        let providers = self.providers();
        for (witness, status) in self.witnesses() {
            for (to, link) in status
                .links
                .into_iter()
                .filter(|it| providers.contains(&it.0))
            {
                let (loss, rtt_ms) = (link.loss.into(), link.round_trip_ms.map(f64::from));
                paths.insert(
                    [witness.provider.clone(), to],
                    ProviderPath { loss, rtt_ms },
                );
            }
        }
        paths
    }
}

impl MeshMachine {
    pub(super) fn is_in(&self, scope: &IncidentScope) -> bool {
        match scope {
            IncidentScope::Provider(name) => self.provider == *name,
            IncidentScope::Region(provider, region) => {
                self.provider == *provider && self.region == *region
            }
            IncidentScope::Node(id) => self.id == *id,
            IncidentScope::Path(..) | IncidentScope::AllPaths => false,
        }
    }
}

/// Whether a tunnel is part of a scope, or has an end in it.
pub(super) fn touches(scope: &IncidentScope, ends: [&MeshMachine; 2]) -> bool {
    let providers = ends.map(|it| &it.provider);
    match scope {
        IncidentScope::Path(one, other) => providers == [one, other] || providers == [other, one],
        IncidentScope::AllPaths => providers[0] != providers[1],
        _ => ends.iter().any(|it| it.is_in(scope)),
    }
}

/// Requests reports from machines, at most `sessions` at a time. Dropping the result cancels the requests.
pub(super) fn request_reports(
    world: &RealWorld,
    machines: &BTreeSet<ResourceId>,
    peers: &[MeshPeer],
    ping_targets: &[MeshPeer],
    sessions: usize,
) -> JoinSet<MachineResponse> {
    let mtu = mesh_mtu(&world.manifest);
    let shared = Arc::new((
        peers.to_vec(),
        ping_targets.to_vec(),
        ssh_addresses(peers),
        Semaphore::new(sessions),
    ));
    let request = |machine: ResourceId| {
        let (hosts, shared) = (Arc::clone(&world.hosts), Arc::clone(&shared));
        async move {
            let (peers, ping_targets, addresses, sessions) = &*shared;
            let _session = sessions.acquire().await;
            let report = hosts
                .network_report(&machine, peers, ping_targets, mtu, addresses)
                .await;
            (machine, report)
        }
    };
    machines.iter().cloned().map(request).collect()
}
