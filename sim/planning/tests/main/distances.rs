//! Latencies of a known cluster, compared with direct calculations.

use crate::common::{THREE_CLOUDS, assert_contains, design_of, parse_manifest};
use quorate_pages::PageTable;
use quorate_planning::data::PlanningData;
use quorate_planning::distance::{DistanceCosts, FlowLimit, distance};
use quorate_world::net::FlowLimits;

fn distance_costs(manifest: &str, data: &PlanningData) -> DistanceCosts {
    distance(&design_of(parse_manifest(manifest)), data)
}

fn is_near(a: f64, b: f64) -> bool {
    (a - b).abs() < 1e-9
}

/// The catalog's round-trip times: aws-gcp 1.5 ms, aws-htz 6 ms, and gcp-htz 7.1 ms (estimated from the distance).
#[test]
fn commit_waits_for_the_quorum_follower() {
    let found = distance_costs(THREE_CLOUDS, &PlanningData::built_in());
    let etcd = found.etcd.as_ref().expect("there is etcd");
    assert_eq!(etcd.members, 3);
    let commits = Vec::from_iter(etcd.commits.iter().map(|commit| {
        let follower = commit.completes.as_deref().unwrap_or("-");
        (commit.leader.as_str(), follower, commit.latency.ms)
    }));
    let expected = [
        ("shop/control-aws/1", "shop/control-gcp/1", 2.5),
        ("shop/control-gcp/1", "shop/control-aws/1", 2.5),
        ("shop/control-htz/1", "shop/control-aws/1", 7.0),
    ];
    assert_eq!(commits, expected);
    assert!(etcd.commits.iter().all(|one| !one.latency.measured));
    let without: Vec<_> = etcd
        .without
        .iter()
        .map(|one| (one.provider.as_str(), one.worst.map(|latency| latency.ms)))
        .collect();
    let far = etcd.farthest.ms + 1.0;
    assert!((8.0..8.3).contains(&far), "{far}");
    assert_eq!(
        without,
        [("aws", Some(far)), ("gcp", Some(7.0)), ("htz", Some(2.5))]
    );
}

/// From gcp, the API servers are 0.5 (same zone), 1.5 and 7.1 ms away. Leaders and quorums are as in the previous test.
#[test]
fn api_latency_sums_all_legs() {
    let found = distance_costs(THREE_CLOUDS, &PlanningData::built_in());
    let htz_gcp = found.etcd.as_ref().expect("etcd").farthest.ms;
    let region = "gcp/europe-west3";
    let gcp = found.api.iter().find(|it| it.region == region);
    let gcp = gcp.expect("an entry");
    let at = found.regions.iter().position(|it| it == region);
    let inside = at.map(|at| found.round_trips[at][at].ms).expect("a region");
    let read = (inside + 1.5 + htz_gcp) / 3.0 + 5.0;
    assert!(is_near(gcp.read.ms, read), "{} {read}", gcp.read.ms);
    // Of the nine pairs of API server and leader, three are on the same node, and each of the three round trips occurs
    // twice.
    let hop = 2.0 * (1.5 + 6.0 + htz_gcp) / 9.0;
    let quorum_wait = (1.5 + 1.5 + 6.0) / 3.0;
    assert!(is_near(gcp.consistent_read.ms, read + hop + quorum_wait));
    assert!(is_near(gcp.write.ms, read + hop + quorum_wait + 1.0));
    let worst = htz_gcp + 5.0 + htz_gcp.max(6.0).max(1.5 + 4.5) + 1.5 + 1.0;
    assert!(
        is_near(gcp.worst_write.ms, worst.max(htz_gcp + 5.0 + 6.0 + 1.0)),
        "{worst}"
    );
}

