//! Clients: their sites and populations.

use crate::net::{EndpointLocation, NetEndpoint};
use crate::traffic::{PopulationSettings, ResolverSettings};
use crate::world::SimWorld;
use crate::world::clients::ClientSite;
use crate::world::shared::distant_endpoint;

impl SimWorld {
    /// Adds a client site with its own resolvers, and returns its number.
    pub fn add_site(&mut self, site: &ClientSite) -> u16 {
        let near = site.near.as_ref().map(|place| EndpointLocation {
            provider: String::new(),
            kind: place.kind,
            region: place.region.clone(),
            zone: String::new(),
        });
        let endpoint = self.shared.add_endpoint(NetEndpoint {
            location: near,
            ..distant_endpoint(&format!("clients.{}", site.name), site.rtt)
        });
        let number = self.shared.sites.len() as u16;
        self.shared.sites.push(endpoint);
        let mut settings = if site.caches {
            ResolverSettings {
                site: number,
                ..ResolverSettings::default()
            }
        } else {
            ResolverSettings::uncached(number)
        };
        if site.strict_ttl {
            settings.extending_share = 0.0;
        }
        let resolvers = self.traffic.add_resolvers(settings);
        assert_eq!(resolvers, number, "each site has one group of resolvers");
        number
    }

    /// Adds a population (a group of clients), without starting it. `through` is `balancer/listener`: the clients use
    /// the load balancer's DNS name, or the address of its first node if it has no name. With
    /// `balancer/listener@pool/number` they use that node's address. Returns `None` if there is no such load balancer.
    pub fn add_population(
        &mut self,
        name: &str,
        through: &str,
        settings: PopulationSettings,
    ) -> Option<u16> {
        self.add_users(name, through, None, settings)
    }

    /// Like `add_population`, for clients of a specific workload behind the listener. By default, it is the workload
    /// that was deployed last behind that listener.
    pub fn add_users(
        &mut self,
        name: &str,
        through: &str,
        workload: Option<&str>,
        mut settings: PopulationSettings,
    ) -> Option<u16> {
        settings.listener = self
            .listeners
            .register(through.split('@').next().unwrap_or_default());
        let workload = match workload {
            Some(name) => Some(self.kube.workload(name)?),
            None => self.listeners.workload(settings.listener),
        };
        settings.queued = workload.is_some_and(|workload| self.serving.has_workload(workload.0));
        if let Some(workload) = workload {
            settings.bytes.response = self.kube.service(workload).response_bytes;
        }
        settings.resolver_group = settings.site;
        settings.target = self.view().target_of(through)?;
        self.populations.add(settings.listener, workload);
        let number = self.traffic.add_population(settings);
        self.monitor.add_population(name);
        assert_eq!(number + 1, self.populations.count(), "numbered alike");
        Some(number)
    }

    /// Starts sending a population's requests.
    pub fn start_population(&mut self, population: u16) {
        self.with_traffic(|traffic, env| traffic.start(env, population));
    }

    /// Stops sending a population's requests.
    pub fn stop_population(&mut self, population: u16) {
        self.traffic.stop(population);
    }

    /// Starts a new measurement period: the latencies of requests that start from now on are recorded separately.
    pub fn start_part(&mut self) {
        self.with_traffic(|traffic, env| traffic.begin_part(env));
    }
}
