//! Converts the facts of a recording into items of the report's picture, each with a slot (position), health and label.

use quorate_manifest::manifest::Manifest;
use quorate_model::call::VolumeReplicaState;
use quorate_pages::ItemLook::{self, Lost, Moved, Unknown, Waits, Works};
use quorate_pages::{ItemShape, PictureItem, PictureSlot};
use quorate_world::ids::EndpointId;
use quorate_world::kube::PodProgress;
use quorate_world::recording::{
    ClusterFact, MemberState, RecordedMachineState, RecordedPod, RunRecording,
};
use std::ops::Range;

/// An item's health, and its description.
type ItemState<'a> = (ItemLook, &'a str);

/// All items, each with the seconds in which it is shown. A workload that is not evaluated is always shown as unknown.
pub(super) fn items(
    manifest: &Manifest,
    recording: &RunRecording,
) -> Vec<(PictureItem, Range<u32>)> {
    let workloads = manifest.spec.workloads.iter();
    let unknown = workloads.filter(|it| it.unknown_verdict().is_some());
    let unknown: Vec<&str> = unknown.map(|it| it.name.as_str()).collect();
    let mut timed_items = Vec::new();
    for (fact, seconds) in &recording.facts {
        let is_unknown = match fact {
            ClusterFact::Workload { name, .. } => unknown.contains(&name.as_str()),
            ClusterFact::Pods(pod, _) => unknown.contains(&pod.workload.as_str()),
            _ => false,
        };
        if !is_unknown {
            let items = items_of(fact, recording).into_iter();
            timed_items.extend(items.map(|item| (item, seconds.clone())));
        }
    }
    let unknown_line = |name: &str| line(PictureSlot::Workloads, name, (Unknown, "unknown"));
    timed_items.extend(
        unknown
            .into_iter()
            .map(|name| (unknown_line(name), 0..recording.duration_s + 1)),
    );
    timed_items
}

fn item(
    slot: PictureSlot,
    shape: ItemShape,
    label: &str,
    (look, state): ItemState<'_>,
) -> PictureItem {
    PictureItem {
        slot,
        shape,
        label: label.to_owned(),
        look,
        state: state.to_owned(),
    }
}

/// An item that is drawn as text: a line in a list, or the state of a box such as a node.
pub(super) fn line(slot: PictureSlot, label: &str, state: ItemState<'_>) -> PictureItem {
    item(slot, ItemShape::State, label, state)
}

fn items_of(fact: &ClusterFact, recording: &RunRecording) -> Vec<PictureItem> {
    let node = |machine: &EndpointId| {
        let machine = &recording.machines[machine];
        PictureSlot::Node {
            provider: machine.provider.clone(),
            zone: machine.zone.clone(),
            name: machine.label.clone(),
        }
    };
    vec![match fact {
        ClusterFact::Machine(machine, state) => line(node(machine), "", machine_state(*state)),
        ClusterFact::Member(machine, state) => item(
            node(machine),
            ItemShape::Member,
            "etcd",
            member_state(*state),
        ),
        ClusterFact::Forward {
            machine,
            listener,
            has_backend,
        } => {
            let state = match has_backend {
                None => (Lost, "lost"),
                Some(false) => (Waits, "no backend"),
                Some(true) => (Works, ""),
            };
            item(node(machine), ItemShape::Entry, listener, state)
        }
        ClusterFact::Pods(pod, count) => {
            let slot = pod.machine.as_ref().map_or(PictureSlot::Unplaced, node);
            let primary = if pod.is_primary { " primary" } else { "" };
            let label = with_count(&format!("{}{primary}", pod.workload), *count);
            item(slot, ItemShape::Pod, &label, pod_state(pod))
        }
        ClusterFact::VolumeReplicas(replica, count) => {
            let state = match replica.state {
                None => (Lost, "lost"),
                Some(VolumeReplicaState::Unknown) => (Unknown, "not in use"),
                Some(VolumeReplicaState::Rebuilding) => (Waits, "rebuilding"),
                Some(VolumeReplicaState::Good) => (Works, ""),
            };
            let label = with_count(&format!("{} data", replica.owner), *count);
            item(node(&replica.machine), ItemShape::Replica, &label, state)
        }
        ClusterFact::Name {
            name,
            provider,
            addresses,
        } => {
            let (name, provider) = (name.clone(), provider.clone());
            return name_items(
                &PictureSlot::Name { name, provider },
                addresses.as_deref(),
                recording,
            );
        }
        ClusterFact::Workload {
            name,
            working,
            desired,
            down,
        } => workload_item(name, (*working, *desired), down.as_deref()),
        ClusterFact::Obstacle(text, is_outage) => {
            let look = if *is_outage { Lost } else { Waits };
            line(PictureSlot::Trouble, text, (look, ""))
        }
    }]
}

