//! The part of a manifest that a failure of its suite is about. Reports point at its line if the run names
//! no better one.

use super::suite;
use crate::scenario::ScenarioPhase;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{Manifest, NodePool};
use quorate_world::fault::FaultVerb;
use quorate_world::obstacle::spec_path;
use std::sync::Arc;

/// What fails or changes in a failure of a valid manifest's suite; the whole `spec` if nothing smaller does.
#[must_use]
pub fn failed_part(manifest: &Arc<Manifest>, failure: &str) -> Path {
    let failures = suite(manifest, "").unwrap_or_default();
    let played = failures.iter().find(|one| one.scenario.name == failure);
    let part = played.and_then(|played| {
        let phase = &played.scenario.phases[0];
        let service = service(manifest, phase);
        service
            .or_else(|| upgrade(phase))
            .or_else(|| pool(manifest, phase))
    });
    part.unwrap_or_else(|| Path::root().field("spec"))
}

/// What a provider does besides running machines: it answers for names, or makes machines.
fn service(manifest: &Manifest, phase: &ScenarioPhase) -> Option<Path> {
    let fault = phase.faults.first()?;
    let name = fault.target.as_ref()?.provider.as_deref()?;
    let makes_machines = match fault.verb {
        FaultVerb::DnsOutage => false,
        FaultVerb::ApiThrottle | FaultVerb::StockOut => true,
        FaultVerb::ProviderOutage if !fault.planes_down().1 => true,
        _ => return None,
    };
    if makes_machines {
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

fn upgrade(phase: &ScenarioPhase) -> Option<Path> {
    let upgrades = phase.changes.iter().any(|change| change.upgrade.is_some());
    upgrades.then(|| spec_path("kubernetes").field("version"))
}

/// The first pool that a fault may hit.
fn pool(manifest: &Manifest, phase: &ScenarioPhase) -> Option<Path> {
    let fault = phase.faults.first()?;
    let target = fault.target.as_ref().or(fault.between.first())?;
    let is_hit = |pool: &NodePool| {
        let region = target.region.as_ref().zip(pool.region.as_ref());
        target.provider.iter().all(|it| *it == pool.provider)
            && region.is_none_or(|(wanted, region)| wanted == region)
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
