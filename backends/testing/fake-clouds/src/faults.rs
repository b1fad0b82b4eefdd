//! The faults of a fake cloud, as files and control requests describe them. They include the provider faults of
//! scenarios, and some that only apply to HTTP requests.
//!
//! Independent of vendors. `active.rs` decides which requests a fault affects.

mod active;
#[cfg(test)]
mod tests;

pub(crate) use active::{VendorFaultTarget, VendorFaults};

use quorate_manifest::diagnostic::Diagnostic;
use quorate_manifest::document;
use quorate_manifest::units::{Duration, Percent, Rate};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

/// A file of faults.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "FaultFile")]
pub struct VendorFaultFile {
    /// The faults. Their times are relative to when the server receives the file.
    pub faults: Vec<VendorFault>,
}

/// Something that fails or is delayed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Fault")]
pub struct VendorFault {
    /// The kind of fault.
    #[serde(rename = "do")]
    pub verb: VendorFaultVerb,
    /// Only for machines in this place.
    #[serde(default, rename = "where")]
    pub location: VendorFaultPlace,
    /// Only for these requests.
    #[serde(default)]
    pub requests: VendorFaultRequests,
    /// When the fault starts, relative to when the server receives it.
    #[serde(default)]
    pub at: Duration,
    /// How long it lasts; by default until it is removed.
    #[serde(default, rename = "for", skip_serializing_if = "Option::is_none")]
    pub duration: Option<Duration>,
    /// The probability that the fault occurs; by default it always does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<Percent>,
    /// How many times the fault occurs; by default without a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<u32>,
    /// For throttles: the allowed rate of requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<Rate>,
    /// For quotas: the allowed machines. For throttles: requests allowed at once; 1 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u32>,
    /// For slow actions: how many times longer they take; 10 by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub factor: Option<f64>,
    /// For stale lists: their maximum delay; 10 s by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lag: Option<Duration>,
    /// For lost replies: whether the request is carried out; by default at random.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub done: Option<bool>,
    /// The HTTP status of errors and outages. By default errors are a 500, and outages do not
    /// respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "http_status")]
    pub status: Option<u16>,
    /// The vendor's error code, for errors and sold-out machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
}

fn http_status<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u16>, D::Error> {
    match Option::<u16>::deserialize(deserializer)? {
        Some(..100 | 1_000..) => Err(D::Error::custom("an HTTP status has three digits")),
        status => Ok(status),
    }
}

impl VendorFault {
    /// Creates a fault that affects every request in every location until it is removed.
    #[must_use]
    pub fn new(verb: VendorFaultVerb) -> Self {
        Self {
            verb,
            location: VendorFaultPlace::default(),
            requests: VendorFaultRequests::default(),
            at: Duration::default(),
            duration: None,
            share: None,
            times: None,
            rate: None,
            limit: None,
            factor: None,
            lag: None,
            done: None,
            status: None,
            code: None,
        }
    }
}

/// The kinds of faults.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[schemars(rename = "FaultVerb")]
pub enum VendorFaultVerb {
    /// The API is down: connections hang, or requests return `status`.
    #[serde(rename = "provider.outage")]
    Outage,
    /// The API allows only `rate` requests.
    #[serde(rename = "provider.api-throttle")]
    Throttle,
    /// Requests fail with a 5xx or with `status`, and are not carried out.
    #[serde(rename = "provider.api-error")]
    Error,
    /// The connection closes without a response; the request may be carried out.
    #[serde(rename = "provider.lost-reply")]
    LostReply,
    /// The account may have only `limit` machines.
    #[serde(rename = "provider.quota")]
    Quota,
    /// Machines are sold out.
    #[serde(rename = "provider.stock-out")]
    StockOut,
    /// Actions take `factor` times longer.
    #[serde(rename = "provider.slow")]
    Slow,
    /// New machines end in an error and never run.
    #[serde(rename = "provider.failed-build")]
    FailedBuild,
    /// Lists are late by up to `lag`: they miss new objects and show deleted ones.
    #[serde(rename = "provider.stale-list")]
    StaleList,
}

/// The place of a fault; a missing field means everywhere. A fault with a place affects only the
/// creation and the start of machines, because other requests have no place.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(rename = "Place")]
pub struct VendorFaultPlace {
    /// A region; at Hetzner a location.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// A zone, at AWS, Azure and Google Cloud.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    /// A machine type.
    pub machine_type: Option<String>,
}

/// Selects requests; a missing field means all.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
#[schemars(rename = "Requests")]
pub struct VendorFaultRequests {
    /// `GET`, `POST`, ...
    #[serde(skip_serializing_if = "Option::is_none")]
    pub method: Option<String>,
    /// The path without the API's version; a final `*` matches any rest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
}

/// Reads faults from YAML or JSON.
///
/// # Errors
/// Returns all errors, in the order of the text.
pub fn read(bytes: &[u8]) -> Result<Vec<VendorFault>, Vec<Diagnostic>> {
    document::read::<VendorFaultFile>(bytes, &[]).map(|document| document.value.faults)
}

/// The ID of a fault, assigned by the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct VendorFaultId(pub u32);
