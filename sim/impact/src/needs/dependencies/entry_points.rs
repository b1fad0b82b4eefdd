//! The entry points of the cluster: the hosts of Ingresses and HTTPRoutes, and Services of type LoadBalancer.

use super::builder::Builder;
use super::gateways;
use super::graph::{Edge, Vertex, VertexKind};
use crate::dependency::Relation;
use crate::needs::MAX_NAMED;
use crate::needs::outage::Need;
use crate::needs::patterns::IgnorePatterns;
use crate::notes::short_list;
use quorate_kubernetes::software::Declared;
use quorate_kubernetes::{Kind, Name, Route, RouteParent, RouteRule, ServiceType};
use quorate_manifest::time::Span;
use std::collections::{BTreeMap, BTreeSet};

/// One routing rule, with the object that contains it.
struct HostRule<'a> {
    kind: Kind,
    name: &'a Name,
    route: &'a Route,
    rule: &'a RouteRule,
}

type GatewayEdges<'a> = BTreeMap<&'a RouteParent, Vec<Edge>>;

impl<'a> Builder<'_, 'a> {
    pub(super) fn add_entry_points(&mut self, ignored: &IgnorePatterns) {
        let objects = self.model.objects;
        let parents = BTreeSet::from_iter(objects.routes.values().flat_map(|it| &it.parents));
        let exposed = if parents.is_empty() {
            BTreeMap::new()
        } else {
            self.exposed()
        };
        let gateways: GatewayEdges<'_> = parents
            .into_iter()
            .map(|it| (it, self.gateways(it, &exposed)))
            .collect();
        let missing_gateways = Vec::from_iter(
            gateways
                .iter()
                .filter(|it| it.1.is_empty())
                .map(|it| gateways::title(it.0)),
        );
        if !missing_gateways.is_empty() {
            self.graph.notes.push(format!(
                "The dump shows no pods for {}, so these gateways are assumed to survive. If one runs in the cluster, name its Service in the annotation `quorate.dev/depends-on` of the route.",
                short_list(missing_gateways.iter().map(String::as_str), MAX_NAMED)
            ));
        }
        let pulls = self.model.specs.iter().flat_map(|it| &it.pulls);
        let registries = BTreeSet::from_iter(pulls.map(|it| it.host.clone()));
        let mut broken_hosts = Vec::new();
        for (host, rules) in self.rules_by_host() {
            if registries.contains(&host) {
                self.add_registry(&host, &rules, &gateways);
            }
            if !self.add_host(&host, &rules, &gateways, ignored) {
                broken_hosts.push(host);
            }
        }
        if !broken_hosts.is_empty() {
            let names = short_list(broken_hosts.iter().map(String::as_str), MAX_NAMED);
            self.graph.cautions.push(format!(
                "These hosts have a backend that already has no ready pod: {names}."
            ));
        }
        for host in registries {
            let service = self
                .resolver
                .resolve(&host, "")
                .and_then(|it| self.service(it));
            self.graph
                .registries
                .extend(service.map(|it| (host, vec![it])));
        }
        self.add_load_balancers(&gateways, ignored);
        self.note_skipped_routes();
    }

    fn note_skipped_routes(&mut self) {
        let objects = self.model.objects;
        let is_outside = |rule: &RouteRule| {
            objects
                .services
                .get(&rule.service)
                .is_some_and(|it| it.selector.is_none())
        };
        let skipped = objects
            .routes
            .iter()
            .filter(|(_, route)| route.parents.is_empty() || route.rules.iter().all(is_outside));
        let names =
            Vec::from_iter(skipped.map(|((kind, name), _)| format!("{} {name}", kind.name())));
        if !names.is_empty() {
            self.graph.cautions.push(format!(
                "These routes get no verdict, because they have no Gateway as a parent, or no Service with a selector as a backend: {}.",
                short_list(names.iter().map(String::as_str), MAX_NAMED)
            ));
        }
    }

    /// Groups the rules by host. A rule without a host gets the hosts of its Gateways, or else the name of its object.
    fn rules_by_host(&self) -> BTreeMap<String, Vec<HostRule<'a>>> {
        let (objects, mut by_host) = (self.model.objects, BTreeMap::<_, Vec<_>>::new());
        // Skip routes without a Gateway or IngressClass. Their parent can be a Service, to configure a service mesh.
        for ((kind, name), route) in objects.routes.iter().filter(|it| !it.1.parents.is_empty()) {
            let listeners = route.parents.iter().filter_map(|parent| match parent {
                RouteParent::Gateway(name) => objects.gateways.get(name),
                RouteParent::Class(_) => None,
            });
            let mut inherited = BTreeSet::from_iter(listeners.flat_map(|it| it.hosts.clone()));
            if inherited.is_empty() {
                inherited.insert(format!("{} {name}", kind.name()));
            }
            for rule in &route.rules {
                for host in rule
                    .host
                    .clone()
                    .map_or(inherited.clone(), |it| [it].into())
                {
                    by_host.entry(host).or_default().push(HostRule {
                        kind: *kind,
                        name,
                        route,
                        rule,
                    });
                }
            }
        }
        by_host
    }

    /// Adds the entry point of a host. Returns whether each backend in the cluster has a ready pod.
    fn add_host(
        &mut self,
        host: &str,
        rules: &[HostRule<'_>],
        gateways: &GatewayEdges<'_>,
        ignored: &IgnorePatterns,
    ) -> bool {
        let (mut all_ready, mut from) = (true, None);
        for HostRule {
            kind,
            name,
            route,
            rule,
        } in rules
        {
            if ignored.matches(kind.name(), name) || ignored.matches("Service", &rule.service) {
                continue;
            }
            let Some(backend) = self.service(&rule.service) else {
                let service = self.model.objects.services.get(&rule.service);
                all_ready &= service.is_some_and(|it| it.selector.is_none());
                continue;
            };
            let Some(backend_rto) = self.rto_of(backend) else {
                continue;
            };
            let annotated = Declared::of(&route.annotations);
            // A pattern for a whole namespace must not override the objectives of single workloads.
            let declared = Declared {
                rto: annotated.rto,
                ..self
                    .options
                    .requirements
                    .of(kind.name(), name)
                    .or(&annotated)
            };
            let rto = declared.rto.unwrap_or(backend_rto);
            let from =
                *from.get_or_insert_with(|| self.add_entry_point(host.to_owned(), route.line, rto));
            // By default, a host gets the longest RTO of its backends, because each backend is also checked against its
            // own.
            let vertex = &mut self.graph.vertices[from];
            vertex.rto = declared.rto.unwrap_or(vertex.rto.max(rto));
            if let Some(error) = declared.errors.first() {
                self.needs
                    .push(Need::invalid(host.to_owned(), route.line, error.clone()));
            }
            let mut edges = vec![Edge::certain(
                backend,
                Relation::Routes,
                format!("{} {name}", kind.name()),
            )];
            edges.extend(route.parents.iter().flat_map(|it| gateways[it].clone()));
            self.connect(from, &name.namespace, &declared, edges);
        }
        all_ready
    }

    /// Returns the recovery time objective of a Service's workloads, or `None` if all of them are ignored.
    fn rto_of(&self, service: usize) -> Option<Span> {
        let groups = self
            .groups_of(service)
            .into_iter()
            .filter(|it| !self.groups.all[*it].is_ignored);
        groups.map(|it| self.graph.vertices[it].rto).max()
    }

    fn add_entry_point(&mut self, subject: String, line: usize, rto: Span) -> usize {
        self.add(Vertex {
            is_evaluated: true,
            ..Vertex::new(subject, line, VertexKind::EntryPoint, rto)
        })
    }

    /// Records the backend and gateways of an image registry, whose API is below `/v2`.
    fn add_registry(&mut self, host: &str, rules: &[HostRule<'_>], gateways: &GatewayEdges<'_>) {
        let matching = rules.iter().filter(|it| "/v2/".starts_with(&it.rule.path));
        if let Some(best) = matching.max_by_key(|it| it.rule.path.len())
            && let Some(backend) = self.service(&best.rule.service)
        {
            let proxies = best
                .route
                .parents
                .iter()
                .map(|it| &gateways[it])
                .filter(|it| it.len() == 1);
            let vertices = [backend].into_iter().chain(proxies.map(|it| it[0].to));
            self.graph
                .registries
                .insert(host.to_owned(), vertices.collect());
        }
    }

    /// Adds Services of type LoadBalancer, except those of gateways, which are already part of their hosts.
    fn add_load_balancers(&mut self, gateways: &GatewayEdges<'_>, ignored: &IgnorePatterns) {
        let proxies = BTreeSet::from_iter(gateways.values().flatten().map(|it| it.to));
        let services = self.model.objects.services.iter();
        for (name, service) in services.filter(|it| {
            it.1.kind == ServiceType::LoadBalancer && !ignored.matches("Service", it.0)
        }) {
            if let Some(backend) = self.service(name).filter(|it| !proxies.contains(it))
                && let Some(rto) = self.rto_of(backend)
            {
                let from = self.add_entry_point(format!("LoadBalancer {name}"), service.line, rto);
                let edge = Edge::certain(backend, Relation::Routes, String::new());
                self.graph.vertices[from].edges.push(edge);
            }
        }
    }
}
