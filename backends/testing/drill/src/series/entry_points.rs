//! Converts a scenario's clients to populations, with the addresses of real load balancer machines (entry points).

use super::error::SeriesError;
use super::round_trips::MeasuredRoundTrips;
use crate::clients::{DrillPopulation, DrillRequestKind};
use crate::targets::{DrillMachine, DrillTargets};
use quorate_chaos::run::client_retries;
use quorate_chaos::scenario::{ClientRequest, Clients, Scenario};
use quorate_manifest::manifest::{LbKind, LbRole, LoadBalancer, Manifest};
use quorate_manifest::time::Span;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The connect timeout of clients that set none. Linux times out after this long (6 SYN retries).
const CONNECT_TIMEOUT: Duration = Duration::from_secs(127);

/// Returns each population of the scenario, followed by a copy for each of its entry points. Also returns notes about
/// them for the report.
pub(super) async fn populations(
    scenario: &Scenario,
    manifest: &Manifest,
    targets: &DrillTargets,
) -> Result<(Vec<DrillPopulation>, Vec<String>), SeriesError> {
    let (mut populations, mut notes) = (Vec::new(), Vec::new());
    for clients in &scenario.clients {
        let (balancer, listener) = find_listener(manifest, &clients.through)
            .ok_or_else(|| SeriesError::UnknownListener(clients.through.clone()))?;
        let entries = entry_points(balancer, listener, targets);
        if entries.is_empty() {
            return Err(SeriesError::ListenerWithoutAddress(clients.through.clone()));
        }
        let dns_endpoint = resolvable_name(manifest, balancer, listener.port, &entries).await;
        notes.push(match &dns_endpoint {
            Some((name, _)) => format!("{} use the hostname {name}", clients.name),
            None => format!(
                "{}: no hostname resolves to the entry points from this host, so clients use \
                 their addresses in random order",
                clients.name
            ),
        });
        if let Some(location) = &clients.near {
            notes.push(format!(
                "{} are not located near {}, because a drill sends all requests from this host",
                clients.name, location.region
            ));
        }
        let addresses: Vec<SocketAddr> = entries.iter().map(|(_, address)| *address).collect();
        populations.push(population(
            clients,
            listener,
            clients.name.clone(),
            dns_endpoint,
            addresses,
        ));
        for (machine, address) in &entries {
            let name = population_name(clients, machine);
            populations.push(population(clients, listener, name, None, vec![*address]));
        }
    }
    Ok((populations, notes))
}

/// Returns the name of the population that uses only this entry point.
fn population_name(clients: &Clients, machine: &DrillMachine) -> String {
    format!("{}@{}", clients.name, machine.label)
}

/// Returns the scenario for the simulator, with the same populations as the drill. The scenario has the measured round
/// trips, and its clients resolve host names for each request, as in the drill.
pub fn scenario_for_simulator(
    scenario: &Scenario,
    manifest: &Manifest,
    machine_labels: &[String],
    round_trips: &MeasuredRoundTrips,
) -> Scenario {
    let mut simulated = scenario.clone();
    simulated.orchestrator.heals = false;
    if !round_trips.between_providers.is_empty() {
        simulated
            .round_trips
            .clone_from(&round_trips.between_providers);
    }
    for clients in &mut simulated.clients {
        clients.caches = false;
        clients.near = None;
        if let Some(local_rtt) = round_trips.to_entry_points {
            clients.rtt = Some(quorate_manifest::units::Duration(local_rtt));
        }
        if let Some(latency) = round_trips.request_latency {
            // One round trip each for the connection, for TLS and for the request.
            let network_time = clients.round_trip().times(3);
            let work =
                quorate_manifest::units::Duration(Span(latency.0.saturating_sub(network_time.0)));
            // The measured latency includes the pod's processing time.
            match find_listener(manifest, &clients.through).map(|(_, listener)| listener.kind) {
                Some(LbKind::Ingress) => simulated.pod_work = Some(work),
                Some(LbKind::Api) | None => clients.work = work,
            }
        }
    }
    for clients in simulated.clients.clone() {
        let Some((balancer, _)) = find_listener(manifest, &clients.through) else {
            continue;
        };
        let is_in_balancer = |label: &&String| {
            let pool = label.split('/').next().unwrap_or_default();
            balancer.pools.iter().any(|it| it == pool)
        };
        for label in machine_labels.iter().filter(is_in_balancer) {
            simulated.clients.push(Clients {
                name: format!("{}@{label}", clients.name),
                through: format!("{}@{label}", clients.through),
                ..clients.clone()
            });
        }
    }
    simulated
}

