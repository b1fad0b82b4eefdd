//! The name server's configuration file: its schema, and the conversion to zones.
//!
//! The file is JSON or YAML. All errors are reported at once, each with its position and its fix. This module takes
//! text and opens no files.

mod record_args;
mod records;
#[cfg(test)]
mod tests;
mod txt;

pub use record_args::{RecordArgumentError, from_lines};
pub use records::name_in_zone;

use crate::check::HealthCheck;
use crate::limit::RateLimit;
use crate::zone::{DnsZone, DnsZones};
use hickory_proto::rr::rdata::{NS, SOA};
use hickory_proto::rr::{LowerName, Name, RData, RecordType};
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_manifest::{document, yaml};
use quorate_model::random::hash_name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The configuration of a name server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "File")]
pub struct DnsConfig {
    /// The zones for which the server is authoritative.
    pub zones: Vec<ZoneConfig>,
    /// Status addresses (`--status`) of the other name servers. Their health checks count as much
    /// as this server's own. The server's own address may be in the list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub peers: Vec<SocketAddr>,
    /// The rate limit for UDP responses to each client network.
    #[serde(default)]
    pub rate_limit: RateLimit,
}

/// A zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "ZoneFile")]
pub struct ZoneConfig {
    /// The zone's name, such as `example.com`.
    pub zone: String,
    /// The zone's name servers, as the parent zone lists them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub name_servers: Vec<String>,
    /// The administrator's email address, written as a domain name: `hostmaster.example.com`,
    /// which is also the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contact: Option<String>,
    /// The zone's serial number. By default it is computed from the zone's content, so that all
    /// name servers agree.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<u32>,
    /// The default TTL of the zone's records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<Duration>,
    /// How long resolvers may cache a negative response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub negative_ttl: Option<Duration>,
    /// The zone's record sets.
    #[serde(default)]
    pub records: Vec<RecordSetConfig>,
}

/// A record set: all values of one type at one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "RecordFile")]
pub struct RecordSetConfig {
    /// The record name, such as `www` or `www.example.com`. `@` is the zone apex.
    pub name: String,
    /// The record type.
    #[serde(rename = "type")]
    pub kind: RecordKind,
    /// How long resolvers may cache the record set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<Duration>,
    /// The values as in a zone file: `192.0.2.1`, `10 mail.example.com`. A name with a dot is
    /// fully qualified. A name without a dot is relative to the zone.
    pub values: Vec<String>,
    /// A health check for A and AAAA records. Unhealthy addresses are omitted from responses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<HealthCheck>,
    /// Labels for programs that write this file. The server reads only `quorate.dev/rank-port`, the port at
    /// which load balancers report that they are avoided.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

/// Record types that can be configured.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "UPPERCASE")]
pub enum RecordKind {
    /// An IPv4 address.
    A,
    /// An IPv6 address.
    Aaaa,
    /// An alias.
    Cname,
    /// Text, such as `v=spf1 mx -all`. For several strings, put each in quotes, as in a zone file.
    /// A string of more than 255 bytes is split.
    Txt,
    /// A mail server.
    Mx,
    /// The host and port of a service.
    Srv,
    /// The certificate authorities (CAs) that may issue certificates.
    Caa,
}

impl RecordKind {
    /// Returns hickory's record type.
    #[must_use]
    pub fn record_type(self) -> RecordType {
        match self {
            Self::A => RecordType::A,
            Self::Aaaa => RecordType::AAAA,
            Self::Cname => RecordType::CNAME,
            Self::Txt => RecordType::TXT,
            Self::Mx => RecordType::MX,
            Self::Srv => RecordType::SRV,
            Self::Caa => RecordType::CAA,
        }
    }
}

/// The TTL if neither the record nor the zone has one.
const DEFAULT_TTL: Duration = Duration(Span::from_secs(60));

/// The default TTL of negative answers. It is short, because records appear while a cluster is created.
const NEGATIVE_TTL: Duration = Duration(Span::from_secs(30));

/// The largest TTL, in seconds (RFC 2181, section 8).
const TTL_MAX_S: u64 = i32::MAX as u64;

/// There are no secondary servers, so their timers in the SOA record only have to be reasonable (RIPE-203).
const REFRESH_S: i32 = 3_600;
/// See [`REFRESH_S`].
const RETRY_S: i32 = 600;
/// See [`REFRESH_S`].
const EXPIRE_S: i32 = 1_209_600;

/// Parses a configuration and builds its zones.
///
/// # Errors
/// Returns all errors, in the order of the text.
pub fn load(text: &[u8]) -> Result<(DnsConfig, DnsZones), Vec<Diagnostic>> {
    let parsed = document::read::<DnsConfig>(text, &[])?;
    let built = build(&parsed.value);
    match built {
        Ok(zones) => Ok((parsed.value, zones)),
        Err(findings) => {
            let located = findings.into_iter().map(|finding| parsed.locate(finding));
            Err(located.collect())
        }
    }
}

/// Whether a text is meant as a name server configuration, even if it has errors. Manifests and scenarios have a
/// `kind`, and none of the configuration's fields.
#[must_use]
pub fn is_config(text: &[u8]) -> bool {
    let parsed = yaml::parse(text);
    parsed.documents.first().is_some_and(|root| {
        let has = |field: &&str| root.entry(field).is_some();
        let own_fields = ["zones", "peers", "rateLimit", "zone", "records"];
        own_fields.iter().any(has) && !["kind", "apiVersion", "spec"].iter().any(has)
    })
}

/// The JSON Schema of the file, for editors.
#[must_use]
pub fn json_schema() -> serde_json::Value {
    document::schema::<DnsConfig>(
        "https://quorate.dev/schemas/dns.json",
        "Quorate name server",
    )
}

/// Builds the zones of a configuration.
///
/// # Errors
/// Returns all errors.
pub fn build(config: &DnsConfig) -> Result<DnsZones, Vec<Finding>> {
    let mut builder = ZoneBuilder {
        zones: DnsZones::default(),
        findings: Vec::new(),
    };
    if config.zones.is_empty() {
        let text = "there is no zone";
        builder.add_finding(&Path::root().field("zones"), text, "add a zone");
    }
    for (index, zone) in config.zones.iter().enumerate() {
        builder.add_zone(zone, &Path::root().field("zones").index(index));
    }
    if builder.findings.is_empty() {
        Ok(builder.zones)
    } else {
        Err(builder.findings)
    }
}

struct ZoneBuilder {
    zones: DnsZones,
    findings: Vec<Finding>,
}

impl ZoneBuilder {
    fn add_finding(&mut self, path: &Path, message: impl Into<String>, fix: &str) {
        let finding = Finding::error("dns-config", path, message).fix(fix);
        self.findings.push(finding);
    }

