//! Responses to valid, unsupported and corrupted queries.

use super::*;
use crate::answer::AnswerOrder;
use crate::config;
use crate::config::from_lines;
use crate::health::HealthTracker;
use crate::zone::DnsZones;
use hickory_proto::op::{Message, Query};
use hickory_proto::rr::rdata::tsig::{TSIG, TsigAlgorithm, TsigError};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use proptest::prelude::*;
use quorate_manifest::time::{Span, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;
use std::sync::{Arc, LazyLock};

/// The zone for all tests. It is built once, because that is slow without optimisation.
static ZONES: LazyLock<Arc<DnsZones>> = LazyLock::new(|| {
    let mut lines: Vec<String> = [
        "www A 192.0.2.1 30",
        "www A 192.0.2.2",
        "www A 192.0.2.3",
        "www AAAA 2001:db8::1",
        "ns1 A 192.0.2.53",
        "alias CNAME www",
        "far CNAME www.elsewhere.example",
        "ring CNAME ring2",
        "ring2 CNAME ring",
        "dead CNAME nowhere",
        "deep.below TXT \"there\"",
        "texts TXT \"one\"",
        "texts TXT \"another\"",
        "six AAAA 2001:db8::6",
        "six AAAA 2001:db8::66",
        "@ MX 10 mail.example.test",
    ]
    .map(str::to_owned)
    .to_vec();
    lines.extend((0..80).map(|n| format!("many A 198.51.100.{n}")));
    lines.extend((0..25).map(|n| format!("some A 198.51.100.{n}")));
    // With EDNS, this response is 2 bytes longer than the smallest payload.
    lines.extend((0..29).map(|n| format!("boundary A 198.51.100.{n}")));
    let servers = ["ns1.example.test".to_owned()];
    let file = from_lines("example.test", &servers, &lines).unwrap();
    Arc::new(config::build(&file).unwrap())
});

pub(super) fn view(draw: u64) -> ServedZones {
    ServedZones::new(&ZONES, Vec::new(), &Arc::new(AnswerOrder::from_seed(draw)))
}

/// A client's address, from a range reserved for documentation.
pub(super) const CLIENT: SocketAddr =
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 51, 100, 7)), 4_053);

fn respond(view: &ServedZones, packet: &[u8], transport: Transport) -> Option<Vec<u8>> {
    super::respond(view, packet, transport, CLIENT)
}

pub(super) fn question(name: &str, kind: RecordType) -> Message {
    let mut message = Message::new(0x1234, MessageType::Query, OpCode::Query);
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    message
}

fn exchange(message: &Message, transport: Transport, draw: u64) -> (Message, usize) {
    let bytes = respond(&view(draw), &message.to_vec().unwrap(), transport).unwrap();
    (Message::from_vec(&bytes).unwrap(), bytes.len())
}

fn resolve(name: &str, kind: RecordType) -> Message {
    let (answer, _) = exchange(&question(name, kind), Transport::Udp, 1);
    assert_eq!(answer.metadata.id, 0x1234);
    assert_eq!(answer.metadata.message_type, MessageType::Response);
    assert!(answer.metadata.recursion_desired && !answer.metadata.recursion_available);
    answer
}

fn addresses(answer: &Message) -> Vec<String> {
    let data = answer.answers.iter().map(|record| record.data.to_string());
    data.collect()
}

#[test]
fn addresses_are_shuffled_uniformly() {
    let mut orders: BTreeMap<Vec<String>, u32> = BTreeMap::new();
    let view = view(3);
    let packet = question("www.example.test.", RecordType::A).to_vec();
    let packet = packet.unwrap();
    for _ in 0..6_000 {
        let answer = respond(&view, &packet, Transport::Udp).unwrap();
        let answer = Message::from_vec(&answer).unwrap();
        assert_eq!(answer.answers.len(), 3);
        *orders.entry(addresses(&answer)).or_default() += 1;
    }
    assert_eq!(orders.len(), 6, "3! orders: {orders:?}");
    // Each order is expected 1,000 times, with a standard deviation of 29. Allow five deviations.
    assert!(
        orders.values().all(|n| (850..1_150).contains(n)),
        "{orders:?}"
    );
}

#[test]
fn one_seed_gives_one_sequence_of_orders_of_records() {
    let packet = question("www.example.test.", RecordType::A).to_vec();
    let packet = packet.unwrap();
    let orders = |seed| -> Vec<_> {
        let view = view(seed);
        let ask = |_| respond(&view, &packet, Transport::Tcp);
        (0..20).map(ask).collect()
    };
    assert_eq!(orders(7), orders(7));
    assert_ne!(orders(7), orders(8));
}

