use super::snapshot::{ChangeAttempt, SNAPSHOT_TASK, take_snapshot};
use crate::detached_jobs::DetachedJob;
use crate::fake::{
    access, addresses, assert_contains, assert_error, machines_with_etcd, node_files,
};
use crate::{ClusterAccess, ClusterAdapter, SnapshotDir};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use quorate_fake_cluster::{
    FakeApi, FakeMachines, FakeRunner, TestEtcd, TestPki, call, control_plane, credentials,
    manifest,
};
use quorate_model::call::{Call, CallResult, ClusterView, ErrorClass, MemberView, Reply, Verb};
use quorate_model::resource::{Resource, ResourceId, ResourceSpec};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

type Access = ClusterAccess<FakeRunner>;

/// Real etcd with this many members, and their nodes.
async fn start_lab(members: u32) -> (TestEtcd, FakeApi, Access) {
    let etcd = TestEtcd::start_cluster(members);
    let (lab, api) = machines_with_etcd(&etcd, 9).await;
    for number in 1..=9 {
        let address = etcd.address(number).to_string();
        let labels = json!({"node-role.kubernetes.io/control-plane": ""});
        api.node(&format!("shop-cp-{number}"), &address, labels);
    }
    (etcd, api, access(&Arc::new(lab)))
}

fn machines(count: u32) -> Vec<ResourceId> {
    (1..=count).map(control_plane).collect()
}

async fn observe(access: &Access, count: u32) -> ClusterView {
    let call = call(Verb::Read, &control_plane(1), &machines(count));
    access.observe(&call).await.unwrap()
}

/// Makes a call that changes the member with this number. The call has the addresses of `count` machines.
async fn change(access: &Access, verb: Verb, number: u32, count: u32) -> CallResult {
    let machine = control_plane(number);
    let call = call(verb, &machine, &machines(count));
    match verb {
        Verb::Promote => access.promote(&call, &machine).await,
        Verb::MoveLeader => access.move_leader(&call, &machine).await,
        _ => access.remove_member(&call, &machine).await,
    }
}

