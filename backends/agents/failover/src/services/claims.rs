//! Decides which Service gets which port, and computes its status. Sends nothing.
//!
//! The status is the only stored state: a Service keeps the ports that its status lists. Free ports go to the oldest
//! Service. A reserved port goes only to the Service that it is reserved for, even if another Service has it.

use super::{EntryPoint, Port, ServicePort};
use ipnet::IpNet;
use k8s_openapi::api::core::v1::{
    self as core, LoadBalancerIngress, PortStatus, Service, ServiceSpec,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::ResourceExt as _;
use quorate_hosts::ServiceOptions;
use quorate_manifest::manifest::Protocol;
use quorate_model::resource::ServiceBalancer;
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// Followed by the name of a load balancer, this is a `loadBalancerClass`, and the type of Quorate's condition.
const PREFIX: &str = "quorate.dev/";
/// Takes the place of the load balancer's name if a Service has none. It cannot collide with a real name, because names
/// are lowercase.
const NO_BALANCER: &str = "LoadBalancer";
const PROXY_PROTOCOL: &str = "quorate.dev/proxy-protocol";
const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";

/// The load balancer and ports that a Service gets.
pub(super) struct PortAssignment<'a> {
    pub(super) service: &'a Service,
    balancer: Option<&'a ServiceBalancer>,
    pub(super) ports: Vec<ServicePort>,
    /// Why the Service does not get all of its ports.
    pub(super) refusals: Vec<String>,
}

/// Why a Service does not get a port at the load balancer of this name. The text follows the port's number.
#[derive(Debug, thiserror::Error)]
enum PortRefusal<'a> {
    #[error("needs a role with `service: true` at the load balancer {0}")]
    NoListener(&'a str),
    #[error("of the load balancer {0} belongs to another Service")]
    Taken(&'a str),
    #[error("of the load balancer {0} is reserved for the Service {1}")]
    Reserved(&'a str, &'a str),
    #[error("needs a node port: remove allocateLoadBalancerNodePorts")]
    NoNodePort,
}

/// The UID of the Service at each port of each load balancer.
type Owners<'a> = BTreeMap<(&'a str, Port), Option<String>>;

pub(super) fn assign_ports<'a>(
    services: &'a [Service],
    balancers: &'a [ServiceBalancer],
) -> Vec<PortAssignment<'a>> {
    let managed_services = services.iter().filter_map(|service| {
        let spec = service.spec.as_ref()?;
        let is_ours = spec
            .load_balancer_class
            .iter()
            .all(|it| it.starts_with(PREFIX));
        let may_serve = current_balancer(service).is_some() || ingress(service).is_empty();
        (is_ours && may_serve).then_some((service, spec))
    });
    let mut managed_services: Vec<_> = managed_services.collect();
    managed_services.sort_by_key(|(it, _)| (it.creation_timestamp(), it.uid()));
    let mut owners = Owners::new();
    for (service, _) in &managed_services {
        let current_ports = ingress(service).iter().flat_map(|it| &it.ports).flatten();
        let current_ports = current_ports.filter_map(|it| port_of(it.port, &it.protocol));
        for key in current_ports.filter_map(|port| Some((current_balancer(service)?, port))) {
            owners.entry(key).or_insert(service.uid());
        }
    }
    let claim = |(service, spec): (&'a Service, &ServiceSpec)| {
        let class = spec
            .load_balancer_class
            .as_ref()
            .map(|it| &it[PREFIX.len()..]);
        let allowed = balancers
            .iter()
            .filter(|it| class.is_none_or(|name| name == it.name));
        let offers = allowed.map(|balancer| assignment_at(service, spec, balancer, &owners));
        let best = offers.min_by_key(|it| {
            let is_current_balancer = it
                .balancer
                .is_some_and(|it| Some(&*it.name) == current_balancer(service));
            Reverse((is_current_balancer, it.ports.len()))
        });
        let best = best.unwrap_or_else(|| PortAssignment {
            service,
            balancer: None,
            ports: Vec::new(),
            refusals: vec!["its class names no load balancer with a role for Services".to_owned()],
        });
        for (balancer, port) in best.balancer.iter().cycle().zip(&best.ports) {
            owners.insert((&balancer.name, port.port), service.uid());
        }
        best
    };
    managed_services.into_iter().map(claim).collect()
}

