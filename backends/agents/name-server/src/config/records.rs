//! Converts the record sets of the configuration to those of a zone.

use super::{RecordKind, RecordSetConfig, ZoneBuilder, parse_fqdn, txt};
use crate::check::{HealthCheck, RANK_PORT_LABEL};
use crate::health::CheckTarget;
use crate::zone::{DnsZone, RecordValue, ZoneRecordSet};
use hickory_proto::rr::rdata::CNAME;
use hickory_proto::rr::{LowerName, Name, RData, RecordType};
use hickory_proto::serialize::binary::BinEncodable as _;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::units::Duration;
use std::net::IpAddr;

/// The size limit of a record set in bytes. All its values must fit into one TCP response.
const SET_BYTES_MAX: usize = 48_000;

/// Bytes before each value in an answer: name, type, class, TTL and length (RFC 1035, section
/// 4.1.3), with the name compressed.
const RECORD_HEADER_BYTES: usize = 12;

/// Why a text is not a value of its record's type. The message is the fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
enum ValueError {
    #[error("write an IPv4 address")]
    Ipv4,
    #[error("write an IPv6 address")]
    Ipv6,
    #[error("write a hostname")]
    Name,
    #[error("write it as a {0} record in a zone file")]
    ZoneFile(RecordType),
    #[error(transparent)]
    Txt(#[from] txt::TxtError),
}

/// A record set of one value without a health check.
pub(super) fn unwatched_record_set(data: RData, ttl_s: u32) -> ZoneRecordSet {
    ZoneRecordSet {
        ttl_s,
        members: vec![unwatched_value(data)],
    }
}

/// A value without a health check.
pub(super) fn unwatched_value(data: RData) -> RecordValue {
    RecordValue { data, watch: None }
}

impl ZoneBuilder {
    pub(super) fn add_record_set(
        &mut self,
        zone: &mut DnsZone,
        default_ttl: Duration,
        config: &RecordSetConfig,
        path: &Path,
    ) {
        let Some(name) = self.owner_name(zone, config, path) else {
            return;
        };
        let kind = config.kind.record_type();
        let existing = zone.nodes.get(&name);
        if existing.is_some_and(|node| node.sets.contains_key(&kind)) {
            let text = format!("{name} {kind} is defined twice");
            return self.add_finding(path, text, "put all values into one record set");
        }
        let ttl = config.ttl.unwrap_or(default_ttl);
        let Some(ttl_s) = self.ttl_seconds(ttl, &path.field("ttl")) else {
            return;
        };
        self.validate_record_set(config, path);
        let mut members: Vec<RecordValue> = Vec::new();
        for (index, text) in config.values.iter().enumerate() {
            let item_path = path.field("values").index(index);
            match self.record_value(zone, config, text) {
                Ok(member) if members.contains(&member) => {
                    self.add_finding(
                        &item_path,
                        format!("`{text}` is listed twice"),
                        "remove one",
                    );
                }
                Ok(member) => members.push(member),
                Err(fix) => {
                    let text = format!("`{text}` is not a value of type {kind}");
                    self.add_finding(&item_path, text, &fix.to_string());
                }
            }
        }
        let length = |member: &RecordValue| {
            member
                .data
                .to_bytes()
                .map_or(usize::MAX / 2, |bytes| bytes.len())
                + RECORD_HEADER_BYTES
        };
        if members.iter().map(length).sum::<usize>() > SET_BYTES_MAX {
            let text = format!("{name} {kind} does not fit into one DNS response");
            self.add_finding(path, text, "remove some values");
        }
        zone.insert(&name, kind, ZoneRecordSet { ttl_s, members });
    }

    /// Reports errors that do not depend on individual values.
    fn validate_record_set(&mut self, config: &RecordSetConfig, path: &Path) {
        let count = config.values.len();
        if count == 0 {
            let fix = "add a value, or remove the record set";
            self.add_finding(&path.field("values"), "there is no value", fix);
        }
        if config.kind == RecordKind::Cname && count > 1 {
            let text = "a CNAME has exactly one value";
            self.add_finding(&path.field("values"), text, "keep one value");
        }
        let Some(check) = &config.check else { return };
        if !matches!(config.kind, RecordKind::A | RecordKind::Aaaa) {
            let fix = "remove the check";
            self.add_finding(
                &path.field("check"),
                "only A and AAAA records can be checked",
                fix,
            );
        }
        if let Some((text, fix)) = check.first_finding() {
            self.add_finding(&path.field("check"), text, fix);
        }
        if let Some(pem) = &check.ca
            && reqwest::Certificate::from_pem_bundle(pem.as_bytes()).map_or(0, |all| all.len()) == 0
        {
            let fix = "give the certificates as PEM: `-----BEGIN CERTIFICATE-----` ...";
            self.add_finding(
                &path.field("check").field("ca"),
                "this is not a certificate",
                fix,
            );
        }
    }

