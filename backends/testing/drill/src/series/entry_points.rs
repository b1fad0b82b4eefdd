//! Turns the clients of a scenario into those of a drill, with the addresses and names of real
//! entry points.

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

/// Linux gives up a connection attempt after this time (6 retries). Used for clients without a
/// timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(127);

/// Each population twice: as in the scenario, and at each entry point alone. Also returns notes
/// about them for the report.
pub(super) async fn populations(
    scenario: &Scenario,
    manifest: &Manifest,
    targets: &DrillTargets,
) -> Result<(Vec<DrillPopulation>, Vec<String>), SeriesError> {
    let (mut all, mut notes) = (Vec::new(), Vec::new());
    for clients in &scenario.clients {
        let (balancer, role) = entry_point(manifest, &clients.through)
            .ok_or_else(|| SeriesError::UnknownListener(clients.through.clone()))?;
        let entries = entry_points(balancer, role, targets);
        if entries.is_empty() {
            return Err(SeriesError::ListenerWithoutAddress(clients.through.clone()));
        }
        let by_name = name(manifest, balancer, role.port, &entries).await;
        notes.push(match &by_name {
            Some((name, _)) => format!("{} use the hostname {name}", clients.name),
            None => format!(
                "{}: no hostname resolves to the entry points from this host, so clients use \
                 their addresses in random order",
                clients.name
            ),
        });
        if let Some(place) = &clients.near {
            notes.push(format!(
                "{} are not located near {}, because a drill sends all requests from this host",
                clients.name, place.region
            ));
        }
        let whole: Vec<SocketAddr> = entries.iter().map(|(_, address)| *address).collect();
        all.push(population(
            clients,
            role,
            clients.name.clone(),
            by_name,
            whole,
        ));
        for (member, address) in &entries {
            let name = through_entry_point(clients, member);
            all.push(population(clients, role, name, None, vec![*address]));
        }
    }
    Ok((all, notes))
}

/// The name of the clients that use one entry point alone.
fn through_entry_point(clients: &Clients, member: &DrillMachine) -> String {
    format!("{}@{}", clients.name, member.label)
}

/// The scenario with the same populations, for the simulator. It has the measured round trips, and
/// clients that resolve names for each request, as in the drill.
pub fn scenario_for_simulator(
    scenario: &Scenario,
    manifest: &Manifest,
    targets: &[String],
    paths: &MeasuredRoundTrips,
) -> Scenario {
    let mut mirrored = scenario.clone();
    mirrored.orchestrator.heals = false;
    if !paths.between.is_empty() {
        mirrored.round_trips.clone_from(&paths.between);
    }
    for clients in &mut mirrored.clients {
        clients.caches = false;
        clients.near = None;
        if let Some(here) = paths.here {
            clients.rtt = Some(quorate_manifest::units::Duration(here));
        }
        if let Some(request) = paths.request {
            // One round trip each for the connection, for TLS and for the request.
            let way = clients.round_trip().times(3);
            let work = quorate_manifest::units::Duration(Span(request.0.saturating_sub(way.0)));
            // The measured time includes that of the pod.
            match entry_point(manifest, &clients.through).map(|(_, role)| role.kind) {
                Some(LbKind::Ingress) => mirrored.pod_work = Some(work),
                Some(LbKind::Api) | None => clients.work = work,
            }
        }
    }
    for clients in mirrored.clients.clone() {
        let Some((balancer, _)) = entry_point(manifest, &clients.through) else {
            continue;
        };
        let carries = |label: &&String| {
            let pool = label.split('/').next().unwrap_or_default();
            balancer.pools.iter().any(|carrier| carrier == pool)
        };
        for label in targets.iter().filter(carries) {
            mirrored.clients.push(Clients {
                name: format!("{}@{label}", clients.name),
                through: format!("{}@{label}", clients.through),
                ..clients.clone()
            });
        }
    }
    mirrored
}

/// All addresses where an API server may answer.
pub(super) fn api(manifest: &Manifest, targets: &DrillTargets) -> Vec<SocketAddr> {
    let balancers = manifest.spec.load_balancers.iter();
    let mut all: Vec<SocketAddr> = balancers
        .flat_map(|balancer| balancer.roles.iter().map(move |role| (balancer, role)))
        .filter(|(_, role)| role.kind == LbKind::Api)
        .flat_map(|(balancer, role)| entry_points(balancer, role, targets))
        .map(|(_, address)| address)
        .collect();
    if all.is_empty() {
        let planes = targets.with_role(quorate_manifest::manifest::Role::ControlPlane);
        all.extend(planes.filter_map(|m| Some(SocketAddr::new(IpAddr::V4(m.public?), 6443))));
    }
    all
}

fn entry_point<'a>(
    manifest: &'a Manifest,
    through: &str,
) -> Option<(&'a LoadBalancer, &'a LbRole)> {
    let (balancer, role) = through.split_once('/')?;
    let mut balancers = manifest.spec.load_balancers.iter();
    let balancer = balancers.find(|one| one.name == balancer)?;
    let role = balancer.roles.iter().find(|one| one.name == role)?;
    Some((balancer, role))
}

fn entry_points<'a>(
    balancer: &'a LoadBalancer,
    role: &LbRole,
    targets: &'a DrillTargets,
) -> Vec<(&'a DrillMachine, SocketAddr)> {
    let address = |member: &'a DrillMachine| {
        let address = SocketAddr::new(IpAddr::V4(member.public?), role.port);
        Some((member, address))
    };
    targets.carriers(balancer).filter_map(address).collect()
}

/// The name of these entry points, if this host resolves it to one of them.
async fn name(
    manifest: &Manifest,
    balancer: &LoadBalancer,
    port: u16,
    entries: &[(&DrillMachine, SocketAddr)],
) -> Option<(String, u16)> {
    let mut named = manifest.spec.dns.iter();
    let dns = named.find(|dns| dns.load_balancer == balancer.name)?;
    let name = dns.full_name();
    let found = tokio::net::lookup_host((name.as_str(), port)).await.ok()?;
    let found: Vec<SocketAddr> = found.collect();
    let leads = entries.iter().any(|(_, entry)| found.contains(entry));
    leads.then_some((name, port))
}

fn population(
    clients: &Clients,
    role: &LbRole,
    name: String,
    by_name: Option<(String, u16)>,
    entries: Vec<SocketAddr>,
) -> DrillPopulation {
    let wall = |span: Span| Duration::from_nanos(span.0);
    DrillPopulation {
        name,
        kind: match (role.kind, clients.asks) {
            (LbKind::Ingress, _) => DrillRequestKind::Ingress,
            (LbKind::Api, ClientRequest::Read) => DrillRequestKind::Read,
            (LbKind::Api, ClientRequest::Write) => DrillRequestKind::Write,
        },
        by_name,
        entries,
        interval: Span(Span::from_secs(1_000).0 / clients.rate.0.max(1)),
        connect_within: clients
            .connect_timeout
            .map_or(CONNECT_TIMEOUT, |given| wall(given.0)),
        timeout: wall(clients.timeout.0),
        retries: client_retries(clients),
    }
}
