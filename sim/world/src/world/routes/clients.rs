//! Clients: their sites and populations.

use crate::net::{EndpointPlace, NetEndpoint};
use crate::traffic::{PopulationSettings, ResolverSettings};
use crate::world::SimWorld;
use crate::world::clients::ClientSite;
use crate::world::shared::distant_endpoint;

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
        self.add_users(name, through, None, settings)
    }

    /// The same for clients that ask for one of the workloads behind the role. By default that is the last.
    pub fn add_users(
        &mut self,
        name: &str,
        through: &str,
        workload: Option<&str>,
        mut settings: PopulationSettings,
    ) -> Option<u16> {
        settings.role = self
            .roles
            .number(through.split('@').next().unwrap_or_default());
        let workload = match workload {
            Some(name) => Some(self.kube.workload(name)?),
            None => self.roles.workload(settings.role),
        };
        settings.queued = workload.is_some_and(|workload| self.serving.has_workload(workload.0));
        if let Some(workload) = workload {
            settings.bytes.response = self.kube.service(workload).response_bytes;
        }
        settings.resolvers = settings.site;
        settings.target = self.view().target_of(through)?;
        self.populations.add(settings.role, workload);
        let number = self.traffic.add_population(settings);
        self.monitor.add_population(name);
        assert_eq!(number + 1, self.populations.count(), "numbered alike");
        Some(number)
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
