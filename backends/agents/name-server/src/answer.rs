//! A zone in hickory's catalog: finds records, shuffles them, and leaves out unhealthy addresses.
//!
//! An answer is a function of the zones, the health of addresses, and the next random number. This module knows no
//! packets.

use crate::zone::{DnsZone, DnsZones, NameRecords, ZoneRecordSet};
use async_trait::async_trait;
use hickory_proto::op::{Message, Metadata, OpCode, ResponseCode};
use hickory_proto::rr::rdata::HINFO;
use hickory_proto::rr::{LowerName, Name, RData, Record, RecordType, TSigResponseContext};
use hickory_server::server::{Request, RequestInfo};
use hickory_server::zone_handler::{
    AuthLookup, AxfrPolicy, LookupControlFlow, LookupError, LookupOptions, ZoneHandler, ZoneType,
};
use quorate_model::dns_checks::{AddressState, record_filter};
use quorate_model::random::mix;
use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The maximum number of CNAMEs that are followed. A longer chain is an error in the zone.
const CNAMES_MAX: usize = 8;

/// The increment of SplitMix64's state between two draws.
const SPLITMIX_INCREMENT: u64 = 0x9E37_79B9_7F4A_7C15;

/// The random sequence that determines the order of the records in each answer. All zones share it.
#[derive(Debug, Default)]
pub struct AnswerOrder(AtomicU64);

impl AnswerOrder {
    /// Creates a sequence from a seed.
    #[must_use]
    pub fn from_seed(seed: u64) -> Self {
        Self(AtomicU64::new(mix(seed)))
    }

    pub(crate) fn draw(&self) -> u64 {
        mix(self.0.fetch_add(SPLITMIX_INCREMENT, Ordering::Relaxed))
    }
}

/// Shuffles `count` records by swapping pairs. `seed` determines the order.
pub(crate) fn shuffle(count: usize, seed: u64, mut swap: impl FnMut(usize, usize)) {
    let mut state = seed;
    // Fisher-Yates shuffle. The modulo bias is below 2^-50 for realistic sets.
    for left in (1..count).rev() {
        state = state.wrapping_add(SPLITMIX_INCREMENT);
        let other = mix(state) % (left as u64 + 1);
        swap(left, other as usize);
    }
}

/// A zone that shuffles the records of each answer and omits unhealthy addresses.
pub(crate) struct RoundRobin {
    /// The zone's name.
    pub(crate) apex: LowerName,
    /// All zones: a CNAME may lead from one to another.
    pub(crate) zones: Arc<DnsZones>,
    /// The state of each address that has a health check, indexed by `WatchId`.
    pub(crate) states: Arc<[AddressState]>,
    /// If `None`, records keep the order of the configuration.
    pub(crate) order: Option<Arc<AnswerOrder>>,
}

impl RoundRobin {
    fn zone(&self) -> &DnsZone {
        let zone = self.zones.zones.get(&self.apex);
        zone.expect("the catalog has only existing zones")
    }

    /// Answers a question of class IN. `owner` is the name in the letter case of the question, because resolvers
    /// compare the case (draft-vixie-dnsext-dns0x20).
    fn answer(&self, name: &LowerName, owner: &Name, kind: RecordType) -> ZoneAnswer {
        let mut zone = self.zone();
        let (mut current_name, mut owner) = (Cow::Borrowed(name), Cow::Borrowed(owner));
        let (states, seed) = (&*self.states, self.order.as_ref().map(|order| order.draw()));
        let mut answer = ZoneAnswer::default();
        for _ in 0..CNAMES_MAX {
            let Some(node) = zone.nodes.get(&*current_name) else {
                answer.set_negative(zone, ResponseCode::NXDomain);
                return answer;
            };
            if kind == RecordType::ANY {
                answer.records.extend(any_record(node, &owner));
                break;
            }
            if let Some(set) = node.sets.get(&kind) {
                add_records(&mut answer.records, &owner, set, states, seed);
                break;
            }
            let Some(alias) = node.sets.get(&RecordType::CNAME) else {
                break;
            };
            add_records(&mut answer.records, &owner, alias, states, seed);
            let Some(target) = cname_target(alias) else {
                break;
            };
            owner = Cow::Borrowed(target);
            current_name = Cow::Owned(LowerName::new(target));
            match self.zones.innermost(&current_name) {
                Some(target_zone) => zone = target_zone,
                // The resolver follows the rest of the chain.
                None => return answer,
            }
        }
        let last = answer.records.last().map(Record::record_type);
        if last.is_none_or(|last| last != kind && kind != RecordType::ANY) {
            answer.set_negative(zone, ResponseCode::NoError);
        }
        if kind == RecordType::NS {
            add_glue(&mut answer, zone, states, seed);
        }
        answer
    }
}

#[async_trait]
impl ZoneHandler for RoundRobin {
    fn zone_type(&self) -> ZoneType {
        ZoneType::Primary
    }

    fn axfr_policy(&self) -> AxfrPolicy {
        AxfrPolicy::Deny
    }

