//! Describes a design to the evaluator of `quorate_impact`, which also judges dumps.

use super::PodPlacement;
use crate::design::Design;
use quorate_impact::evaluator::{Behavior, BlockingWebhook, Evaluator, Replacement, VolumeMove};
use quorate_manifest::manifest::{Cluster, Role, Workload};
use quorate_placement::TemplateId;
use quorate_rules::ZoneHealth;
use quorate_world::kube::KubeSettings;
use std::collections::BTreeMap;

/// How the cluster reacts by itself: no Node is deleted, and no pool grows.
pub(super) fn evaluator(design: &Design, placement: &PodPlacement) -> Evaluator {
    let (spec, settings) = (&design.manifest.spec, KubeSettings::of(&design.manifest));
    let (mut numbers, mut zones) = (BTreeMap::new(), Vec::new());
    // Zones are identified by their labels, whatever their provider.
    let zone_of = design.nodes().iter().map(|node| {
        (node.has_role(Role::ControlPlane) || node.has_role(Role::Worker)).then(|| {
            let zone = *numbers
                .entry((&node.region, &node.zone))
                .or_insert(zones.len());
            zones.resize(numbers.len(), ZoneHealth::default());
            zones[zone].nodes += 1;
            zone
        })
    });
    let timers = settings.timers;
    let behaviors = spec.workloads.iter().enumerate().map(|(at, workload)| {
        let tolerations = &placement.cluster.template(TemplateId(at)).tolerations;
        let is_evicted_early = spec.evicts_early() && workload.is_evicted_early();
        Behavior {
            stays: workload.own_toleration().or(timers.stays(tolerations)),
            evicted_early: is_evicted_early.then_some(timers.noticed()),
            replacement: replacement(workload, placement.input.pods_stay(at)),
            volume: volume_move(spec, workload, &settings),
            grace: settings.stop,
            start: settings.start + workload.ready_delay(),
            ..Behavior::default()
        }
    });
    Evaluator {
        timers,
        zone_of: zone_of.collect(),
        zones,
        behaviors: behaviors.collect(),
        gates: gates(&spec.workloads, placement),
        ..Evaluator::default()
    }
}

fn replacement(workload: &Workload, pods_stay: bool) -> Replacement {
    if workload.is_daemon_set() {
        Replacement::Never("such a pod can run only on its own node".to_owned())
    } else if pods_stay && !workload.is_object("Deployment") {
        let why = "a StatefulSet replaces no pod until the lost Node is deleted";
        Replacement::OnDeletion(why.to_owned())
    } else {
        Replacement::OnEviction
    }
}

fn volume_move(spec: &Cluster, workload: &Workload, settings: &KubeSettings) -> VolumeMove {
    if !workload.is_stateful() {
        VolumeMove::Immediate
    } else if spec.storage.is_none() {
        VolumeMove::Local
    } else if spec.moves_volumes_by_force() {
        VolumeMove::After(settings.timers.force_detach + settings.attach)
    } else {
        VolumeMove::ForceDetach(workload.name.clone())
    }
}

fn gates(workloads: &[Workload], placement: &PodPlacement) -> Vec<BlockingWebhook> {
    let mut admitted = BTreeMap::<_, BTreeMap<_, _>>::new();
    for (at, workload) in workloads.iter().enumerate() {
        for webhook in workload.webhooks() {
            let templates = admitted.entry((&webhook.name, &webhook.backends));
            templates.or_default().insert(TemplateId(at), true);
        }
    }
    let gates = admitted.into_iter().map(|((name, backends), templates)| {
        let serving = (0..workloads.len()).filter(|at| backends.contains(&workloads[*at].name));
        BlockingWebhook {
            title: format!("webhook {name}"),
            pods: Some(serving.flat_map(|at| placement.running_pods(at)).collect()),
            templates,
            ..BlockingWebhook::default()
        }
    });
    gates.collect()
}
