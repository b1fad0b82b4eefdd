//! The tenancy's catalog: regions, availability domains, shapes, images, limits and prices.

use super::{OciCall, no_operation};
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::catalog::regions;
use serde_json::{Value, json};

pub(super) const PRICES_PATH: &str = "/pls/apex/cetools/api/v1/products/";

/// The name, series, OCPUs and GB of memory of each shape. For a flexible shape, the size is the default size.
const SHAPES: [(&str, &str, u32, u32); 5] = [
    ("VM.Standard.E4.Flex", "standard-e4", 1, 16),
    ("VM.Standard.E5.Flex", "standard-e5", 1, 12),
    ("VM.Standard.A1.Flex", "standard-a1", 1, 6),
    ("VM.Standard2.1", "standard2", 1, 15),
    ("VM.Standard2.2", "standard2", 2, 30),
];

/// The Ubuntu images, newest first.
const IMAGES: [&str; 5] = [
    "24.04-Minimal-2026.10.31-0",
    "24.04-aarch64-2026.10.31-0",
    "24.04-2026.10.31-0",
    "22.04-2026.10.31-0",
    "24.04-2026.09.30-0",
];

pub(super) fn prices() -> Value {
    let parts = [
        ("B93113", 0.025),
        ("B93114", 0.0015),
        ("B97384", 0.03),
        ("B97385", 0.002),
        ("B91961", 0.0255),
        ("B91962", 0.0017),
    ];
    let parts = parts.map(|(number, value)| {
        let prices = json!([{"model": "PAY_AS_YOU_GO", "value": value}]);
        let dollars = json!({"currencyCode": "USD", "prices": prices});
        json!({"partNumber": number, "currencyCodeLocalizations": [dollars]})
    });
    json!({ "items": parts })
}

/// Returns the shapes of an availability domain. The third domain has no Arm processors.
pub(super) fn shapes(domain: &str) -> Vec<Value> {
    let offered = SHAPES
        .iter()
        .filter(|it| !(it.0.contains(".A1.") && domain.ends_with('3')));
    let shapes = offered.map(|(name, series, ocpus, memory)| {
        json!({
            "shape": name, "ocpus": ocpus, "memoryInGBs": memory,
            "isFlexible": name.ends_with("Flex"), "quotaNames": [format!("{series}-core-count")],
        })
    });
    shapes.collect()
}

impl OciCall<'_, '_> {
    pub(super) fn domains(&self) -> Vec<String> {
        let multi_domain = [
            "eu-frankfurt-1",
            "uk-london-1",
            "us-ashburn-1",
            "us-chicago-1",
            "us-phoenix-1",
        ];
        let count = if multi_domain.contains(&self.region) {
            3
        } else {
            1
        };
        let name = |number| format!("hsVQ:{}-AD-{number}", self.region.to_uppercase());
        (1..=count).map(name).collect()
    }

    /// Returns an image. Any image OCID of the region is accepted, so that manifests for real tenancies can be
    /// rehearsed.
    pub(super) fn image(&self, id: &str) -> VendorResult<Value> {
        if id.starts_with("ocid1.image.") && self.is_in_region(id) {
            Ok(json!({"id": id, "lifecycleState": "AVAILABLE"}))
        } else {
            Err(VendorRefusal::new(404, "The image was not found."))
        }
    }

    fn images(&self) -> Vec<Value> {
        let shape = self.context.request.parameter("shape");
        let fits =
            |name: &str| shape.is_none_or(|it| it.contains(".A1.") == name.contains("aarch64"));
        let images = IMAGES.iter().enumerate().filter(|(_, name)| fits(name));
        let images = images.map(|(number, name)| {
            json!({
                "id": format!("ocid1.image.oc1.{}.{number}", self.region), "compartmentId": null,
                "displayName": format!("Canonical-Ubuntu-{name}"), "lifecycleState": "AVAILABLE",
            })
        });
        images.collect()
    }

    /// Reports an availability domain's used and free OCPUs. Its OCPU limit equals the account's machine quota.
    fn availability(&self) -> VendorResult<VendorResponse> {
        let domain = self.required_parameter("availabilityDomain")?;
        let in_domain = self
            .store
            .all("instance")
            .filter(|it| it.text("availabilityDomain") == domain);
        let used = in_domain.filter_map(|it| it.body["shapeConfig"]["ocpus"].as_f64());
        let used = used.sum::<f64>() as u32;
        let available = self
            .store
            .account
            .quota
            .unwrap_or(10_000)
            .saturating_sub(used);
        let body = json!({"used": used, "available": available});
        Ok(VendorResponse::new(200, body))
    }

    pub(super) fn catalog(&self, path: &[&str]) -> VendorResult<VendorResponse> {
        let all = match path {
            ["tenancies", _, "regionSubscriptions"] => {
                let all = regions(ProviderKind::Oci).iter();
                let all = all.map(|it| json!({"regionName": it.name, "status": "READY"}));
                return Ok(VendorResponse::new(200, all.collect()));
            }
            ["images", id] => return Ok(VendorResponse::new(200, self.image(id)?)),
            ["services", "compute", "limits", _, "resourceAvailability"] => {
                return self.availability();
            }
            ["availabilityDomains"] => self
                .domains()
                .iter()
                .map(|name| json!({ "name": name }))
                .collect(),
            ["shapes"] => shapes(
                self.required_parameter("availabilityDomain")
                    .unwrap_or_default(),
            ),
            ["images"] => self.images(),
            _ => return Err(no_operation()),
        };
        self.required_parameter("compartmentId")?;
        Ok(self.page(all, "displayName"))
    }
}
