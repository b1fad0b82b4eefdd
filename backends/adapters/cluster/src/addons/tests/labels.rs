use super::*;
use quorate_model::scheduling::{EVICTION_ZONE, PROVIDER};
use quorate_placement::label::{REGION, ZONE};

/// Workers in these regions and zones, in the pools `p0`, `p1` and so on. The control plane nodes specify neither, so
/// their region and zone are `own`.
fn with_locations(engine: StorageEngine, spread: Domain, locations: &[(&str, &str)]) -> Manifest {
    let mut manifest = with_storage(engine, spread);
    let pools = &mut manifest.spec.node_pools;
    let worker = pools.split_off(1).remove(0);
    for (index, (region, zone)) in locations.iter().enumerate() {
        let mut pool = worker.clone();
        pool.name = format!("p{index}");
        (pool.region, pool.zone) = (Some((*region).to_owned()), Some((*zone).to_owned()));
        pools.push(pool);
    }
    manifest
}

fn put_node(api: &FakeApi, pool: &str, (region, zone): (&str, &str)) {
    let labels = json!({PROVIDER: "own", REGION: region, ZONE: zone});
    api.node(&format!("shop-{pool}-1"), "10.88.0.1", labels);
}

fn label_of(api: &FakeApi, pool: &str, key: &str) -> Value {
    let node = api.get(&format!("/api/v1/nodes/shop-{pool}-1")).unwrap();
    node["metadata"]["labels"][key].clone()
}

fn put_osd(api: &FakeApi, region: &str, zone: &str) {
    let labels = json!({"app": "rook-ceph-osd", "topology-location-region": region,
        "topology-location-zone": zone});
    let path = format!("/apis/apps/v1/namespaces/rook-ceph/deployments/{region}");
    api.put(&path, json!({"metadata": {"labels": labels}}));
}

#[tokio::test]
async fn zones_that_rook_refuses_get_their_region_unless_they_have_osds() {
    let locations = [
        ("west", "1"),
        ("north", "1"),
        ("fsn", "fsn-a"),
        ("east", "2"),
    ];
    for (osds, expected) in [
        (&[][..], ["own-own", "west-1", "north-1", "fsn-a", "2"]),
        (
            &[("west", "1"), ("east", "east-2")],
            ["own-own", "1", "north-1", "fsn-a", "east-2"],
        ),
        (
            &[("west", "1"), ("north", "1")],
            ["own-own", "west-1", "north-1", "fsn-a", "2"],
        ),
    ] {
        let manifest = with_locations(StorageEngine::RookCeph, Domain::Zone, &locations);
        let (api, access) = serve_api(manifest).await;
        let pools = ["cp", "p0", "p1", "p2", "p3"];
        for (pool, location) in pools.iter().zip([("own", "own")].iter().chain(&locations)) {
            put_node(&api, pool, *location);
        }
        for (region, zone) in osds {
            put_osd(&api, region, zone);
        }
        for _ in 0..2 {
            access.label_for_storage(&addresses()).await.unwrap();
            assert_eq!(pools.map(|pool| label_of(&api, pool, ZONE)), expected);
        }
    }
}

#[tokio::test]
async fn existing_nodes_of_longhorn_get_their_real_zone_for_evictions() {
    let locations = [("fsn", "a"), ("fsn", "b"), ("hel", "c")];
    let manifest = with_locations(StorageEngine::Longhorn, Domain::Provider, &locations);
    let (api, access) = serve_api(manifest).await;
    put_node(&api, "p0", ("fsn", "own"));
    put_node(&api, "p1", ("fsn", "b"));
    put_node(&api, "p2", ("fsn", "own"));
    access.label_for_storage(&addresses()).await.unwrap();
    let zones = |pool| [ZONE, EVICTION_ZONE].map(|key| label_of(&api, pool, key));
    assert_eq!(zones("p0"), ["own", "a"]);
    assert_eq!(
        zones("p1"),
        ["own", "b"],
        "its kubelet had put the real zone back"
    );
    assert_eq!(
        zones("p2")[1],
        Value::Null,
        "its pool has moved to another region"
    );
}
