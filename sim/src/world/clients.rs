//! Clients of the cluster: where they are, and how they find its load balancers.

use super::SimWorld;
use super::setup::distant_endpoint;
use crate::net::{EndpointPlace, NetEndpoint};
use crate::traffic::{ClientTarget, PopulationSettings, ResolverSettings};
use quorate_engine::graph::record_id;
use quorate_engine::manifest::{Dns, LoadBalancer, Place};
use quorate_engine::resource::ResourceId;
use quorate_engine::time::Span;

/// A place with clients.
#[derive(Debug, Clone)]
pub struct ClientSite {
    /// Its name.
    pub name: String,
    /// Round trip to the load balancers, unless it is near a region.
    pub rtt: Span,
    /// The region that it is near.
    pub near: Option<Place>,
    /// Whether its resolvers cache answers.
    pub caches: bool,
}

impl SimWorld {
    /// Adds a site with resolvers of its own.
    pub fn add_site(&mut self, site: &ClientSite) -> u16 {
        let near = site.near.as_ref().map(|place| EndpointPlace {
            provider: String::new(),
            kind: place.kind,
            region: place.region.clone(),
            zone: String::new(),
        });
        let endpoint = self.shared.add_endpoint(NetEndpoint {
            place: near,
            ..distant_endpoint(&format!("clients.{}", site.name), site.rtt)
        });
        let number = self.shared.sites.len() as u16;
        self.shared.sites.push(endpoint);
        let settings = match site.caches {
            true => ResolverSettings {
                site: number,
                ..ResolverSettings::default()
            },
            false => ResolverSettings::uncached(number),
        };
        let resolvers = self.traffic.add_resolvers(settings);
        assert_eq!(resolvers, number, "each site has one group of resolvers");
        number
    }

    /// Adds clients at a site that send no requests yet. They use the role `balancer/role` of a
    /// load balancer, by its DNS name if it has one, else by the address of its first node;
    /// `balancer/role@pool/number` uses the address of that node. `None` if there is no such load
    /// balancer.
    pub fn add_population(
        &mut self,
        name: &str,
        through: &str,
        settings: PopulationSettings,
    ) -> Option<u16> {
        self.add_users(name, (through, None), settings)
    }

    /// The same for clients that ask for one of the workloads behind the role. By default that is the last.
    pub fn add_users(
        &mut self,
        name: &str,
        (through, workload): (&str, Option<&str>),
        mut settings: PopulationSettings,
    ) -> Option<u16> {
        settings.role = self.role_number(through.split('@').next().unwrap_or_default());
        let workload = match workload {
            Some(name) => Some(self.kube.workload(name)?),
            None => self.role_workloads[usize::from(settings.role)],
        };
        settings.queued = workload.is_some_and(|workload| self.serving.has_workload(workload.0));
        settings.resolvers = settings.site;
        settings.target = self.target_of(through)?;
        self.population_roles.push(settings.role);
        self.population_workloads.push(workload);
        let number = self.traffic.add_population(settings);
        self.monitor.add_population(name);
        assert_eq!(
            usize::from(number) + 1,
            self.population_roles.len(),
            "numbered alike"
        );
        Some(number)
    }

    /// The DNS name of a load balancer, or the address of its first node.
    fn target_of(&self, through: &str) -> Option<ClientTarget> {
        let spec = &self.manifest.spec;
        if let Some((_, node)) = through.split_once('@') {
            let node = format!("{}/{node}", self.manifest.metadata.name);
            let endpoint = self.shared.find(&ResourceId::new(node));
            return endpoint.map(ClientTarget::LoadBalancer);
        }
        let load_balancer = through.split('/').next()?;
        let named = spec
            .dns
            .iter()
            .find(|dns| dns.load_balancer == load_balancer);
        if let Some(record) = named.and_then(|dns| self.record_of(dns)) {
            return Some(ClientTarget::Name(record));
        }
        let load_balancer = spec
            .load_balancers
            .iter()
            .find(|lb| lb.name == load_balancer)?;
        let first = self.first_node_of(load_balancer);
        first.map(ClientTarget::LoadBalancer)
    }

    /// The number of a name's record set in the traffic model, once it exists.
    pub(super) fn record_of(&self, dns: &Dns) -> Option<u16> {
        let cluster = &self.manifest.metadata.name;
        let id = record_id(cluster, &dns.provider, &dns.full_name());
        self.records.get(&id).copied()
    }

    /// The node of a load balancer whose address clients use if it has no name.
    pub(super) fn first_node_of(&self, load_balancer: &LoadBalancer) -> Option<u16> {
        let pool = load_balancer.pools.first()?;
        let first = format!("{}/{pool}/1", self.manifest.metadata.name);
        self.shared.find(&ResourceId::new(first))
    }

    /// Clients begin to send requests.
    pub fn start_population(&mut self, population: u16) {
        self.with_traffic(|traffic, env| traffic.start(env, population));
    }

    /// Clients send no more requests.
    pub fn stop_population(&mut self, population: u16) {
        self.traffic.stop(population);
    }

    /// Latencies of requests that begin from now on are kept apart.
    pub fn begin_part(&mut self) {
        self.with_traffic(|traffic, env| traffic.begin_part(env));
    }
}
