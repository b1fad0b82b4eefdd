//! Cached responses equal hickory's, and are shuffled in the same way.

use super::*;
use crate::answer::AnswerOrder;
use crate::message::tests::{CLIENT, question, view, zones_with_checks};
use hickory_proto::op::Message;
use hickory_proto::rr::RecordType;
use quorate_model::random::{Seed, SeededRng};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Names inside and outside the served zone.
const NAMES: [&str; 20] = [
    "www.example.test",
    "six.example.test",
    "texts.example.test",
    "some.example.test",
    "many.example.test",
    "boundary.example.test",
    "boundary.example.test",
    "alias.example.test",
    "alias.example.test",
    "far.example.test",
    "ring.example.test",
    "dead.example.test",
    "below.example.test",
    "*.below.example.test",
    "ns1.example.test",
    "example.test",
    "example.test",
    "www.elsewhere.example",
    "test",
    "",
];

/// A, AAAA, NS, CNAME, SOA, MX, TXT, HTTPS, AXFR, ANY, and a type that does not exist.
const TYPES: [u16; 14] = [1, 1, 1, 1, 28, 2, 5, 6, 15, 16, 65, 252, 255, 4_242];

/// Nothing, a cookie, padding, a subnet, and an option that is longer than the record.
const OPTIONS: [&[u8]; 5] = [
    &[],
    &[0, 10, 0, 8, 1, 2, 3, 4, 5, 6, 7, 8],
    &[0, 12, 0, 2, 0, 0, 0, 10, 0, 0],
    &[0, 8, 0, 7, 0, 1, 24, 0, 192, 0, 2],
    &[0, 10, 0, 9, 1],
];

const PAYLOADS: [u16; 7] = [0, 512, 513, 514, 1_232, 4_096, 65_535];

fn pick<T: Copy>(rng: &mut SeededRng, from: &[T]) -> T {
    from[rng.below(from.len() as u64) as usize]
}

/// Returns a packet and the offset at which its question ends.
fn random_query(rng: &mut SeededRng) -> (Vec<u8>, usize) {
    let mut packet = HEADER.to_vec();
    packet[..4].copy_from_slice(&(rng.bits() as u32).to_be_bytes());
    if rng.chance(0.95) {
        packet[2] &= !0xF8;
    }
    let name = if rng.chance(0.2) {
        format!("none{}.example.test", rng.below(20))
    } else {
        pick(rng, &NAMES).to_owned()
    };
    let capitals = if rng.chance(0.3) { 0.5 } else { 0.0 };
    for label in name.split('.').filter(|label| !label.is_empty()) {
        packet.push(label.len() as u8);
        for letter in label.bytes() {
            let capital = rng.chance(capitals);
            packet.push(if capital {
                letter.to_ascii_uppercase()
            } else {
                letter
            });
        }
    }
    packet.push(0);
    packet.extend(pick(rng, &TYPES).to_be_bytes());
    packet.extend([0, if rng.chance(0.95) { 1 } else { 3 }]);
    let end = packet.len();
    if rng.chance(0.5) {
        packet[HEADER_BYTES - 1] = 1;
        let (payload, options) = (pick(rng, &PAYLOADS), pick(rng, &OPTIONS));
        let version = u8::from(rng.chance(0.05));
        packet.extend([0, 0, 41]);
        packet.extend(payload.to_be_bytes());
        packet.extend([0, version, rng.bits() as u8, 0, 0, options.len() as u8]);
        packet.extend(options);
    }
    if rng.chance(0.03) {
        packet.push(0);
    }
    (packet, end)
}

fn plain_query(name: &str, kind: RecordType) -> Vec<u8> {
    question(name, kind).to_vec().unwrap()
}

fn send_query(table: &mut ResponseCache, view: &ServedZones, packet: &[u8]) -> Vec<u8> {
    // The responses of a batch share a buffer.
    let mut answer = b"earlier".to_vec();
    table.respond(view, packet, CLIENT, &mut answer);
    answer.split_off(7)
}

