//! Lists of locations, server types and images.

use super::catalog::{IMAGES, LOCATIONS, SERVER_TYPES};
use super::refusal;
use super::{FakeHetzner, VendorContext, listing};
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

impl FakeHetzner {
    fn offers(&self, context: &VendorContext<'_>, plural: &str) -> Vec<Value> {
        match plural {
            "locations" => LOCATIONS.iter().map(|it| it.shown()).collect(),
            "server_types" => {
                let (faults, now) = (&context.faults, context.now);
                let all = SERVER_TYPES.iter();
                let shown = all.map(|it| it.shown(|at| !faults.sold_out(now, at.name, it.name)));
                shown.collect()
            }
            "images" => IMAGES.iter().map(|it| it.shown()).collect(),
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
        listing::answer(context.request, plural, filters, all)
    }

    pub(super) fn get_offer(
        &self,
        context: &VendorContext<'_>,
        plural: &str,
        id: u64,
    ) -> VendorResult<VendorResponse> {
        let one = plural.trim_end_matches('s');
        let mut all = self.offers(context, plural).into_iter();
        match all.find(|it| it["id"] == id) {
            Some(found) => Ok(VendorResponse::new(200, json!({one: found}))),
            None => Err(refusal::not_found(one, id)),
        }
    }
}
