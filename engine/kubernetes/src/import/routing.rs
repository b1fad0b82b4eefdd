//! How the Services in front of a controller choose among its pods.

use super::services::is_backend;
use super::source::ImportSource;
use crate::objects::Objects;
use crate::service::{Service, ServiceType};
use quorate_manifest::manifest::ServiceRouting;

/// The routing of calls from other pods. Returns `None` if the cluster's default applies.
pub(super) fn internal(objects: &Objects, source: &ImportSource<'_>) -> Option<ServiceRouting> {
    let services = called_services(objects, source).into_iter();
    common(services.map(|it| with_policy(it, it.is_node_local)))
}

/// The routing of requests from load balancers. Returns `None` if the cluster's default applies.
pub(super) fn external(objects: &Objects, source: &ImportSource<'_>) -> Option<ServiceRouting> {
    let exposed = objects.services.iter().filter(|(name, it)| {
        matches!(it.kind, ServiceType::NodePort | ServiceType::LoadBalancer)
            && is_backend(source, name, it)
    });
    let mut exposed = exposed.peekable();
    if exposed.peek().is_some() {
        common(exposed.map(|(_, it)| with_policy(it, it.is_external_traffic_local)))
    } else if source.controller.pod.template.host_ports.is_empty() {
        // The pods are not exposed, so a gateway receives the requests. It is assumed to follow the traffic
        // distribution of the Service.
        common(
            called_services(objects, source)
                .into_iter()
                .map(|it| it.distribution),
        )
    } else {
        Some(ServiceRouting::Local)
    }
}

/// The Services that callers are most likely to use: preferably not headless, and then named like the controller.
/// Charts often add other Services, for peers and for metrics.
fn called_services<'a>(objects: &'a Objects, source: &ImportSource<'_>) -> Vec<&'a Service> {
    let all = objects.services.iter();
    let ranked: Vec<_> = all
        .filter(|(name, it)| is_backend(source, name, it))
        .map(|(name, it)| ((it.is_headless, name.name != source.name.name), it))
        .collect();
    let best = ranked.iter().map(|(rank, _)| *rank).min();
    let called = ranked.into_iter().filter(|(rank, _)| Some(*rank) == best);
    called.map(|(_, service)| service).collect()
}

/// The traffic policy `Local` takes precedence over a traffic distribution.
fn with_policy(service: &Service, is_local: bool) -> Option<ServiceRouting> {
    if is_local && !service.is_headless {
        Some(ServiceRouting::Local)
    } else {
        service.distribution
    }
}

/// The routing that all Services share. If they differ, no traffic is assumed to stay local.
fn common(mut routings: impl Iterator<Item = Option<ServiceRouting>>) -> Option<ServiceRouting> {
    let first = routings.next()?;
    if routings.all(|other| other == first) {
        first
    } else {
        Some(ServiceRouting::AnyPod)
    }
}
