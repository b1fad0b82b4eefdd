//! The machine types and recipes (VM images) of the simulated CloudRift. Sizes and prices are test data.

use serde_json::{Value, json};

/// The variants of instance types, each with its data center and its price in cents per hour.
pub(super) const VARIANTS: [(&str, &str, f64); 4] = [
    ("rtx59-16c-nr.1", "us-east-nc-nr-1", 62.4),
    ("rtx49-7-50-500-nr.1", "us-east-nc-nr-1", 39.0),
    ("rtx59-7-50-400-ec.1", "eu-west-uk-lo-2", 65.0),
    ("rtx49-7c-kn.1", SHARED_IP_REGION, 38.8),
];

/// The data center without dedicated public addresses.
pub(super) const SHARED_IP_REGION: &str = "ap-east-tw-kn-2";

pub(super) fn instance_types() -> Value {
    let types = VARIANTS.map(|(name, region, cents)| {
        let variant = json!({
            "name": name, "cost_per_hour": cents,
            "cpu_count": 7, "logical_cpu_count": 14, "gpu_count": 1,
            "dram": 50_u64 << 30, "vram": 24_u64 << 30, "disk": 400_u64 << 30,
            "nodes": 8, "nodes_per_dc": {region: 8},
            "available_nodes": 8, "available_nodes_per_dc": {region: 8},
            "ip_availability_per_dc": {region: {"public_ips": region != SHARED_IP_REGION}},
            "volume_types_per_dc": {},
        });
        json!({
            "name": name.trim_end_matches(".1"),
            "cost_per_hour": cents as u64,
            "datacenters": [{"name": region, "provider_name": "Example"}],
            "variants": [variant],
        })
    });
    json!({ "instance_types": types })
}

pub(super) fn recipes() -> Value {
    let recipes = [
        ("Ubuntu 24.04 Server (R580, CUDA 13.3)", "noble"),
        ("Ubuntu 22.04 Server (NVidia)", "jammy"),
    ];
    let recipes = recipes.map(|(name, file)| {
        let urls = json!({
            "image_url": format!("https://images.invalid/{file}.img"),
            "cloudinit_url": "https://images.invalid/base.cloudinit",
        });
        json!({"name": name, "description": "", "tags": [], "details": {"VirtualMachine": urls}})
    });
    let group = json!({"name": "Linux", "description": "", "tags": [], "recipes": recipes});
    json!({"groups": [group], "other_recipes": []})
}