    fn owner_name(
        &mut self,
        zone: &DnsZone,
        config: &RecordSetConfig,
        path: &Path,
    ) -> Option<LowerName> {
        let item_path = path.field("name");
        let name = name_in_zone(&config.name, &zone.origin).map(|name| LowerName::new(&name));
        let Some(name) = name.filter(|name| zone.apex.zone_of(name)) else {
            let text = format!(
                "`{}` is not a valid name in the zone {}",
                config.name, zone.apex
            );
            self.add_finding(
                &item_path,
                text,
                "write it like `www`, or `@` for the zone itself",
            );
            return None;
        };
        if name.is_wildcard() {
            let fix = "list every hostname; this server does not support wildcards";
            self.add_finding(&item_path, format!("{name} is a wildcard"), fix);
            return None;
        }
        Some(name)
    }

    fn record_value(
        &mut self,
        zone: &DnsZone,
        config: &RecordSetConfig,
        text: &str,
    ) -> Result<RecordValue, ValueError> {
        let address = |data: fn(IpAddr) -> Option<RData>| {
            let address: IpAddr = text.parse().ok()?;
            Some((address, data(address)?))
        };
        let (address, data) = match config.kind {
            RecordKind::A => address(v4).ok_or(ValueError::Ipv4)?,
            RecordKind::Aaaa => address(v6).ok_or(ValueError::Ipv6)?,
            RecordKind::Cname => {
                let name = target_name(text, &zone.origin).ok_or(ValueError::Name)?;
                return Ok(unwatched_value(RData::CNAME(CNAME(name))));
            }
            RecordKind::Txt => return Ok(unwatched_value(txt::parse(text)?)),
            RecordKind::Mx | RecordKind::Srv | RecordKind::Caa => {
                let data = parse_value(config.kind.record_type(), text, &zone.origin)?;
                return Ok(unwatched_value(data));
            }
        };
        let rank_port = config
            .labels
            .get(RANK_PORT_LABEL)
            .and_then(|it| it.parse().ok());
        let watch = config
            .check
            .clone()
            .map(|check| HealthCheck { rank_port, ..check })
            .map(|check| self.zones.watch(CheckTarget { address, check }));
        Ok(RecordValue { data, watch })
    }

    /// Reports names that have both a CNAME and other records, which DNS forbids (RFC 1034, section 3.6.2).
    pub(super) fn validate_cnames(&mut self, zone: &DnsZone, path: &Path) {
        for (name, node) in &zone.nodes {
            if node.sets.contains_key(&RecordType::CNAME) && node.sets.len() > 1 {
                let text = format!("{name} has a CNAME and other records");
                let fix = "remove the CNAME or the other records";
                self.add_finding(&path.field("records"), text, fix);
            }
        }
    }
}

fn v4(address: IpAddr) -> Option<RData> {
    match address {
        IpAddr::V4(address) => Some(RData::A(address.into())),
        IpAddr::V6(_) => None,
    }
}

fn v6(address: IpAddr) -> Option<RData> {
    match address {
        IpAddr::V4(_) => None,
        IpAddr::V6(address) => Some(RData::AAAA(address.into())),
    }
}

/// Parses a record's name, which is fully qualified if it ends in the zone's name or a dot, and otherwise relative to
/// the zone.
pub fn name_in_zone(text: &str, origin: &Name) -> Option<Name> {
    if text == "@" {
        return Some(origin.clone());
    }
    let name = parse_fqdn(text)?;
    if text.ends_with('.') || origin.zone_of(&name) {
        return Some(name);
    }
    append_origin(&name, origin)
}

/// Parses a name in a value, which is fully qualified if it has a dot, and otherwise relative to the zone.
fn target_name(text: &str, origin: &Name) -> Option<Name> {
    match text {
        "@" => Some(origin.clone()),
        text if text.contains('.') => parse_fqdn(text),
        text => append_origin(&parse_fqdn(text)?, origin),
    }
}

fn append_origin(name: &Name, origin: &Name) -> Option<Name> {
    let mut relative = name.clone();
    relative.set_fqdn(false);
    relative.append_domain(origin).ok()
}

/// Parses a value as written in zone files.
fn parse_value(kind: RecordType, text: &str, origin: &Name) -> Result<RData, ValueError> {
    let invalid = ValueError::ZoneFile(kind);
    let data = RData::try_from_str(kind, text).map_err(|_| invalid)?;
    let resolve = |name: Name| target_name(&name.to_ascii(), origin).ok_or(invalid);
    match data {
        RData::MX(mut mx) => {
            mx.exchange = resolve(mx.exchange)?;
            Ok(RData::MX(mx))
        }
        RData::SRV(mut srv) => {
            srv.target = resolve(srv.target)?;
            Ok(RData::SRV(srv))
        }
        data @ RData::CAA(_) => Ok(data),
        _ => Err(invalid),
    }
}
