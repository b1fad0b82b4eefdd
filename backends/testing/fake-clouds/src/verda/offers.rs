//! Locations, images and types. Sizes and prices are test data.

use crate::account::VendorContext;
use serde_json::{Value, json};

pub(super) const LOCATIONS: [&str; 3] = ["FIN-01", "FIN-02", "FIN-03"];

/// Verda has renamed its images. Claudie's examples use the earlier names.
pub(super) const IMAGES: [&str; 3] = ["24.04.base", "ubuntu-24.04", "ubuntu-24.04-cuda-12.8-open"];

/// The name, cores, GB of memory, GPUs and hourly price of each type.
const TYPES: [(&str, u32, u32, u32, f64); 5] = [
    ("CPU.4V.16G", 4, 16, 0, 0.05),
    ("CPU.8V.32G", 8, 32, 0, 0.1),
    ("CPU.16V.64G", 16, 64, 0, 0.2),
    ("1A6000.10V", 10, 60, 1, 0.5),
    ("1B200.30V", 30, 170, 1, 5.0),
];

pub(super) fn locations() -> Value {
    let all = LOCATIONS.map(|code| json!({"code": code, "name": code, "country_code": "FI"}));
    json!(all)
}

pub(super) fn images() -> Value {
    let all =
        IMAGES.map(|name| json!({"id": name, "name": name, "image_type": name, "details": []}));
    json!(all)
}

pub(super) fn instance_types() -> Vec<Value> {
    let all = TYPES.map(|(name, cores, memory, gpus, price)| {
        json!({
            "id": name, "instance_type": name, "name": name, "display_name": name,
            "price_per_hour": price.to_string(), "spot_price": (price / 2.0).to_string(),
            "currency": "usd", "cpu": {"number_of_cores": cores}, "gpu": {"number_of_gpus": gpus},
            "memory": {"size_in_gigabytes": memory}, "gpu_memory": {}, "storage": {},
            "description": "", "model": "", "manufacturer": "", "p2p": "", "best_for": [],
            "supported_os": IMAGES,
        })
    });
    all.into()
}

pub(super) fn availability(context: &VendorContext<'_>) -> Value {
    let all = LOCATIONS.map(|code| {
        let mut names = TYPES.map(|(name, ..)| name).to_vec();
        names.retain(|name| !context.faults.is_sold_out(context.now, code, name));
        json!({"location_code": code, "availabilities": names})
    });
    json!(all)
}

pub(super) fn volume_types() -> Value {
    json!([{"type": "NVMe", "price": {"price_per_month_per_gb": 0.2, "currency": "usd"}}])
}