#[test]
fn cached_responses_equal_those_of_hickory() {
    let mut rng = Seed(1).stream("queries", "random");
    // Every response draws one number from its view's random sequence, so even the record order is equal.
    let [warm_view, cold_view, plain_view] = [view(5), view(5), view(5)];
    let (mut warm, mut cold) = (ResponseCache::default(), ResponseCache::default());
    let mut seen = BTreeSet::new();
    for _ in 0..1_500 {
        let (packet, end) = random_query(&mut rng);
        cold.hashes.fill(0);
        let answer = send_query(&mut warm, &warm_view, &packet);
        assert_eq!(
            answer,
            send_query(&mut cold, &cold_view, &packet),
            "{packet:?}"
        );
        let expected = respond(&plain_view, &packet, Transport::Udp, CLIENT).unwrap_or_default();
        let mut name = packet[HEADER_BYTES..end - QUESTION_TAIL].iter();
        if answer.is_empty() || !name.any(u8::is_ascii_uppercase) {
            assert_eq!(answer, expected, "{packet:?}");
        } else {
            // Cached names point into the question, whereas hickory repeats names that had capitals.
            assert!(answer.len() <= expected.len(), "{packet:?}");
            assert_eq!(
                answer[..HEADER_BYTES],
                expected[..HEADER_BYTES],
                "{packet:?}"
            );
            let read = |bytes: &[u8]| Message::from_vec(bytes).unwrap();
            assert_eq!(read(&answer), read(&expected), "{packet:?}");
            let asked = &packet[HEADER_BYTES..end];
            let repeats = answer[5] == 0 || answer[HEADER_BYTES..].starts_with(asked);
            assert!(repeats, "{packet:?}: {answer:?}");
        }
        if !answer.is_empty() {
            seen.insert((answer[3] & 15, answer[2] & 2 != 0));
        }
    }
    let codes = [(0, false), (0, true), (1, false), (3, false), (5, false)];
    assert!(codes.iter().all(|code| seen.contains(code)), "{seen:?}");
}

#[test]
fn cached_addresses_are_shuffled_uniformly() {
    let (view, mut table) = (view(3), ResponseCache::default());
    let packet = plain_query("www.example.test.", RecordType::A);
    let mut orders: BTreeMap<Vec<u8>, u32> = BTreeMap::new();
    for _ in 0..6_000 {
        let answer = send_query(&mut table, &view, &packet);
        let records = answer[packet.len()..].to_vec();
        *orders.entry(records).or_default() += 1;
    }
    assert_eq!(orders.len(), 6, "3! orders: {orders:?}");
    // Each order is expected 1,000 times, with a standard deviation of 29. Allow five deviations.
    let equal = orders.values().all(|n| (850..1_150).contains(n));
    assert!(equal, "{orders:?}");
}

#[test]
fn cache_is_cleared_when_health_changes() {
    let zones = zones_with_checks(&["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
    let packet = plain_query("www.e.test.", RecordType::A);
    let (mut table, order) = (
        ResponseCache::default(),
        Arc::new(AnswerOrder::from_seed(1)),
    );
    for sick in [0, 1, 2, 0] {
        let health = (0..3)
            .map(|address| quorate_model::dns_checks::AddressState {
                is_unhealthy: address < sick,
                rank: None,
            })
            .collect();
        let view = ServedZones::new(&zones, health, &order);
        for _ in 0..2 {
            let answer = Message::from_vec(&send_query(&mut table, &view, &packet)).unwrap();
            assert_eq!(answer.answers.len(), 3 - sick, "{sick} are sick");
        }
    }
}

#[test]
fn random_names_do_not_evict_addresses() {
    let (view, mut table) = (view(1), ResponseCache::default());
    let first_slot = |packet: &[u8]| first_way(hash(&packet[HEADER_BYTES..]));
    let good = plain_query("www.example.test.", RecordType::A);
    send_query(&mut table, &view, &good);
    let first = first_slot(&good);
    let mut random = plain_query("x00000.example.test.", RecordType::A);
    let mut collisions = 0;
    for number in 0..20_000 {
        // Skip the label's length and its first letter.
        random[HEADER_BYTES + 2..][..5].copy_from_slice(format!("{number:05}").as_bytes());
        if first_slot(&random) == first {
            send_query(&mut table, &view, &random);
            collisions += 1;
        }
    }
    assert!(collisions > WAYS / 2, "{collisions}");
    let set = &table.hashes[first..first + WAYS];
    assert_eq!(set[0], hash(&good[HEADER_BYTES..]), "{set:?}");
    let used = set.iter().filter(|&&hash| hash != 0).count();
    assert_eq!(used, 1 + WAYS / 2, "{set:?}");
}

#[test]
fn typical_queries_are_plain() {
    for (options, plain) in OPTIONS.iter().zip([true, true, true, false, false]) {
        let mut packet = plain_query("www.example.test.", RecordType::HTTPS);
        packet[HEADER_BYTES - 1] = 1;
        packet.extend([0, 0, 41, 4, 208, 0, 0, 0x80, 0, 0, options.len() as u8]);
        packet.extend(*options);
        let query = PlainQuery::parse(&packet);
        assert_eq!(query.is_some(), plain, "{options:?}");
        let edns = query.map(|query| (query.payload, query.dnssec_ok));
        assert!(edns.is_none_or(|edns| edns == (Some(1_232), true)));
    }
}
