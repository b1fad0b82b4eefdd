//! Tests which jobs each call runs, using a runner that returns prepared output.

mod mesh;
mod packages;
mod scripted_runner;
mod traffic;

use super::*;
use crate::scripts::{ISCSI, MARK_PREPARED, RBD};
use quorate_model::call::{AdapterId, IdempotencyKey as CallKey};
use quorate_model::mesh::{MachineAddresses as At, MeshKey, MeshPeer};
use quorate_model::resource::{Kind, MachineAccess, PodBridge, Resource, ResourceSpec};
use scripted_runner::{argument, hosts};

pub(crate) fn call(verb: Verb, spec: Option<ResourceSpec>, kind: Kind, peers: &[MeshPeer]) -> Call {
    let target = ResourceId::new("shop/w/1").child(kind.on_machine().unwrap_or("x"));
    let resource = spec.map(|spec| {
        Arc::new(Resource {
            id: target.clone(),
            provider: "lab".to_owned(),
            spec,
        })
    });
    Call {
        adapter: AdapterId::Machines,
        verb,
        target,
        kind,
        resource,
        key: CallKey(1),
        addresses: Vec::new(),
        peers: peers.iter().cloned().collect(),
        serial: None,
    }
}

fn peer() -> ResourceSpec {
    ResourceSpec::Peer {
        address: Ipv4Addr::new(10, 88, 0, 1),
        port: 51820,
        mtu: 1420,
        underlay: "lab".to_owned(),
        dial_out: false,
        pods: None,
        access: MachineAccess::default(),
    }
}

fn kubernetes(version: &str) -> ResourceSpec {
    ResourceSpec::Host {
        kubernetes: version.to_owned(),
        is_control_plane: false,
        pods: Some(PodBridge {
            subnet: "10.244.7.0/24".parse().unwrap(),
            all: "10.244.0.0/16".parse().unwrap(),
            mtu: 1420,
        }),
        iscsi: false,
        egress: quorate_manifest::manifest::Egress::default(),
    }
}

fn mesh_peers() -> Vec<MeshPeer> {
    let mesh_peer = |n: u8| {
        let destination = At {
            public: Some(Ipv4Addr::new(192, 0, 2, n)),
            private: None,
        };
        let machine = ResourceId::new(format!("shop/w/{n}"));
        MeshPeer::new(&machine, &peer(), MeshKey([n; 32]), destination).unwrap()
    };
    vec![mesh_peer(1), mesh_peer(2)]
}

#[tokio::test]
async fn call_sends_the_owner_and_whether_the_job_changes_anything() {
    let host = ResourceSpec::Host {
        kubernetes: String::new(),
        is_control_plane: false,
        pods: None,
        iscsi: false,
        egress: quorate_manifest::manifest::Egress::default(),
    };
    let links = ResourceSpec::Links { keepalive_s: 25 };
    let balancer = ResourceSpec::LoadBalancer {
        forwards: Vec::new(),
    };
    let proxy = ResourceSpec::ApiProxy {
        name: "api.shop.internal".to_owned(),
        port: 7443,
        servers: Vec::new(),
    };
    let key = format!("key {}", MeshKey([1; 32]));
    for (verb, kind, spec) in [
        (Verb::Probe, Kind::Host, None),
        (Verb::Create, Kind::Host, Some(host.clone())),
        (Verb::Update, Kind::Host, Some(host)),
        (Verb::Create, Kind::Peer, Some(peer())),
        (Verb::Update, Kind::Links, Some(links)),
        (Verb::Create, Kind::Host, Some(kubernetes("v1.35.2"))),
        (Verb::Create, Kind::LoadBalancer, Some(balancer.clone())),
        (Verb::Update, Kind::LoadBalancer, Some(balancer)),
        (Verb::Create, Kind::ApiProxy, Some(proxy)),
        (Verb::Delete, Kind::LoadBalancer, None),
        (Verb::Delete, Kind::ApiProxy, None),
        (Verb::Delete, Kind::Host, None),
        (Verb::Delete, Kind::Peer, None),
        (Verb::Delete, Kind::Links, None),
    ] {
        let (hosts, jobs) = hosts(&[&key], None, true);
        let outcome = hosts.call(&call(verb, spec, kind, &mesh_peers())).await;
        assert!(outcome.is_ok(), "{verb} {kind}: {outcome:?}");
        let jobs = jobs.lock().unwrap();
        assert_eq!(jobs.len(), 1, "one request, one answer");
        assert_eq!(
            argument(&jobs[0], "Q_OWNER"),
            Some("shop 0000000000000007 shop/w/1")
        );
        assert_eq!(jobs[0].mutates, verb != Verb::Probe, "{verb} {kind}");
    }
}