/// `orders` runs at htz, with volume replicas at htz, at aws and in the rack. The latency to the rack is unknown, so 25
/// ms is assumed.
#[test]
fn volume_write_waits_for_the_farthest_replica() {
    let found = distance_costs(THREE_CLOUDS, &PlanningData::built_in());
    let [orders] = &found.storage[..] else {
        panic!("one workload with data, one place: {:?}", found.storage);
    };
    assert_eq!(
        (orders.workload.as_str(), orders.region.as_str()),
        ("orders", "htz/fsn1")
    );
    assert_eq!(
        (orders.replicas, orders.nearest.ms, orders.farthest.ms),
        (3, 26.0, 26.0)
    );

    let two = THREE_CLOUDS.replace("longhorn, replicas: 3", "longhorn, replicas: 2");
    let two = &distance_costs(&two, &PlanningData::built_in()).storage[0];
    assert_eq!(
        (two.replicas, two.nearest.ms, two.farthest.ms),
        (2, 7.0, 26.0)
    );

    // A write goes to the primary replica, and from there to the others. aws is 6 ms from htz and 25 ms from the rack.
    let ceph = THREE_CLOUDS.replace("engine: longhorn", "engine: rook-ceph");
    let ceph = &distance_costs(&ceph, &PlanningData::built_in()).storage[0];
    assert_eq!(
        ceph.farthest.ms, 51.0,
        "to the rack, and back to either of the others"
    );
    assert!(
        (26.0..27.0).contains(&ceph.nearest.ms),
        "{:?}",
        ceph.nearest
    );
}

/// Without a disk at htz, `orders` still runs there, but Ceph has only aws and the rack for its replicas.
#[test]
fn volume_write_ignores_workers_that_store_no_replicas() {
    let ceph = THREE_CLOUDS.replace("engine: longhorn", "engine: rook-ceph");
    let ceph = ceph.replacen("      disks: [{ size: 200Gi }]\n", "", 1);
    let orders = &distance_costs(&ceph, &PlanningData::built_in()).storage[0];
    assert_eq!((orders.region.as_str(), orders.replicas), ("htz/fsn1", 2));
    // The nearest primary is at aws, 6 ms away, and sends to the rack in 25 ms. The sync takes 1 ms.
    assert_eq!(orders.nearest.ms, 32.0);
}

#[test]
fn mesh_flow_is_limited_by_agent_or_window() {
    let row = "key,value,low,high,unit,meaning,date,source,evidence\n\
        mesh.rate,7000,300,9000,Mbit/s,own bench,2026-11,own bench,measured\n";
    let data =
        PlanningData::with_files(&[("assumptions.csv".to_owned(), row.to_owned())]).expect("good");
    let found = distance_costs(THREE_CLOUDS, &data);
    let flow = |a: &str, b: &str| {
        let flow = found
            .mesh
            .iter()
            .find(|one| one.between == (a.to_owned(), b.to_owned()));
        flow.map(|flow| (flow.mbit_per_s, flow.limit))
            .expect("a pair")
    };
    assert_eq!(
        flow("aws/eu-central-1", "gcp/europe-west3"),
        (7_000.0, FlowLimit::Agent)
    );
    let (rate, limit) = flow("aws/eu-central-1", "rack");
    assert_eq!(limit, FlowLimit::Window);
    assert!(is_near(rate, 3_145_728.0 * 8.0 / 0.025 / 1e6), "{rate}");
    assert_eq!(found.mesh.len(), 6, "four places");
}

#[test]
fn simulated_flows_have_the_limits_of_the_tables() {
    let data = PlanningData::built_in();
    let of_the_tables = FlowLimits {
        agent_mbit_per_s: data.assumption("mesh.rate").value,
        window_bytes: data.assumption("tcp.window").value,
    };
    assert_eq!(FlowLimits::DEFAULT, of_the_tables);
}

#[test]
fn section_marks_estimates() {
    let section = distance_costs(THREE_CLOUDS, &PlanningData::built_in()).section();
    assert_eq!(section.id, "distance");
    let tables: Vec<&PageTable> = section.tables().collect();
    let ids: Vec<&str> = tables.iter().map(|table| &*table.id).collect();
    let expected = [
        "request-latency",
        "etcd-commit",
        "etcd-commit-without",
        "api-latency",
        "storage-latency",
        "mesh-throughput",
        "round-trips",
    ];
    assert_eq!(ids, expected);
    let matrix = tables.last().expect("a matrix");
    assert_eq!(matrix.rows.len() + 1, matrix.columns.len());
    assert!(
        matrix.rows[0][3].text.starts_with('~'),
        "{:?}",
        matrix.rows[0]
    );
    assert_contains(&section.lead, "; etcd commits in ~2.5 to ~7.0 ms");
}
