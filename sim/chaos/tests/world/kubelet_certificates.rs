//! The serving certificates of kubelets over the lifetime of a cluster.

use crate::few_heartbeats::with_few_heartbeats;
use crate::inputs::load_manifest;
use crate::worlds::{has_exited, new_world};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::JournalEntry;
use quorate_reconcile::seam::EngineExit;
use quorate_world::world::SimWorld;
use std::sync::Arc;

const ON: &str = ", kubelet: {serverTLSBootstrap: true}";
const NODES: [&str; 4] = ["shop/cp/1", "shop/cp/2", "shop/cp/3", "shop/w/1"];
const HOUR: Span = Span::from_secs(3_600);

fn manifest(settings: &str) -> Arc<Manifest> {
    let text = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {name: shop}
spec:
  kubernetes: {version: 1.34.3SETTINGS}
  providers: [{name: htz, type: hetzner}]
  nodePools:
    - {name: cp, provider: htz, region: fsn1, machineType: cx33, count: 3, roles: [control-plane]}
    - {name: w, provider: htz, region: fsn1, machineType: cx33, count: 1, roles: [worker]}
";
    let manifest = load_manifest(&text.replace("SETTINGS", settings));
    Arc::new(with_few_heartbeats(manifest))
}

fn world(settings: &str) -> SimWorld {
    new_world(manifest(settings), 1, Mode::Apply)
}

/// Runs `apply`, and returns its calls, one on each line.
fn apply(world: &mut SimWorld) -> String {
    let before = world.journal().len();
    world.set_mode(Mode::Apply);
    world.start_orchestrator();
    world.run_until(world.now() + HOUR, has_exited);
    let exit = world.engine_exit();
    assert_eq!(exit, Some(&EngineExit::Converged), "{:#?}", world.notes());
    assert_eq!(world.monitor().violations(), []);
    world.stop_orchestrator();
    let call = |entry: &JournalEntry| match entry {
        JournalEntry::Started { verb, resource, .. } => Some(format!("{verb} {resource}\n")),
        _ => None,
    };
    world.journal()[before..].iter().filter_map(call).collect()
}

fn valid(world: &SimWorld) -> [bool; 4] {
    NODES.map(|id| world.has_valid_serving_certificate(&ResourceId::new(id)))
}

#[test]
fn existing_nodes_get_certificates_without_a_drain() {
    let mut world = world("");
    apply(&mut world);
    assert_eq!(valid(&world), [false; 4]);
    world.set_manifest(&manifest(ON));
    let calls = apply(&mut world);
    assert_eq!(valid(&world), [true; 4]);
    // The etcd leader transfers its leadership before any update of its node.
    let changes = calls.lines().filter(|it| !it.starts_with("move-leader"));
    let verbs: Vec<_> = changes.filter_map(|it| it.split(' ').next()).collect();
    assert_eq!(verbs, ["update"; 4], "{calls}");
    assert!(!calls.contains("kubelet-certificate"), "{calls}");
}

#[test]
fn one_apply_in_the_last_third_renews_them() {
    let mut world = world(ON);
    world.set_certificate_life(HOUR);
    let calls = apply(&mut world);
    assert!(!calls.contains("kubelet-certificate"), "{calls}");
    let end = world.now() + HOUR;
    world.run(world.now() + Span::from_secs(41 * 60));
    let calls = apply(&mut world);
    assert_eq!(calls.matches("kubelet-certificate").count(), 4, "{calls}");
    world.run(end);
    assert_eq!(valid(&world), [true; 4]);
}

#[test]
fn the_new_ca_has_signed_them_after_a_rotation() {
    let mut world = world(ON);
    world.set_ca_life(HOUR.times(2));
    apply(&mut world);
    world.run(world.now() + Span::from_secs(81 * 60));
    let calls = apply(&mut world);
    assert!(calls.contains("shop/w/1/forget-authorities"), "{calls}");
    assert!(!calls.contains("kubelet-certificate"), "{calls}");
    assert_eq!(valid(&world), [true; 4]);
}