/// Observes the cluster until a member has died and the others are healthy.
async fn observe_death(access: &Access, count: u32, dead: u32) -> ClusterView {
    let call = call(Verb::Read, &control_plane(1), &machines(count));
    let limit = Instant::now() + Duration::from_secs(60);
    loop {
        // The observation fails while there is no leader.
        let view = access.observe(&call).await;
        if let Ok(view) = &view
            && (1..=2).all(|number| member(view, number).healthy)
            && !member(view, dead).healthy
        {
            return view.clone();
        }
        assert!(Instant::now() < limit, "{view:?}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

fn member(view: &ClusterView, number: u32) -> &MemberView {
    let mut members = view.members.iter();
    members
        .find(|member| member.machine == control_plane(number))
        .unwrap()
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn observe_reports_member_health_and_leader() {
    if !TestEtcd::is_available() {
        return;
    }
    let (mut etcd, _api, access) = start_lab(3).await;
    let view = observe(&access, 3).await;
    assert_eq!(view.members.len(), 3);
    assert!(
        view.members
            .iter()
            .all(|m| m.healthy && m.started && !m.learner),
        "{view:?}"
    );
    let leaders: Vec<_> = view.members.iter().filter(|m| m.leader).collect();
    assert_eq!(leaders.len(), 1);
    assert_eq!(leaders[0].machine, TestEtcd::machine(etcd.leader()));

    // A learner that never started is found by its peer address.
    etcd.add_learner(4);
    let view = observe(&access, 3).await;
    let learner = member(&view, 4);
    assert!(learner.learner && !learner.started && !learner.healthy && !learner.leader);

    // The learner starts, and is healthy once it has responded for 5 s.
    let started_at = Instant::now();
    etcd.start(4, "existing", &[1, 2, 3, 4]);
    let limit = Instant::now() + Duration::from_secs(60);
    while !member(&observe(&access, 4).await, 4).started {
        assert!(Instant::now() < limit);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    while !member(&observe(&access, 4).await, 4).healthy {
        assert!(Instant::now() < limit);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    let elapsed = started_at.elapsed();
    assert!(elapsed > Duration::from_secs(5), "{elapsed:?}");

    // A learner cannot be the route, because it refuses most requests.
    access.forget_route();
    let only = call(Verb::Read, &control_plane(4), &[control_plane(4)]);
    let error = access.observe(&only).await.unwrap_err();
    assert_contains(&error.detail, "is not a voting member yet");

    // A dead member is unhealthy, even after an election.
    etcd.kill(3);
    let view = observe_death(&access, 4, 3).await;
    assert!(member(&view, 3).started, "{view:?}");
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn membership_changes_are_idempotent() {
    if !TestEtcd::is_available() {
        return;
    }
    let (mut etcd, _api, access) = start_lab(3).await;
    let dir = tempfile::tempdir().unwrap();
    let snapshots = SnapshotDir::new(dir.path().join("snapshots"), 14);
    let access = access.with_snapshots(snapshots.clone());

    // The leader hands over. The second time there is nothing to do.
    let leader = etcd.leader();
    let hand_over = async || change(&access, Verb::MoveLeader, leader, 3).await;
    assert_eq!(hand_over().await, Ok(Reply::Done));
    let second = etcd.leader();
    assert_ne!(second, leader);
    let done = hand_over().await;
    assert_eq!((done, etcd.leader()), (Ok(Reply::Done), second));

    // A promotion is refused until the learner has caught up. A repetition succeeds.
    let promote = async || change(&access, Verb::Promote, 4, 4).await;
    let absent = promote().await.unwrap_err();
    assert_eq!(absent.class, ErrorClass::NotFound, "{absent}");
    etcd.add_learner(4);
    let empty = promote().await.unwrap_err();
    assert_eq!(empty.class, ErrorClass::Busy, "{empty}");
    etcd.start(4, "existing", &[1, 2, 3, 4]);
    let limit = Instant::now() + Duration::from_secs(60);
    while let Err(error) = promote().await {
        assert!(Instant::now() < limit, "{error}");
        assert!(
            matches!(error.class, ErrorClass::Busy | ErrorClass::Refused),
            "{error}"
        );
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    etcd.await_applied();
    assert_eq!(promote().await, Ok(Reply::Done));
    assert!(!member(&observe(&access, 4).await, 4).learner);

    // A removal is never sent to the member itself. A repetition succeeds.
    let remove = async || change(&access, Verb::RemoveMember, 2, 4).await;
    let limit = Instant::now() + Duration::from_secs(60);
    while let Err(error) = remove().await {
        assert!(Instant::now() < limit, "{error}");
        assert_eq!(error.class, ErrorClass::Refused, "{error}");
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    // If the removed member was the leader, requests fail until a new one is elected.
    let again = loop {
        match remove().await {
            Err(error) if error.class == ErrorClass::Retryable && Instant::now() < limit => {
                tokio::time::sleep(Duration::from_millis(300)).await;
            }
            done => break done,
        }
    };
    assert_eq!(again, Ok(Reply::Done));
    let view = observe(&access, 4).await;
    assert_eq!(view.members.len(), 3, "{view:?}");

    // There is one snapshot before each change, regardless of the number of attempts.
    assert_eq!(snapshots.files_of("shop").unwrap().len(), 2);
}

/// A control plane node whose fake etcd has one member and a snapshot, and a machine that can join.
async fn joinable_cluster() -> (FakeApi, Arc<FakeMachines>) {
    let pki = TestPki::new(&[]);
    let api = FakeApi::serve(&pki).await;
    let header = json!({"member_id": "7", "revision": "5"});
    api.put(
        "/v3/maintenance/status",
        json!({"header": header, "leader": "7"}),
    );
    let member = json!({"ID": "7", "name": "shop-cp-1"});
    api.put("/v3/cluster/member/list", json!({"members": [member]}));
    let body = [7_u8; 512];
    let whole = [&body[..], &Sha256::digest(body)[..]].concat();
    let line = json!({"result": {"blob": STANDARD.encode(whole)}});
    api.put("/v3/maintenance/snapshot", json!(format!("{line}\n")));
    let program = |name| (quorate_node::paths::program("1.30.4", name), String::new());
    let prepared = node_files(&["kubeadm", "kubelet", "kubectl"].map(program));
    let mut lab = FakeMachines {
        output: BTreeMap::from([
            ("read the state of the node", prepared.clone()),
            ("create credentials for a join", prepared),
        ]),
        ..FakeMachines::default()
    };
    for port in [2379, 6443] {
        let here = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        lab.routes.insert((control_plane(1), here), api.address);
    }
    lab.credentials.insert(control_plane(1), credentials(&pki));
    (api, Arc::new(lab))
}

#[tokio::test]
async fn join_takes_a_snapshot_and_continues_without_one() {
    let (_api, lab) = joinable_cluster().await;
    let spec = ResourceSpec::EtcdMember {
        address: Ipv4Addr::new(10, 88, 0, 2),
        heartbeat_ms: 100,
        election_ms: 1000,
    };
    let resource = Resource {
        id: control_plane(2).child("etcd"),
        provider: "own".to_owned(),
        spec,
    };
    let join = Call {
        resource: Some(Arc::new(resource)),
        ..call(Verb::AddLearner, &control_plane(2), &machines(2))
    };
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("file"), "").unwrap();
    for (subdir, taken) in [("snapshots", 1), ("file/in-the-way", 0)] {
        let snapshots = SnapshotDir::new(dir.path().join(subdir), 2);
        let cluster = ClusterAdapter {
            manifest: manifest(),
            access: access(&lab).with_snapshots(snapshots.clone()),
        };
        for attempt in 1..=2 {
            // The join proceeds to creating its credentials, which this fake node cannot do.
            let error = cluster.call(&join).await.unwrap_err();
            assert!(
                error.detail.contains("create credentials for a join"),
                "{subdir}: {error}"
            );
            let all = snapshots.files_of("shop").map_or(0, |all| all.len());
            assert_eq!(all, taken, "{subdir}, attempt {attempt}");
        }
    }
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn remove_member_returns_etcd_s_refusal() {
    if !TestEtcd::is_available() {
        return;
    }
    let (mut etcd, _api, access) = start_lab(3).await;
    observe(&access, 3).await;
    etcd.kill(3);
    observe_death(&access, 2, 3).await;
    // With 2 of 3 members alive, a healthy one must stay.
    let refused = change(&access, Verb::RemoveMember, 2, 2).await;
    let error = refused.unwrap_err();
    assert_error(&error, ErrorClass::Refused, "etcdserver:");
    // The dead member can be removed once etcd has noticed that its connections are gone.
    let remove = async || change(&access, Verb::RemoveMember, 3, 2).await;
    let limit = Instant::now() + Duration::from_secs(60);
    while let Err(error) = remove().await {
        assert!(Instant::now() < limit, "{error}");
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    assert_eq!(observe(&access, 2).await.members.len(), 2);
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn remove_non_voter_clears_an_interrupted_join() {
    if !TestEtcd::is_available() {
        return;
    }
    let (mut etcd, _api, access) = start_lab(1).await;
    let dir = tempfile::tempdir().unwrap();
    let snapshots = SnapshotDir::new(dir.path(), 14);
    let access = access.with_snapshots(snapshots.clone());
    let addresses = call(Verb::Read, &control_plane(1), &machines(2)).addresses;
    for started in [false, true] {
        etcd.add_learner(2);
        if started {
            etcd.start(2, "existing", &[1, 2]);
            let limit = Instant::now() + Duration::from_secs(60);
            while !member(&observe(&access, 1).await, 2).started {
                assert!(Instant::now() < limit);
                tokio::time::sleep(Duration::from_millis(300)).await;
            }
        }
        // The member of another machine stays.
        for (machine, left) in [(3, 2), (2, 1)] {
            let done = access
                .remove_non_voter(&addresses, &control_plane(machine))
                .await;
            assert_eq!(done, Ok(()), "{machine}");
            assert_eq!(observe(&access, 1).await.members.len(), left, "{machine}");
        }
    }
    assert_eq!(
        snapshots.files_of("shop").unwrap().len(),
        1,
        "one for all attempts"
    );

    let refused = change(&access, Verb::RemoveMember, 1, 1).await;
    let error = refused.unwrap_err();
    assert_eq!(
        error.class,
        ErrorClass::Retryable,
        "the last one is not asked: {error}"
    );
    let refused = change(&access, Verb::MoveLeader, 1, 1).await;
    let error = refused.unwrap_err();
    assert_eq!(error.class, ErrorClass::Refused, "{error}");
}

#[tokio::test]
async fn snapshot_before_a_change_continues_after_its_call_has_ended() {
    let (_api, lab) = joinable_cluster().await;
    let dir = tempfile::tempdir().unwrap();
    let snapshots = SnapshotDir::new(dir.path(), 14);
    let access = access(&lab).with_snapshots(snapshots.clone());
    let addresses = addresses();
    let route = access.route(&addresses, None).await.unwrap();
    let gateway = access.local_etcd(&route, &addresses).await.unwrap();
    let attempt = |which| {
        access
            .snapshot_before_change(&gateway, &addresses, which)
            .now_or_never()
    };
    assert_eq!(attempt(ChangeAttempt::First), None);
    assert_eq!(attempt(ChangeAttempt::Retry), None);
    let limit = Instant::now() + Duration::from_secs(60);
    while snapshots.files_of("shop").unwrap().is_empty() {
        assert!(Instant::now() < limit);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert_eq!(attempt(ChangeAttempt::Retry), Some(Ok(())));

    // A download that advances once and then stalls extends the step's deadline once.
    tokio::time::pause();
    let progress = Arc::clone(&access.snapshot_progress);
    access.background.start(SNAPSHOT_TASK, async move {
        progress.store(1, Ordering::Relaxed);
        std::future::pending().await
    });
    for made_progress in [true, false] {
        let waited = access
            .snapshot_before_change(&gateway, &addresses, ChangeAttempt::First)
            .await;
        let error = waited.unwrap_err();
        assert_eq!(
            (error.class, error.made_progress),
            (ErrorClass::Busy, made_progress)
        );
    }
}

#[tokio::test]
async fn saved_snapshot_is_verified_and_a_lost_one_is_replaced_by_etcd_s_stream() {
    let (_api, lab) = joinable_cluster().await;
    let access = access(&lab);
    let addresses = addresses();
    let route = access.route(&addresses, None).await.unwrap();
    let gateway = access.local_etcd(&route, &addresses).await.unwrap();
    let sum = Sha256::digest([9_u8; 512]);
    // Cases: the saved database's fill byte, the node's last response, the result's fill byte. etcd itself sends 7.
    for (byte, end, expected) in [
        (9, "saved\n", Some(9)),
        (9, "gone\n", Some(7)),
        (8, "saved\n", None),
    ] {
        let blob = STANDARD.encode([&[byte; 512], &sum[..]].concat());
        let data = format!("saving\n{}\n", json!({"result": {"blob": blob}}));
        let responses = ["saving\n", &data, end, ""].map(str::to_owned);
        let responses = Arc::new(std::sync::Mutex::new(responses.into_iter()));
        let left = Arc::clone(&responses);
        let node = move |_| -> DetachedJob {
            let output = quorate_hosts::JobOutput {
                stdout: responses.lock().unwrap().next().unwrap(),
                stderr: String::new(),
            };
            Box::pin(std::future::ready(Ok(output)))
        };
        let dir = tempfile::tempdir().unwrap();
        let to = SnapshotDir::new(dir.path(), 1);
        let taken = take_snapshot(&gateway, Some(Box::new(node)), "shop", &to, |_| ()).await;
        let first = taken.ok().map(|it| std::fs::read(it.path).unwrap()[0]);
        assert_eq!(first, expected, "{byte}, {end}");
        assert_eq!(left.lock().unwrap().len(), 0, "the node deletes its file");
        let files = dir.path().read_dir().unwrap().count();
        assert_eq!(files, usize::from(expected.is_some()));
    }
}
