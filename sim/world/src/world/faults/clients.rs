//! Clients near a region that a network fault affects.

use crate::fault::FaultTarget;
use crate::net::EndpointLocation;
use crate::world::view::WorldView;
use std::collections::BTreeSet;

impl WorldView<'_> {
    /// One side of a network fault: the endpoints of `machines`, plus the clients near the target's region.
    pub(super) fn with_clients(
        &self,
        target: &FaultTarget,
        mut machines: BTreeSet<String>,
    ) -> BTreeSet<String> {
        // Only clients have a location without a provider.
        let is_affected = |location: &EndpointLocation| {
            location.provider.is_empty()
                && target.covers_region((location.kind, &location.region), self.manifest)
        };
        let endpoints = self.shared.net.endpoints();
        let affected =
            endpoints.filter(|(_, endpoint)| endpoint.location.as_ref().is_some_and(is_affected));
        machines.extend(affected.map(|(_, endpoint)| endpoint.name.clone()));
        machines
    }
}
