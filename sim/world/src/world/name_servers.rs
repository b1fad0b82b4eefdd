//! DNS providers: their numbers in the traffic model, and the effects of faults on their name servers.

use super::events::WorldEvent;
use super::shared::{SharedState, distant_endpoint};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use std::collections::BTreeMap;

/// The round trip between a DNS provider (its name servers and health checkers) and any other
/// endpoint.
const DNS_RTT: Span = Span::from_ms(20);

/// The planes of a DNS provider that one fault takes down: `control` accepts changes, and `data` responds to queries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DnsOutage {
    /// The provider's number in the traffic model.
    pub(super) provider: u16,
    pub(super) control: bool,
    pub(super) data: bool,
}

/// Some or all of a provider's own name servers, while a fault stops them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct StoppedNameServers {
    /// The provider's number in the traffic model.
    pub(super) provider: u16,
    /// The number of stopped name servers and their total number, or `None` if all are stopped.
    pub(super) partial: Option<(u16, u16)>,
    /// Whether the name servers were killed rather than paused.
    pub(super) killed: bool,
}

impl StoppedNameServers {
    fn count(self) -> u16 {
        self.partial.map_or(u16::MAX, |(stopped, _)| stopped)
    }
}

/// The state of a DNS provider under all active faults.
pub(super) struct NameServerState {
    /// Whether all of the provider's name servers are paused.
    pub(super) frozen: bool,
    /// The number of name servers that are down, and their total number.
    pub(super) some_down: Option<(u16, u16)>,
    /// Whether the control plane accepts changes.
    pub(super) control: bool,
    /// Whether the data plane responds to queries.
    pub(super) data: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct SimNameServers {
    /// Each provider's number in the traffic model, by name.
    numbers_by_name: BTreeMap<String, u16>,
    /// Active outages.
    outages: Vec<DnsOutage>,
    /// Name servers that are paused, or killed and not restarted yet.
    stopped: Vec<StoppedNameServers>,
}

impl SimNameServers {
    /// Adds a provider, unless it is already known.
    pub(super) fn add(&mut self, shared: &mut SharedState, name: &str) {
        if !self.numbers_by_name.contains_key(name) {
            let endpoint = shared.add_endpoint(distant_endpoint(&format!("dns.{name}"), DNS_RTT));
            let number = shared.dns_providers.len() as u16;
            shared.dns_providers.push(endpoint);
            self.numbers_by_name.insert(name.to_owned(), number);
        }
    }

    pub(super) fn number(&self, name: &str) -> Option<u16> {
        self.numbers_by_name.get(name).copied()
    }

    /// The providers whose DNS records do not resolve now, because of an outage.
    pub(super) fn lost_providers(&self, manifest: &Manifest) -> Vec<&str> {
        let is_lost = |number: u16| {
            let mut outages = self.outages.iter();
            outages.any(|outage| outage.provider == number && outage.data)
        };
        let is_used = |name: &str| manifest.spec.dns.iter().any(|dns| dns.provider == name);
        let providers = self.numbers_by_name.iter();
        let lost = providers.filter(|(name, number)| is_lost(**number) && is_used(name));
        lost.map(|(name, _)| name.as_str()).collect()
    }

    pub(super) fn start_outage(&mut self, outage: DnsOutage) {
        self.outages.push(outage);
    }

    pub(super) fn end_outage(&mut self, outage: DnsOutage) {
        let at = self.outages.iter().position(|on| *on == outage);
        self.outages.remove(at.expect("an outage ends once"));
    }

    /// Pauses name servers, or kills them until they restart.
    pub(super) fn stop_servers(&mut self, shared: &mut SharedState, stop: StoppedNameServers) {
        if stop.killed {
            // A process that was killed is no longer paused.
            let stays = |on: &StoppedNameServers| {
                on.provider != stop.provider || on.killed || on.count() > stop.count()
            };
            self.stopped.retain(stays);
            let restart_time = shared.name_server_restart_time();
            shared.after(restart_time, WorldEvent::NameServersUp(stop.provider));
        }
        self.stopped.push(stop);
    }

    /// Ends one pause of name servers; other pauses may continue. Returns false if the servers were killed meanwhile.
    pub(super) fn end_pause(&mut self, pause: StoppedNameServers) -> bool {
        let at = self.stopped.iter().position(|on| *on == pause);
        at.map(|at| self.stopped.remove(at)).is_some()
    }

    /// Records that killed name servers are running again.
    pub(super) fn restarted(&mut self, provider: u16) {
        let stays = |on: &StoppedNameServers| on.provider != provider || !on.killed;
        self.stopped.retain(stays);
    }

    pub(super) fn state(&self, provider: u16) -> NameServerState {
        let stopped = self.stopped.iter();
        let stopped = stopped.filter(|stop| stop.provider == provider);
        let are_all_stopped = |killed: bool| {
            let mut stopped = stopped.clone();
            stopped.any(|stop| stop.partial.is_none() && stop.killed == killed)
        };
        let (killed, frozen) = (are_all_stopped(true), are_all_stopped(false));
        let partial = stopped.filter_map(|stop| stop.partial).max();
        let (control, data) = self.working_dns_planes(provider);
        NameServerState {
            frozen,
            some_down: partial.filter(|_| !frozen),
            control,
            data: data && !killed,
        }
    }

    fn working_dns_planes(&self, provider: u16) -> (bool, bool) {
        let outages = self.outages.iter();
        let outages = outages.filter(|outage| outage.provider == provider);
        let down = outages.fold((false, false), |(control, data), outage| {
            (control || outage.control, data || outage.data)
        });
        (!down.0, !down.1)
    }
}
