//! Tests of leader election, back-off, and work that waits while there is no leader.

use super::*;
use ElectedComponent::{ControllerManager, Scheduler};

/// Returns a cluster whose two workers have run a workload for 30 s.
fn running_cluster(seed: u64) -> KubeFixture {
    let mut fixture = fixture(seed, &[("a", 2)]);
    fixture.deploy(spec("web", 2));
    fixture.run(secs(30));
    fixture
}

/// Returns the machines of the endpoints that kube-proxy on the machine `via` knows.
fn endpoints(fixture: &KubeFixture, via: u16, workload: WorkloadId) -> Vec<u16> {
    let endpoints = fixture.kube.endpoints(EndpointId(via), workload);
    endpoints.iter().map(|machine| machine.0).collect()
}

fn exits(fixture: &KubeFixture, of: ElectedComponent) -> Vec<(Time, Span)> {
    let exit = |(at, note): &(Time, KubeNote)| match note {
        KubeNote::Exited {
            component, backoff, ..
        } if *component == of => Some((*at, *backoff)),
        _ => None,
    };
    fixture.env.notes.iter().filter_map(exit).collect()
}

#[test]
fn a_leader_that_dies_is_replaced_when_its_lease_has_run_out() {
    for seed in 0..20 {
        let mut fixture = running_cluster(seed);
        let old = fixture.kube.leader(ControllerManager).unwrap();
        fixture.kill(old);
        let gap = fixture.until(|it| it.kube.leader(ControllerManager) != Some(old));
        assert!((13..=17).contains(&gap.as_secs()), "{gap}");
    }
}

#[test]
fn leaders_exit_after_ten_seconds_without_quorum() {
    let mut fixture = running_cluster(2);
    fixture.env.quorum = false;
    fixture.run(secs(8));
    fixture.env.quorum = true;
    fixture.run(secs(30));
    assert!(exits(&fixture, ControllerManager).is_empty());
    let lost = fixture.env.now();
    fixture.env.quorum = false;
    fixture.run(secs(14));
    for component in [ControllerManager, Scheduler] {
        let all = exits(&fixture, component);
        let gap = all[0].0.since(lost);
        assert!((8..=12).contains(&gap.as_secs()), "{component:?} {gap}");
        assert_eq!(fixture.kube.leader(component), None);
    }
}

#[test]
fn controller_back_off_grows_while_quorum_is_lost() {
    let mut fixture = running_cluster(2);
    let leader = fixture.kube.leader(ControllerManager).unwrap();
    // The standby instances die, so the former leader must return.
    for machine in (0..3).map(EndpointId).filter(|machine| *machine != leader) {
        fixture.kill(machine);
    }
    fixture.env.quorum = false;
    fixture.run(secs(900));
    let waits: Vec<u64> = exits(&fixture, ControllerManager)
        .iter()
        .map(|(_, wait)| wait.as_secs())
        .collect();
    assert_eq!(waits, [0, 10, 20, 40, 80, 160, 300, 300]);
    fixture.env.quorum = true;
    let gap = fixture.until(|fixture| fixture.kube.leader(ControllerManager).is_some());
    assert!((60..=320).contains(&gap.as_secs()), "{gap}");
}

#[test]
fn standby_leads_soon_after_a_quorum_loss() {
    for seed in 0..10 {
        let mut fixture = running_cluster(seed);
        fixture.env.quorum = false;
        fixture.run(secs(300));
        fixture.env.quorum = true;
        let gap = fixture.until(|fixture| fixture.kube.leader(Scheduler).is_some());
        assert!(gap <= secs(3), "{gap}");
        fixture.run(secs(700));
        let unready = |note: &KubeNote| matches!(note, KubeNote::Node { ready: false, .. });
        assert_eq!(fixture.times(unready), []);
        assert_eq!(fixture.evictions(), []);
    }
}

#[test]
fn new_controller_restarts_the_force_detach_timer() {
    let mut fixture = fixture(2, &[("a", 3)]);
    let (db, machine) = fixture.deploy_stateful(spec("db", 1));
    fixture.kill(machine);
    fixture.until(|fixture| !fixture.evictions().is_empty());
    fixture.run(secs(200));
    let old = fixture.kube.leader(ControllerManager);
    fixture.kill(old.unwrap());
    fixture.until(|fixture| fixture.kube.leader(ControllerManager) != old);
    let gap = fixture.until(|fixture| fixture.serving(db) == 1);
    assert!((362..=395).contains(&gap.as_secs()), "{gap}");
}

#[test]
fn no_pod_is_replaced_without_a_controller_leader() {
    let mut fixture = fixture(2, &[("a", 3), ("b", 3)]);
    let web = fixture.deploy(spec("web", 6));
    fixture.kill(EndpointId(3));
    fixture.until(|fixture| !fixture.taints().is_empty());
    fixture.run(secs(250));
    fixture.env.quorum = false;
    fixture.run(secs(100));
    assert!(fixture.evictions().is_empty());
    fixture.env.quorum = true;
    let back = fixture.env.now();
    fixture.until(|fixture| !fixture.evictions().is_empty());
    let gap = fixture.evictions()[0].since(back);
    assert!((299..=304).contains(&gap.as_secs()), "{gap}");
    fixture.until(|fixture| fixture.serving(web) == 6);
}

