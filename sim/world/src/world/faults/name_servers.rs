//! DNS faults: stopped name servers and provider outages.

use super::provider::outage_text;
use super::{FaultPlan, FaultStep};
use crate::cloud::{ApiOutage, CloudFault, FaultScope};
use crate::fault::{Fault, FaultVerb, TargetPick};
use crate::world::name_servers::{DnsOutage, StoppedNameServers};
use crate::world::view::WorldView;
use quorate_manifest::quorum::quorum;

impl WorldView<'_> {
    /// Stops some of a provider's own name servers, so that resolvers query the others. Returns `None` if the fault
    /// affects all of them.
    fn plan_partial_stop(&self, fault: &Fault, dns_index: u16) -> Option<FaultPlan> {
        let target = fault.target.as_ref()?;
        let name = target.provider.as_ref()?;
        let mut providers = self.manifest.spec.providers.iter();
        let all = providers.find(|known| known.name == *name)?;
        let all = all.name_servers.len() as u16;
        let stopped = match target.pick {
            TargetPick::All | TargetPick::Leader | TargetPick::Primary => all,
            TargetPick::One => 1,
            TargetPick::Minority => (all.saturating_sub(1) / 2).max(1),
            TargetPick::Majority => quorum(u32::from(all)) as u16,
        };
        if stopped >= all {
            return None;
        }
        let text = format!("{name}: {stopped} of {all} name servers down");
        let stop = StoppedNameServers {
            provider: dns_index,
            partial: Some((stopped, all)),
            killed: fault.verb == FaultVerb::ProcessKill,
        };
        Some(FaultPlan::new(vec![FaultStep::StopNameServers(stop)], text))
    }

    /// Stops a provider's own name servers until they restart or resume.
    pub(super) fn plan_name_server_stop(&self, fault: &Fault) -> Option<FaultPlan> {
        let provider = fault.target.as_ref()?.provider.clone()?;
        let dns_index = self.name_servers.number(&provider)?;
        if let Some(plan) = self.plan_partial_stop(fault, dns_index) {
            return Some(plan);
        }
        let killed = fault.verb == FaultVerb::ProcessKill;
        let what = if killed { "killed" } else { "paused" };
        let text = format!("{provider}: name servers {what}");
        let stop = StoppedNameServers {
            provider: dns_index,
            partial: None,
            killed,
        };
        Some(FaultPlan::new(vec![FaultStep::StopNameServers(stop)], text))
    }

    pub(super) fn plan_dns_outage(&self, fault: &Fault) -> Option<FaultPlan> {
        let provider = fault.target.as_ref()?.provider.clone()?;
        let dns_index = self.name_servers.number(&provider)?;
        let (control, data) = fault.planes_down();
        if data && let Some(plan) = self.plan_partial_stop(fault, dns_index) {
            return Some(plan);
        }
        let outage = DnsOutage {
            provider: dns_index,
            control,
            data,
        };
        let mut steps = vec![FaultStep::Dns(outage)];
        if control {
            let scope = FaultScope::provider(&*provider);
            let down = CloudFault::ControlDown(ApiOutage::Unreachable);
            steps.push(FaultStep::Cloud(scope, down));
        }
        let what = outage_text(false, control, data);
        Some(FaultPlan::new(
            steps,
            format!("DNS provider {provider} {what}"),
        ))
    }
}
