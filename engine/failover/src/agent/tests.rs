mod degraded;

use super::*;
use crate::DegradationSettings;

/// What a link does to packets in one direction.
#[derive(Debug, Clone, Copy, Default)]
struct LinkFault {
    loss_percent: u64,
    delay_ticks: u64,
    /// Every second packet is delayed by up to this long, as on a busy machine.
    jitter_ticks: u64,
    drops_large: bool,
}

/// Agents on a network in which only pings can be delayed. Machine `n` is at provider `n % 3`. Machines 0 to 2 are
/// witnesses, and 3 to 8 are relay nodes.
struct Mesh {
    agents: Vec<FailoverAgent>,
    /// Pairs without a path, the smaller number first.
    cut: BTreeSet<(u8, u8)>,
    /// Machines whose agent does not run.
    stopped: BTreeSet<u8>,
    faults: BTreeMap<(u8, u8), LinkFault>,
    /// Nodes that do not forward packets to their pods.
    not_forwarding: BTreeSet<u8>,
    /// The replies in flight to each agent, with their arrival time and their round trip in ticks.
    replies: Vec<Vec<(u64, Ipv4Addr, PingKind, u64)>>,
    loss_percent: u64,
    random: u64,
    sent: usize,
}

fn address(machine: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 88, 0, machine)
}

fn number(address: Ipv4Addr) -> u8 {
    address.octets()[3]
}

impl Mesh {
    fn new(size: u8, witnesses: u8) -> Self {
        let agent = |own| {
            let mut agent = FailoverAgent::new(FailoverSettings {
                address: address(own),
                witnesses: (0..witnesses).map(address).collect(),
                relay_nodes: (3..9).map(address).collect(),
                degradation: DegradationSettings::default(),
            });
            let others = (0..size).filter(|it| *it != own);
            agent.set_peers(others.map(|it| (address(it), true)));
            agent
        };
        let mut mesh = Self {
            agents: (0..size).map(agent).collect(),
            cut: BTreeSet::new(),
            stopped: BTreeSet::new(),
            faults: BTreeMap::new(),
            not_forwarding: BTreeSet::new(),
            replies: vec![Vec::new(); size.into()],
            loss_percent: 0,
            random: 1,
            sent: 0,
        };
        mesh.run(30);
        mesh
    }

    fn pairs(&self) -> impl Iterator<Item = (u8, u8)> + use<> {
        let size = self.agents.len() as u8;
        (0..size).flat_map(move |a| (a + 1..size).map(move |b| (a, b)))
    }

    fn cut(&mut self, is_cut: impl Fn(u8, u8) -> bool) {
        let pairs = self.pairs();
        self.cut = pairs
            .filter(|(a, b)| is_cut(*a, *b) || is_cut(*b, *a))
            .collect();
    }

