//! Partial failures on nine machines at the providers `a` (0, 3 and 6), `b` and `c`.

use super::*;
use crate::Obstacle;
use crate::ballot::Symptom;

const SEEDS: std::ops::Range<u64> = 0..2;

const LARGE: LinkFault = LinkFault {
    drops_large: true,
    ..loss(0)
};
const SLOW: LinkFault = LinkFault {
    delay_ticks: 5,
    ..loss(0)
};

const fn loss(loss_percent: u64) -> LinkFault {
    LinkFault {
        loss_percent,
        delay_ticks: 0,
        jitter_ticks: 0,
        drops_large: false,
    }
}

fn leaves_a(from: u8, to: u8) -> bool {
    from.is_multiple_of(3) && !to.is_multiple_of(3)
}

fn crosses_a(from: u8, to: u8) -> bool {
    leaves_a(from, to) || leaves_a(to, from)
}

fn joins_a_and_b(from: u8, to: u8) -> bool {
    from % 3 + to % 3 == 1
}

impl Mesh {
    fn measured(seed: u64) -> Self {
        Self::measured_machines(9, seed)
    }

    fn measured_machines(count: u8, seed: u64) -> Self {
        let mut mesh = Self::new(count, 3);
        let machines = |first: u8| (first..count).step_by(3).map(address).collect();
        let pods = (0..count.min(6))
            .map(|it| (address(it), Ipv4Addr::new(10, 244, it, 2)))
            .collect();
        for agent in &mut mesh.agents {
            agent.settings.degradation = DegradationSettings {
                providers: ["a", "b", "c"]
                    .map(str::to_owned)
                    .into_iter()
                    .zip((0..3).map(machines))
                    .collect(),
                avoids_degraded: true,
                drain_seconds: Some(20),
                avoided: Vec::new(),
            };
            agent.set_probe_pods(&pods);
        }
        mesh.random = seed;
        mesh.run(100 + seed % 30);
        mesh
    }

    fn degrade(&mut self, fault: LinkFault, is_affected: impl Fn(u8, u8) -> bool) {
        let links = self.pairs().flat_map(|(a, b)| [(a, b), (b, a)]);
        self.faults.extend(
            links
                .filter(|it| is_affected(it.0, it.1))
                .map(|it| (it, fault)),
        );
    }

    fn all_avoid(&self, machines: &[u8]) -> bool {
        let mut avoided = self.agents.iter().map(|it| it.avoidance().machines.keys());
        avoided.all(|it| it.copied().map(number).eq(machines.iter().copied()))
    }

    fn is_unchanged(&self) -> bool {
        self.all_avoid(&[]) && self.agents.iter().all(|it| it.relay_orders().is_empty())
    }

    /// Runs until `condition` is true, and returns whether that happened within `ticks`.
    fn within(&mut self, ticks: u64, condition: impl Fn(&Self) -> bool) -> bool {
        (0..ticks).any(|_| {
            self.run(1);
            condition(self)
        })
    }
}

#[test]
fn all_agents_avoid_a_degraded_provider_within_twelve_seconds() {
    let both: fn(u8, u8) -> bool = crosses_a;
    for seed in SEEDS {
        for (fault, links, symptom) in [
            (loss(15), both, Symptom::Loss),
            (loss(30), both, Symptom::Loss),
            (loss(60), both, Symptom::Loss),
            (loss(30), leaves_a, Symptom::Loss),
            (LARGE, both, Symptom::LargePackets),
            (SLOW, both, Symptom::Delay),
        ] {
            let mut mesh = Mesh::measured(seed);
            mesh.degrade(fault, links);
            assert!(
                mesh.within(120, |it| it.all_avoid(&[0, 3, 6])),
                "{fault:?}, seed {seed}"
            );
            mesh.run(100);
            mesh.always(200, |it| it.all_avoid(&[0, 3, 6]) && it.has_no_relay());
            let avoidance = mesh.agents[4].avoidance();
            assert_eq!(avoidance.provider.as_deref(), Some("a"));
            assert_eq!(avoidance.machines[&address(3)], symptom);
            assert_eq!(mesh.agents[1].working_witnesses(), [1, 2].map(address));
        }
    }
}

#[test]
fn heavy_loss_at_a_provider_rarely_looks_like_a_failed_link() {
    let starts_relay = |seed: &u64| {
        let mut mesh = Mesh::measured(*seed);
        mesh.degrade(loss(60), crosses_a);
        mesh.within(120, |it| !it.has_no_relay())
    };
    let seeds: Vec<_> = (0..30).filter(starts_relay).collect();
    assert!(seeds.len() <= 2, "{seeds:?}");
}

#[test]
fn a_lossy_relay_is_better_than_a_failed_link() {
    let mut mesh = Mesh::measured(0);
    mesh.degrade(loss(35), |_, _| true);
    mesh.cut(|a, b| (a, b) == (3, 4));
    assert!(mesh.within(300, |it| it.connects(3, 4)));
}