/// Returns the assignment that a Service would get at one load balancer.
fn assignment_at<'a>(
    service: &'a Service,
    spec: &ServiceSpec,
    balancer: &'a ServiceBalancer,
    owners: &Owners<'_>,
) -> PortAssignment<'a> {
    let (name, mut ports, mut refusals) = (&balancer.name, Vec::new(), Vec::new());
    let proxy_protocol = service.annotations().get(PROXY_PROTOCOL).and_then(|text| {
        let value = text.trim().to_lowercase().parse().ok();
        refusals.extend(
            value
                .is_none()
                .then(|| format!("{PROXY_PROTOCOL} is neither true nor false")),
        );
        value
    });
    let namespace = service.namespace().unwrap_or_default();
    let full_name = format!("{namespace}/{}", service.name_any());
    let grant = |desired: &core::ServicePort, protocol| {
        let port = port_of(desired.port, protocol).filter(|it| balancer.ports.contains(it));
        let port = port.ok_or(PortRefusal::NoListener(name))?;
        let is_taken = (owners.get(&(name, port))).is_some_and(|it| *it != service.uid());
        match balancer.reserved.iter().find(|(it, _)| *it == port) {
            Some((_, owner)) if *owner != full_name => {
                return Err(PortRefusal::Reserved(name, owner));
            }
            None if is_taken => return Err(PortRefusal::Taken(name)),
            Some(_) | None => {}
        }
        let node_port = desired.node_port.and_then(|it| it.try_into().ok());
        Ok(ServicePort {
            balancer: name.clone(),
            port,
            node_port: node_port.ok_or(PortRefusal::NoNodePort)?,
            sticky: spec.session_affinity.as_deref() == Some("ClientIP"),
            proxy_protocol,
            options: ServiceOptions {
                health_port: spec
                    .health_check_node_port
                    .and_then(|it| it.try_into().ok()),
                sources: sources(service, spec),
            },
        })
    };
    for desired in spec.ports.iter().flatten() {
        let protocol = desired.protocol.as_deref().unwrap_or("TCP");
        match grant(desired, protocol) {
            Ok(port) => ports.push(port),
            Err(why) => refusals.push(format!("{protocol} port {} {why}", desired.port)),
        }
    }
    PortAssignment {
        service,
        balancer: (!ports.is_empty()).then_some(balancer),
        ports,
        refusals,
    }
}

/// Returns the allowed source ranges. A range that cannot be parsed admits no client.
fn sources(service: &Service, spec: &ServiceSpec) -> Option<Vec<IpNet>> {
    let field = spec
        .load_balancer_source_ranges
        .as_ref()
        .map(|it| it.join(","));
    let mut specified = field.iter().chain(service.annotations().get(SOURCE_RANGES));
    let ranges = specified.find(|it| !it.trim().is_empty())?.split(',');
    Some(IpNet::aggregate(
        &ranges.filter_map(|it| it.trim().parse().ok()).collect(),
    ))
}

fn port_of(number: i32, protocol: &str) -> Option<Port> {
    let mut protocols = [Protocol::Tcp, Protocol::Udp].into_iter();
    Some((
        number.try_into().ok()?,
        protocols.find(|it| it.name().eq_ignore_ascii_case(protocol))?,
    ))
}

fn ingress(service: &Service) -> &[LoadBalancerIngress] {
    let balancer = service
        .status
        .as_ref()
        .and_then(|it| it.load_balancer.as_ref());
    balancer
        .and_then(|it| it.ingress.as_deref())
        .unwrap_or_default()
}

