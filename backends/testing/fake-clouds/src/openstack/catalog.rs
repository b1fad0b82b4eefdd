//! The cloud's catalog: one region, flavors and images.

use super::FakeOpenStack;
use super::ids::uuid;
use super::refusal;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};

pub(super) const REGION: &str = "RegionOne";

pub(super) struct OpenStackFlavor {
    pub(super) id: &'static str,
    pub(super) name: &'static str,
    pub(super) cores: u32,
    pub(super) memory_mb: u32,
    pub(super) disk_gb: u32,
}

const fn flavor(
    id: &'static str,
    name: &'static str,
    cores: u32,
    memory_mb: u32,
    disk_gb: u32,
) -> OpenStackFlavor {
    OpenStackFlavor {
        id,
        name,
        cores,
        memory_mb,
        disk_gb,
    }
}

/// The example flavors of Nova's documentation, one for servers that boot from a volume, and two flavors of OVHcloud.
pub(super) static FLAVORS: [OpenStackFlavor; 7] = [
    flavor("1", "m1.tiny", 1, 512, 1),
    flavor("2", "m1.small", 1, 2_048, 20),
    flavor("3", "m1.medium", 2, 4_096, 40),
    flavor("4", "m1.large", 4, 8_192, 80),
    flavor("5", "v1.diskless", 1, 2_048, 0),
    flavor("6", "b3-8", 2, 8_000, 50),
    flavor("7", "c3-4-flex", 2, 4_000, 50),
];

const IMAGES: [(u64, &str); 4] = [
    (11, "debian-12"),
    (12, "debian-13"),
    (13, "ubuntu-24.04"),
    (14, "Ubuntu 24.04"),
];

impl OpenStackFlavor {
    pub(super) fn to_json(&self) -> Value {
        json!({
            "id": self.id,
            "name": self.name,
            "vcpus": self.cores,
            "ram": self.memory_mb,
            "disk": self.disk_gb,
            "swap": "",
            "OS-FLV-EXT-DATA:ephemeral": 0,
            "OS-FLV-DISABLED:disabled": false,
            "os-flavor-access:is_public": true,
            "rxtx_factor": 1.0,
            "links": [],
        })
    }
}

fn image(id: u64, name: &str) -> Value {
    json!({
        "id": uuid(id),
        "name": name,
        "status": "active",
        "visibility": "public",
        "disk_format": "qcow2",
        "container_format": "bare",
        "min_disk": 0,
        "min_ram": 0,
    })
}

pub(super) fn has_image(id: &str) -> bool {
    IMAGES.iter().any(|(known, _)| uuid(*known) == id)
}

impl FakeOpenStack {
    /// Reports the limits. Only instances are limited, and only if the settings have a quota.
    pub(super) fn get_limits(&self) -> VendorResponse {
        let servers = self.store.servers.values();
        let flavors: Vec<_> = servers.map(|server| server.flavor).collect();
        let sum = |size: fn(&OpenStackFlavor) -> u32| -> u32 {
            flavors.iter().map(|flavor| size(flavor)).sum()
        };
        let absolute = json!({
            "maxTotalInstances": self.account.quota.map_or(-1, i64::from),
            "totalInstancesUsed": flavors.len(),
            "maxTotalCores": -1,
            "totalCoresUsed": sum(|flavor| flavor.cores),
            "maxTotalRAMSize": -1,
            "totalRAMUsed": sum(|flavor| flavor.memory_mb),
        });
        let limits = json!({"rate": [], "absolute": absolute});
        VendorResponse::new(200, json!({ "limits": limits }))
    }

    pub(super) fn route_images(
        &self,
        request: &VendorRequest,
        method: &str,
        parts: &[&str],
    ) -> VendorResult<VendorResponse> {
        let mut all = IMAGES.iter().map(|(id, name)| image(*id, name));
        match (method, parts) {
            ("GET", ["images"]) => {
                let name = request.parameter("name");
                let named = all.filter(|image| name.is_none_or(|name| image["name"] == name));
                let found: Vec<_> = named.collect();
                Ok(VendorResponse::new(200, json!({ "images": found })))
            }
            ("GET", ["images", id]) => {
                let found = all.find(|image| image["id"] == *id);
                let found = found.ok_or_else(|| refusal::not_found("Image", id))?;
                Ok(VendorResponse::new(200, found))
            }
            (_, _) => Err(VendorRefusal::new(404, "Not Found")),
        }
    }
}