    fn draw(&mut self, below: u64) -> u64 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.random >> 33) % below
    }

    fn has_path(&self, a: u8, b: u8) -> bool {
        !self.cut.contains(&(a.min(b), a.max(b)))
    }

    fn relay_nodes(&self, a: u8, b: u8) -> [Option<u8>; 2] {
        [(a, b), (b, a)].map(|(from, to)| {
            let peer = &self.agents[usize::from(from)].peers[&address(to)];
            peer.relay.as_ref().map(|it| number(it.relay_node))
        })
    }

    /// Whether packets get through, according to WireGuard's routing.
    fn connects(&self, a: u8, b: u8) -> bool {
        let is_direct = |a, b| self.relay_nodes(a, b) == [None; 2] && self.has_path(a, b);
        match self.relay_nodes(a, b) {
            [Some(relay), Some(other)] if relay == other => {
                is_direct(a, relay) && is_direct(relay, b)
            }
            _ => is_direct(a, b),
        }
    }

    fn is_fully_connected(&self) -> bool {
        self.pairs().all(|(a, b)| self.connects(a, b))
    }

    /// The ticks until a reply arrives, if it does.
    fn round_trip(&mut self, a: u8, b: u8, kind: PingKind) -> Option<u64> {
        self.sent += 1;
        let [relay, other_relay] = self.relay_nodes(a, b);
        let is_direct = relay.is_some() && matches!(kind, PingKind::Direct | PingKind::Large);
        let has_route = if is_direct {
            self.has_path(a, b) && other_relay.is_some()
        } else {
            self.connects(a, b) && self.draw(100).min(self.draw(100)) >= self.loss_percent
        };
        let via = relay.filter(|_| !is_direct).unwrap_or(a);
        let mut ticks = 0;
        for link in [(a, via), (via, b), (b, via), (via, a)] {
            if let Some(fault) = self.faults.get(&link).copied() {
                if self.draw(100) < fault.loss_percent
                    || (fault.drops_large && kind == PingKind::Large)
                {
                    return None;
                }
                ticks += fault.delay_ticks + self.draw(2) * self.draw(fault.jitter_ticks + 1);
            }
        }
        let reaches_pod = kind != PingKind::Pod || !self.not_forwarding.contains(&b);
        (has_route && reaches_pod).then_some(ticks)
    }

    fn reaches_agent(&mut self, own: u8, to: Ipv4Addr) -> bool {
        self.round_trip(own, number(to), PingKind::Routed).is_some()
            && !self.stopped.contains(&number(to))
    }

    fn tick(&mut self, own: u8) {
        let at = usize::from(own);
        let messages = self.agents[at].tick();
        let now = self.agents[at].ticks;
        for (kind, machines) in [
            (PingKind::Large, messages.large_pings),
            (
                PingKind::Pod,
                messages.pod_pings.iter().map(|it| it.0).collect(),
            ),
            (PingKind::Routed, messages.pings),
            (PingKind::Direct, messages.direct_pings),
        ] {
            for to in machines {
                if let Some(ticks) = self.round_trip(own, number(to), kind) {
                    // A queue keeps the order of its packets.
                    let queued = self.replies[at].iter().rfind(|it| it.1 == to);
                    let arrival = queued.map_or(0, |it| it.0).max(now + ticks);
                    self.replies[at].push((arrival, to, kind, arrival - now));
                }
            }
        }
        for (_, from, kind, ticks) in self.replies[at].extract_if(.., |it| it.0 <= now) {
            self.agents[at].record_reply(
                from,
                kind,
                (now - ticks) as u16,
                20_000 + 100_000 * ticks as u32,
            );
        }
        for to in messages.polls {
            if self.reaches_agent(own, to)
                && let Some(ballot) = self.agents[usize::from(number(to))]
                    .handle_poll(address(own))
                    .cloned()
            {
                self.agents[at].record_ballot(to, ballot);
            }
        }
        for to in messages.queries {
            if self.reaches_agent(own, to) {
                let report = self.agents[usize::from(number(to))].handle_query();
                self.agents[at].record_report(to, report);
            }
        }
    }

    fn run(&mut self, ticks: u64) {
        for _ in 0..ticks {
            for own in 0..self.agents.len() as u8 {
                if !self.stopped.contains(&own) {
                    self.tick(own);
                }
            }
        }
    }

    fn always(&mut self, ticks: u64, condition: impl Fn(&Self) -> bool) {
        for tick in 0..ticks {
            self.run(1);
            assert!(condition(self), "at tick {tick}");
        }
    }

    fn lost(&self, by: usize) -> Vec<u8> {
        self.agents[by].lost().map(number).collect()
    }

    fn none_is_lost(&self) -> bool {
        self.agents.iter().all(|it| it.lost().next().is_none())
    }

    fn has_no_relay(&self) -> bool {
        self.agents
            .iter()
            .all(|it| it.active_relays().next().is_none())
    }
}

#[test]
fn a_provider_is_lost_for_the_majority_only_and_returns() {
    let mut mesh = Mesh::new(12, 3);
    mesh.cut(|a, b| a % 3 == 0 && b % 3 != 0);
    mesh.run(DETECTION_TICKS);
    assert_eq!(mesh.agents[1].state_of(address(9)), PeerHealth::Lost);
    mesh.always(300, |mesh| {
        mesh.lost(1) == [0, 3, 6, 9] && mesh.lost(0).is_empty() && mesh.has_no_relay()
    });
    mesh.cut.clear();
    mesh.run(5);
    mesh.always(100, |mesh| mesh.none_is_lost() && mesh.has_no_relay());
}

#[test]
fn all_agents_of_a_large_cluster_consider_a_node_gone_within_three_seconds() {
    let mut mesh = Mesh::new(60, 3);
    mesh.cut(|a, _| a == 59);
    mesh.run(30);
    for agent in &mesh.agents[..59] {
        assert_eq!(agent.state_of(address(59)), PeerHealth::Gone);
    }
}

#[test]
fn one_witness_or_half_of_them_decide_nothing() {
    for (witnesses, deaf) in [(1, 1), (3, 1), (4, 2), (5, 2)] {
        let mut mesh = Mesh::new(12, witnesses);
        mesh.cut(|a, b| a < deaf && b == 11);
        mesh.always(100, Mesh::none_is_lost);
    }
}

