//! Tests of delays, faults and handshakes.

use super::*;
use crate::ids::EndpointId;
use quorate_model::catalog;

/// The three endpoints of [`net`], and the ID of the next endpoint to be added.
const A: EndpointId = EndpointId(0);
const B: EndpointId = EndpointId(1);
const C: EndpointId = EndpointId(2);
const D: EndpointId = EndpointId(3);

fn at(secs: u64) -> Time {
    Time::ZERO + Span::from_secs(secs)
}

fn node(name: &str, provider: &str, region: &str, kind: ProviderKind) -> NetEndpoint {
    let place = EndpointLocation {
        provider: provider.to_owned(),
        kind,
        region: region.to_owned(),
        zone: region.to_owned(),
    };
    NetEndpoint {
        name: name.to_owned(),
        location: Some(place),
        distance: Span::ZERO,
        meshed: true,
        behind_nat: false,
    }
}

fn any(_: &NetEndpoint) -> bool {
    true
}

fn named(name: &'static str) -> impl Fn(&NetEndpoint) -> bool {
    move |endpoint| endpoint.name == name
}

fn net() -> SimNet {
    with(Distances::default())
}

fn with(known: Distances) -> SimNet {
    let mut net = SimNet::new(Seed(1), known);
    net.add(node("a", "htz", "fsn1", ProviderKind::Hetzner));
    net.add(node("b", "aws", "eu-central-1", ProviderKind::Aws));
    net.add(node("c", "aws", "us-east-1", ProviderKind::Aws));
    net
}

#[test]
fn packet_delay_follows_distance() {
    let mut net = net();
    let near = net.packet_delay(at(0), A, B).unwrap();
    let far = net.packet_delay(at(0), B, C).unwrap();
    assert!(
        (Span::from_ms(1)..Span::from_ms(15)).contains(&near),
        "{near}"
    );
    assert!(
        (Span::from_ms(35)..Span::from_ms(60)).contains(&far),
        "{far}"
    );
}

#[test]
fn measured_rtt_is_not_stretched() {
    let row = "hetzner,fsn1,aws,eu-central-1,64.000,0.200,p50,2026-11-22,measured,measured";
    let text = format!("{}\n{row}\n", catalog::COLUMNS);
    let rows = catalog::read_distances(&text).unwrap();
    let (mut measured, mut default) = (with(Distances::of(&rows)), net());
    assert_eq!(
        measured.base_rtt(A, B),
        Span::from_ms(64),
        "nothing is drawn of it"
    );
    let (least, most) = (Span::from_us(32_000), Span::from_us(32_100));
    assert!((least..=most).contains(&measured.packet_delay(at(0), A, B).unwrap()));
    assert!(default.packet_delay(at(0), A, B).unwrap() < Span::from_ms(15));
    assert_eq!(
        measured.packet_delay(at(0), B, C),
        default.packet_delay(at(0), B, C),
        "others stay"
    );
}

#[test]
fn one_way_cut_leaves_the_reverse_path_open() {
    let mut net = net();
    let (id, hit) = net.inject_fault(at(0), LinkEffect::Cut, named("a"), named("b"), false);
    assert_eq!(hit, 1);
    assert_eq!(net.packet_delay(at(1), A, B), None);
    assert!(net.packet_delay(at(1), B, A).is_some());
    net.end_fault(at(2), id);
    assert!(
        net.packet_delay(at(2), A, B).is_some(),
        "the session is young: no handshake"
    );
}

#[test]
fn mesh_path_needs_a_handshake_after_a_long_cut() {
    let mut net = net();
    let (id, _) = net.inject_fault(at(0), LinkEffect::Cut, any, any, false);
    let usable = net.end_fault(at(200), id);
    assert!(usable > at(200) && usable < at(206), "{usable}");
    assert_eq!(net.packet_delay(at(200), A, B), None);
    assert!(net.packet_delay(usable, A, B).is_some() && net.packet_delay(usable, B, A).is_some());
}

#[test]
fn path_outside_the_mesh_needs_no_handshake() {
    let mut net = net();
    let mut far = node("far", "elsewhere", "fsn1", ProviderKind::Hetzner);
    (far.meshed, far.location) = (false, None);
    let far = net.add(far);
    for round in 0..3 {
        let (cut, hit) =
            net.inject_fault(at(round * 1_000), LinkEffect::Cut, any, named("far"), false);
        assert_eq!(hit, usize::from(far), "everybody's path to it");
        assert_eq!(net.packet_delay(at(round * 1_000), A, far), None);
        let opened = at(round * 1_000 + 600);
        assert_eq!(
            net.end_fault(opened, cut),
            opened,
            "no handshake comes first"
        );
        assert!(net.packet_delay(opened, A, far).is_some());
    }
}

