//! The zones as currently served, in hickory's catalog. Does not know about encoded messages.

use crate::answer::{AnswerOrder, RoundRobin};
use crate::zone::DnsZones;
use hickory_proto::op::{Message, ResponseCode};
use hickory_server::server::Request;
use hickory_server::zone_handler::{AuthLookup, Catalog, LookupError, LookupOptions};
use quorate_model::dns_checks::AddressState;
use std::fmt;
use std::sync::Arc;

/// The zones as currently served, without unhealthy addresses.
#[derive(Clone, Default)]
pub struct ServedZones {
    /// Shuffles the records of each response.
    catalog: Arc<Catalog>,
    /// The same zones, with records in configuration order.
    unshuffled: Arc<Catalog>,
    pub(super) order: Arc<AnswerOrder>,
}

impl fmt::Debug for ServedZones {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServedZones").finish_non_exhaustive()
    }
}

impl ServedZones {
    /// Builds the catalogs. `states` has the state of each address with a health check, ordered as `zones.watches`.
    ///
    /// # Panics
    /// If the length of `states` differs from the number of watched addresses.
    #[must_use]
    pub fn new(zones: &Arc<DnsZones>, states: Vec<AddressState>, order: &Arc<AnswerOrder>) -> Self {
        assert_eq!(
            zones.watches.len(),
            states.len(),
            "one health for each watched address"
        );
        let states: Arc<[AddressState]> = states.into();
        let catalog = |order: Option<&Arc<AnswerOrder>>| {
            let mut catalog = Catalog::new();
            for apex in zones.zones.keys() {
                let zone = RoundRobin {
                    apex: apex.clone(),
                    zones: Arc::clone(zones),
                    states: Arc::clone(&states),
                    order: order.cloned(),
                };
                catalog.upsert(apex.clone(), vec![Arc::new(zone)]);
            }
            Arc::new(catalog)
        };
        Self {
            catalog: catalog(Some(order)),
            unshuffled: catalog(None),
            order: Arc::clone(order),
        }
    }

    /// Returns the same zones, with records in configuration order.
    pub(super) fn unshuffled(&self) -> Self {
        Self {
            catalog: Arc::clone(&self.unshuffled),
            ..self.clone()
        }
    }

    /// Whether `self` is the unshuffled view of `zones`.
    pub(super) fn is_unshuffled_view_of(&self, zones: &Self) -> bool {
        Arc::ptr_eq(&self.catalog, &zones.unshuffled)
    }

    /// Returns the zone's response to a request that was not refused.
    pub(super) async fn lookup(&self, request: &Request) -> Result<Message, ResponseCode> {
        let [query] = request.queries.queries() else {
            panic!("requests without exactly one question are refused earlier");
        };
        let zones = self.catalog.find(query.name());
        let [zone] = zones.map(Vec::as_slice).ok_or(ResponseCode::Refused)? else {
            panic!("the catalog has one zone for each name");
        };
        let (result, _) = zone.search(request, LookupOptions::default()).await;
        match result.map_result() {
            Some(Ok(AuthLookup::Response(message))) => Ok(message),
            Some(Err(LookupError::ResponseCode(code))) => Err(code),
            other => panic!("our zones always return messages: {other:?}"),
        }
    }
}