#[test]
fn a_provider_is_drained_first_and_returns_after_a_healthy_minute() {
    let mut mesh = Mesh::measured(0);
    mesh.degrade(LARGE, crosses_a);
    mesh.run(100);
    assert_eq!(mesh.agents[1].avoidance().draining.len(), 3);
    mesh.faults.clear();
    mesh.always(590, |it| it.all_avoid(&[0, 3, 6]));
    assert!(mesh.agents[1].avoidance().draining.is_empty());
    assert!(mesh.within(60, |it| it.agents.iter().all(FailoverAgent::is_at_rest)));
}

#[test]
fn one_degraded_node_is_avoided_without_its_provider() {
    for seed in SEEDS {
        for fault in [Some(loss(30)), Some(LARGE), Some(SLOW), None] {
            let mut mesh = Mesh::measured(seed);
            match fault {
                Some(fault) => mesh.degrade(fault, |a, b| a == 3 || b == 3),
                None => mesh.not_forwarding.extend([3]),
            }
            assert!(
                mesh.within(120, |it| it.all_avoid(&[3])),
                "{fault:?}, seed {seed}"
            );
            mesh.always(100, |it| it.all_avoid(&[3]));
        }
    }
}

#[test]
fn a_fault_of_all_paths_changes_nothing_when_it_starts_or_ends() {
    for seed in SEEDS {
        for fault in [
            loss(2),
            loss(4),
            loss(8),
            loss(15),
            loss(30),
            loss(60),
            LARGE,
            SLOW,
        ] {
            let mut mesh = Mesh::measured(seed);
            mesh.degrade(fault, |a, b| seed % 2 == 0 || a % 3 != b % 3);
            assert!(
                !mesh.within(300, |it| !it.is_unchanged()),
                "{fault:?}, seed {seed}"
            );
            mesh.faults.clear();
            mesh.always(200, Mesh::is_unchanged);
        }
    }
}

#[test]
fn an_hour_of_light_loss_on_all_paths_changes_nothing() {
    for seed in 4..9 {
        let mut mesh = Mesh::measured_machines(3, seed);
        mesh.degrade(loss(2), |_, _| true);
        assert!(!mesh.within(36_000, |it| !it.is_unchanged()), "seed {seed}");
    }
}

#[test]
fn a_degraded_provider_is_avoided_despite_light_loss_on_the_other_paths() {
    for seed in SEEDS {
        let mut mesh = Mesh::measured(seed);
        mesh.degrade(loss(1), |_, _| true);
        mesh.run(600);
        mesh.degrade(loss(30), crosses_a);
        assert!(
            mesh.within(120, |it| it.all_avoid(&[0, 3, 6])),
            "seed {seed}"
        );
    }
}

#[test]
fn a_provider_that_stays_slow_after_loss_on_all_paths_is_avoided() {
    for seed in SEEDS {
        let mut mesh = Mesh::measured(seed);
        mesh.degrade(loss(15), |_, _| true);
        mesh.run(200);
        mesh.faults.clear();
        mesh.degrade(SLOW, crosses_a);
        assert!(
            mesh.within(1_200, |it| it.all_avoid(&[0, 3, 6])),
            "seed {seed}"
        );
    }
}

#[test]
fn a_policy_that_blocks_all_pings_to_pods_changes_nothing() {
    for seed in SEEDS {
        let mut mesh = Mesh::measured(seed);
        mesh.not_forwarding.extend(0..9);
        mesh.always(200, Mesh::is_unchanged);
    }
}

#[test]
fn busy_machines_and_pausing_agents_change_nothing() {
    let mut mesh = Mesh::measured(0);
    mesh.degrade(
        LinkFault {
            jitter_ticks: 4,
            ..loss(0)
        },
        leaves_a,
    );
    for _ in 0..60 {
        mesh.stopped = BTreeSet::from([mesh.draw(9) as u8, mesh.draw(9) as u8]);
        mesh.always(30, Mesh::is_unchanged);
    }
}

#[test]
fn one_outage_is_no_degradation() {
    for ticks in [3, 15, 200] {
        let mut mesh = Mesh::measured(0);
        mesh.cut(leaves_a);
        mesh.always(ticks, Mesh::is_unchanged);
        mesh.cut.clear();
        mesh.always(200, Mesh::is_unchanged);
    }
}

#[test]
fn avoidance_ends_when_a_second_provider_fails() {
    for second in [loss(30), loss(100)] {
        let mut mesh = Mesh::measured(0);
        mesh.degrade(LARGE, crosses_a);
        assert!(mesh.within(120, |it| it.all_avoid(&[0, 3, 6])));
        mesh.degrade(second, |a, b| (a % 3 == 1) != (b % 3 == 1));
        assert!(mesh.within(80, |it| it.all_avoid(&[])), "{second:?}");
        mesh.always(200, |it| it.all_avoid(&[]));
    }
}