fn conditions(service: &Service) -> impl Iterator<Item = &Condition> {
    service
        .status
        .iter()
        .flat_map(|it| &it.conditions)
        .flatten()
}

/// Returns the load balancer in Quorate's condition. Without that condition, any addresses in the status were set by
/// another controller.
fn current_balancer(service: &Service) -> Option<&str> {
    let name = conditions(service).find_map(|it| it.type_.strip_prefix(PREFIX));
    name.filter(|it| *it != NO_BALANCER)
}

impl PortAssignment<'_> {
    /// Returns the merge patch for the status, unless it is up to date. `entries` are the load balancers that respond.
    pub(super) fn status_patch(
        &self,
        entries: &BTreeMap<Ipv4Addr, EntryPoint>,
        now: Time,
    ) -> Option<Value> {
        let ports = self.ports.iter().map(|it| PortStatus {
            port: it.port.0.into(),
            protocol: it.port.1.name().to_uppercase(),
            error: None,
        });
        let entry = |address: &str| {
            let is_ip = address.parse::<Ipv4Addr>().is_ok();
            LoadBalancerIngress {
                ip: is_ip.then(|| address.to_owned()),
                // Otherwise kube-proxy would route pods around the load balancer, without the PROXY protocol.
                ip_mode: is_ip.then(|| "Proxy".to_owned()),
                hostname: (!is_ip).then(|| address.to_owned()),
                ports: Some(ports.clone().collect()),
            }
        };
        let desired: Vec<_> = self.addresses(entries).into_iter().map(entry).collect();
        let (status, reason) = if self.refusals.is_empty() {
            ("True", "PortsGranted")
        } else {
            ("False", "PortsRefused")
        };
        let own_condition = Condition {
            type_: format!(
                "{PREFIX}{}",
                self.balancer.map_or(NO_BALANCER, |it| &it.name)
            ),
            status: status.to_owned(),
            reason: reason.to_owned(),
            message: self.refusals.join("; "),
            last_transition_time: now,
            observed_generation: None,
        };
        let existing = conditions(self.service)
            .find(|it| it.type_ == own_condition.type_ && it.message == own_condition.message);
        if existing.is_some() && ingress(self.service) == desired {
            return None;
        }
        let others = conditions(self.service).filter(|it| !it.type_.starts_with(PREFIX));
        let conditions: Vec<_> = others.chain([existing.unwrap_or(&own_condition)]).collect();
        Some(json!({
            "metadata": {"resourceVersion": self.service.resource_version()},
            "status": {"loadBalancer": {"ingress": desired}, "conditions": conditions},
        }))
    }

    /// Returns the addresses for the Service's status. An address is added once its load balancer forwards all ports.
    /// No address is removed while a load balancer is unreachable, because another control plane node may reach it and
    /// would add the address again.
    fn addresses<'a>(&'a self, entries: &'a BTreeMap<Ipv4Addr, EntryPoint>) -> BTreeSet<&'a str> {
        let machines = self.balancer.iter().flat_map(|it| &it.machines);
        let entries: Vec<_> = machines.map(|it| entries.get(it)).collect();
        let current = ingress(self.service)
            .iter()
            .filter_map(|it| it.ip.as_deref().or(it.hostname.as_deref()));
        let kept_addresses = current.filter(|address| {
            entries
                .iter()
                .any(|it| it.is_none_or(|it| it.address == *address))
        });
        let serves = |entry: &&&EntryPoint| {
            self.ports
                .iter()
                .all(|it| entry.open.contains(&(it.port, it.node_port)))
        };
        kept_addresses
            .chain(
                entries
                    .iter()
                    .flatten()
                    .filter(serves)
                    .map(|it| &*it.address),
            )
            .collect()
    }
}

#[cfg(test)]
mod tests;
