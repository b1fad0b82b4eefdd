//! Faults of DNS: name servers that stop, and providers that are gone.

use super::provider::outage_text;
use super::{FaultPlan, FaultStep};
use crate::cloud::{ApiOutage, CloudFault, FaultScope};
use crate::fault::{Fault, FaultVerb, TargetPick};
use crate::world::name_servers::{DnsOutage, StoppedNameServers};
use crate::world::view::WorldView;
use quorate_manifest::quorum::quorum;

impl WorldView<'_> {
    /// Stops some of a provider's own name servers, so that resolvers ask the others. `None` if the
    /// fault hits all of them.
    fn plan_stop_of_some_name_servers(&self, fault: &Fault, number: u16) -> Option<FaultPlan> {
        let target = fault.target.as_ref()?;
        let name = target.provider.as_ref()?;
        let mut providers = self.manifest.spec.providers.iter();
        let all = providers.find(|known| known.name == *name)?;
        let all = all.name_servers.len() as u16;
        let hit = match target.pick {
            TargetPick::All | TargetPick::Leader | TargetPick::Primary => all,
            TargetPick::One => 1,
            TargetPick::Minority => (all.saturating_sub(1) / 2).max(1),
            TargetPick::Majority => quorum(u32::from(all)) as u16,
        };
        if hit >= all {
            return None;
        }
        let text = format!("{name}: {hit} of {all} name servers down");
        let stop = StoppedNameServers {
            provider: number,
            some: Some((hit, all)),
            killed: fault.verb == FaultVerb::ProcessKill,
        };
        Some(FaultPlan::new(vec![FaultStep::StopNameServers(stop)], text))
    }

    /// Stops a provider's own name servers until they restart or run again.
    pub(super) fn plan_stop_of_name_servers(&self, fault: &Fault) -> Option<FaultPlan> {
        let provider = fault.target.as_ref()?.provider.clone()?;
        let number = self.name_servers.number(&provider)?;
        if let Some(some) = self.plan_stop_of_some_name_servers(fault, number) {
            return Some(some);
        }
        let killed = fault.verb == FaultVerb::ProcessKill;
        let what = if killed { "killed" } else { "paused" };
        let text = format!("{provider}: name servers {what}");
        let stop = StoppedNameServers {
            provider: number,
            some: None,
            killed,
        };
        Some(FaultPlan::new(vec![FaultStep::StopNameServers(stop)], text))
    }

    pub(super) fn plan_dns_outage(&self, fault: &Fault) -> Option<FaultPlan> {
        let provider = fault.target.as_ref()?.provider.clone()?;
        let number = self.name_servers.number(&provider)?;
        let (control, data) = fault.planes_down();
        if data && let Some(some) = self.plan_stop_of_some_name_servers(fault, number) {
            return Some(some);
        }
        let outage = DnsOutage {
            provider: number,
            control,
            data,
        };
        let mut steps = vec![FaultStep::Names(outage)];
        if control {
            let scope = FaultScope::provider(&*provider);
            let down = CloudFault::ControlDown(ApiOutage::Silent);
            steps.push(FaultStep::Cloud(scope, down));
        }
        let what = outage_text(false, control, data);
        Some(FaultPlan::new(
            steps,
            format!("DNS provider {provider} {what}"),
        ))
    }
}
