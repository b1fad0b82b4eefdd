//! The locations, server types and images that Hetzner Cloud offers, as of October 2026.
//!
//! Names and sizes are the vendor's (server types and prices are from third-party quotes of the price list of
//! 2026-06-15). An unknown price is zero. Whether a type is sold out is determined by faults, not here.

use serde_json::{Value, json};

pub(super) struct HetznerLocation {
    pub(super) id: u64,
    pub(super) name: &'static str,
    pub(super) zone: &'static str,
    description: &'static str,
    country: &'static str,
    city: &'static str,
    coordinates: (f64, f64),
}

const fn location(
    id: u64,
    name: &'static str,
    zone: &'static str,
    description: &'static str,
    country: &'static str,
    city: &'static str,
    coordinates: (f64, f64),
) -> HetznerLocation {
    HetznerLocation {
        id,
        name,
        zone,
        description,
        country,
        city,
        coordinates,
    }
}

pub(super) static LOCATIONS: [HetznerLocation; 6] = [
    location(
        1,
        "fsn1",
        "eu-central",
        "Falkenstein DC Park 1",
        "DE",
        "Falkenstein",
        (50.47612, 12.370071),
    ),
    location(
        2,
        "nbg1",
        "eu-central",
        "Nuremberg DC Park 1",
        "DE",
        "Nuremberg",
        (49.452102, 11.076665),
    ),
    location(
        3,
        "hel1",
        "eu-central",
        "Helsinki DC Park 1",
        "FI",
        "Helsinki",
        (60.169855, 24.938379),
    ),
    location(
        4,
        "ash",
        "us-east",
        "Ashburn, VA",
        "US",
        "Ashburn, VA",
        (39.045821, -77.487073),
    ),
    location(
        5,
        "hil",
        "us-west",
        "Hillsboro, OR",
        "US",
        "Hillsboro, OR",
        (45.54222, -122.951924),
    ),
    location(
        6,
        "sin",
        "ap-southeast",
        "Singapore",
        "SG",
        "Singapore",
        (1.283333, 103.833333),
    ),
];

/// Returns whether any location is in this network zone.
pub(super) fn is_network_zone(name: &str) -> bool {
    LOCATIONS.iter().any(|location| location.zone == name)
}

impl HetznerLocation {
    pub(super) fn to_json(&self) -> Value {
        json!({
            "id": self.id,
            "name": self.name,
            "description": self.description,
            "country": self.country,
            "city": self.city,
            "latitude": self.coordinates.0,
            "longitude": self.coordinates.1,
            "network_zone": self.zone,
        })
    }
}

pub(super) struct ServerType {
    pub(super) id: u64,
    pub(super) name: &'static str,
    cores: u32,
    memory_gb: u32,
    pub(super) disk_gb: u32,
    /// Net price per month in euro cents; zero if unknown.
    monthly_cents: u32,
}

const fn server_type(
    id: u64,
    name: &'static str,
    cores: u32,
    memory_gb: u32,
    disk_gb: u32,
    monthly_cents: u32,
) -> ServerType {
    ServerType {
        id,
        name,
        cores,
        memory_gb,
        disk_gb,
        monthly_cents,
    }
}

pub(super) static SERVER_TYPES: [ServerType; 22] = [
    server_type(114, "cx23", 2, 4, 40, 549),
    server_type(115, "cx33", 4, 8, 80, 849),
    server_type(116, "cx43", 8, 16, 160, 1_599),
    server_type(117, "cx53", 16, 32, 320, 2_949),
    server_type(45, "cax11", 2, 4, 40, 599),
    server_type(93, "cax21", 4, 8, 80, 1_049),
    server_type(94, "cax31", 8, 16, 160, 2_099),
    server_type(95, "cax41", 16, 32, 320, 0),
    server_type(118, "cpx22", 2, 4, 80, 1_949),
    server_type(119, "cpx32", 4, 8, 160, 3_549),
    server_type(120, "cpx42", 8, 16, 320, 6_949),
    server_type(121, "cpx52", 12, 24, 480, 10_049),
    server_type(122, "cpx62", 16, 32, 640, 0),
    server_type(23, "cpx21", 3, 4, 80, 0),
    server_type(24, "cpx31", 4, 8, 160, 0),
    server_type(25, "cpx41", 8, 16, 240, 0),
    server_type(96, "ccx13", 2, 8, 80, 4_299),
    server_type(97, "ccx23", 4, 16, 160, 0),
    server_type(98, "ccx33", 8, 32, 240, 13_849),
    server_type(99, "ccx43", 16, 64, 360, 0),
    server_type(100, "ccx53", 32, 128, 600, 53_349),
    server_type(101, "ccx63", 48, 192, 960, 0),
];

impl ServerType {
    /// CX (cost-optimised) and CAX (ARM) types are only sold in Europe, and the older CPX types only in the USA.
    pub(super) fn is_sold_in(&self, location: &HetznerLocation) -> bool {
        if self.name.starts_with("cpx") && self.name.ends_with('1') {
            return location.country == "US";
        }
        location.zone == "eu-central" || self.name.starts_with("cp") || self.name.starts_with("cc")
    }

