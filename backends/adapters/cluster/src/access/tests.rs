use super::route::{MACHINE_TIMEOUT, no_control_plane};
use super::*;
use crate::fake::{access, assert_error, machines_with_etcd};
use quorate_fake_cluster::{FakeApi, FakeMachines, TestEtcd, control_plane, credentials};
use quorate_model::call::Verb;

impl ClusterAccess<quorate_fake_cluster::FakeRunner> {
    async fn route_machine(
        &self,
        addresses: &PublicAddresses,
        excluded: Option<&ResourceId>,
    ) -> Result<ResourceId, ApiError> {
        Ok(self.route(addresses, excluded).await?.machine)
    }
}

/// Control plane nodes 1 to 3 with real etcd and one API server, and machine 4, which is not a control plane node.
async fn lab(etcd: &TestEtcd) -> (FakeMachines, FakeApi) {
    let (mut lab, api) = machines_with_etcd(etcd, 4).await;
    lab.credentials.remove(&control_plane(4));
    (lab, api)
}

fn addresses_of(machines: &[ResourceId]) -> Vec<(ResourceId, Ipv4Addr)> {
    quorate_fake_cluster::call(Verb::Read, &control_plane(1), machines).addresses
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn route_is_cached_and_replaced_when_it_fails() {
    if !TestEtcd::is_available() {
        return;
    }
    let mut etcd = TestEtcd::start_cluster(3);
    let (lab, _api) = lab(&etcd).await;
    let lab = Arc::new(lab);
    let access = access(&lab);
    let all = addresses_of(&[1, 2, 3, 4].map(control_plane));

    let first = access.route_machine(&all, None).await.unwrap();
    assert_ne!(first, control_plane(4), "it is not a control plane node");
    let attempts = lab.job_machines.lock().unwrap().len();
    assert_eq!(
        access.route_machine(&all, None).await.unwrap(),
        first,
        "the route is cached"
    );
    assert_eq!(
        lab.job_machines.lock().unwrap().len(),
        attempts,
        "no machine is tried again"
    );
    let other = access.route_machine(&all, Some(&first)).await.unwrap();
    assert_ne!(other, first);

    // A dead machine delays the search only by its head start of about a second.
    access.forget_route();
    lab.kill(&other);
    let started = Instant::now();
    let found = access.route_machine(&all, None).await.unwrap();
    assert_ne!(found, other);
    let elapsed = started.elapsed();
    assert!(elapsed < MACHINE_TIMEOUT, "{elapsed:?}");

    // Without a quorum there is no leader.
    let number = |id: &ResourceId| id.as_str().rsplit('/').next().unwrap().parse().unwrap();
    let survivor: u32 = number(&found);
    for member in (1..=3).filter(|member| *member != survivor) {
        etcd.kill(member);
    }
    let limit = Instant::now() + Duration::from_secs(60);
    let error = loop {
        access.forget_route();
        match access
            .route_machine(&addresses_of(std::slice::from_ref(&found)), None)
            .await
        {
            Err(error) => break error,
            // The member still follows the old leader.
            Ok(_) => assert!(Instant::now() < limit, "there is still a leader"),
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    };
    assert_error(&error, ErrorClass::Retryable, "has no leader");
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn route_uses_a_control_plane_missing_from_the_manifest() {
    if !TestEtcd::is_available() {
        return;
    }
    let etcd = TestEtcd::start_cluster(1);
    let (mut lab, _api) = lab(&etcd).await;
    let old = ResourceId::new("shop/former/1");
    lab.credentials = [(old.clone(), credentials(&etcd.pki))].into();
    lab.routes
        .insert((old.clone(), LOCAL_ETCD), (etcd.address(1), 2379).into());
    let lab = Arc::new(lab);
    let all = addresses_of(&[control_plane(1), old.clone()]);
    let access = access(&lab).with_known(KnownCluster {
        control_planes: [old.clone()].into(),
        ..KnownCluster::default()
    });
    assert_eq!(access.route_machine(&all, None).await.unwrap(), old);
    let order = lab.job_machines.lock().unwrap().clone();
    assert_eq!(
        order,
        [control_plane(1), old],
        "control planes of the manifest are tried first"
    );
    // The node's etcd member responds, but no API server does.
    let error = access.api(&all).await.err().expect("no API server");
    assert_error(&error, ErrorClass::Retryable, "no API server responds");
}

#[tokio::test]
async fn route_error_names_every_machine() {
    let lab = Arc::new(FakeMachines::default());
    let access = access(&lab);
    let others = ["shop/w/1", "shop/former/1"].map(ResourceId::new);
    for nobody in [addresses_of(&[]), addresses_of(&others)] {
        let error = access.route_machine(&nobody, None).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Retryable);
    }
    assert_eq!(
        *lab.job_machines.lock().unwrap(),
        [],
        "only control planes are asked"
    );
    let both = addresses_of(&[1, 2].map(control_plane));
    let error = access.route_machine(&both, None).await.unwrap_err();
    for machine in ["shop/cp/1", "shop/cp/2"] {
        let cause = format!("{machine}: it is not a control plane node");
        assert_error(&error, ErrorClass::Retryable, &cause);
    }
}

#[test]
fn no_control_plane_is_auth_only_when_all_logins_fail() {
    let error = |class| ApiError::new(class, "x");
    let all = [error(ErrorClass::Auth), error(ErrorClass::Auth)];
    assert_eq!(no_control_plane(&all).class, ErrorClass::Auth);
    let some = [error(ErrorClass::Auth), error(ErrorClass::Retryable)];
    assert_eq!(no_control_plane(&some).class, ErrorClass::Retryable);
}

#[tokio::test]
async fn degraded_control_plane_node_is_the_last_choice() {
    let pki = quorate_fake_cluster::TestPki::new(&[]);
    let api = FakeApi::serve(&pki).await;
    let member = serde_json::json!({"header": {"member_id": "7"}, "leader": "7"});
    api.put("/v3/maintenance/status", member);
    let (mut lab, machines) = (FakeMachines::default(), [1, 2].map(control_plane));
    for machine in &machines {
        lab.routes
            .extend([LOCAL_ETCD, LOCAL_API].map(|to| ((machine.clone(), to), api.address)));
        lab.credentials.insert(machine.clone(), credentials(&pki));
    }
    let (access, all) = (access(&Arc::new(lab)), addresses_of(&machines));
    let degraded = access.route_machine(&all, None).await.unwrap();
    assert!(access.set_degraded([degraded.clone()].into()));
    let healthy = access.route_machine(&all, None).await.unwrap();
    assert_ne!(healthy, degraded);
    assert!(!access.set_degraded([degraded.clone()].into()));
    assert_eq!(
        access.route_machine(&all, Some(&healthy)).await,
        Ok(degraded)
    );
}