/// Returns all addresses at which an API server may respond.
pub(super) fn api_addresses(manifest: &Manifest, targets: &DrillTargets) -> Vec<SocketAddr> {
    let balancers = manifest.spec.load_balancers.iter();
    let mut addresses: Vec<SocketAddr> = balancers
        .flat_map(|balancer| {
            balancer
                .listeners
                .iter()
                .map(move |listener| (balancer, listener))
        })
        .filter(|(_, listener)| listener.kind == LbKind::Api)
        .flat_map(|(balancer, listener)| entry_points(balancer, listener, targets))
        .map(|(_, address)| address)
        .collect();
    if addresses.is_empty() {
        let control_planes = targets.with_role(quorate_manifest::manifest::Role::ControlPlane);
        addresses.extend(
            control_planes.filter_map(|m| Some(SocketAddr::new(IpAddr::V4(m.public?), 6443))),
        );
    }
    addresses
}

fn find_listener<'a>(
    manifest: &'a Manifest,
    through: &str,
) -> Option<(&'a LoadBalancer, &'a LbRole)> {
    let (balancer, listener) = through.split_once('/')?;
    let mut balancers = manifest.spec.load_balancers.iter();
    let balancer = balancers.find(|it| it.name == balancer)?;
    let listener = balancer.listeners.iter().find(|it| it.name == listener)?;
    Some((balancer, listener))
}

fn entry_points<'a>(
    balancer: &'a LoadBalancer,
    listener: &LbRole,
    targets: &'a DrillTargets,
) -> Vec<(&'a DrillMachine, SocketAddr)> {
    let address = |machine: &'a DrillMachine| {
        let address = SocketAddr::new(IpAddr::V4(machine.public?), listener.port);
        Some((machine, address))
    };
    targets
        .balancer_machines(balancer)
        .filter_map(address)
        .collect()
}

/// Returns the load balancer's DNS name and the port, if this host resolves the name to one of these entry points.
async fn resolvable_name(
    manifest: &Manifest,
    balancer: &LoadBalancer,
    port: u16,
    entries: &[(&DrillMachine, SocketAddr)],
) -> Option<(String, u16)> {
    let mut records = manifest.spec.dns.iter();
    let dns = records.find(|dns| dns.load_balancer == balancer.name)?;
    let name = dns.full_name();
    let found = tokio::net::lookup_host((name.as_str(), port)).await.ok()?;
    let found: Vec<SocketAddr> = found.collect();
    let is_entry_point = entries.iter().any(|(_, entry)| found.contains(entry));
    is_entry_point.then_some((name, port))
}

fn population(
    clients: &Clients,
    listener: &LbRole,
    name: String,
    dns_endpoint: Option<(String, u16)>,
    entry_points: Vec<SocketAddr>,
) -> DrillPopulation {
    let to_duration = |span: Span| Duration::from_nanos(span.0);
    DrillPopulation {
        name,
        kind: match (listener.kind, clients.asks) {
            (LbKind::Ingress, _) => DrillRequestKind::Ingress,
            (LbKind::Api, ClientRequest::Read) => DrillRequestKind::Read,
            (LbKind::Api, ClientRequest::Write) => DrillRequestKind::Write,
        },
        dns_endpoint,
        entry_points,
        interval: Span(Span::from_secs(1_000).0 / clients.rate.0.max(1)),
        connect_timeout: clients
            .connect_timeout
            .map_or(CONNECT_TIMEOUT, |given| to_duration(given.0)),
        timeout: to_duration(clients.timeout.0),
        retries: client_retries(clients),
    }
}