    pub(super) fn architecture(&self) -> &'static str {
        if self.name.starts_with("cax") {
            "arm"
        } else {
            "x86"
        }
    }

    /// Renders the type as JSON. `available` returns whether the type is currently available in a location.
    pub(super) fn to_json(&self, available: impl Fn(&HetznerLocation) -> bool) -> Value {
        let dedicated = self.name.starts_with("ccx");
        let sold_in = || {
            LOCATIONS
                .iter()
                .filter(|location| self.is_sold_in(location))
        };
        let locations = sold_in().map(|location| {
            json!({
                "id": location.id,
                "name": location.name,
                "deprecation": null,
                "available": available(location),
                "recommended": available(location),
            })
        });
        json!({
            "id": self.id,
            "name": self.name,
            "description": self.name.to_uppercase(),
            "category": if dedicated { "General Purpose" } else { "Shared vCPU" },
            "cores": self.cores,
            "memory": self.memory_gb,
            "disk": self.disk_gb,
            "storage_type": "local",
            "cpu_type": if dedicated { "dedicated" } else { "shared" },
            "architecture": self.architecture(),
            "deprecated": false,
            "deprecation": null,
            "locations": locations.collect::<Vec<_>>(),
            "prices": sold_in().map(|location| self.price(location)).collect::<Vec<_>>(),
        })
    }

    fn price(&self, location: &HetznerLocation) -> Value {
        let monthly = f64::from(self.monthly_cents) / 100.0;
        // The vendor's hourly price is the monthly price divided by 624. The tax is 19%.
        let net_and_gross =
            |net: f64| json!({"net": format!("{net:.10}"), "gross": format!("{:.10}", net * 1.19)});
        json!({
            "location": location.name,
            "price_hourly": net_and_gross(monthly / 624.0),
            "price_monthly": net_and_gross(monthly),
            "included_traffic": 20_u64 << 40,
            "price_per_tb_traffic": net_and_gross(1.0),
        })
    }
}

/// An operating system for one architecture.
pub(super) struct ServerImage {
    pub(super) id: u64,
    pub(super) name: &'static str,
    description: &'static str,
    flavor: &'static str,
    version: &'static str,
    pub(super) architecture: &'static str,
}

/// A release of an operating system, which has one image for each architecture.
struct OsRelease {
    name: &'static str,
    description: &'static str,
    flavor: &'static str,
    version: &'static str,
}

const fn image(id: u64, release: &OsRelease, architecture: &'static str) -> ServerImage {
    ServerImage {
        id,
        name: release.name,
        description: release.description,
        flavor: release.flavor,
        version: release.version,
        architecture,
    }
}

const UBUNTU_22: OsRelease = OsRelease {
    name: "ubuntu-22.04",
    description: "Ubuntu 22.04",
    flavor: "ubuntu",
    version: "22.04",
};
const UBUNTU_24: OsRelease = OsRelease {
    name: "ubuntu-24.04",
    description: "Ubuntu 24.04",
    flavor: "ubuntu",
    version: "24.04",
};
const UBUNTU_26: OsRelease = OsRelease {
    name: "ubuntu-26.04",
    description: "Ubuntu 26.04",
    flavor: "ubuntu",
    version: "26.04",
};
const DEBIAN_12: OsRelease = OsRelease {
    name: "debian-12",
    description: "Debian 12",
    flavor: "debian",
    version: "12",
};
const DEBIAN_13: OsRelease = OsRelease {
    name: "debian-13",
    description: "Debian 13",
    flavor: "debian",
    version: "13",
};
const ROCKY_9: OsRelease = OsRelease {
    name: "rocky-9",
    description: "Rocky Linux 9",
    flavor: "rocky",
    version: "9",
};

pub(super) static IMAGES: [ServerImage; 12] = [
    image(67_794_396, &UBUNTU_22, "x86"),
    image(103_908_130, &UBUNTU_22, "arm"),
    image(161_547_269, &UBUNTU_24, "x86"),
    image(161_547_270, &UBUNTU_24, "arm"),
    image(391_000_001, &UBUNTU_26, "x86"),
    image(391_000_002, &UBUNTU_26, "arm"),
    image(114_690_387, &DEBIAN_12, "x86"),
    image(114_690_389, &DEBIAN_12, "arm"),
    image(310_557_660, &DEBIAN_13, "x86"),
    image(310_557_661, &DEBIAN_13, "arm"),
    image(134_490_703, &ROCKY_9, "x86"),
    image(134_490_705, &ROCKY_9, "arm"),
];

impl ServerImage {
    pub(super) fn to_json(&self) -> Value {
        json!({
            "id": self.id,
            "type": "system",
            "status": "available",
            "name": self.name,
            "description": self.description,
            "image_size": null,
            "disk_size": 5,
            "created": "2026-01-15T08:00:00Z",
            "created_from": null,
            "bound_to": null,
            "os_flavor": self.flavor,
            "os_version": self.version,
            "rapid_deploy": true,
            "protection": {"delete": false},
            "deprecated": null,
            "deprecation": null,
            "deleted": null,
            "labels": {},
            "architecture": self.architecture,
        })
    }
}
