//! Finds the part of a manifest that a failure of the standard suite affects. Reports point at the line of that part if
//! the run names no more specific cause.

use super::suite;
use crate::scenario::ScenarioPhase;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_world::fault::FaultVerb;
use quorate_world::obstacle::spec_path;
use std::sync::Arc;

/// Returns the path of what `failure` affects in a valid manifest, or `spec` if there is no smaller part.
#[must_use]
pub fn failed_part(manifest: &Arc<Manifest>, failure: &str) -> Path {
    let failures = suite(manifest, "").unwrap_or_default();
    let found = failures.iter().find(|one| one.scenario.name == failure);
    let part = found.and_then(|found| {
        let phase = &found.scenario.phases[0];
        let service = service_path(manifest, phase);
        service
            .or_else(|| upgrade_path(phase))
            .or_else(|| pool_path(manifest, phase))
    });
    part.unwrap_or_else(|| Path::root().field("spec"))
}

/// Returns the path of the provider's service that the first fault hits: its DNS records or its API.
fn service_path(manifest: &Manifest, phase: &ScenarioPhase) -> Option<Path> {
    let fault = phase.faults.first()?;
    let name = fault.target.as_ref()?.provider.as_deref()?;
    let hits_api = match fault.verb {
        FaultVerb::DnsOutage => false,
        FaultVerb::ApiThrottle | FaultVerb::StockOut => true,
        FaultVerb::ProviderOutage if !fault.planes_down().1 => true,
        _ => return None,
    };
    if hits_api {
        let mut providers = manifest.spec.providers.iter();
        let at = providers.position(|provider| provider.name == name)?;
        return Some(spec_path("providers").index(at).field("name"));
    }
    let at = manifest
        .spec
        .dns
        .iter()
        .position(|dns| dns.provider == name)?;
    Some(spec_path("dns").index(at).field("provider"))
}

fn upgrade_path(phase: &ScenarioPhase) -> Option<Path> {
    let upgrades = phase.changes.iter().any(|change| change.upgrade.is_some());
    upgrades.then(|| spec_path("kubernetes").field("version"))
}

/// Returns the path of the first pool that the first fault can hit.
fn pool_path(manifest: &Manifest, phase: &ScenarioPhase) -> Option<Path> {
    let fault = phase.faults.first()?;
    let target = fault.target.as_ref().or(fault.between.first())?;
    let is_hit = |pool: &NodePool| {
        let region = target.region.as_ref().zip(pool.region.as_ref());
        target.provider.iter().all(|it| *it == pool.provider)
            && region.is_none_or(|(expected, region)| expected == region)
            && target.pool.iter().all(|it| *it == pool.name)
            && target.role.iter().all(|it| pool.roles.contains(it))
    };
    let at = manifest.spec.node_pools.iter().position(is_hit)?;
    Some(spec_path("nodePools").index(at))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;

    const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn failed_part_is_what_the_failure_hits() {
        let manifest = Arc::new(
            load(THREE_CLOUDS.as_bytes(), None)
                .manifest
                .expect("a manifest"),
        );
        for (failure, part) in [
            ("provider-aws", "spec.nodePools[1]"),
            ("names-cf", "spec.dns[0].provider"),
            ("api-down-aws", "spec.providers[1].name"),
            ("upgrade", "spec.kubernetes.version"),
            ("weather", "spec"),
        ] {
            assert_eq!(failed_part(&manifest, failure).as_str(), part);
        }
    }
}