    fn add_zone(&mut self, config: &ZoneConfig, path: &Path) {
        let Some(origin) = parse_fqdn(&config.zone).filter(|origin| !origin.is_root()) else {
            let text = format!("`{}` is not a valid zone name", config.zone);
            return self.add_finding(&path.field("zone"), text, "write it like `example.com`");
        };
        let apex = LowerName::new(&origin);
        if self.zones.zones.contains_key(&apex) {
            let text = format!("{} is defined twice", config.zone);
            return self.add_finding(&path.field("zone"), text, "merge the two");
        }
        let Some(mut zone) = self.empty_zone(config, path, origin) else {
            return;
        };
        self.add_name_servers(config, path, &mut zone);
        for (index, record) in config.records.iter().enumerate() {
            let item_path = path.field("records").index(index);
            self.add_record_set(
                &mut zone,
                config.ttl.unwrap_or(DEFAULT_TTL),
                record,
                &item_path,
            );
        }
        self.validate_cnames(&zone, path);
        self.zones.zones.insert(apex, zone);
    }

    /// A zone with only its SOA record.
    fn empty_zone(&mut self, config: &ZoneConfig, path: &Path, origin: Name) -> Option<DnsZone> {
        let apex = LowerName::new(&origin);
        let contact = match &config.contact {
            Some(contact) => parse_fqdn(contact),
            None => origin.prepend_label("hostmaster").ok(),
        };
        let Some(contact) = contact else {
            let fix = "write it as a domain name: `hostmaster.example.com`";
            self.add_finding(&path.field("contact"), "this is not a domain name", fix);
            return None;
        };
        let primary = config.name_servers.first();
        let negative = config.negative_ttl.unwrap_or(NEGATIVE_TTL);
        let minimum = self.ttl_seconds(negative, &path.field("negativeTtl"))?;
        let soa = SOA::new(
            primary
                .and_then(|name| parse_fqdn(name))
                .unwrap_or_else(|| origin.clone()),
            contact,
            config.serial.unwrap_or_else(|| content_serial(config)),
            REFRESH_S,
            RETRY_S,
            EXPIRE_S,
            minimum,
        );
        let soa_ttl_s = self.ttl_seconds(config.ttl.unwrap_or(DEFAULT_TTL), &path.field("ttl"))?;
        let mut zone = DnsZone {
            apex: apex.clone(),
            origin,
            soa: soa.clone(),
            soa_ttl_s,
            nodes: BTreeMap::new(),
        };
        zone.insert(
            &apex,
            RecordType::SOA,
            records::unwatched_record_set(RData::SOA(soa), soa_ttl_s),
        );
        Some(zone)
    }

    fn add_name_servers(&mut self, config: &ZoneConfig, path: &Path, zone: &mut DnsZone) {
        let mut members = Vec::new();
        for (index, name) in config.name_servers.iter().enumerate() {
            match parse_fqdn(name) {
                Some(name) => members.push(records::unwatched_value(RData::NS(NS(name)))),
                None => {
                    let text = format!("`{name}` is not a valid hostname");
                    let item_path = path.field("nameServers").index(index);
                    self.add_finding(&item_path, text, "write it like `ns1.example.com`");
                }
            }
        }
        if !members.is_empty() {
            let set = crate::zone::ZoneRecordSet {
                ttl_s: zone.soa_ttl_s,
                members,
            };
            let apex = zone.apex.clone();
            zone.insert(&apex, RecordType::NS, set);
        }
    }

    fn ttl_seconds(&mut self, ttl: Duration, path: &Path) -> Option<u32> {
        let seconds = ttl.0.as_secs();
        if seconds > TTL_MAX_S {
            let fix = "use at most 2147483647 seconds";
            self.add_finding(path, "the TTL is too long for DNS", fix);
            return None;
        }
        Some(seconds as u32)
    }
}

/// Computes a serial from the zone's content. The order of records and their labels do not matter.
fn content_serial(config: &ZoneConfig) -> u32 {
    let mut normalized = config.clone();
    for record in &mut normalized.records {
        record.labels.clear();
    }
    normalized
        .records
        .sort_by(|a, b| (&a.name, a.kind).cmp(&(&b.name, b.kind)));
    let text = serde_json::to_string(&normalized).expect("a zone is plain data");
    // Use half of the hash, and avoid the unusual serial 0.
    (hash_name(&text) as u32).max(1)
}

/// Parses a fully qualified name, with or without its last dot.
#[must_use]
pub fn parse_fqdn(text: &str) -> Option<Name> {
    let mut name = Name::from_ascii(text).ok()?;
    if text.is_empty() || name.len() > 255 {
        return None;
    }
    name.set_fqdn(true);
    Some(name.to_lowercase())
}
