//! Whether a write from outside could succeed, for phases that are unavailable by design in scenarios
//! whose clients do not write.

use super::ModelRun;
use quorate_world::fault::{Fault, FaultProcess, FaultVerb, ProviderPlane, TargetPick};
use quorate_world::traffic::RequestKind;

impl ModelRun<'_> {
    /// Whether a phase is unavailable by design, and no client sends writes that would show it.
    pub(super) fn needs_samples(&self) -> bool {
        let mut phases = self.prepared.scenario.phases.iter();
        phases.any(|phase| phase.unavailable_by_design)
            && !(0..self.population_count()).any(|number| self.writes(number))
    }

    /// Whether a population (a group of clients) writes through the API.
    pub(super) fn writes(&self, population: u16) -> bool {
        self.world.traffic().population(population).kind == RequestKind::ApiWrite
    }

    pub(super) fn sample_writable(&mut self) {
        let faults: Vec<&Fault> = self.active.values().map(|(_, fault)| *fault).collect();
        let is_dns_down = |provider: &str| {
            faults
                .iter()
                .any(|fault| stops_all_name_servers(fault, provider))
        };
        let writable = self.world.is_writable_from_outside(is_dns_down);
        let samples = &mut self.evidence.writable;
        if samples.last().map(|(_, writable)| *writable) != Some(writable) {
            samples.push((self.world.now(), writable));
        }
    }
}

/// Whether a fault stops all name servers of a provider from responding, rather than only some.
fn stops_all_name_servers(fault: &Fault, provider: &str) -> bool {
    let hits_whole_provider = fault.target.as_ref().is_some_and(|target| {
        target.provider.as_deref() == Some(provider)
            && target.region.is_none()
            && target.zone.is_none()
            && target.pick == TargetPick::All
    });
    let affects_data_plane = fault.planes.is_empty() || fault.planes.contains(&ProviderPlane::Data);
    hits_whole_provider
        && match fault.verb {
            FaultVerb::DnsOutage | FaultVerb::ProviderOutage => affects_data_plane,
            FaultVerb::ProcessPause => fault.process == Some(FaultProcess::NameServer),
            _ => false,
        }
}
