//! Obstacles on the path from a population (a group of clients) to the nodes: DNS records, load balancers and backends.

use crate::ids::EndpointId;
use crate::obstacle::{Obstacle, ObstacleKind, are_lost, format_names, spec_path};
use crate::traffic::ClientTarget;
use crate::world::view::WorldView;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{Dns, LbKind, LoadBalancer, Role};
use std::collections::BTreeSet;

/// A listener of a load balancer, in a world that has lost some machines.
struct EntryPoint<'a> {
    world: &'a WorldView<'a>,
    lost: &'a BTreeSet<EndpointId>,
    /// `balancer/listener`.
    name: &'a str,
    balancer: &'a LoadBalancer,
    /// The load balancer's path in the manifest.
    path: Path,
    /// The load balancer's DNS records, each with its index.
    dns_records: Vec<(usize, &'a Dns)>,
}

impl WorldView<'_> {
    pub(super) fn entry_obstacle(
        &self,
        population: u16,
        lost: &BTreeSet<EndpointId>,
    ) -> Option<Obstacle> {
        let name = self.listeners.name(self.populations.listener(population));
        let (balancer, listener) = name.split_once('/')?;
        let spec = &self.manifest.spec;
        let at = spec
            .load_balancers
            .iter()
            .position(|it| it.name == balancer)?;
        let dns_records = spec.dns.iter().enumerate();
        let entry = EntryPoint {
            world: self,
            lost,
            name,
            balancer: &spec.load_balancers[at],
            path: spec_path("loadBalancers").index(at),
            dns_records: dns_records
                .filter(|(_, dns)| dns.load_balancer == balancer)
                .collect(),
        };
        let outage = match self.traffic.population(population).target {
            ClientTarget::LoadBalancer(machine) => entry.fixed_address_lost(machine),
            ClientTarget::Name(_) => entry.no_dns_record().or_else(|| entry.no_machine()),
        };
        match outage.or_else(|| entry.no_backend(listener)) {
            Some((text, field_path)) => Some(
                Obstacle::new(ObstacleKind::Entry(name.to_owned()), text, field_path).persistent(),
            ),
            None => entry
                .isolated_balancer(listener)
                .or_else(|| entry.stale_dns_address()),
        }
    }
}

impl EntryPoint<'_> {
    /// The labels of the lost machines among `machines`, and whether all of them are lost.
    fn lost_among(&self, machines: &[EndpointId]) -> (Vec<&str>, bool) {
        let lost = machines.iter().filter(|it| self.lost.contains(it));
        let lost: Vec<&str> = lost.map(|it| self.world.shared.label(*it)).collect();
        let is_all = !lost.is_empty() && lost.len() == machines.len();
        (lost, is_all)
    }

    fn machines(&self) -> Vec<EndpointId> {
        let pools = &self.balancer.pools;
        self.world
            .machines_of_pools(|pool| pools.iter().any(|it| it == pool))
    }

    fn fixed_address_lost(&self, machine: EndpointId) -> Option<(String, Path)> {
        let (name, label) = (&self.balancer.name, self.world.shared.label(machine));
        if !self.lost.contains(&machine) {
            return None;
        }
        let text = format!(
            "the load balancer {name} has no DNS name, so clients know only the address of {label}, \
             which is lost"
        );
        Some(self.no_machine().unwrap_or((text, self.path.field("name"))))
    }

    fn no_dns_record(&self) -> Option<(String, Path)> {
        let lost = self.world.name_servers.lost_providers(self.world.manifest);
        let (at, first) = self.dns_records.first()?;
        let providers: BTreeSet<&str> = self
            .dns_records
            .iter()
            .map(|(_, dns)| &*dns.provider)
            .collect();
        providers.iter().all(|it| lost.contains(it)).then(|| {
            let (name, providers) = (first.full_name(), format_names(&providers));
            let text = format!("{name} does not resolve without {providers}");
            (text, spec_path("dns").index(*at).field("provider"))
        })
    }

    fn no_machine(&self) -> Option<(String, Path)> {
        let (lost, is_all) = self.lost_among(&self.machines());
        is_all.then(|| {
            let (name, lost) = (&self.balancer.name, are_lost(&lost));
            let text = format!("the load balancer {name} has no machine left: {lost}");
            (text, self.path.field("pools"))
        })
    }

    /// The backends of a listener, and its index.
    fn backends(&self, listener: &str) -> Option<(Vec<EndpointId>, usize)> {
        let at = self
            .balancer
            .listeners
            .iter()
            .position(|it| it.name == listener)?;
        let listener = &self.balancer.listeners[at];
        let node_role = match listener.kind {
            LbKind::Api => Role::ControlPlane,
            LbKind::Ingress => Role::Worker,
        };
        let is_target = |pool: &str| listener.target_pools.iter().any(|it| it == pool);
        let backends = self.world.machines_of_pools(|pool| {
            self.world.pool_has_role(pool, node_role)
                && (listener.target_pools.is_empty() || is_target(pool))
        });
        Some((backends, at))
    }

    fn no_backend(&self, listener: &str) -> Option<(String, Path)> {
        let (backends, at) = self.backends(listener)?;
        let listener = &self.balancer.listeners[at];
        let (lost, is_all) = self.lost_among(&backends);
        is_all.then(|| {
            let text = format!("{} has no backend left: {}", self.name, are_lost(&lost));
            if listener.target_pools.is_empty() {
                (text, self.world.pool_path(lost[0]))
            } else {
                (
                    text,
                    self.path.field("roles").index(at).field("targetPools"),
                )
            }
        })
    }

    /// Finds a running load balancer that is cut off from all backends.
    fn isolated_balancer(&self, listener: &str) -> Option<Obstacle> {
        let ((backends, at), shared) = (self.backends(listener)?, self.world.shared);
        let mut survivors = self
            .machines()
            .into_iter()
            .filter(|it| !self.lost.contains(it));
        let isolated =
            survivors.find(|it| !backends.iter().any(|backend| shared.reaches(*it, *backend)))?;
        Some(Obstacle::new(
            ObstacleKind::LostAddress(self.name.to_owned()),
            format!(
                "{} reaches no backend of {}, and still has clients",
                shared.label(isolated),
                self.name
            ),
            self.path.field("roles").index(at),
        ))
    }

    fn stale_dns_address(&self) -> Option<Obstacle> {
        let (at, dns) = self.dns_records.first()?;
        let machine = *self.lost_among(&self.machines()).0.first()?;
        let spec = &self.world.manifest.spec;
        let path = spec_path("dns").index(*at);
        let (why, field_path) = if dns.health_check.is_none()
            || !spec.checks_addresses(&dns.provider)
        {
            ("the DNS record has no health check".to_owned(), path)
        } else if self.world.shared.is_orchestrator_down && spec.is_checked_by_orchestrator(dns) {
            let why = "the DNS health checks depend on quorate run, which is down";
            (why.to_owned(), path.field("healthCheck"))
        } else {
            let why = format!("resolvers cache a response for {} or longer", dns.ttl);
            (why, path.field("ttl"))
        };
        let text = format!(
            "{} resolves to {machine}, which is lost: {why}",
            dns.full_name()
        );
        let kind = ObstacleKind::LostAddress(self.name.to_owned());
        Some(Obstacle::new(kind, text, field_path))
    }
}