#[tokio::test]
async fn call_checks_rbd_only_in_the_pools_that_mount_volumes_of_ceph() {
    for (pool, expected) in [("w", true), ("other", false)] {
        let (hosts, jobs) = hosts(&[""], None, true);
        let hosts = hosts.with_ceph_pools(vec![pool.to_owned()]);
        let create = call(Verb::Create, Some(kubernetes("1.35.2")), Kind::Host, &[]);
        assert_eq!(hosts.call(&create).await, Ok(Reply::Done));
        assert_eq!(jobs.lock().unwrap()[0].parts.contains(&RBD), expected);
    }
}

#[tokio::test]
async fn call_prepares_iscsi_only_where_needed() {
    for expected in [false, true] {
        let mut spec = kubernetes("1.35.2");
        if let ResourceSpec::Host { iscsi, .. } = &mut spec {
            *iscsi = expected;
        }
        let (hosts, jobs) = hosts(&[""], None, true);
        let create = call(Verb::Create, Some(spec), Kind::Host, &[]);
        assert_eq!(hosts.call(&create).await, Ok(Reply::Done));
        let job = &jobs.lock().unwrap()[0];
        let output = argument(job, "Q_ISCSI").unwrap();
        assert_eq!(!output.is_empty(), expected);
        let parts = &job.parts;
        assert_eq!(parts.contains(&ISCSI), expected);
        assert_eq!(parts.last(), Some(&MARK_PREPARED), "the mark comes last");
    }
}

#[tokio::test]
async fn call_refuses_invalid_requests_without_connecting() {
    use ErrorClass::{Busy, Invalid};
    let etcd = ResourceSpec::EtcdMember {
        heartbeat_ms: 100,
        election_ms: 1000,
        address: [10, 88, 0, 1].into(),
    };
    let links = ResourceSpec::Links { keepalive_s: 25 };
    let missing = PathBuf::from("/nonexistent/quorate");
    let cases = [
        (Verb::Create, Kind::Host, Some(kubernetes("1.33")), Invalid),
        (Verb::Create, Kind::EtcdMember, Some(etcd), Invalid),
        (Verb::Delete, Kind::Worker, None, Invalid),
        (Verb::Drain, Kind::Worker, None, Invalid),
        (Verb::Create, Kind::Host, None, Invalid),
        (Verb::Create, Kind::Peer, Some(peer()), Invalid),
        (Verb::Create, Kind::Links, Some(links), Busy),
    ];
    for (verb, kind, spec, class) in cases {
        let (hosts, _) = hosts(&[], Some(missing.clone()), true);
        let error = hosts.call(&call(verb, spec, kind, &[])).await.unwrap_err();
        assert_eq!(error.class, class, "{verb} {kind}: {error}");
    }
    let (hosts, _) = hosts(&[], None, false);
    let probe = call(Verb::Probe, None, Kind::Host, &[]);
    let error = hosts.call(&probe).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Busy);
    assert!(error.detail.contains("shop/w/1"));
}

#[tokio::test]
async fn probe_reports_maintenance_only_with_a_window() {
    let probe = "owner shop 0000000000000007 shop/w/1\nreboot due\nupdates 3\n";
    let observe = call(Verb::Probe, None, Kind::Machine, &[]);
    let maintenance = |days: &[&str], duration: &str| {
        let window = serde_json::json!({"days": days, "start": "00:00", "duration": duration});
        serde_json::from_value(serde_json::json!({"window": window, "updates": "security"})).ok()
    };
    for (maintenance, expected, found) in [
        (None, "", None),
        (maintenance(&[], "1d"), "security", Some(None)),
        (maintenance(&[], "0s"), "security", Some(Some(()))),
    ] {
        let (hosts, jobs) = hosts(&[probe], None, true);
        let response = hosts.with_maintenance(maintenance).call(&observe).await;
        let Ok(Reply::Machine(report)) = response else {
            panic!("{response:?}")
        };
        let report = report.maintenance;
        assert_eq!(report.map(|report| report.opens_s.map(drop)), found);
        assert!(report.is_none_or(|report| report.reboot && report.updates == 3));
        assert_eq!(
            argument(&jobs.lock().unwrap()[0], "Q_UPDATES"),
            Some(expected)
        );
    }
}

#[tokio::test]
async fn a_failed_login_is_retried_only_while_a_first_boot_script_may_still_run() {
    for (pool, verb, class) in [
        ("w", Verb::Create, ErrorClass::Retryable),
        ("w", Verb::Update, ErrorClass::Auth),
        ("other", Verb::Create, ErrorClass::Auth),
    ] {
        let (adapter, _) = hosts(&[], None, true);
        let adapter = adapter.with_late_login_pools(vec![pool.to_owned()]);
        let refusal = ApiError::new(ErrorClass::Auth, "another host key");
        adapter.runner.push_error(refusal);
        let prepare = call(verb, Some(kubernetes("")), Kind::Host, &[]);
        assert_eq!(adapter.call(&prepare).await.unwrap_err().class, class);
    }
}
