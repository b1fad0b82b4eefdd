//! Certificates that expire an hour after they are issued. The orchestrator renews them in time, and also renews
//! certificates that expired during its absence or through a fault.

use crate::api_faults;
use crate::worlds::{KEEP, converge_within};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::Span;
use quorate_model::call::CertificateAge;
use quorate_model::random::Seed;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::Mode;
use quorate_world::fault::Fault;
use quorate_world::world::{AppliedFault, SimWorld};
use std::collections::{BTreeMap, BTreeSet};

const LIFETIME: Span = Span::from_secs(3_600);

/// Returns a newly built cluster and its control plane nodes.
fn built(seed: u64) -> (SimWorld, [ResourceId; 3]) {
    let ids = ["control-htz", "control-aws", "control-gcp"];
    let control_planes = ids.map(|pool| ResourceId::new(format!("shop/{pool}/1")));
    let mut world = api_faults::world(seed, KEEP);
    world.set_certificate_life(LIFETIME);
    world.start_orchestrator();
    converge_within(&mut world, LIFETIME);
    (world, control_planes)
}

fn start_fault(world: &mut SimWorld, fault: &str) -> AppliedFault {
    let fault: Fault = serde_json::from_str(fault).expect("a fault");
    let mut rng = Seed(1).stream("certificates", "fault-target");
    let applied = world.start_fault(&fault, &mut rng);
    applied.expect("its target exists")
}

/// Kills one etcd member, and waits a minute for its restart.
fn restart_etcd_member(world: &mut SimWorld) {
    let kill = r#"{"do":"process.kill","process":"etcd","where":{"name":"control-aws/1"}}"#;
    start_fault(world, kill);
    world.run(world.now() + Span::from_secs(60));
}

/// Returns the number of etcd voters and the number of healthy voters.
fn voters(world: &SimWorld) -> Option<(u32, u32)> {
    let last = world.monitor().quorum().last();
    last.map(|(_, voters, healthy)| (*voters, *healthy))
}

#[test]
fn no_certificate_expires_while_the_orchestrator_runs() {
    let (mut world, control_planes) = built(1);
    let begin = world.now();
    let mut expiries: BTreeMap<&ResourceId, BTreeSet<u64>> = BTreeMap::new();
    for minute in 1..=240 {
        world.run(begin + Span::from_secs(minute * 60));
        for machine in &control_planes {
            let report = world.certificates(machine).expect("a control plane");
            assert_ne!(report.age, CertificateAge::Expired, "{machine}: {minute}");
            let seen = expiries.entry(machine).or_default();
            seen.insert(report.expires_s);
        }
    }
    for (machine, expiries) in expiries {
        // The first certificates, and new ones every 40 minutes.
        assert!((6..=7).contains(&expiries.len()), "{machine}: {expiries:?}");
    }
    for (at, voters, healthy) in world.monitor().quorum() {
        let enough = *at <= begin || *healthy >= quorum(*voters);
        assert!(enough, "{healthy} of {voters} voters at {at:?}");
    }
    assert_eq!(world.monitor().replaced(), []);
    assert_eq!(world.monitor().violations(), []);
}

#[test]
fn expired_certificates_are_renewed_without_the_cluster() {
    let (mut world, control_planes) = built(2);
    world.stop_orchestrator();
    world.run(world.now() + LIFETIME.times(2));
    let ages = |world: &SimWorld| -> Vec<CertificateAge> {
        let ages = control_planes.iter().map(|id| world.certificates(id));
        ages.map(|report| report.expect("a control plane").age)
            .collect()
    };
    assert_eq!(ages(&world), [CertificateAge::Expired; 3]);
    assert_eq!(voters(&world), Some((3, 3)), "connections last");
    restart_etcd_member(&mut world);
    assert_eq!(voters(&world), Some((3, 2)), "it finds no peer");

    world.set_mode(KEEP);
    world.start_orchestrator();
    converge_within(&mut world, LIFETIME);
    assert_eq!(ages(&world), [CertificateAge::Fresh; 3]);
    assert_eq!(world.monitor().replaced(), []);
    assert_eq!(world.monitor().violations(), []);
}

#[test]
fn renewal_ends_the_effect_of_an_expired_certificate() {
    let (mut world, control_planes) = built(3);
    let expire = r#"{"do":"certificate.expire","process":"etcd","where":{"name":"control-aws/1"}}"#;
    let applied = start_fault(&mut world, expire);
    let expired = |world: &SimWorld| {
        let mut reports = control_planes
            .iter()
            .filter_map(|id| world.certificates(id));
        reports.any(|report| report.age == CertificateAge::Expired)
    };
    assert!(expired(&world));
    world.run(world.now() + Span::from_secs(600));
    assert!(!expired(&world), "{:#?}", world.notes());
    restart_etcd_member(&mut world);
    assert_eq!(voters(&world), Some((3, 3)), "it finds its peers again");
    world.end_fault(applied);
    assert!(!expired(&world));
    assert_eq!(world.monitor().violations(), []);
}

#[test]
fn one_apply_renews_the_expired_certificates_of_all_etcd_members() {
    let (mut world, control_planes) = built(4);
    world.stop_orchestrator();
    let expire = r#"{"do":"certificate.expire","process":"etcd","where":{"role":"control-plane"}}"#;
    start_fault(&mut world, expire);
    restart_etcd_member(&mut world);
    assert_eq!(voters(&world), Some((3, 2)), "it finds no peer");

    let begin = world.now();
    world.set_mode(Mode::Apply);
    world.start_orchestrator();
    converge_within(&mut world, LIFETIME);
    for machine in &control_planes {
        let report = world.certificates(machine).expect("a control plane");
        assert_eq!(report.age, CertificateAge::Fresh, "{machine}");
    }
    assert_eq!(voters(&world), Some((3, 3)));
    let mut since = world.monitor().quorum().iter();
    let lost = since.find(|(at, voters, healthy)| *at > begin && *healthy < quorum(*voters));
    assert_eq!(lost, None, "a quorum works all the time");
    assert_eq!(world.monitor().violations(), []);
}
