//! A model of the DNS part of Cloudflare's API v4: zones and their records.
//!
//! Messages and codes come from recorded responses and from reports by Cloudflare users. An account starts without
//! zones; `POST /zones` creates one, which is active immediately.
//!
//! Not modeled: proxied records, and everything other than DNS.

mod records;
mod responses;
#[cfg(test)]
mod tests;

use crate::account::{DeniedRequest, FakeAccount, VendorContext};
use crate::clock::ScaledCalendar;
use crate::cloud::{ServedApi, VendorModel};
use crate::wire::{VendorRequest, VendorResponse};
use crate::{FakeCloudObject, FakeCloudSettings};
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::Time;
use records::DnsRecord;
use responses::{CloudflareRefusal, CloudflareResult, paginate, success};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const API: ServedApi = ServedApi {
    version: "/client/v4",
    base: "/client/v4",
    exports: |endpoint, token| {
        format!("CLOUDFLARE_BASE_URL={endpoint} CLOUDFLARE_API_TOKEN={token}")
    },
    model: |settings, calendar| Box::new(FakeCloudflare::new(settings, calendar)),
};

/// The default page size of lists other than records.
const ZONES_PER_PAGE: usize = 20;

struct DnsZone {
    name: String,
    records: BTreeMap<u64, DnsRecord>,
}

pub(crate) struct FakeCloudflare {
    account: FakeAccount,
    last_id: u64,
    zones: BTreeMap<u64, DnsZone>,
}

/// Formats an ID as 32 hexadecimal digits.
fn format_id(id: u64) -> String {
    format!("{id:032x}")
}

fn parse_id(text: &str) -> Option<u64> {
    let id = u64::from_str_radix(text, 16).ok()?;
    (format_id(id) == text).then_some(id)
}

/// Returns the vendor's error for a denied request.
fn refusal(denied: DeniedRequest) -> CloudflareRefusal {
    match denied {
        DeniedRequest::MissingToken => CloudflareRefusal::new(400, 6003, "Invalid request headers"),
        DeniedRequest::WrongToken => CloudflareRefusal::new(403, 9109, "Invalid access token"),
        DeniedRequest::RateLimited(_) => {
            let why = "Please wait and consider throttling your request speed";
            CloudflareRefusal::new(429, 971, why)
        }
        DeniedRequest::Failed(status, code) => {
            let code = code.and_then(|code| code.parse().ok());
            CloudflareRefusal::new(status, code.unwrap_or(10_013), "Unknown error")
        }
    }
}

impl FakeCloudflare {
    fn new(settings: &FakeCloudSettings, calendar: ScaledCalendar) -> Self {
        Self {
            account: FakeAccount::new(settings, calendar, ProviderKind::Cloudflare),
            last_id: 0,
            zones: BTreeMap::new(),
        }
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn route(&mut self, now: Time, request: &VendorRequest) -> CloudflareResult<VendorResponse> {
        let parts: Vec<&str> = request.path.split('/').skip(1).collect();
        match (request.method.as_str(), parts.as_slice()) {
            ("GET", ["accounts"]) => {
                let account = json!({"id": format_id(0), "name": "simulated", "type": "standard"});
                paginate(request, ZONES_PER_PAGE, vec![account])
            }
            ("GET", ["zones"]) => {
                let name = request.parameter("name");
                let zones = self.zones.iter();
                let zones = zones.filter(|(_, zone)| name.is_none_or(|name| zone.name == name));
                let zones = zones.map(|(id, zone)| zone.to_json(*id));
                paginate(request, ZONES_PER_PAGE, zones.collect())
            }
            ("POST", ["zones"]) => self.create_zone(&request.body),
            (method, ["zones", zone, rest @ ..]) => {
                let zone_id = parse_id(zone).filter(|id| self.zones.contains_key(id));
                let why = "Invalid zone identifier";
                let id = zone_id.ok_or_else(|| CloudflareRefusal::new(404, 1001, why))?;
                match (method, rest) {
                    ("GET", []) => Ok(success(&self.zones[&id].to_json(id))),
                    ("DELETE", []) => {
                        self.zones.remove(&id);
                        Ok(success(&json!({"id": format_id(id)})))
                    }
                    (_, ["dns_records", rest @ ..]) => self.handle_records(now, request, id, rest),
                    (_, _) => Err(CloudflareRefusal::no_route()),
                }
            }
            (_, _) => Err(CloudflareRefusal::no_route()),
        }
    }

    fn create_zone(&mut self, body: &[u8]) -> CloudflareResult<VendorResponse> {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let name = body["name"].as_str().unwrap_or_default();
        if !name.contains('.') {
            let why = "Please ensure you are providing the root domain";
            return Err(CloudflareRefusal::new(400, 1099, why));
        }
        if self
            .zones
            .values()
            .any(|zone| zone.name.eq_ignore_ascii_case(name))
        {
            let why = format!("{name} already exists");
            return Err(CloudflareRefusal::new(400, 1061, why));
        }
        let id = self.next_id();
        self.account.count_creation("zone", name);
        let zone = DnsZone {
            name: name.to_ascii_lowercase(),
            records: BTreeMap::new(),
        };
        let rendered = zone.to_json(id);
        self.zones.insert(id, zone);
        Ok(success(&rendered))
    }
}

impl DnsZone {
    fn to_json(&self, id: u64) -> Value {
        json!({
            "id": format_id(id),
            "name": self.name,
            "status": "active",
            "paused": false,
            "type": "full",
            "name_servers": ["anna.ns.cloudflare.com", "john.ns.cloudflare.com"],
            "account": {"id": format_id(0), "name": "simulated"},
        })
    }
}

impl VendorModel for FakeCloudflare {
    fn account(&self) -> &FakeAccount {
        &self.account
    }

    fn respond(&mut self, context: &mut VendorContext<'_>) -> VendorResponse {
        let admitted = self.account.admit(context, context.request.bearer());
        let outcome = admitted.map_err(refusal);
        let outcome = outcome.and_then(|()| self.route(context.now, context.request));
        let response = outcome.unwrap_or_else(CloudflareRefusal::into_response);
        self.account.with_rate_limit(context, response)
    }

    fn cloud_objects(&self) -> Vec<FakeCloudObject> {
        let object = FakeCloudObject::named;
        let mut all = Vec::new();
        for (id, zone) in &self.zones {
            all.push(object("zone", *id, &zone.name));
            let records = zone.records.iter();
            all.extend(records.map(|(id, record)| object("dns_record", *id, &record.name)));
        }
        all.sort_by_key(|object| object.id);
        all
    }
}