    fn origin(&self) -> &LowerName {
        &self.apex
    }

    async fn lookup(
        &self,
        name: &LowerName,
        kind: RecordType,
        info: Option<&RequestInfo<'_>>,
        _options: LookupOptions,
    ) -> LookupControlFlow<AuthLookup> {
        let owner = info.map_or(&**name, |info| &info.query.original().name);
        let mut message = match info {
            Some(info) => response_with(Metadata::response_from_request(info.metadata)),
            None => Message::response(0, OpCode::Query),
        };
        let answer = self.answer(name, owner, kind);
        message.metadata.authoritative = true;
        message.metadata.response_code = answer.code;
        message.answers = answer.records;
        message.authorities = answer.authority;
        message.additionals = answer.additional;
        // Only one zone answers for a name.
        LookupControlFlow::Break(Ok(AuthLookup::Response(message)))
    }

    async fn search(
        &self,
        request: &Request,
        options: LookupOptions,
    ) -> (LookupControlFlow<AuthLookup>, Option<TSigResponseContext>) {
        let result = match request.request_info() {
            Ok(info) => {
                let (name, kind) = (info.query.name(), info.query.query_type());
                self.lookup(name, kind, Some(&info), options).await
            }
            Err(error) => LookupControlFlow::Break(Err(error)),
        };
        (result, None)
    }

    /// Zones are not signed, so there are no records that prove an absence.
    async fn nsec_records(
        &self,
        _name: &LowerName,
        _options: LookupOptions,
    ) -> LookupControlFlow<AuthLookup> {
        LookupControlFlow::Break(Err(LookupError::from(ResponseCode::NotImp)))
    }
}

fn response_with(metadata: Metadata) -> Message {
    let mut message = Message::response(metadata.id, metadata.op_code);
    message.metadata = metadata;
    message
}

#[derive(Debug)]
struct ZoneAnswer {
    code: ResponseCode,
    /// The requested records, after the CNAMEs that lead to them.
    records: Vec<Record>,
    /// The SOA record of a negative answer.
    authority: Vec<Record>,
    /// Addresses of name servers.
    additional: Vec<Record>,
}

impl Default for ZoneAnswer {
    fn default() -> Self {
        Self {
            code: ResponseCode::NoError,
            records: Vec::new(),
            authority: Vec::new(),
            additional: Vec::new(),
        }
    }
}

impl ZoneAnswer {
    fn set_negative(&mut self, zone: &DnsZone, code: ResponseCode) {
        self.code = code;
        let soa = RData::SOA(zone.soa.clone());
        let ttl_s = zone.negative_ttl_s();
        self.authority = vec![Record::from_rdata(zone.origin.clone(), ttl_s, soa)];
    }
}

/// Returns the single record which says that ANY queries are not answered (RFC 8482, section 4.2).
fn any_record(node: &NameRecords, owner: &Name) -> Option<Record> {
    let ttl_s = node.sets.values().map(|set| set.ttl_s).min()?;
    let data = RData::HINFO(HINFO::new("RFC8482".to_owned(), String::new()));
    Some(Record::from_rdata(owner.clone(), ttl_s, data))
}

fn cname_target(alias: &ZoneRecordSet) -> Option<&Name> {
    alias.members.iter().find_map(|member| match &member.data {
        RData::CNAME(target) => Some(&target.0),
        _ => None,
    })
}

/// Adds the values that pass [`record_filter`]. They are shuffled if there is a `seed`.
fn add_records(
    records: &mut Vec<Record>,
    owner: &Name,
    set: &ZoneRecordSet,
    states: &[AddressState],
    seed: Option<u64>,
) {
    let state = |member: &crate::zone::RecordValue| {
        let state = member.watch.and_then(|watch| states.get(watch.0));
        state.copied().unwrap_or_default()
    };
    let is_served = record_filter(set.members.iter().map(state));
    let mut members: Vec<_> = set
        .members
        .iter()
        .filter(|it| is_served(state(it)))
        .collect();
    if let Some(seed) = seed {
        shuffle(members.len(), seed, |one, other| members.swap(one, other));
    }
    let record = |member: &crate::zone::RecordValue| {
        Record::from_rdata(owner.clone(), set.ttl_s, member.data.clone())
    };
    records.extend(members.into_iter().map(record));
}

fn add_glue(answer: &mut ZoneAnswer, zone: &DnsZone, states: &[AddressState], seed: Option<u64>) {
    let servers = answer
        .records
        .iter()
        .filter_map(|record| match &record.data {
            RData::NS(server) => Some(server.0.clone()),
            _ => None,
        });
    for server in servers.collect::<Vec<_>>() {
        let Some(node) = zone.nodes.get(&LowerName::new(&server)) else {
            continue;
        };
        for kind in [RecordType::A, RecordType::AAAA] {
            if let Some(set) = node.sets.get(&kind) {
                add_records(&mut answer.additional, &server, set, states, seed);
            }
        }
    }
}