#[test]
fn a_report_of_an_earlier_outage_does_not_count() {
    let mut mesh = Mesh::new(12, 3);
    mesh.cut(|a, _| a == 11);
    mesh.run(15);
    assert_eq!(mesh.lost(0), [11]);
    mesh.stopped.extend([1, 2]);
    mesh.cut.clear();
    mesh.run(2);
    mesh.cut(|a, b| (a, b) == (0, 11));
    mesh.always(30, |mesh| mesh.lost(0).is_empty());
}

#[test]
fn connections_stay_while_somebody_reaches_the_machine() {
    let mut mesh = Mesh::new(12, 3);
    mesh.stopped.insert(11);
    mesh.cut(|a, b| a < 2 && b == 11);
    mesh.run(DETECTION_TICKS);
    mesh.always(200, |mesh| {
        mesh.agents[0].state_of(address(11)) == PeerHealth::Lost
    });
}

#[test]
fn an_hour_with_lost_packets_and_pausing_agents_moves_nothing() {
    let mut mesh = Mesh::new(9, 3);
    mesh.loss_percent = 2;
    for _ in 0..1_200 {
        mesh.stopped = BTreeSet::from([mesh.draw(9) as u8, mesh.draw(9) as u8]);
        mesh.always(30, |mesh| mesh.none_is_lost() && mesh.has_no_relay());
    }
}

#[test]
fn traffic_at_rest_is_twenty_pings_a_second_for_each_machine() {
    for size in [12, 48] {
        let mut mesh = Mesh::new(size, 3);
        mesh.sent = 0;
        mesh.run(10);
        assert_eq!(mesh.sent, 20 * usize::from(size) - 30);
    }
}

#[test]
fn two_providers_meet_through_the_third_and_return_together() {
    let mut mesh = Mesh::new(12, 3);
    mesh.cut(|a, b| (a % 3, b % 3) == (0, 1));
    mesh.always(45, Mesh::none_is_lost);
    mesh.always(300, Mesh::is_fully_connected);
    let relay_nodes: BTreeSet<_> = mesh
        .pairs()
        .filter_map(|(a, b)| mesh.relay_nodes(a, b)[0])
        .collect();
    assert_eq!(relay_nodes, BTreeSet::from([5, 8]), "both share the load");
    mesh.cut.clear();
    mesh.always(55, Mesh::is_fully_connected);
    assert!(mesh.has_no_relay());
}

#[test]
fn an_agent_that_gets_fewer_ticks_follows_the_return_of_the_other() {
    for slowness in 2..6 {
        let mut mesh = Mesh::new(12, 3);
        mesh.cut(|a, b| (a, b) == (9, 10));
        mesh.run(60);
        mesh.cut.clear();
        mesh.stopped.insert(10);
        let mut apart = 0;
        for _ in 0..200 {
            mesh.run(slowness);
            mesh.tick(10);
            apart += u32::from(!mesh.connects(9, 10));
        }
        assert!(apart <= 5 && mesh.has_no_relay(), "{slowness}: {apart}");
    }
}

#[test]
fn a_flapping_path_is_not_used() {
    let mut mesh = Mesh::new(12, 3);
    mesh.cut(|a, b| (a, b) == (9, 10));
    mesh.run(60);
    for _ in 0..10 {
        let cut = std::mem::take(&mut mesh.cut);
        mesh.always(30, Mesh::is_fully_connected);
        mesh.cut = cut;
        mesh.always(10, Mesh::is_fully_connected);
    }
}

#[test]
fn a_relay_does_not_cut_off_a_machine_without_an_agent() {
    for lasts in (30..120).step_by(7) {
        let mut mesh = Mesh::new(12, 3);
        mesh.stopped.insert(10);
        mesh.cut(|a, b| (a, b) == (9, 10));
        mesh.run(lasts);
        mesh.cut.clear();
        mesh.run(41);
        mesh.always(100, Mesh::is_fully_connected);
    }
}

#[test]
fn after_random_cuts_all_that_a_relay_node_reaches_are_connected() {
    for seed in 0..40 {
        let mut mesh = Mesh::new(10, 3);
        mesh.random = seed;
        for _ in 0..6 {
            let percent = mesh.draw(50);
            mesh.cut = mesh.pairs().filter(|_| mesh.draw(100) < percent).collect();
            let ticks = mesh.draw(80);
            mesh.run(ticks);
        }
        mesh.run(250);
        for (a, b) in mesh.pairs() {
            let has_relay = (3..9).any(|relay| mesh.has_path(a, relay) && mesh.has_path(relay, b));
            let can = has_relay || mesh.has_path(a, b);
            assert_eq!(mesh.connects(a, b), can, "seed {seed}: {a} and {b}");
        }
        mesh.cut.clear();
        mesh.run(150);
        assert!(
            mesh.agents.iter().all(FailoverAgent::is_at_rest),
            "seed {seed}"
        );
    }
}