#[test]
fn response_keeps_the_case_of_the_question() {
    let answer = resolve("wWw.ExAmPlE.TeSt.", RecordType::A);
    assert_eq!(answer.metadata.response_code, ResponseCode::NoError);
    assert!(answer.metadata.authoritative);
    assert_eq!(answer.queries[0].name.to_ascii(), "wWw.ExAmPlE.TeSt.");
    for record in &answer.answers {
        assert_eq!(record.name.to_ascii(), "wWw.ExAmPlE.TeSt.");
        assert_eq!(record.ttl, 30);
    }
}

#[test]
fn negative_answers_are_nxdomain_nodata_or_refused() {
    use ResponseCode::{NXDomain, NoError, Refused};
    let cases = [
        ("nope.example.test.", RecordType::A, NXDomain, true),
        ("www.example.test.", RecordType::TXT, NoError, true),
        // Only its subdomains have records.
        ("below.example.test.", RecordType::A, NoError, true),
        ("below.example.test.", RecordType::ANY, NoError, true),
        ("www.elsewhere.example.", RecordType::A, Refused, false),
        ("test.", RecordType::SOA, Refused, false),
        (".", RecordType::NS, Refused, false),
        ("example.test.", RecordType::AXFR, Refused, false),
        ("example.test.", RecordType::IXFR, Refused, false),
    ];
    for (name, kind, code, ours) in cases {
        let answer = resolve(name, kind);
        assert_eq!(answer.metadata.response_code, code, "{name} {kind}");
        assert_eq!(answer.metadata.authoritative, ours, "{name} {kind}");
        assert!(answer.answers.is_empty(), "{name} {kind}");
        let soa: Vec<_> = answer.authorities.iter().map(Record::record_type).collect();
        let expected = if ours { vec![RecordType::SOA] } else { vec![] };
        assert_eq!(soa, expected, "{name} {kind}");
        assert!(
            answer.authorities.iter().all(|soa| soa.ttl == 30),
            "the lesser of 30 and 60"
        );
    }
}

#[test]
fn cnames_are_followed_within_served_zones() {
    let kinds =
        |answer: &Message| -> Vec<_> { answer.answers.iter().map(Record::record_type).collect() };
    let (a, cname) = (RecordType::A, RecordType::CNAME);
    let inside = resolve("alias.example.test.", a);
    assert_eq!(kinds(&inside), [cname, a, a, a]);
    let outside = resolve("far.example.test.", a);
    assert_eq!(kinds(&outside), [cname]);
    assert!(outside.authorities.is_empty());
    let itself = resolve("alias.example.test.", cname);
    assert_eq!(kinds(&itself), [cname]);
    let dead = resolve("dead.example.test.", a);
    assert_eq!(dead.metadata.response_code, ResponseCode::NXDomain);
    assert_eq!(kinds(&dead), [cname]);
    let ring = resolve("ring.example.test.", a);
    assert_eq!(ring.metadata.response_code, ResponseCode::NoError);
    assert_eq!(kinds(&ring), [cname; 8]);
    let none = resolve("alias.example.test.", RecordType::TXT);
    assert_eq!((kinds(&none), none.authorities.len()), (vec![cname], 1));
}

#[test]
fn soa_and_ns_are_answered_at_the_apex() {
    let ns = resolve("example.test.", RecordType::NS);
    assert_eq!(addresses(&ns), ["ns1.example.test."]);
    assert_eq!(ns.additionals[0].data.to_string(), "192.0.2.53");
    let soa = resolve("example.test.", RecordType::SOA);
    assert_eq!(soa.answers.len(), 1);
    let any = resolve("www.example.test.", RecordType::ANY);
    assert!(matches!(&any.answers[..], [one] if matches!(one.data, RData::HINFO(_))));
}

#[test]
fn response_over_the_limit_is_truncated() {
    let cases = [
        ("some", None, Transport::Udp, false, 25),
        ("many", None, Transport::Udp, true, 0),
        ("many", Some(4_096), Transport::Udp, true, 0),
        ("many", None, Transport::Tcp, false, 80),
        ("some", Some(100), Transport::Udp, false, 25),
    ];
    for (label, payload, transport, truncated, records) in cases {
        let mut message = question(&format!("{label}.example.test."), RecordType::A);
        if let Some(payload) = payload {
            let mut edns = Edns::new();
            edns.set_max_payload(payload);
            message.edns = Some(edns);
        }
        let (answer, length) = exchange(&message, transport, 3);
        let case = format!("{label} {payload:?} {transport:?}: {length}");
        assert_eq!(answer.metadata.truncation, truncated, "{case}");
        assert_eq!(answer.answers.len(), records, "{case}");
        assert_eq!(answer.edns.is_some(), payload.is_some(), "{case}");
        let most = if payload == Some(4_096) {
            PAYLOAD_MAX
        } else {
            PAYLOAD_WITHOUT_EDNS
        };
        assert!(
            transport == Transport::Tcp || length <= usize::from(most),
            "{case}"
        );
    }
}

