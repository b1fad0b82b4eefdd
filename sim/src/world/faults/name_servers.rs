//! Faults of DNS: name servers that stop, and providers that are gone.

use super::AppliedFault;
use super::provider::outage_text;
use crate::cloud::{ApiOutage, CloudFault, FaultScope};
use crate::scenario::{Fault, FaultVerb, TargetPick};
use crate::world::{SimWorld, WorldEvent};

/// The planes of a DNS provider that one fault takes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::world) struct DnsOutage {
    /// Its number in the traffic model.
    pub(super) provider: u16,
    pub(super) control: bool,
    pub(super) data: bool,
}

/// Some or all of a provider's own name servers, while a fault stops them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::world) struct StoppedNameServers {
    /// The provider's number in the traffic model.
    provider: u16,
    /// How many, and of how many; none: all of them.
    some: Option<(u16, u16)>,
    /// Killed, and not paused.
    killed: bool,
}

impl StoppedNameServers {
    fn count(self) -> u16 {
        self.some.map_or(u16::MAX, |(stopped, _)| stopped)
    }
}

impl SimWorld {
    /// The providers whose names do not resolve now, because of an outage.
    #[must_use]
    pub fn lost_name_providers(&self) -> Vec<&str> {
        let is_lost = |number: u16| {
            let mut outages = self.dns_outages.iter();
            outages.any(|outage| outage.provider == number && outage.data)
        };
        let is_used = |name: &str| {
            self.manifest
                .spec
                .dns
                .iter()
                .any(|dns| dns.provider == name)
        };
        let providers = self.dns_numbers.iter();
        let lost = providers.filter(|(name, number)| is_lost(**number) && is_used(name));
        lost.map(|(name, _)| name.as_str()).collect()
    }

    pub(super) fn begin_outage_of_names(&mut self, outage: DnsOutage) {
        self.dns_outages.push(outage);
        self.update_name_servers(outage.provider);
    }

    pub(super) fn end_outage_of_names(&mut self, outage: DnsOutage) {
        let at = self.dns_outages.iter().position(|on| *on == outage);
        self.dns_outages.remove(at.expect("an outage ends once"));
        self.update_name_servers(outage.provider);
    }

    /// Pauses name servers, or kills them until they restart.
    fn begin_stop(&mut self, applied: &mut AppliedFault, stop: StoppedNameServers) {
        if stop.killed {
            // A process that was killed is no longer paused.
            let stays = |on: &StoppedNameServers| {
                on.provider != stop.provider || on.killed || on.count() > stop.count()
            };
            self.stopped_name_servers.retain(stays);
            let back = self.name_server_restart_time();
            self.shared
                .after(back, WorldEvent::NameServersUp(stop.provider));
        } else {
            applied.paused_name_servers.push(stop);
        }
        self.stopped_name_servers.push(stop);
        self.update_name_servers(stop.provider);
    }

    /// Ends a pause of name servers. Another one may go on.
    pub(super) fn end_pause_of_name_servers(&mut self, pause: StoppedNameServers) {
        let stopped = &mut self.stopped_name_servers;
        if let Some(at) = stopped.iter().position(|on| *on == pause) {
            stopped.remove(at);
            self.update_name_servers(pause.provider);
        }
    }

    /// Killed name servers run again.
    pub(in crate::world) fn name_servers_restarted(&mut self, provider: u16) {
        let stays = |on: &StoppedNameServers| on.provider != provider || !on.killed;
        self.stopped_name_servers.retain(stays);
        self.update_name_servers(provider);
    }

