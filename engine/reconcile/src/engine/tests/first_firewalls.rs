//! Machines from a release without host firewalls: `apply` adds a firewall, but a service adds one only if the manifest
//! declares it.

use super::test_cluster::{TestCluster, manifest};
use crate::engine::Mode;
use crate::plan::Plan;
use quorate_manifest::manifest::{Firewall, Manifest};
use quorate_manifest::time::Span;
use quorate_model::resource::{HostFirewall, Kind, ResourceSpec};
use std::sync::Arc;

const KEEP: Mode = Mode::Keep {
    interval: Span::from_secs(60),
};

fn filters(plan: &Plan) -> Vec<&HostFirewall> {
    let specs = plan.steps.iter().filter_map(|step| step.desired.as_ref());
    let filters = specs.filter_map(|resource| match &resource.spec {
        ResourceSpec::Peer { access, .. } => Some(&access.filter),
        _ => None,
    });
    filters.collect()
}

#[test]
fn service_sets_no_first_filter_unless_the_manifest_has_a_firewall() {
    let plain = manifest(2, &[]);
    let mut cluster = TestCluster::built(&plain);
    // This is what machines from an earlier release report.
    for report in cluster.hosts.values_mut() {
        report.unfiltered = true;
        let peer = report.installed.iter_mut();
        let mut peer = peer.filter(|(kind, _)| *kind == Kind::Peer);
        peer.next().expect("it is a peer").1 = 0;
    }
    let mut plan = |manifest: &Arc<Manifest>, mode| cluster.preview(manifest, mode).plan;
    let applied = plan(&plain, Mode::Apply);
    assert_eq!(filters(&applied), [&HostFirewall::Closed; 2]);
    let kept = plan(&plain, KEEP);
    assert_eq!(filters(&kept), [&HostFirewall::Later; 2]);
    let mut declared = Manifest::clone(&plain);
    declared.spec.firewall = Some(Firewall::default());
    let declared = plan(&Arc::new(declared), KEEP);
    assert_eq!(filters(&declared), [&HostFirewall::Closed; 2]);
}
