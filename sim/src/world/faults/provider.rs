//! Faults of providers: outages of their API and of their machines' network, and limits of the API.

use super::{AppliedFault, DnsOutage, FaultSides};
use crate::cloud::{ApiOutage, CloudFault, FaultScope};
use crate::net::{LinkEffect, NetEndpoint};
use crate::scenario::{Fault, FaultTarget, FaultVerb};
use crate::world::SimWorld;
use quorate_engine::time::Span;
use quorate_validate::domains::OutageArea;

impl SimWorld {
    pub(super) fn begin_provider_outage(&mut self, fault: &Fault) -> Option<AppliedFault> {
        let target = fault.target.as_ref()?;
        let provider = target.provider.clone()?;
        let (control, data) = fault.planes_down();
        let scope = scope(target)?;
        let spec = &self.manifest.spec;
        let kind = spec.providers.iter().find(|p| p.name == provider)?.kind;
        let inside = |e: &NetEndpoint| {
            let within = |wanted: &Option<String>, is: &str| {
                wanted.as_ref().is_none_or(|wanted| wanted == is)
            };
            e.place.as_ref().is_some_and(|place| {
                place.provider == provider
                    && within(&target.region, &place.region)
                    && within(&target.zone, &place.zone)
            })
        };
        // Names are served by the provider as a whole.
        let whole = target.region.is_none() && target.zone.is_none();
        let names = self.dns_numbers.get(&provider).copied().filter(|_| whole);
        let serves = names.is_some() && spec.dns.iter().any(|dns| dns.provider == provider);
        if !control && !serves && !self.shared.net.endpoints().any(|(_, e)| inside(e)) {
            return None;
        }
        let mut applied = AppliedFault::default();
        if control {
            let down = CloudFault::ControlDown(ApiOutage::Unavailable);
            let id = self.with_cloud(|cloud, env| cloud.inject_fault(env, scope.clone(), down));
            applied.cloud_faults.push(id);
        }
        if data {
            let id = self.with_cloud(|cloud, env| {
                cloud.inject_fault(env, scope.clone(), CloudFault::DataDown)
            });
            applied.cloud_faults.push(id);
            let now = self.shared.now();
            // Machines of the provider do not even reach each other.
            let net = &mut self.shared.net;
            let (id, _) = net.inject_fault(now, LinkEffect::Cut, inside, |_| true, true);
            applied.net_faults.push(id);
            let sides = FaultSides::Outage(FaultTarget {
                provider: Some(provider.clone()),
                region: target.region.clone(),
                zone: target.zone.clone(),
                ..FaultTarget::default()
            });
            self.shared.net_fault_sides.insert(id, sides);
            let (region, zone) = (target.region.as_deref(), target.zone.as_deref());
            applied.outage = Some(OutageArea::new(&provider, region, zone));
        }
        if let Some(provider) = names {
            let outage = DnsOutage {
                provider,
                control,
                data,
            };
            self.begin_outage_of_names(outage);
            applied.dns.push(outage);
        }
        let what = outage_text(kind.has_machines(), control, data);
        applied.label = format!("{scope} {what}");
        Some(applied)
    }

    pub(super) fn begin_api_fault(&mut self, fault: &Fault) -> Option<AppliedFault> {
        let scope = scope(fault.target.as_ref()?)?;
        let known = self
            .manifest
            .spec
            .providers
            .iter()
            .any(|p| p.name == scope.provider);
        if !known {
            return None;
        }
        let share = fault
            .share
            .map_or(1.0, quorate_engine::units::Percent::fraction);
        let api_fault = match fault.verb {
            FaultVerb::ApiThrottle => {
                let rate_permille = fault.rate.map_or(100, |rate| rate.0).max(1);
                let interval = Span(Span::from_secs(1_000).0 / rate_permille);
                CloudFault::Rate { burst: 1, interval }
            }
            FaultVerb::ApiError => CloudFault::Errors { rate: share },
            FaultVerb::LostReply => CloudFault::LostReplies { rate: share },
            FaultVerb::ApiSlow => CloudFault::LateReplies {
                by: fault.add.map_or(Span::ZERO, |add| add.0),
            },
            FaultVerb::Quota => CloudFault::Quota {
                machines: fault.limit.unwrap_or(0),
            },
            FaultVerb::StockOut => CloudFault::StockOut,
            _ => panic!("{:?} is no fault of an API", fault.verb),
        };
        let label = format!("{scope}: {api_fault}");
        let id = self.with_cloud(|cloud, env| cloud.inject_fault(env, scope, api_fault));
        Some(AppliedFault {
            cloud_faults: vec![id],
            label,
            ..AppliedFault::default()
        })
    }
}

/// What an outage of these planes means at a provider, with machines or only with names.
pub(super) fn outage_text(machines: bool, control: bool, data: bool) -> &'static str {
    match (machines, control, data) {
        (_, true, true) => "is gone",
        (true, true, false) => "API is down, its machines run",
        (true, false, _) => "machines are cut off, its API works",
        (false, true, false) => "takes no changes, and its names resolve",
        (false, false, _) => "answers no queries, and takes changes",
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
