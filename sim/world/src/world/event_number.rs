//! Event numbers for the hash chain. They are part of every trace hash, so a number must never change, and a new kind
//! of event gets a new number.

use super::WorldEvent;
use crate::etcd::EtcdEvent;
use crate::kube::KubeEvent;
use crate::traffic::{RequestId, TrafficEvent};
use quorate_model::random::mix;

/// Encodes an event's kind and the IDs that it refers to as a number for the hash chain.
#[inline(always)]
pub(super) fn event_number(event: &WorldEvent) -> u64 {
    match event {
        WorldEvent::Etcd(_, event) => etcd_number(event),
        WorldEvent::Traffic(event) => 2 << 60 ^ traffic_number(*event),
        WorldEvent::Cloud(event) => 3 << 60 ^ event.number(),
        WorldEvent::Kube(event) => 4 << 60 ^ kube_number(*event),
        WorldEvent::Control(event) => 5 << 60 ^ event.number(),
        WorldEvent::Boot(endpoint, boot) => 6 << 60 ^ u64::from(*endpoint) << 32 ^ u64::from(*boot),
        WorldEvent::ApiUp(endpoint, boot) => {
            7 << 60 ^ u64::from(*endpoint) << 32 ^ u64::from(*boot)
        }
        WorldEvent::ApiDown(endpoint) => 7 << 60 ^ 1 << 59 ^ u64::from(*endpoint),
        WorldEvent::Node(endpoint) => 7 << 60 ^ 1 << 58 ^ u64::from(*endpoint),
        WorldEvent::PathsChanged => 8 << 60,
        WorldEvent::MembersConnected => 9 << 60,
        WorldEvent::Respawn(endpoint, process, boot) => {
            let process_id = *process as u64;
            10 << 60 ^ u64::from(*endpoint) << 32 ^ process_id << 24 ^ u64::from(*boot)
        }
        WorldEvent::NameServersUp(provider) => 11 << 60 ^ u64::from(*provider),
        WorldEvent::ReadExpires(id) => 12 << 60 ^ request_number(*id),
        WorldEvent::Serving(event) => 13 << 60 ^ u64::from(event.0),
        WorldEvent::ObserveDatabases => 13 << 60 ^ 1 << 52,
        WorldEvent::ObserveStorage => 13 << 60 ^ 2 << 52,
        WorldEvent::FailoverTick => 13 << 60 ^ 3 << 52,
        WorldEvent::FailoverReport => 13 << 60 ^ 4 << 52,
        WorldEvent::WriteForwarded(id, endpoint) => {
            15 << 60 ^ u64::from(*endpoint) << 44 ^ request_number(*id)
        }
        WorldEvent::WriteApplied(id) => 14 << 60 ^ request_number(*id),
    }
}

#[inline(always)]
fn etcd_number(event: &EtcdEvent) -> u64 {
    let life = |tag: u64, life: crate::etcd::MemberLife| {
        tag << 56 ^ u64::from(life.member.0) << 16 ^ u64::from(life.number)
    };
    match *event {
        EtcdEvent::Tick(of) => life(1, of),
        EtcdEvent::Written(of) => life(2, of),
        EtcdEvent::Probe(of) => life(3, of),
        EtcdEvent::Dial { from, to } => 4 << 56 ^ u64::from(from.0) << 8 ^ u64::from(to.0),
        EtcdEvent::Deliver { life, ref message } => {
            let ends = u64::from(message.from.0) << 8 ^ u64::from(message.to.0);
            5 << 56 ^ u64::from(life) << 40 ^ ends << 24 ^ mix(u64::from(message.term)) >> 40
        }
    }
}

fn request_number(id: RequestId) -> u64 {
    u64::from(id.slot) << 24 ^ u64::from(id.generation)
}

#[inline(always)]
fn traffic_number(event: TrafficEvent) -> u64 {
    match event {
        TrafficEvent::Arrival { population, epoch } => {
            1 << 52 ^ u64::from(population) << 16 ^ u64::from(epoch)
        }
        TrafficEvent::Deadline { population } => 2 << 52 ^ u64::from(population),
        TrafficEvent::Wake { request: id } => 3 << 52 ^ request_number(id),
        TrafficEvent::Check(at) => 4 << 52 ^ u64::from(at.load_balancer) << 16 ^ u64::from(at.slot),
        TrafficEvent::Checked {
            backend,
            was_pending,
        } => 5 << 52 ^ u64::from(backend.load_balancer) << 16 ^ u64::from(was_pending),
        TrafficEvent::DnsCheck(at) => 6 << 52 ^ u64::from(at.record) << 16 ^ u64::from(at.machine),
        TrafficEvent::DnsChecked { address, ok } => {
            7 << 52 ^ u64::from(address.machine) << 16 ^ u64::from(ok)
        }
        TrafficEvent::DnsPublish { record } => 8 << 52 ^ u64::from(record),
        TrafficEvent::Retry { request: id } => 9 << 52 ^ request_number(id),
    }
}

fn kube_number(event: KubeEvent) -> u64 {
    match event {
        KubeEvent::Lease { machine, epoch } => {
            1 << 52 ^ u64::from(machine) << 32 ^ u64::from(epoch)
        }
        KubeEvent::Monitor => 2 << 52,
        KubeEvent::Election => 3 << 52,
        KubeEvent::Sync => 4 << 52,
        KubeEvent::Recreate => 15 << 52,
        KubeEvent::Publish => 5 << 52,
        KubeEvent::EndpointsRemoved => 13 << 52,
        KubeEvent::Taint { zone } => 6 << 52 ^ u64::from(zone),
        KubeEvent::Evict { pod, epoch } => 7 << 52 ^ u64::from(pod.0) << 16 ^ u64::from(epoch),
        KubeEvent::Untolerated { pod } => 14 << 52 ^ u64::from(pod.0),
        KubeEvent::Started { pod, start } => 8 << 52 ^ u64::from(pod.0) << 16 ^ u64::from(start),
        KubeEvent::Stopped { pod } => 9 << 52 ^ u64::from(pod.0),
        KubeEvent::ForceDetach {
            workload,
            slot,
            epoch,
        } => 10 << 52 ^ u64::from(workload.0) << 32 ^ u64::from(slot) << 16 ^ u64::from(epoch),
        KubeEvent::Drain { machine, epoch } => {
            11 << 52 ^ u64::from(machine) << 32 ^ u64::from(epoch)
        }
        KubeEvent::Collect { machine, epoch } => {
            12 << 52 ^ u64::from(machine) << 32 ^ u64::from(epoch)
        }
    }
}