#[test]
fn names_in_a_response_are_compressed() {
    let message = question("www.example.test.", RecordType::A);
    let (_, length) = exchange(&message, Transport::Udp, 1);
    // Header, question, and three addresses whose owner is a pointer of two bytes.
    assert_eq!(length, 12 + 18 + 4 + 3 * 16);
    let message = question(".", RecordType::A);
    assert_eq!(exchange(&message, Transport::Udp, 1).1, 12 + 1 + 4);
}

#[test]
fn compressed_question_is_formerr() {
    let header = [0x12, 0x34, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    let packet = [&header[..], &[0xC0, 0x02, 0, 1, 0, 1]].concat();
    let answer = respond(&view(0), &packet, Transport::Udp).unwrap();
    let answer = Message::from_vec(&answer).unwrap();
    assert_eq!(answer.metadata.response_code, ResponseCode::FormErr);
    assert!(answer.queries.is_empty());
    assert_eq!(slip(&packet, CLIENT), None);
}

#[test]
fn edns_query_gets_an_edns_response() {
    let mut message = question("www.example.test.", RecordType::A);
    let mut edns = Edns::new();
    edns.set_dnssec_ok(true);
    message.edns = Some(edns.clone());
    let (answer, _) = exchange(&message, Transport::Udp, 0);
    let ours = answer.edns.unwrap();
    assert!(ours.flags().dnssec_ok);
    assert_eq!((ours.version(), ours.max_payload()), (0, PAYLOAD_MAX));
    edns.set_version(1);
    message.edns = Some(edns);
    let (answer, _) = exchange(&message, Transport::Udp, 0);
    // 16 is BADVERS in EDNS and BADSIG in TSIG.
    assert_eq!(u16::from(answer.metadata.response_code), 16);
    assert!(answer.answers.is_empty());
}

#[test]
fn unsupported_queries_get_their_response_code() {
    let mut update = question("example.test.", RecordType::SOA);
    update.metadata.op_code = OpCode::Update;
    let mut notify = update.clone();
    notify.metadata.op_code = OpCode::Notify;
    let mut chaos = question("version.bind.", RecordType::TXT);
    chaos.queries[0].query_class = DNSClass::CH;
    let mut two = question("www.example.test.", RecordType::A);
    two.add_query(two.queries[0].clone());
    let mut none = two.clone();
    none.queries.clear();
    let cases = [
        (update, ResponseCode::NotImp),
        (notify, ResponseCode::NotImp),
        (chaos, ResponseCode::Refused),
        (two, ResponseCode::FormErr),
        (none, ResponseCode::FormErr),
    ];
    for (message, code) in cases {
        let (answer, _) = exchange(&message, Transport::Udp, 0);
        assert_eq!(answer.metadata.response_code, code);
        assert_eq!((answer.metadata.id, answer.answers.len()), (0x1234, 0));
    }
}

#[test]
fn signed_query_gets_badkey() {
    let mut message = question("www.example.test.", RecordType::A);
    let tsig = TSIG::new(
        TsigAlgorithm::HmacSha256,
        9,
        300,
        vec![0; 32],
        0x1234,
        None,
        vec![],
    );
    let mut record = Record::from_rdata(Name::from_str("key.").unwrap(), 0, tsig);
    record.dns_class = DNSClass::ANY;
    message.set_signature(Box::new(record));
    let (answer, _) = exchange(&message, Transport::Udp, 0);
    assert_eq!(answer.metadata.response_code, ResponseCode::NotAuth);
    let signature = answer.signature.unwrap();
    assert_eq!(signature.data.error, Some(TsigError::BadKey));
    assert!(signature.data.mac.is_empty());
}

#[test]
fn responses_and_short_packets_are_not_answered() {
    let mut answer = question("www.example.test.", RecordType::A);
    answer.metadata.message_type = MessageType::Response;
    let bytes = answer.to_vec().unwrap();
    assert_eq!(respond(&view(0), &bytes, Transport::Udp), None);
    assert_eq!(respond(&view(0), &bytes[..11], Transport::Udp), None);
    assert_eq!(respond(&view(0), &[], Transport::Tcp), None);
    // A response that cannot be parsed is still a response.
    assert_eq!(respond(&view(0), &bytes[..20], Transport::Udp), None);
}

#[test]
fn slip_response_is_truncated() {
    let bytes = question("www.example.test.", RecordType::A)
        .to_vec()
        .unwrap();
    let slipped = slip(&bytes, CLIENT).unwrap();
    assert!(slipped.len() <= bytes.len(), "no more than was asked");
    let slipped = Message::from_vec(&slipped).unwrap();
    assert!(slipped.metadata.truncation && slipped.answers.is_empty());
    assert_eq!(slip(&bytes[..20], CLIENT), None);
}

pub(super) fn zones_with_checks(addresses: &[&str]) -> Arc<DnsZones> {
    let text = format!(
        "{{zones: [{{zone: e.test, records: [{{name: www, type: A, values: [{}],
           check: {{protocol: tcp, port: 443, threshold: 1}}}}]}}]}}",
        addresses.join(", ")
    );
    let (_, zones) = config::load(text.as_bytes()).unwrap();
    Arc::new(zones)
}

