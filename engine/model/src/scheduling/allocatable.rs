//! The allocatable resources of a machine: what remains for the pods of workloads.

use quorate_manifest::manifest::{Manifest, NodePool, Resources};
use quorate_manifest::units::{Bytes, Cpu};
use quorate_placement::ResourceList;
use serde_json::Value;

/// The capacity of a machine of unknown size: two cores and 4 GiB, kubeadm's recommended minimum.
const DEFAULT_CAPACITY: Resources = Resources {
    cpu: Cpu(2_000),
    memory: Bytes(4 << 30),
};
/// The percentage of a node that the system and its pods use, unless the kubelet settings reserve more.
const RESERVED_PERCENT: u64 = 10;
/// The kubelet's default for `maxPods`.
const MAX_PODS: u64 = 110;
/// The system pods on every node: kube-proxy, the network plugin and CoreDNS.
const SYSTEM_PODS: u64 = 3;

/// The ephemeral storage of a node whose boot disk is unknown: 64 TiB, which no request exceeds.
const UNKNOWN_DISK_BYTES: u64 = 1 << 46;

/// CPU, memory and pods that are left for workloads on a machine of this size.
#[must_use]
pub fn allocatable(manifest: &Manifest, size: Option<Resources>) -> ResourceList {
    let capacity = size.unwrap_or(DEFAULT_CAPACITY);
    let setting = |name: &str| manifest.spec.kubernetes.as_ref()?.kubelet.get(name);
    let text = |name: &str, key: &str| match setting(name)?.get(key)? {
        Value::String(text) => Some(text.clone()),
        number => Some(number.to_string()),
    };
    let cpu = |name| Some(text(name, "cpu")?.parse::<Cpu>().ok()?.0);
    let memory = |(name, key)| {
        let text = text(name, key)?;
        match text.strip_suffix('%') {
            Some(share) => {
                Some((share.parse::<f64>().ok()? / 100.0 * capacity.memory.0 as f64) as u64)
            }
            None => Some(text.parse::<Bytes>().ok()?.0),
        }
    };
    let cpu = ["kubeReserved", "systemReserved"].map(cpu);
    let memory = [
        ("kubeReserved", "memory"),
        ("systemReserved", "memory"),
        ("evictionHard", "memory.available"),
    ]
    .map(memory);
    let positive_setting = |name| setting(name)?.as_u64().filter(|value| *value > 0);
    let pod_limit_by_cores = positive_setting("podsPerCore")
        .map(|per_core| per_core.saturating_mul(capacity.cpu.0) / 1_000);
    let pods = positive_setting("maxPods").unwrap_or(MAX_PODS);
    let pods = pods.min(pod_limit_by_cores.unwrap_or(u64::MAX));
    ResourceList::new(
        unreserved(capacity.cpu.0, &cpu),
        unreserved(capacity.memory.0, &memory),
    )
    .with(ResourceList::PODS, pods.saturating_sub(SYSTEM_PODS))
}

/// The ephemeral storage of a pool's node. By default, the kubelet keeps a tenth of the boot disk free.
pub fn ephemeral_storage(manifest: &Manifest, pool: &NodePool) -> u64 {
    let disk = manifest.spec.boot_disk(pool).bytes();
    disk.map_or(UNKNOWN_DISK_BYTES, |whole| unreserved(whole, &[]))
}

/// Subtracts the `reserved` amounts from a capacity, and at least [`RESERVED_PERCENT`] of it.
fn unreserved(capacity: u64, reserved: &[Option<u64>]) -> u64 {
    let default = (u128::from(capacity) * u128::from(100 - RESERVED_PERCENT) / 100) as u64;
    let reserved = reserved.iter().flatten().copied();
    default.min(reserved.fold(capacity, u64::saturating_sub))
}