#[test]
fn new_pods_wait_for_a_scheduler() {
    let mut fixture = fixture(2, &[("a", 3)]);
    let web = fixture.deploy(spec("web", 2));
    fixture.env.quorum = false;
    fixture.run(secs(20));
    fixture.kube.scale(&mut fixture.env, web, 4);
    fixture.run(secs(60));
    assert_eq!(fixture.serving(web), 2);
    fixture.env.quorum = true;
    let gap = fixture.until(|fixture| fixture.serving(web) == 4);
    assert!(gap <= secs(45), "{gap}");
    assert_eq!(fixture.kube.counts(web).ready, 4);
}

#[test]
fn endpoints_lag_and_stay_unchanged_without_the_api() {
    let mut fixture = fixture(2, &[("a", 2), ("b", 2)]);
    let web = fixture.deploy(spec("web", 4));
    assert_eq!(endpoints(&fixture, 3, web), [3, 4, 5, 6]);
    fixture.run(secs(30));
    fixture.env.cut.insert(EndpointId(6));
    fixture.kill(EndpointId(3));
    fixture.run(secs(5));
    assert_eq!(
        endpoints(&fixture, 4, web),
        [3, 4, 5, 6],
        "no kube-proxy knows it yet"
    );
    assert!(!fixture.kube.serves(&fixture.env, web, EndpointId(3)));
    fixture.until(|fixture| !fixture.kube.ready_nodes(web).contains(&EndpointId(3)));
    assert_eq!(endpoints(&fixture, 4, web)[0], 3);
    fixture.run(secs(12));
    assert_eq!(endpoints(&fixture, 4, web), [4, 5]);
    assert_eq!(endpoints(&fixture, 6, web), [3, 4, 5, 6], "it is cut off");
    fixture.env.cut.clear();
    fixture.run(secs(15));
    assert_eq!(endpoints(&fixture, 6, web), [4, 5, 6]);
}

#[test]
fn each_endpoint_is_a_pod_with_a_container() {
    let mut fixture = fixture(2, &[("a", 2)]);
    let web = fixture.deploy(spec("web", 4));
    assert_eq!(endpoints(&fixture, 3, web), [3, 3, 4, 4]);
    let pods = fixture.kube.cluster_ip_endpoints(EndpointId(3), web);
    let pods: Vec<_> = pods.iter().map(|it| it.1).collect();
    let places = |fixture: &KubeFixture| -> Vec<(PodId, EndpointId, u32)> {
        let running = fixture.kube.containers(&fixture.env, web);
        let mut places: Vec<_> = running
            .map(|one| (one.pod, one.machine, one.start_count))
            .collect();
        places.sort_unstable_by_key(|(pod, machine, _)| (*machine, *pod));
        places
    };
    let first = places(&fixture);
    assert_eq!(
        first,
        [
            (pods[0], EndpointId(3), 1),
            (pods[1], EndpointId(3), 1),
            (pods[2], EndpointId(4), 1),
            (pods[3], EndpointId(4), 1)
        ]
    );
    fixture.kill(EndpointId(4));
    assert_eq!(places(&fixture), first[..2]);
    fixture.boot(EndpointId(4));
    fixture.until(|fixture| places(fixture).len() == 4);
    assert_eq!(
        places(&fixture)[3],
        (pods[3], EndpointId(4), 2),
        "another container"
    );
}

#[test]
fn node_ports_are_closed_until_kube_proxy_has_read_the_services() {
    let mut fixture = fixture(4, &[("a", 1)]);
    fixture.deploy(spec("web", 1));
    assert!(fixture.kube.opens_node_ports(EndpointId(3)));
    assert!(
        !fixture.kube.opens_node_ports(EndpointId(4)),
        "it has not joined"
    );
    fixture.add(EndpointId(4), "a", false);
    fixture.run(secs(6));
    assert!(
        !fixture.kube.opens_node_ports(EndpointId(4)),
        "it has just joined"
    );
    fixture.run(secs(2));
    assert!(fixture.kube.opens_node_ports(EndpointId(4)));
    // A machine that has just booted needs the API; a running machine keeps its rules.
    fixture.env.cut.extend([3, 4].map(EndpointId));
    fixture.kill(EndpointId(4));
    fixture.boot(EndpointId(4));
    fixture.run(secs(60));
    assert!(fixture.kube.opens_node_ports(EndpointId(3)));
    assert!(!fixture.kube.opens_node_ports(EndpointId(4)));
    fixture.env.cut.clear();
    fixture.run(secs(15));
    assert!(fixture.kube.opens_node_ports(EndpointId(4)));
}
