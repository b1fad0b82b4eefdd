//! Provider faults: outages of the API or of the machines' network, and API limits.

use super::sides::is_inside;
use super::{FaultPlan, FaultStep};
use crate::cloud::{ApiOutage, CloudFault, FaultScope};
use crate::fault::{Fault, FaultTarget, FaultVerb};
use crate::world::name_servers::DnsOutage;
use crate::world::view::WorldView;
use quorate_manifest::time::Span;
use quorate_model::domains::OutageArea;

impl WorldView<'_> {
    pub(super) fn plan_provider_outage(&self, fault: &Fault) -> Option<FaultPlan> {
        let target = fault.target.as_ref()?;
        let provider = target.provider.clone()?;
        let (control, data) = fault.planes_down();
        let scope = scope(target)?;
        let spec = &self.manifest.spec;
        let kind = spec.providers.iter().find(|p| p.name == provider)?.kind;
        let location = FaultTarget {
            provider: Some(provider.clone()),
            region: target.region.clone(),
            zone: target.zone.clone(),
            ..FaultTarget::default()
        };
        // DNS is served by the provider as a whole, not by a region or zone.
        let is_whole_provider = target.region.is_none() && target.zone.is_none();
        let dns_provider = self
            .name_servers
            .number(&provider)
            .filter(|_| is_whole_provider);
        let serves_dns =
            dns_provider.is_some() && spec.dns.iter().any(|dns| dns.provider == provider);
        if !control
            && !serves_dns
            && !self
                .shared
                .net
                .endpoints()
                .any(|(_, e)| is_inside(&location, e))
        {
            return None;
        }
        let mut steps = Vec::new();
        if control {
            let down = CloudFault::ControlDown(ApiOutage::Unavailable);
            steps.push(FaultStep::Cloud(scope.clone(), down));
        }
        if data {
            steps.push(FaultStep::Cloud(scope.clone(), CloudFault::DataDown));
            let (region, zone) = (target.region.as_deref(), target.zone.as_deref());
            let area = OutageArea::new(&provider, region, zone);
            steps.push(FaultStep::CutOff(location, area));
        }
        if let Some(provider) = dns_provider {
            let outage = DnsOutage {
                provider,
                control,
                data,
            };
            steps.push(FaultStep::Dns(outage));
        }
        let what = outage_text(kind.has_machines(), control, data);
        Some(FaultPlan::new(steps, format!("{scope} {what}")))
    }

    pub(super) fn plan_api_fault(&self, fault: &Fault) -> Option<FaultPlan> {
        let scope = scope(fault.target.as_ref()?)?;
        let is_known = self
            .manifest
            .spec
            .providers
            .iter()
            .any(|p| p.name == scope.provider);
        if !is_known {
            return None;
        }
        let share = fault
            .share
            .map_or(1.0, quorate_manifest::units::Percent::fraction);
        let api_fault = match fault.verb {
            FaultVerb::ApiThrottle => {
                let rate_permille = fault.rate.map_or(100, |rate| rate.0).max(1);
                let interval = Span(Span::from_secs(1_000).0 / rate_permille);
                CloudFault::Rate { burst: 1, interval }
            }
            FaultVerb::ApiError => CloudFault::Errors { rate: share },
            FaultVerb::LostReply => CloudFault::LostReplies { rate: share },
            FaultVerb::ApiSlow => CloudFault::LateReplies {
                delay: fault.add.map_or(Span::ZERO, |add| add.0),
            },
            FaultVerb::Quota => CloudFault::Quota {
                machines: fault.limit.unwrap_or(0),
            },
            FaultVerb::StockOut => CloudFault::StockOut,
            FaultVerb::ApiLoginRefused => CloudFault::LoginRefused,
            _ => panic!("{:?} is no fault of an API", fault.verb),
        };
        let label = format!("{scope}: {api_fault}");
        Some(FaultPlan::new(
            vec![FaultStep::Cloud(scope, api_fault)],
            label,
        ))
    }
}

/// Describes an outage of the control or data plane. `has_machines` is false for a DNS-only provider.
pub(super) fn outage_text(has_machines: bool, control: bool, data: bool) -> &'static str {
    match (has_machines, control, data) {
        (_, true, true) => "is down",
        (true, true, false) => "API is down, but its machines keep running",
        (true, false, _) => "machines are unreachable, but its API works",
        (false, true, false) => "accepts no changes, but its DNS records still resolve",
        (false, false, _) => "does not respond to queries, but accepts changes",
    }
}

fn scope(target: &FaultTarget) -> Option<FaultScope> {
    let mut scope = FaultScope::provider(target.provider.clone()?);
    if let Some(region) = &target.region {
        scope = scope.region(region.clone());
    }
    if let Some(zone) = &target.zone {
        scope = scope.zone(zone.clone());
    }
    Some(scope)
}