#[test]
fn unhealthy_addresses_are_omitted_unless_all_are_unhealthy() {
    let zones = zones_with_checks(&["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let targets = &zones.watches;
    let bytes = question("www.e.test.", RecordType::A).to_vec().unwrap();
    let given = |view: &ServedZones| -> BTreeSet<String> {
        let answer = respond(view, &bytes, Transport::Udp).unwrap();
        addresses(&Message::from_vec(&answer).unwrap())
            .into_iter()
            .collect()
    };
    let mut health = HealthTracker::default();
    health.watch(targets);
    let mut now = Time::ZERO;
    for (sick, left) in [(0, 2), (1, 1), (2, 3)] {
        now += Span::from_secs(1);
        health.observe(now, &targets[sick], false);
        let ill = targets.iter().map(|target| health.state(target));
        let view = ServedZones::new(&zones, ill.collect(), &Arc::default());
        let given = given(&view);
        assert_eq!(given.len(), left, "{given:?}");
        let out = given.contains(&targets[sick].address.to_string());
        assert_eq!(
            out,
            left == 3,
            "who is sick is given out only with everybody else"
        );
    }
}

/// Checks the invariants of the response to any packet.
fn check_response(packet: &[u8], transport: Transport, draw: u64) -> Result<(), TestCaseError> {
    let Some(bytes) = respond(&view(draw), packet, transport) else {
        prop_assert!(
            packet.len() < 12 || packet[2] & 0x80 != 0,
            "silence without a reason"
        );
        return Ok(());
    };
    prop_assert_eq!(&bytes[..2], &packet[..2], "the id");
    prop_assert!(bytes[2] & 0x80 != 0, "it is an answer");
    prop_assert_eq!(bytes[2] & 0x78, packet[2] & 0x78, "the opcode");
    prop_assert!(transport == Transport::Tcp || bytes.len() <= usize::from(PAYLOAD_MAX));
    let read = Message::from_vec(&bytes);
    prop_assert!(read.is_ok(), "{:?}: {:?}", read, bytes);
    let slipped = slip(packet, CLIENT).map(|bytes| Message::from_vec(&bytes));
    prop_assert!(slipped.is_none_or(|read| read.is_ok_and(|read| read.metadata.truncation)));
    Ok(())
}

fn valid_query() -> impl Strategy<Value = Vec<u8>> {
    let names = [
        "www.example.test.",
        "MANY.example.test.",
        "a.b.",
        ".",
        "alias.example.test.",
    ];
    let names = prop::sample::select(names.to_vec());
    let parts = (
        names,
        0u16..300,
        any::<bool>(),
        any::<u16>(),
        0u8..3,
        any::<u16>(),
    );
    parts.prop_map(|(name, kind, edns, payload, version, id)| {
        let mut message = question(name, RecordType::from(kind));
        message.metadata.id = id;
        if edns {
            let mut edns = Edns::new();
            edns.set_max_payload(payload);
            edns.set_version(version);
            message.edns = Some(edns);
        }
        message.to_vec().unwrap()
    })
}

fn transport() -> impl Strategy<Value = Transport> {
    prop::sample::select(vec![Transport::Udp, Transport::Tcp])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn random_bytes_get_a_valid_answer_or_none(
        packet in prop::collection::vec(any::<u8>(), 0..600), transport in transport(), draw: u64,
    ) {
        check_response(&packet, transport, draw)?;
    }

    #[test]
    fn damaged_queries_get_a_valid_answer_or_none(
        mut packet in valid_query(), transport in transport(), draw: u64,
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        end in any::<prop::sample::Index>(), cut: bool,
        more in prop::collection::vec(any::<u8>(), 0..40),
    ) {
        for (at, byte) in damage {
            let at = at.index(packet.len());
            packet[at] = byte;
        }
        if cut {
            packet.truncate(end.index(packet.len() + 1));
        }
        packet.extend(more);
        check_response(&packet, transport, draw)?;
    }

    #[test]
    fn valid_queries_are_always_answered(packet in valid_query(), draw: u64) {
        prop_assert!(respond(&view(draw), &packet, Transport::Udp).is_some());
    }
}
