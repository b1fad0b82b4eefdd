//! Finds the pods that serve a route. No object links the two, so this relies on labels and names.

use super::builder::Builder;
use super::graph::Edge;
use crate::dependency::{Certainty, Relation};
use quorate_kubernetes::{Name, PodSpec, RouteParent, ServiceType};
use std::collections::BTreeMap;

/// Known proxies: a word in the name of a class or its controller, and words in the name or an image of its proxy.
const PROXIES: [(&str, &[&str]); 10] = [
    (
        "nginx",
        &["ingress-nginx", "nginx-ingress", "nginx-gateway"],
    ),
    (
        "haproxy",
        &["haproxy-ingress", "haproxytech/kubernetes-ingress"],
    ),
    ("traefik", &["traefik"]),
    ("kong", &["kong"]),
    ("apisix", &["apisix"]),
    ("contour", &["contour/envoy", "contour-envoy"]),
    ("istio", &["ingressgateway", "istio-ingress"]),
    ("ambassador", &["ambassador", "emissary"]),
    ("openshift", &["openshift-ingress/router"]),
    ("caddy", &["caddy-ingress", "caddy/ingress"]),
];

/// The labels with which implementations of the Gateway API name the Gateway of a pod.
const GATEWAY_NAME: [&str; 2] = [
    "gateway.networking.k8s.io/gateway-name",
    "gateway.envoyproxy.io/owning-gateway-name",
];
const GATEWAY_NAMESPACE: &str = "gateway.envoyproxy.io/owning-gateway-namespace";

/// The workload groups that receive external traffic, by index, each with one pod and the Service that exposes it.
pub(super) type ExposedGroups<'a> = BTreeMap<usize, (usize, Option<&'a Name>)>;

impl<'a> Builder<'_, 'a> {
    pub(super) fn exposed(&self) -> ExposedGroups<'a> {
        let (model, mut exposed) = (self.model, ExposedGroups::new());
        let group = |pod: usize| self.groups.of_workload[model.pods[pod].workload];
        for (name, service) in &model.objects.services {
            let is_exposed = matches!(
                service.kind,
                ServiceType::LoadBalancer | ServiceType::NodePort
            );
            if let Some(selector) = service.selector.as_ref().filter(|_| is_exposed) {
                for pod in model.serving_pods(&model.select(&name.namespace, selector)) {
                    exposed.entry(group(pod)).or_insert((pod, Some(name)));
                }
            }
        }
        let is_proxy = |spec: &PodSpec| {
            spec.template
                .host_ports
                .iter()
                .any(|it| matches!(it.port, 80 | 443))
                || GATEWAY_NAME
                    .iter()
                    .any(|it| spec.template.labels.contains_key(*it))
        };
        for pod in
            (0..model.pods.len()).filter(|it| model.pods[*it].serves && is_proxy(model.spec(*it)))
        {
            exposed.entry(group(pod)).or_insert((pod, None));
        }
        exposed
    }

    /// Returns the edges to the proxies of a route's parent. They are only inferred if several installations match.
    pub(super) fn gateways(
        &mut self,
        parent: &RouteParent,
        exposed: &ExposedGroups<'_>,
    ) -> Vec<Edge> {
        let (model, objects) = (self.model, self.model.objects);
        let label = |pod: usize, key: &str| model.spec(pod).template.labels.get(key);
        let mut candidates = Vec::from_iter(exposed.iter().map(|(group, it)| (*group, it.0, it.1)));
        let evidence = title(parent);
        match parent {
            RouteParent::Gateway(name) => {
                let is_labeled = |pod: usize| {
                    let namespace =
                        label(pod, GATEWAY_NAMESPACE).unwrap_or(&model.pods[pod].name.namespace);
                    *namespace == name.namespace
                        && GATEWAY_NAME
                            .iter()
                            .any(|it| label(pod, it) == Some(&name.name))
                };
                if candidates.iter().any(|it| is_labeled(it.1)) {
                    candidates.retain(|it| is_labeled(it.1));
                } else {
                    let class = objects.gateways.get(name).map_or("", |it| &it.class);
                    candidates.retain(|it| self.is_proxy_of(class, it.1));
                }
            }
            RouteParent::Class(name) => {
                let mut classes = objects.ingress_classes.iter();
                let class =
                    classes.find(|it| name.as_ref().map_or(it.1.is_default, |name| it.0 == name));
                let implementation = class.map(|it| &it.1.controller).or(name.as_ref());
                // Many controllers also serve the Ingresses that have no class.
                let any_class = PROXIES.map(|it| it.0).join(" ");
                candidates
                    .retain(|it| self.is_proxy_of(implementation.unwrap_or(&any_class), it.1));
                let instance = class.and_then(|it| it.1.instance.as_ref());
                let is_instance = |pod| {
                    instance.is_some() && label(pod, "app.kubernetes.io/instance") == instance
                };
                if candidates.iter().any(|it| is_instance(it.1)) {
                    candidates.retain(|it| is_instance(it.1));
                }
            }
        }
        let mut targets = Vec::new();
        for (group, _, service) in candidates {
            let service = service.and_then(|it| self.service(it));
            targets.push(service.unwrap_or_else(|| self.target(group)));
        }
        targets.sort_unstable();
        targets.dedup();
        let certainty = if targets.len() == 1 {
            Certainty::Certain
        } else {
            Certainty::Inferred
        };
        let edges = targets.into_iter().map(|to| Edge {
            to,
            relation: Relation::Gateway,
            certainty,
            evidence: evidence.clone(),
        });
        edges.collect()
    }

    fn is_proxy_of(&self, class: &str, pod: usize) -> bool {
        let title = &self.model.workloads[self.model.pods[pod].workload].title;
        let names = || {
            self.model
                .spec(pod)
                .containers
                .iter()
                .map(|it| &it.image)
                .chain([title])
        };
        let mut markers = PROXIES
            .iter()
            .filter(|it| class.contains(it.0))
            .flat_map(|it| it.1);
        markers.any(|marker| names().any(|it| it.contains(marker)))
    }
}

pub(super) fn title(parent: &RouteParent) -> String {
    match parent {
        RouteParent::Gateway(name) => format!("Gateway {name}"),
        RouteParent::Class(Some(name)) => format!("IngressClass {name}"),
        RouteParent::Class(None) => "the default IngressClass".to_owned(),
    }
}