#[test]
fn a_provider_is_not_avoided_if_the_others_cannot_take_over() {
    for obstacle in [
        Obstacle::TooFewPods,
        Obstacle::AvoidedByManifest,
        Obstacle::Disabled,
    ] {
        let mut mesh = Mesh::measured(0);
        for agent in &mut mesh.agents {
            match obstacle {
                Obstacle::TooFewPods => {
                    agent.set_ready_pods([(address(3), 9), (address(4), 1)].into())
                }
                Obstacle::Disabled => agent.settings.degradation.avoids_degraded = false,
                _ => agent.settings.degradation.avoided = [1, 4, 7].map(address).into(),
            }
        }
        mesh.degrade(loss(30), crosses_a);
        mesh.always(200, Mesh::is_unchanged);
        let status = mesh.agents[2].status();
        assert_eq!(status.obstacle, Some(obstacle));
        assert!((0.3..0.7).contains(&status.links["a"].loss), "{status:?}");
    }
}

#[test]
fn a_witness_that_restarts_does_not_interrupt_the_avoidance() {
    let mut mesh = Mesh::measured(0);
    mesh.degrade(loss(30), crosses_a);
    mesh.run(100);
    mesh.agents[1] = FailoverAgent::new(mesh.agents[1].settings.clone());
    mesh.agents[1].set_peers((0..9).filter(|it| *it != 1).map(|it| (address(it), true)));
    mesh.run(11);
    mesh.always(300, |it| it.all_avoid(&[0, 3, 6]));
}

#[test]
fn a_fourth_witness_neither_interrupts_nor_prolongs_the_avoidance() {
    let mut mesh = Mesh::measured(0);
    mesh.degrade(loss(30), crosses_a);
    mesh.run(100);
    for agent in &mut mesh.agents {
        agent.settings.witnesses.push(address(3));
    }
    mesh.always(300, |it| it.all_avoid(&[0, 3, 6]));
    mesh.faults.clear();
    assert!(mesh.within(900, |it| it.all_avoid(&[])));
}

#[test]
fn a_degraded_path_is_relayed_through_the_third_provider() {
    for seed in SEEDS {
        for fault in [loss(15), loss(60), LARGE, SLOW] {
            let mut mesh = Mesh::measured(seed);
            mesh.degrade(fault, joins_a_and_b);
            mesh.always(120, |it| it.all_avoid(&[]));
            let is_relayed = |mesh: &Mesh| {
                mesh.pairs()
                    .all(|(a, b)| mesh.relay_nodes(a, b)[0].is_some() == joins_a_and_b(a, b))
            };
            let differs =
                |it: &Mesh| !(is_relayed(it) && it.is_fully_connected() && it.all_avoid(&[]));
            assert!(!mesh.within(100, differs), "{fault:?}, seed {seed}");
            mesh.faults.clear();
            mesh.run(200);
            mesh.agents.iter_mut().for_each(|it| it.skip(600));
            assert!(
                mesh.within(20, |it| !is_relayed(it)),
                "{fault:?}, seed {seed}"
            );
            assert!(
                mesh.within(3, Mesh::has_no_relay),
                "both ends return together"
            );
        }
    }
}

#[test]
fn no_relay_is_ordered_while_an_agent_would_not_follow() {
    let mut mesh = Mesh::measured(0);
    mesh.stopped.insert(4);
    mesh.run(150);
    mesh.degrade(LARGE, joins_a_and_b);
    mesh.always(200, |it| it.has_no_relay() && it.is_fully_connected());
}

#[test]
fn a_flapping_link_causes_at_most_three_switches_in_ten_minutes() {
    for links in [crosses_a, joins_a_and_b] {
        for (fault, bad, good) in [(loss(100), 60, 140), (loss(30), 150, 850)] {
            let (mut mesh, mut switches) = (Mesh::measured(0), Vec::new());
            for tick in 0..7_000 {
                match tick % (bad + good) {
                    0 => mesh.degrade(fault, links),
                    phase if phase == bad => mesh.faults.clear(),
                    _ => {}
                }
                mesh.run(1);
                let state = mesh.agents[1].state_of(address(3));
                let is_away = state != PeerHealth::Responds || mesh.relay_nodes(1, 3)[0].is_some();
                if state != PeerHealth::Unknown && is_away == (switches.len() % 2 == 0) {
                    switches.push(tick);
                }
            }
            let is_rare = switches.windows(4).all(|it| it[3] - it[0] >= 6_000);
            assert!(!switches.is_empty() && is_rare, "{fault:?}: {switches:?}");
        }
    }
}
