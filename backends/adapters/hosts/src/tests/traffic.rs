//! The traffic share: how it is read, and how it reaches load balancers.

use super::call;
use super::scripted_runner::{argument, hosts};
use quorate_model::call::{Reply, Verb};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use quorate_model::traffic::TrafficShare;
use serde_json::{from_value, json};

fn probe(share: &str) -> String {
    format!(
        "owner shop 0000000000000007 shop/w/1\nproxy balancer e1 a a yes\nshare {share} web/http\n"
    )
}

fn rollback_share(epoch: u64) -> TrafficShare {
    TrafficShare {
        epoch,
        ..TrafficShare::default()
    }
}

#[tokio::test]
async fn incomplete_traffic_status_is_an_error() {
    let outputs = [
        "share 5 1 30\nlistener web/http 1 2 3 4 5 6\n",
        "share 5 1 \n",
        "share 5 1 30\nlistener web/http 1 2 3\n",
    ];
    let (adapter, _) = hosts(&outputs, None, true);
    let machine = ResourceId::new("shop/lb/1");
    let status = adapter.traffic(&machine, &[]).await.unwrap();
    let (old, new) = (status.listeners[0].old, status.listeners[0].new);
    assert_eq!(
        (status.share.percent, old.connections, new.healthy),
        (30, 3, 4)
    );
    assert!(adapter.traffic(&machine, &[]).await.is_err());
    assert!(adapter.traffic(&machine, &[]).await.is_err());
}

#[tokio::test]
async fn new_load_balancer_gets_the_newest_share() {
    for (recorded, response, expected, shifted) in [
        (4, "share 5 2 50 web/http", "5 2 50", "80"),
        (6, "share 5 2 50 web/http", "6 0 0", "80"),
        (4, "", "5 1 10", ""),
    ] {
        let (adapter, jobs) = hosts(&[probe("5 1 10").as_str(), response, ""], None, true);
        let adapter = adapter.with_shares(false, move || Some(rollback_share(recorded)));
        let observe = call(Verb::Probe, None, Kind::Host, &[]);
        adapter
            .host_keys
            .put(&observe.target.machine(), "key")
            .unwrap();
        adapter.call(&observe).await.unwrap();
        let forward = json!({"role": "web/http", "api": false, "port": 80, "target_port": 1, "backends": [], "check": {}});
        let forwards = vec![from_value(forward).unwrap()];
        let spec = ResourceSpec::LoadBalancer { forwards };
        let mut create = call(Verb::Create, Some(spec), Kind::LoadBalancer, &[]);
        create.target = ResourceId::new("shop/w/2/balancer");
        adapter.call(&create).await.unwrap();
        let install = jobs.lock().unwrap()[2].clone();
        let found = ["Q_SHARE", "Q_SHIFTED", "Q_DIRECT"].map(|it| argument(&install, it));
        assert_eq!(found, [expected, shifted, "80"].map(Some));
    }
}

#[tokio::test]
async fn load_balancer_that_missed_a_rollback_has_drifted() {
    for (is_service, recorded, expected) in [(false, 4, 0xe1), (false, 6, 0), (true, 4, 0)] {
        let (current, outdated) = (probe("6 0 0"), probe("5 2 50"));
        let (adapter, _) = hosts(&[current.as_str(), outdated.as_str()], None, true);
        let adapter = adapter.with_shares(is_service, move || Some(rollback_share(recorded)));
        let observe = call(Verb::Probe, None, Kind::Host, &[]);
        for fingerprint in [0xe1_u64, expected] {
            let Ok(Reply::Machine(report)) = adapter.call(&observe).await else {
                panic!("a probe returns a report");
            };
            assert_eq!(report.installed, [(Kind::LoadBalancer, fingerprint)]);
        }
    }
}
