//! The effects of faults on hosts and links, and how they are undone.
//!
//! A cut link uses turmoil's `hold`, never its `partition`: turmoil refuses a connection over a partition immediately,
//! whereas a real connection gets no response. Held segments are delivered when the link is released, just as TCP would
//! retransmit them.

use super::WireRun;
use crate::hosts::label;
use quorate_model::random::SeededRng;
use quorate_model::resource::ResourceId;
use quorate_world::fault::{Fault, FaultVerb};
use quorate_world::timeline::TimelineTrack;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;

/// The effects of one fault.
#[derive(Debug, Default)]
pub(super) struct WireFault {
    pub(super) label: String,
    held_links: Vec<(IpAddr, IpAddr)>,
    stopped_hosts: Vec<IpAddr>,
    /// Machines that serve no requests, whether or not they are hosts in this world.
    dead_machines: Vec<ResourceId>,
    is_permanent: bool,
}

impl WireRun<'_> {
    /// Returns the effects of a fault in this world, or `None` if nothing matches its target.
    pub(super) fn plan_fault(&self, fault: &Fault, rng: &mut SeededRng) -> Option<WireFault> {
        let target = fault.target.clone().unwrap_or_default();
        if fault.verb == FaultVerb::DnsOutage {
            let servers = self.hosts.pick_name_servers(&target, rng);
            let names: Vec<&str> = servers.iter().map(|server| server.name.as_str()).collect();
            return (!servers.is_empty()).then(|| WireFault {
                label: format!("{}: answers no queries", names.join(", ")),
                stopped_hosts: servers
                    .iter()
                    .map(|server| IpAddr::V4(server.address))
                    .collect(),
                ..WireFault::default()
            });
        }
        let machines = self.hosts.pick_machines(&target, rng);
        // Name servers have no region or zone, so only an outage of the whole provider affects them.
        let is_whole_provider = target.region.is_none() && target.zone.is_none();
        let servers = match fault.verb {
            FaultVerb::ProviderOutage if is_whole_provider => {
                self.hosts.pick_name_servers(&target, rng)
            }
            _ => Vec::new(),
        };
        let labels = machines.iter().map(|node| label(&node.id));
        let names: Vec<&str> = labels
            .chain(servers.iter().map(|server| server.name.as_str()))
            .collect();
        let dead_machines: Vec<ResourceId> = machines.iter().map(|node| node.id.clone()).collect();
        let load_balancers = self.hosts.load_balancers.iter();
        let affected = load_balancers.filter(|known| dead_machines.contains(&known.id));
        let hosts: Vec<IpAddr> = affected.map(|known| IpAddr::V4(known.address)).collect();
        let others = self.other_hosts(&hosts);
        let pairs = hosts
            .iter()
            .flat_map(|one| others.iter().map(|other| (*one, *other)));
        let (effect, stops_host) = match fault.verb {
            FaultVerb::NodeKill => ("power cut", true),
            FaultVerb::NodeDestroy => ("destroyed", true),
            FaultVerb::NodePause => ("paused", false),
            FaultVerb::ProviderOutage => ("provider outage", false),
            FaultVerb::Partition => ("cut off", false),
            other => panic!("{other:?} is not supported on the wire"),
        };
        let mut stopped_hosts = if stops_host {
            hosts.clone()
        } else {
            Vec::new()
        };
        stopped_hosts.extend(servers.iter().map(|server| IpAddr::V4(server.address)));
        (!names.is_empty()).then(|| WireFault {
            label: format!("{}: {effect}", names.join(", ")),
            held_links: pairs.collect(),
            stopped_hosts,
            is_permanent: fault.verb == FaultVerb::NodeDestroy,
            dead_machines,
        })
    }

    /// Returns the addresses of all hosts except `hosts`.
    pub(super) fn other_hosts(&self, hosts: &[IpAddr]) -> Vec<IpAddr> {
        let servers = self.hosts.name_servers.iter().map(|host| host.address);
        let load_balancers = self.hosts.load_balancers.iter().map(|host| host.address);
        let clients = self.hosts.clients.iter().map(|host| host.address);
        let all = servers.chain(load_balancers).chain(clients).map(IpAddr::V4);
        all.filter(|host| !hosts.contains(host)).collect()
    }

    pub(super) fn inject(&mut self, fault: &WireFault) {
        for link in &fault.held_links {
            if increment(&mut self.held_links, link) {
                self.sim.hold(link.0, link.1);
            }
        }
        for host in &fault.stopped_hosts {
            if increment(&mut self.stopped_hosts, host) {
                self.sim.crash(*host);
            }
        }
        for machine in &fault.dead_machines {
            increment(&mut self.dead_machines, machine);
        }
        self.update_backends();
    }

    pub(super) fn end_fault(&mut self, number: usize) {
        let fault = self.active.remove(&number).expect("it was injected");
        if fault.is_permanent {
            return;
        }
        for link in &fault.held_links {
            if decrement(&mut self.held_links, link) {
                self.sim.release(link.0, link.1);
            }
        }
        for host in &fault.stopped_hosts {
            if decrement(&mut self.stopped_hosts, host) {
                self.sim.bounce(*host);
            }
        }
        for machine in &fault.dead_machines {
            decrement(&mut self.dead_machines, machine);
        }
        self.update_backends();
        let text = format!("{}: over", fault.label);
        self.log.note(self.now(), TimelineTrack::Fault, text);
    }

    /// Records for each service whether it still has a backend.
    fn update_backends(&self) {
        for (service, has_backend) in self.hosts.services.iter().zip(&self.has_backend) {
            let mut backends = service.backends.iter();
            let is_up = backends.any(|backend| !self.dead_machines.contains_key(backend));
            has_backend.store(is_up, Ordering::Relaxed);
        }
    }
}

/// Increments the count of faults on a link, host or machine. Returns true if the count is now 1.
fn increment<K: Ord + Clone>(counts: &mut BTreeMap<K, u32>, key: &K) -> bool {
    let count = counts.entry(key.clone()).or_default();
    *count += 1;
    *count == 1
}

/// Decrements the count of faults on a link, host or machine. Returns true if the count is now 0.
fn decrement<K: Ord>(counts: &mut BTreeMap<K, u32>, key: &K) -> bool {
    let count = counts.get_mut(key).expect("it was counted");
    *count -= 1;
    let is_last = *count == 0;
    if is_last {
        counts.remove(key);
    }
    is_last
}