#[test]
fn measured_rtt_replaces_the_catalogue() {
    let mut net = net();
    let (near, far) = (net.base_rtt(A, B), net.base_rtt(B, C));
    net.set_measured_rtt(("htz", "aws"), Span::from_us(500));
    assert_eq!(net.base_rtt(A, B), Span::from_us(500));
    assert_ne!(near, net.base_rtt(A, B));
    assert_eq!(net.base_rtt(B, C), far, "another pair");
    net.set_measured_rtt(("aws", "aws"), Span::from_ms(80));
    assert_eq!(net.base_rtt(B, C), Span::from_ms(80));
    net.add(node("d", "aws", "eu-central-1", ProviderKind::Aws));
    assert_eq!(
        net.base_rtt(A, D),
        Span::from_us(500),
        "also for new machines"
    );
}

#[test]
fn connection_stalls_when_acknowledgements_are_cut() {
    let mut net = net();
    let (cut, _) = net.inject_fault(at(10), LinkEffect::Cut, named("b"), named("a"), false);
    assert!(
        net.packet_delay(at(10), A, B).is_some(),
        "packets pass to b"
    );
    assert!(!net.is_stalled(at(10) + Span::from_ms(150), A, B));
    assert!(net.is_stalled(at(10) + Span::from_ms(250), A, B));
    assert!(
        !net.is_stalled(at(11), B, A),
        "a sends no acknowledgement late"
    );
    net.end_fault(at(20), cut);
    assert!(!net.is_stalled(at(20), A, B));
}

#[test]
fn faults_of_one_link_add_up_and_end_separately() {
    let mut net = net();
    let before = net.base_rtt(A, B);
    let add = Span::from_ms(40);
    let slow = LinkEffect::Delay {
        add,
        jitter: Span::ZERO,
    };
    let (first, _) = net.inject_fault(at(0), slow, any, any, false);
    let (second, _) = net.inject_fault(at(0), slow, named("a"), any, false);
    assert_eq!(net.base_rtt(A, B), before + add.times(3));
    net.end_fault(at(1), first);
    assert_eq!(net.base_rtt(A, B), before + add);
    net.end_fault(at(1), second);
    assert_eq!(net.base_rtt(A, B), before);
}

#[test]
fn packet_loss_delays_a_connection() {
    let mut net = net();
    let loss = LinkEffect::Loss {
        permille: 500,
        larger_than: 0,
    };
    net.inject_fault(at(0), loss, any, any, false);
    let slow = (0..1_000)
        .filter_map(|_| net.packet_delay(at(0), A, B))
        .filter(|d| *d > RTO_MIN)
        .count();
    assert!(
        (400..600).contains(&slow),
        "{slow} of 1000 packets were sent again"
    );
}

#[test]
fn new_endpoint_leaves_the_draws_of_others_unchanged() {
    let (mut small, mut large) = (net(), net());
    large.add(node("d", "gcp", "europe-west3", ProviderKind::Gcp));
    let draws = |net: &mut SimNet| {
        (0..50)
            .map(|_| net.packet_delay(at(0), A, B))
            .collect::<Vec<_>>()
    };
    assert_eq!(draws(&mut small), draws(&mut large));
}

#[test]
fn overlapping_cuts_open_a_link_once() {
    let mut net = net();
    let (first, _) = net.inject_fault(at(0), LinkEffect::Cut, any, named("b"), true);
    let (second, _) = net.inject_fault(at(100), LinkEffect::Cut, named("a"), any, true);
    assert_eq!(net.end_fault(at(150), first), at(150), "no session expired");
    assert_eq!(
        net.packet_delay(at(150), A, B),
        None,
        "still cut by the other"
    );
    assert!(net.packet_delay(at(150), C, B).is_some());
    // The link was cut for 200 s, although no single fault lasted that long.
    let usable = net.end_fault(at(200), second);
    assert!(usable > at(200) && usable < at(206), "{usable}");
    assert!(!net.is_open(at(200), A, B) && net.is_open(usable, A, B));
    assert!(net.is_open(at(200), A, C), "cut for 100 s only");
}

#[test]
fn fault_counts_links_like_their_pairs() {
    let mut rng = Seed(4).stream("net", "test");
    for _ in 0..50 {
        let mut net = SimNet::new(Seed(1), Distances::default());
        for number in 0..rng.below(6) {
            let name = number.to_string();
            net.add(node(&name, "htz", "fsn1", ProviderKind::Hetzner));
        }
        let size = net.endpoints().count() as u16;
        let sides: Vec<[bool; 2]> = (0..size)
            .map(|_| [rng.chance(0.5), rng.chance(0.5)])
            .collect();
        let side = |which: usize| {
            let sides = sides.clone();
            move |end: &NetEndpoint| sides[end.name.parse::<usize>().unwrap()][which]
        };
        let both = rng.chance(0.5);
        let (_, count) = net.inject_fault(at(0), LinkEffect::Cut, side(0), side(1), both);
        let pairs = (0..size).flat_map(|from| (0..size).map(move |to| (from, to)));
        let cut =
            pairs.filter(|(from, to)| !net.is_open(at(1), EndpointId(*from), EndpointId(*to)));
        assert_eq!(cut.count(), count, "{sides:?} {both}");
    }
}
