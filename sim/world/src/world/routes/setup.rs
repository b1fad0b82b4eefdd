//! Creates a world: clouds with their static hosts, name servers, and an orchestrator that has not
//! started.

use crate::cloud::{SimAccount, SimCloud};
use crate::kube::{KubeSettings, SimKube};
use crate::traffic::SimTraffic;
use crate::world::SimWorld;
use crate::world::cluster::SimCluster;
use crate::world::databases::WorldDatabases;
use crate::world::dns_records::DnsRecords;
use crate::world::driver::SimDriver;
use crate::world::faults::NetFaults;
use crate::world::listeners::Listeners;
use crate::world::load_balancers::SimLoadBalancers;
use crate::world::monitor::WorldMonitor;
use crate::world::name_servers::SimNameServers;
use crate::world::nodes::SimNodes;
use crate::world::outages::ProviderOutages;
use crate::world::populations::Populations;
use crate::world::reads::ApiReads;
use crate::world::shared::{SharedState, distant_endpoint};
use crate::world::tally::EventTally;
use crate::world::writes::ApiWrites;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::etcd_version::etcd_version;
use quorate_model::random::Seed;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_model::topology::static_hosts;
use quorate_reconcile::engine::{Mode, Task};
use quorate_reconcile::exec::{QuorumRules, RunLimits};
use quorate_reconcile::quorum::Policy;
use std::sync::Arc;

/// The settings of a world.
#[derive(Debug, Clone)]
pub struct WorldSettings {
    /// The manifest of the cluster.
    pub manifest: Arc<Manifest>,
    /// The seed of all random draws.
    pub seed: Seed,
    /// Whether the orchestrator exits after one plan or keeps running.
    pub mode: Mode,
    /// How long a machine may be unreachable before the orchestrator replaces it.
    pub repair_timeout: Span,
    /// The time from a crash of the orchestrator to its restart.
    pub restart_delay: Span,
}

/// The round trip between the orchestrator and any other endpoint.
const ORCHESTRATOR_RTT: Span = Span::from_ms(30);

impl SimWorld {
    /// A world in which only static hosts exist.
    #[must_use]
    pub fn new(settings: &WorldSettings) -> Self {
        let WorldSettings { manifest, seed, .. } = settings;
        let mut world = Self {
            shared: SharedState::new(
                *seed,
                &manifest.spec.distances,
                distant_endpoint("orchestrator", ORCHESTRATOR_RTT),
            ),
            cloud: SimCloud::new(*seed, []),
            etcd: None,
            kube: SimKube::new(KubeSettings::of(manifest), *seed),
            serving: crate::serving::SimServing::default(),
            databases: WorldDatabases::default(),
            traffic: SimTraffic::new(*seed),
            driver: SimDriver::new(task(settings), settings.restart_delay),
            monitor: WorldMonitor::default(),
            manifest: Arc::clone(manifest),
            cluster: SimCluster::default(),
            nodes: SimNodes::default(),
            load_balancers: SimLoadBalancers::default(),
            listeners: Listeners::default(),
            populations: Populations::default(),
            dns_records: DnsRecords::default(),
            name_servers: SimNameServers::default(),
            reads: ApiReads::default(),
            writes: ApiWrites::default(),
            outages: ProviderOutages::default(),
            net_faults: NetFaults::default(),

            storage: crate::storage::SimStorage::default(),
            failover: crate::failover::SimFailover::default(),
            etcd_handover: crate::world::etcd_handover::EtcdHandover::default(),
            respread: crate::world::respread::Respread::default(),
            tally: EventTally::default(),
        };
        world.shared.apply_settings(manifest);
        world.open_accounts(manifest);
        world.with_traffic(|traffic, env| traffic.set_polling(env, false));
        world.add_static_hosts();
        world
    }

    /// Sets the mean service time of a pod without a throughput limit or dependencies.
    pub fn set_pod_work(&mut self, mean: Span) {
        self.shared.pod_work = mean.max(Span::from_us(1));
    }

    /// Opens accounts at new providers of the manifest, and adds their name servers.
    pub(super) fn open_accounts(&mut self, manifest: &Manifest) {
        for provider in &manifest.spec.providers {
            let (name, kind) = (provider.name.clone(), provider.kind);
            self.cloud.open_account(SimAccount {
                name,
                kind,
                quota: None,
                containers: crate::cloud::uses_containers(provider),
            });
            self.cloud.add_foreign_networks(provider);
            if kind.has_dns() {
                self.name_servers.add(&mut self.shared, &provider.name);
            }
        }
    }

    /// Adds the manifest's static hosts that the world does not have yet.
    pub(super) fn add_static_hosts(&mut self) {
        let manifest = Arc::clone(&self.manifest);
        for (id, pool, static_host) in static_hosts(&manifest) {
            if self.cloud.machine(&id).is_some() {
                continue;
            }
            let resource = Resource {
                id,
                provider: pool.provider.clone(),
                spec: ResourceSpec::Machine {
                    region: pool.region.clone().unwrap_or_else(|| pool.provider.clone()),
                    zone: pool.zone.clone().unwrap_or_else(|| pool.provider.clone()),
                    machine_type: String::new(),
                    image: String::new(),
                    spot: false,
                    system_disk_gib: None,
                    roles: pool.roles.clone(),
                    existing: Some(static_host.address.clone()),
                    creation: Default::default(),
                },
            };
            self.with_cloud(|cloud, env| cloud.place_existing(env, &Arc::new(resource)));
        }
        self.deliver_outbox();
    }

    /// Sets a measured round trip between the machines of two providers.
    pub fn set_measured_rtt(&mut self, between: (&str, &str), rtt: Span) {
        self.shared.net.set_measured_rtt(between, rtt);
    }

    /// Sets the lifetime of certificates that are issued from now on. The default is one year.
    pub fn set_certificate_life(&mut self, life: Span) {
        self.shared.certificate_life = life;
    }

    /// Sets the lifetime of certificate authorities. The default is ten years.
    pub fn set_ca_life(&mut self, life: Span) {
        self.shared.ca_life = life;
    }
}

fn task(settings: &WorldSettings) -> Task {
    let version = etcd_version(&settings.manifest);
    let policy = Policy {
        declared: 0,
        scale_down: false,
        force: false,
    };
    Task {
        manifest: Arc::clone(&settings.manifest),
        mode: settings.mode,
        repair_timeout: settings.repair_timeout,
        limits: RunLimits::new(QuorumRules { version, policy }),
        seed: settings.seed,
        uid: settings.seed.stream("cluster", "uid").bits(),
        approved: None,
        safeguards: None,
    }
}
