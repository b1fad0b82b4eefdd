//! Provider outages that cut machines off, and whether they also stop the orchestrator.

use crate::net::EndpointLocation;
use quorate_manifest::manifest::Manifest;
use quorate_model::domains::{LostServices, OutageArea, SupportService};

/// The effect of an outage on the orchestrator, given its location in the manifest.
pub(super) enum OrchestratorLoss {
    /// No orchestrator process is left.
    Stops,
    /// The primary orchestrator is lost, and a standby takes over.
    HandsOver,
}

/// The active outages.
#[derive(Debug, Clone, Default)]
pub(super) struct ProviderOutages(Vec<OutageArea>);

impl ProviderOutages {
    /// Starts an outage of an area, and returns its effect on the orchestrator.
    pub(super) fn start(
        &mut self,
        manifest: &Manifest,
        area: OutageArea,
    ) -> Option<OrchestratorLoss> {
        let spec = &manifest.spec;
        let before = LostServices::within(spec, &self.0);
        self.0.push(area);
        let lost = LostServices::within(spec, &self.0);
        let has_lost_primary =
            |lost: &LostServices| lost.0.contains(&SupportService::Orchestrator(0));
        if before.stops_orchestrator(spec) {
            None
        } else if lost.stops_orchestrator(spec) {
            Some(OrchestratorLoss::Stops)
        } else {
            (has_lost_primary(&lost) && !has_lost_primary(&before))
                .then_some(OrchestratorLoss::HandsOver)
        }
    }

    /// Ends an outage. Returns true if the orchestrator can run again as a result.
    pub(super) fn end(&mut self, manifest: &Manifest, area: &OutageArea) -> bool {
        let spec = &manifest.spec;
        let stops =
            |areas: &[OutageArea]| LostServices::within(spec, areas).stops_orchestrator(spec);
        let was_stopped = stops(&self.0);
        let at = self.0.iter().position(|known| known == area);
        self.0.remove(at.expect("it has begun"));
        was_stopped && !stops(&self.0)
    }

    /// Whether machines at this location are cut off.
    pub(super) fn cuts_off(&self, place: &EndpointLocation) -> bool {
        let (region, zone) = (Some(place.region.as_str()), Some(place.zone.as_str()));
        self.0
            .iter()
            .any(|area| area.may_contain(&place.provider, region, zone))
    }
}