fn with_count(name: &str, count: u32) -> String {
    match count {
        1 => name.to_owned(),
        count => format!("{name} ×{count}"),
    }
}

fn machine_state(state: RecordedMachineState) -> ItemState<'static> {
    match state {
        RecordedMachineState::Works => (Works, "healthy"),
        RecordedMachineState::Idle => (Unknown, "running, not a Kubernetes node"),
        RecordedMachineState::NotReady => (Waits, "NotReady"),
        RecordedMachineState::Cordoned => (Waits, "cordoned"),
        RecordedMachineState::LostUnnoticed => (Lost, "lost, not detected yet"),
        RecordedMachineState::Lost => (Lost, "lost"),
        RecordedMachineState::Deleted => (Unknown, "deleted"),
    }
}

fn member_state(state: MemberState) -> ItemState<'static> {
    match state {
        MemberState::Leader => (Works, "leader"),
        MemberState::Voter => (Works, ""),
        MemberState::Leaderless => (Waits, "has no leader"),
        MemberState::Learner => (Waits, "joining"),
        MemberState::Lost => (Lost, "lost"),
    }
}

fn pod_state(pod: &RecordedPod) -> ItemState<'static> {
    match pod.progress {
        None => (Lost, "lost"),
        Some(PodProgress::Unschedulable) => (Waits, "unschedulable"),
        Some(PodProgress::AwaitsVolume) => (Waits, "waiting for its volume"),
        Some(PodProgress::Starting) => (Waits, "starting"),
        Some(PodProgress::NotReady) => (Waits, "not ready"),
        Some(PodProgress::Terminating) => (Waits, "terminating"),
        Some(PodProgress::Ready) if pod.is_new => (Moved, "new"),
        Some(PodProgress::Ready) => (Works, ""),
    }
}

/// The items for a DNS name: its state, and the addresses that it resolves to.
fn name_items(
    slot: &PictureSlot,
    addresses: Option<&[(EndpointId, bool)]>,
    recording: &RunRecording,
) -> Vec<PictureItem> {
    let state = match addresses {
        None => (Lost, "does not resolve"),
        Some([]) => (Lost, "returns no address"),
        Some(_) => (Works, "resolves to"),
    };
    let address_items = addresses.into_iter().flatten().map(|(machine, is_lost)| {
        let state = if *is_lost {
            (Lost, "lost")
        } else {
            (Works, "")
        };
        item(
            slot.clone(),
            ItemShape::Entry,
            &recording.machines[machine].label,
            state,
        )
    });
    address_items
        .chain([line(slot.clone(), "", state)])
        .collect()
}

fn workload_item(
    name: &str,
    (working, desired): (u32, u32),
    outage_cause: Option<&str>,
) -> PictureItem {
    let pods = format!("{working} of {desired} pods");
    let (look, state) = match outage_cause {
        Some(outage_cause) if outage_cause == name => (Lost, format!("down, {pods}")),
        Some(outage_cause) => (Lost, format!("down without {outage_cause}")),
        None if working < desired => (Waits, pods),
        None => (Works, pods),
    };
    line(PictureSlot::Workloads, name, (look, state.as_str()))
}
