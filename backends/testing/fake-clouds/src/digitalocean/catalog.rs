//! The regions, sizes and images that DigitalOcean offers, as of August 2026.
//!
//! Names and sizes are the vendor's. All prices are zero. Whether a size is sold out is determined by faults, not here.

use super::refusal;
use super::{FakeDigitalOcean, listing};
use crate::account::VendorContext;
use crate::wire::{VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The slug and name of each region.
const REGIONS: [(&str, &str); 10] = [
    ("ams3", "Amsterdam 3"),
    ("blr1", "Bangalore 1"),
    ("fra1", "Frankfurt 1"),
    ("lon1", "London 1"),
    ("nyc1", "New York 1"),
    ("nyc3", "New York 3"),
    ("sfo3", "San Francisco 3"),
    ("sgp1", "Singapore 1"),
    ("syd1", "Sydney 1"),
    ("tor1", "Toronto 1"),
];

pub(super) struct DropletSize {
    pub(super) slug: &'static str,
    pub(super) cores: u32,
    pub(super) memory_mb: u32,
    pub(super) disk_gb: u32,
}

const fn size(slug: &'static str, cores: u32, memory_mb: u32, disk_gb: u32) -> DropletSize {
    DropletSize {
        slug,
        cores,
        memory_mb,
        disk_gb,
    }
}

static SIZES: [DropletSize; 8] = [
    size("s-1vcpu-1gb", 1, 1_024, 25),
    size("s-1vcpu-2gb", 1, 2_048, 50),
    size("s-2vcpu-2gb", 2, 2_048, 60),
    size("s-2vcpu-4gb", 2, 4_096, 80),
    size("s-4vcpu-8gb", 4, 8_192, 160),
    size("s-8vcpu-16gb", 8, 16_384, 320),
    size("c-2", 2, 4_096, 25),
    size("g-2vcpu-8gb", 2, 8_192, 25),
];

pub(super) struct DropletImage {
    pub(super) id: u64,
    pub(super) slug: &'static str,
    distribution: &'static str,
    name: &'static str,
}

const fn image(
    id: u64,
    slug: &'static str,
    distribution: &'static str,
    name: &'static str,
) -> DropletImage {
    DropletImage {
        id,
        slug,
        distribution,
        name,
    }
}

static IMAGES: [DropletImage; 4] = [
    image(194_381_366, "debian-12-x64", "Debian", "12 x64"),
    image(203_917_288, "debian-13-x64", "Debian", "13 x64"),
    image(195_932_981, "ubuntu-24-04-x64", "Ubuntu", "24.04 (LTS) x64"),
    image(129_211_873, "ubuntu-22-04-x64", "Ubuntu", "22.04 (LTS) x64"),
];

pub(super) fn region(slug: &str) -> Option<&'static str> {
    let mut all = REGIONS.iter();
    all.find(|(known, _)| *known == slug)
        .map(|(known, _)| *known)
}

pub(super) fn find_size(slug: &str) -> Option<&'static DropletSize> {
    SIZES.iter().find(|size| size.slug == slug)
}

/// Returns an image by its slug or ID.
pub(super) fn find_image(reference: &Value) -> Option<&'static DropletImage> {
    let id = |text: &str| text.parse::<u64>().ok();
    let requested_id = reference.as_u64().or_else(|| id(reference.as_str()?));
    let mut all = IMAGES.iter();
    all.find(|image| *reference == image.slug || requested_id == Some(image.id))
}

pub(super) fn region_json(slug: &str) -> Value {
    let (slug, name) = REGIONS
        .iter()
        .find(|(known, _)| *known == slug)
        .expect("the region is in the catalog");
    json!({
        "slug": slug,
        "name": name,
        "available": true,
        "features": ["install_agent", "metadata"],
        "sizes": SIZES.iter().map(|size| size.slug).collect::<Vec<_>>(),
    })
}

impl DropletSize {
    /// Renders the size as JSON. `is_available` returns whether a region currently offers the size.
    pub(super) fn to_json(&self, is_available: impl Fn(&str) -> bool) -> Value {
        let regions = REGIONS.iter().map(|(slug, _)| *slug);
        json!({
            "slug": self.slug,
            "memory": self.memory_mb,
            "vcpus": self.cores,
            "disk": self.disk_gb,
            "transfer": 1.0,
            "price_monthly": 0.0,
            "price_hourly": 0.0,
            "regions": regions.filter(|slug| is_available(slug)).collect::<Vec<_>>(),
            "available": true,
            "description": "Basic",
        })
    }
}

impl DropletImage {
    pub(super) fn to_json(&self) -> Value {
        json!({
            "id": self.id,
            "name": self.name,
            "type": "base",
            "distribution": self.distribution,
            "slug": self.slug,
            "public": true,
            "regions": REGIONS.iter().map(|(slug, _)| *slug).collect::<Vec<_>>(),
            "created_at": "2026-08-01T00:00:00Z",
            "min_disk_size": 7,
            "size_gigabytes": 1.0,
            "description": "",
            "tags": [],
            "status": "available",
        })
    }
}

impl FakeDigitalOcean {
    pub(super) fn list_offers(
        &self,
        context: &VendorContext<'_>,
        collection: &str,
    ) -> VendorResult<VendorResponse> {
        let (faults, now) = (&context.faults, context.now);
        let all: Vec<Value> = match collection {
            "regions" => REGIONS.iter().map(|(slug, _)| region_json(slug)).collect(),
            "sizes" => SIZES
                .iter()
                .map(|size| size.to_json(|region| !faults.is_sold_out(now, region, size.slug)))
                .collect(),
            _ => IMAGES.iter().map(DropletImage::to_json).collect(),
        };
        listing::respond(context.request, collection, all)
    }

    pub(super) fn get_image(&self, reference: &str) -> VendorResult<VendorResponse> {
        let found = find_image(&json!(reference)).ok_or_else(refusal::not_found)?;
        Ok(VendorResponse::new(200, json!({"image": found.to_json()})))
    }
}
