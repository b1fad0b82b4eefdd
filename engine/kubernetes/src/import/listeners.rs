//! Compares the ports of Services with the listeners of the manifest's load balancers.

use super::findings::{ImportFindings, warning};
use super::services::is_backend;
use super::source::ImportSource;
use crate::metadata::Name;
use crate::{Service, ServicePort, ServiceType};
use quorate_manifest::manifest::{LbKind, LbRole, Manifest};
use quorate_placement::Protocol;

const CLASS_PREFIX: &str = "quorate.dev/";

struct IngressListener<'a> {
    balancer: &'a str,
    spec: &'a LbRole,
    /// The Service that gets the listener's port.
    owner: Option<&'a Name>,
}

impl IngressListener<'_> {
    fn protocol(&self) -> Protocol {
        if self.spec.protocol.is_tcp() {
            Protocol::Tcp
        } else {
            Protocol::Udp
        }
    }

    fn target_port(&self) -> u16 {
        self.spec.target_port.unwrap_or(self.spec.port)
    }

    /// Whether this listener has a fixed target port, which is the node port of `port`.
    fn forwards_to(&self, port: &ServicePort) -> bool {
        !self.spec.service
            && port.node_port == Some(self.target_port())
            && port.protocol == self.protocol()
    }

    /// Whether this listener has `service: true` and may be assigned to this port of the Service.
    fn offers(&self, name: &Name, service: &Service, port: &ServicePort) -> bool {
        let class = service.load_balancer_class.as_deref();
        self.spec.service
            && (self.spec.port, self.protocol()) == (port.port, port.protocol)
            && self
                .spec
                .reserved_for
                .as_ref()
                .is_none_or(|it| *it == name.to_string())
            && class.is_none_or(|it| it.strip_prefix(CLASS_PREFIX) == Some(self.balancer))
    }
}

pub(super) fn validate(
    manifest: &Manifest,
    sources: &[ImportSource<'_>],
    report: &mut ImportFindings<'_>,
) {
    let objects = report.objects;
    let mut listeners = Vec::new();
    for balancer in &manifest.spec.load_balancers {
        let specs = balancer
            .listeners
            .iter()
            .filter(|it| it.kind == LbKind::Ingress);
        listeners.extend(specs.map(|spec| IngressListener {
            balancer: &balancer.name,
            spec,
            owner: None,
        }));
    }
    // Listeners with `reservedFor` and Services with a `loadBalancerClass` have fewer choices, so they come first.
    listeners.sort_by_key(|it| it.spec.reserved_for.is_none());
    let mut services: Vec<_> = objects.services.iter().collect();
    services.sort_by_key(|(_, it)| it.load_balancer_class.is_none());
    for (name, service) in services {
        let class = service.load_balancer_class.as_deref();
        if service.kind == ServiceType::LoadBalancer
            && class.is_none_or(|it| it.starts_with(CLASS_PREFIX))
        {
            claim_ports(name, service, &mut listeners, report);
        }
    }
    for listener in &listeners {
        check_backend(manifest, listener, sources, report);
    }
}

fn claim_ports<'a>(
    name: &'a Name,
    service: &Service,
    listeners: &mut [IngressListener<'a>],
    report: &mut ImportFindings<'_>,
) {
    let mut missing_ports = Vec::new();
    for port in &service.ports {
        let is_forwarded = listeners.iter().any(|it| it.forwards_to(port));
        let offered = listeners
            .iter_mut()
            .filter(|it| it.offers(name, service, port));
        match offered
            .min_by_key(|it| it.owner.is_some())
            .map(|it| &mut it.owner)
        {
            Some(Some(other)) => {
                let message = format!(
                    "the Services {other} and {name} both request port {}",
                    port.port
                );
                let finding = warning("service-without-listener", message)
                    .why("only the Service that is created first gets the port")
                    .fix("change the port or the type of one of them");
                report.add(service.line, finding);
            }
            Some(free) => *free = Some(name),
            None if is_forwarded => {}
            None => missing_ports.push(port.port.to_string()),
        }
    }
    if !missing_ports.is_empty() {
        let message = format!(
            "no listener with `service: true` offers port {} to the Service {name}",
            missing_ports.join(" or ")
        );
        let finding = warning("service-without-listener", message)
            .why("a Service of type LoadBalancer gets no address for a port that the manifest does not open")
            .fix("add a listener with that port and `service: true`, or change the type of the Service");
        report.add(service.line, finding);
    }
}

/// Reports a listener that forwards to nothing, if a workload with a node port, host port or load balancer Service
/// receives traffic through it. Other workloads may be behind an ingress controller that is not in the files.
fn check_backend(
    manifest: &Manifest,
    listener: &IngressListener<'_>,
    sources: &[ImportSource<'_>],
    report: &mut ImportFindings<'_>,
) {
    let (services, target) = (&report.objects.services, listener.target_port());
    let mut ports = services.values().flat_map(|it| &it.ports);
    let mut host_ports = sources
        .iter()
        .flat_map(|it| &it.controller.pod.template.host_ports);
    if listener.owner.is_some()
        || ports.any(|it| listener.forwards_to(it))
        || (!listener.spec.service && host_ports.any(|it| it.port == target))
    {
        return;
    }
    let through = format!("{}/{}", listener.balancer, listener.spec.name);
    let exposed = sources.iter().find(|source| {
        let traffic = source
            .entry
            .and_then(|at| manifest.spec.workloads[at].traffic.as_ref());
        let mut public = services
            .iter()
            .filter(|(_, it)| matches!(it.kind, ServiceType::NodePort | ServiceType::LoadBalancer));
        traffic.is_some_and(|it| it.through == through)
            && (!source.controller.pod.template.host_ports.is_empty()
                || public.any(|(name, it)| is_backend(source, name, it)))
    });
    let Some(source) = exposed else { return };
    let (problem, fix) = if listener.spec.service {
        (
            format!(
                "no Service in the files gets its port {}",
                listener.spec.port
            ),
            "request that port in a Service of type LoadBalancer",
        )
    } else {
        (
            format!("nothing in the files listens on its target port {target}"),
            "set `targetPort` to the workload's `nodePort` or `hostPort`, or set `service: true` on the listener",
        )
    };
    let message = format!(
        "`{}` receives traffic through `{through}`, but {problem}",
        source.workload
    );
    report.add_unknown(
        format!("listener/{through}"),
        source.controller.line,
        warning("listener-without-backend", message).fix(fix),
    );
}
