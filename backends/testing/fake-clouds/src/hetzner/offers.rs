//! The read-only collections of the catalog ("offers"): locations, server types and images.

use super::catalog::{IMAGES, LOCATIONS, SERVER_TYPES};
use super::refusal;
use super::{FakeHetzner, VendorContext, listing};
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeHetzner {
    fn offers(&self, context: &VendorContext<'_>, plural: &str) -> Vec<Value> {
        match plural {
            "locations" => LOCATIONS.iter().map(|it| it.to_json()).collect(),
            "server_types" => {
                let (faults, now) = (&context.faults, context.now);
                let all = SERVER_TYPES.iter();
                let types = all.map(|it| {
                    it.to_json(|location| !faults.is_sold_out(now, location.name, it.name))
                });
                types.collect()
            }
            "images" => IMAGES.iter().map(|it| it.to_json()).collect(),
            other => panic!("{other} is not in the catalog"),
        }
    }

    pub(super) fn list_offers(
        &self,
        context: &VendorContext<'_>,
        plural: &str,
    ) -> VendorResult<VendorResponse> {
        let filters = match plural {
            "images" => ["name", "architecture", "type", "status"].as_slice(),
            _ => &["name"],
        };
        let all = self.offers(context, plural);
        listing::respond(context.request, plural, filters, all)
    }

    pub(super) fn get_offer(
        &self,
        context: &VendorContext<'_>,
        plural: &str,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let singular = plural.trim_end_matches('s');
        let mut all = self.offers(context, plural).into_iter();
        match all.find(|it| it["id"] == id) {
            Some(found) => Ok(VendorResponse::new(200, json!({singular: found}))),
            None => Err(refusal::not_found(singular, id)),
        }
    }
}
