//! Parts of providers whose machines are cut off, and whether the orchestrator is lost with them.

use crate::net::EndpointPlace;
use quorate_manifest::manifest::Manifest;
use quorate_model::domains::{LostServices, OutageArea, SupportService};

/// What an outage does to the orchestrator, at the place that the manifest gives it.
pub(super) enum OrchestratorLoss {
    /// No process is left.
    Stops,
    /// Another process takes over.
    HandsOver,
}

/// The outages that have not ended.
#[derive(Debug, Clone, Default)]
pub(super) struct ProviderOutages(Vec<OutageArea>);

impl ProviderOutages {
    /// The machines of an area are cut off from now on.
    pub(super) fn begin(
        &mut self,
        manifest: &Manifest,
        area: OutageArea,
    ) -> Option<OrchestratorLoss> {
        let spec = &manifest.spec;
        let before = LostServices::within(spec, &self.0);
        self.0.push(area);
        let lost = LostServices::within(spec, &self.0);
        let has_first = |lost: &LostServices| lost.0.contains(&SupportService::Orchestrator(0));
        if before.stops_orchestrator(spec) {
            None
        } else if lost.stops_orchestrator(spec) {
            Some(OrchestratorLoss::Stops)
        } else {
            (has_first(&lost) && !has_first(&before)).then_some(OrchestratorLoss::HandsOver)
        }
    }

    /// They are back. True if the orchestrator has a place again.
    pub(super) fn end(&mut self, manifest: &Manifest, area: &OutageArea) -> bool {
        let spec = &manifest.spec;
        let stop =
            |areas: &[OutageArea]| LostServices::within(spec, areas).stops_orchestrator(spec);
        let was_stopped = stop(&self.0);
        let at = self.0.iter().position(|known| known == area);
        self.0.remove(at.expect("it has begun"));
        was_stopped && !stop(&self.0)
    }

    /// Whether machines at this place are cut off.
    pub(super) fn cover(&self, place: &EndpointPlace) -> bool {
        let (region, zone) = (Some(place.region.as_str()), Some(place.zone.as_str()));
        self.0
            .iter()
            .any(|area| area.may_contain(&place.provider, region, zone))
    }
}
