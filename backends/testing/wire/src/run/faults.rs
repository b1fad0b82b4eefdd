//! What a fault does to hosts and links, and how it ends.
//!
//! A link that is cut is *held*, never partitioned: turmoil refuses a connection over a partition at
//! once, while a real one gets no answer. Held segments are delivered when the link is released, as
//! TCP would send them again.

use super::WireRun;
use crate::hosts::label;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use quorate_world::fault::{Fault, FaultVerb};
use quorate_world::timeline::TimelineTrack;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;

/// What a fault does.
#[derive(Debug, Default)]
pub(super) struct WireFault {
    pub(super) label: String,
    held: Vec<(IpAddr, IpAddr)>,
    stopped: Vec<IpAddr>,
    /// Machines that serve no requests, whether they are hosts here or not.
    dead: Vec<ResourceId>,
    for_good: bool,
}

impl WireRun<'_> {
    /// What a fault does here; none if nothing matches its target.
    pub(super) fn plan(&self, fault: &Fault, rng: &mut SeededRng) -> Option<WireFault> {
        let target = fault.target.clone().unwrap_or_default();
        if fault.verb == FaultVerb::DnsOutage {
            let servers = self.hosts.pick_name_servers(&target, rng);
            let names: Vec<&str> = servers.iter().map(|server| server.name.as_str()).collect();
            return (!servers.is_empty()).then(|| WireFault {
                label: format!("{}: answers no queries", names.join(", ")),
                stopped: servers.iter().map(|server| IpAddr::V4(server.at)).collect(),
                ..WireFault::default()
            });
        }
        let machines = self.hosts.pick_machines(&target, rng);
        // Name servers belong to their provider as a whole.
        let whole = target.region.is_none() && target.zone.is_none();
        let servers = match fault.verb {
            FaultVerb::ProviderOutage if whole => self.hosts.pick_name_servers(&target, rng),
            _ => Vec::new(),
        };
        let labels = machines.iter().map(|node| label(&node.id));
        let names: Vec<&str> = labels
            .chain(servers.iter().map(|server| server.name.as_str()))
            .collect();
        let dead: Vec<ResourceId> = machines.iter().map(|node| node.id.clone()).collect();
        let load_balancers = self.hosts.load_balancers.iter();
        let hit = load_balancers.filter(|known| dead.contains(&known.id));
        let hosts: Vec<IpAddr> = hit.map(|known| IpAddr::V4(known.at)).collect();
        let others = self.other_hosts(&hosts);
        let pairs = hosts
            .iter()
            .flat_map(|one| others.iter().map(|other| (*one, *other)));
        let (what, ends) = match fault.verb {
            FaultVerb::NodeKill => ("power cut", true),
            FaultVerb::NodeDestroy => ("destroyed", true),
            FaultVerb::NodePause => ("paused", false),
            FaultVerb::ProviderOutage => ("provider outage", false),
            FaultVerb::Partition => ("cut off", false),
            other => panic!("{other:?} is not supported on the wire"),
        };
        let mut stopped = if ends { hosts.clone() } else { Vec::new() };
        stopped.extend(servers.iter().map(|server| IpAddr::V4(server.at)));
        (!names.is_empty()).then(|| WireFault {
            label: format!("{}: {what}", names.join(", ")),
            held: pairs.collect(),
            stopped,
            for_good: fault.verb == FaultVerb::NodeDestroy,
            dead,
        })
    }

    /// All hosts but these.
    pub(super) fn other_hosts(&self, hosts: &[IpAddr]) -> Vec<IpAddr> {
        let servers = self.hosts.name_servers.iter().map(|host| host.at);
        let load_balancers = self.hosts.load_balancers.iter().map(|host| host.at);
        let clients = self.hosts.clients.iter().map(|host| host.at);
        let all = servers.chain(load_balancers).chain(clients).map(IpAddr::V4);
        all.filter(|host| !hosts.contains(host)).collect()
    }

    pub(super) fn inject(&mut self, fault: &WireFault) {
        for link in &fault.held {
            if add_reason(&mut self.held_links, link) {
                self.sim.hold(link.0, link.1);
            }
        }
        for host in &fault.stopped {
            if add_reason(&mut self.stopped_hosts, host) {
                self.sim.crash(*host);
            }
        }
        for machine in &fault.dead {
            add_reason(&mut self.dead_machines, machine);
        }
        self.update_backends();
    }

    pub(super) fn end_fault(&mut self, number: usize) {
        let fault = self.active.remove(&number).expect("it was injected");
        if fault.for_good {
            return;
        }
        for link in &fault.held {
            if remove_reason(&mut self.held_links, link) {
                self.sim.release(link.0, link.1);
            }
        }
        for host in &fault.stopped {
            if remove_reason(&mut self.stopped_hosts, host) {
                self.sim.bounce(*host);
            }
        }
        for machine in &fault.dead {
            remove_reason(&mut self.dead_machines, machine);
        }
        self.update_backends();
        let text = format!("{}: over", fault.label);
        self.log.note(self.now(), TimelineTrack::Fault, text);
    }

    /// Whether each service has a backend left.
    fn update_backends(&self) {
        for (service, has_backend) in self.hosts.services.iter().zip(&self.has_backend) {
            let mut backends = service.backends.iter();
            let left = backends.any(|backend| !self.dead_machines.contains_key(backend));
            has_backend.store(left, Ordering::Relaxed);
        }
    }
}

/// True if no other fault holds or stops it.
fn add_reason<K: Ord + Clone>(counts: &mut BTreeMap<K, u32>, key: &K) -> bool {
    let count = counts.entry(key.clone()).or_default();
    *count += 1;
    *count == 1
}

/// True if no other fault holds or stops it.
fn remove_reason<K: Ord>(counts: &mut BTreeMap<K, u32>, key: &K) -> bool {
    let count = counts.get_mut(key).expect("it was counted");
    *count -= 1;
    let none = *count == 0;
    if none {
        counts.remove(key);
    }
    none
}