    /// Lets a DNS provider work as far as all faults that are on allow.
    fn update_name_servers(&mut self, provider: u16) {
        let stopped = self.stopped_name_servers.iter();
        let stopped = stopped.filter(|stop| stop.provider == provider);
        let all = |killed: bool| {
            let mut stopped = stopped.clone();
            stopped.any(|stop| stop.some.is_none() && stop.killed == killed)
        };
        let (killed, frozen) = (all(true), all(false));
        let some = stopped.filter_map(|stop| stop.some).max();
        self.traffic.set_name_servers_frozen(provider, frozen);
        if let Some(some) = some.filter(|_| !frozen) {
            self.traffic.set_name_servers_down(provider, some);
        }
        let (control, data) = self.working_dns_planes(provider);
        self.with_traffic(|traffic, env| {
            traffic.set_dns_planes(env, provider, control, data && !killed);
        });
    }

    fn working_dns_planes(&self, provider: u16) -> (bool, bool) {
        let outages = self.dns_outages.iter();
        let outages = outages.filter(|outage| outage.provider == provider);
        let down = outages.fold((false, false), |(control, data), outage| {
            (control || outage.control, data || outage.data)
        });
        (!down.0, !down.1)
    }

    /// Stops some of a provider's own name servers, so that resolvers ask the others. `None` if the
    /// fault hits all of them.
    fn stop_some_name_servers(&mut self, fault: &Fault, number: u16) -> Option<AppliedFault> {
        let target = fault.target.as_ref()?;
        let name = target.provider.as_ref()?;
        let mut providers = self.manifest.spec.providers.iter();
        let all = providers.find(|known| known.name == *name)?;
        let all = all.name_servers.len() as u16;
        let hit = match target.pick {
            TargetPick::All | TargetPick::Leader | TargetPick::Primary => all,
            TargetPick::One => 1,
            TargetPick::Minority => (all.saturating_sub(1) / 2).max(1),
            TargetPick::Majority => all / 2 + 1,
        };
        if hit >= all {
            return None;
        }
        let mut applied = AppliedFault {
            label: format!("{name}: {hit} of {all} name servers away"),
            ..AppliedFault::default()
        };
        let stop = StoppedNameServers {
            provider: number,
            some: Some((hit, all)),
            killed: fault.verb == FaultVerb::ProcessKill,
        };
        self.begin_stop(&mut applied, stop);
        Some(applied)
    }

    /// Stops a provider's own name servers until they restart or run again.
    pub(super) fn stop_name_servers(&mut self, fault: &Fault) -> Option<AppliedFault> {
        let provider = fault.target.as_ref()?.provider.clone()?;
        let number = self.dns_numbers.get(&provider).copied()?;
        if let Some(some) = self.stop_some_name_servers(fault, number) {
            return Some(some);
        }
        let killed = fault.verb == FaultVerb::ProcessKill;
        let what = if killed { "killed" } else { "stand still" };
        let mut applied = AppliedFault {
            label: format!("{provider}: name servers {what}"),
            ..AppliedFault::default()
        };
        let stop = StoppedNameServers {
            provider: number,
            some: None,
            killed,
        };
        self.begin_stop(&mut applied, stop);
        Some(applied)
    }

    pub(super) fn begin_dns_outage(&mut self, fault: &Fault) -> Option<AppliedFault> {
        let provider = fault.target.as_ref()?.provider.clone()?;
        let number = self.dns_numbers.get(&provider).copied()?;
        let (control, data) = fault.planes_down();
        if data && let Some(some) = self.stop_some_name_servers(fault, number) {
            return Some(some);
        }
        let outage = DnsOutage {
            provider: number,
            control,
            data,
        };
        self.begin_outage_of_names(outage);
        let mut applied = AppliedFault {
            dns: vec![outage],
            label: format!(
                "DNS provider {provider} {}",
                outage_text(false, control, data)
            ),
            ..AppliedFault::default()
        };
        if control {
            let scope = FaultScope::provider(&*provider);
            let down = CloudFault::ControlDown(ApiOutage::Silent);
            let id = self.with_cloud(|cloud, env| cloud.inject_fault(env, scope, down));
            applied.cloud_faults.push(id);
        }
        Some(applied)
    }
}
