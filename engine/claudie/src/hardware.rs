//! Translates the disks, processors and GPUs of a dynamic node pool.

use super::input::{DynamicPool, ProviderType};
use quorate_manifest::manifest::{AttachedGpus, Disk, NodePool, Resources, Role};
use quorate_manifest::units::{Bytes, Cpu};
use std::num::NonZeroU32;

/// Claudie's default disk sizes. Claudie passes these numbers to the vendors' APIs, which interpret them as GiB.
const DATA_DISK_GIB: i32 = 50;
const NODE_DISK_GIB: i32 = 100;
const LOAD_BALANCER_DISK_GIB: i32 = 50;

/// Converts GiB to bytes. Validation has already rejected negative sizes.
fn gibibytes(gib: i32) -> Bytes {
    Bytes(u64::from(gib.unsigned_abs()) << 30)
}

pub(super) fn set_hardware(
    pool: &mut NodePool,
    source: &DynamicPool,
    vendor: ProviderType,
    role: Role,
) {
    use ProviderType::{Aws, Azure, Exoscale, Gcp, Oci, Verda};
    // At the other vendors, the server type includes the disk.
    if matches!(vendor, Aws | Azure | Exoscale | Gcp | Oci | Verda) {
        pool.system_disk = Some(gibibytes(match role {
            Role::LoadBalancer => LOAD_BALANCER_DISK_GIB,
            Role::ControlPlane | Role::Worker => NODE_DISK_GIB,
        }));
    }
    let default_disk_gib = if vendor.kind().adds_disks() {
        DATA_DISK_GIB
    } else {
        0
    };
    let size = gibibytes(source.storage_disk_size.unwrap_or(default_disk_gib));
    if role == Role::Worker && size.0 > 0 {
        pool.disks.push(Disk { size });
    }
    let Some(spec) = &source.machine_spec else {
        return;
    };
    let server_type = &source.server_type;
    if let (Some(cores @ 1..), Some(memory)) = (spec.cpu_count, spec.memory) {
        // At OCI, `cpuCount` is a number of OCPUs. One OCPU is two vCPUs, except on A1 shapes, where it is one.
        let vcpus_per_core = if vendor == Oci && !server_type.contains(".A1.") {
            2
        } else {
            1
        };
        let vcpus = u64::from(cores.unsigned_abs()) * vcpus_per_core;
        if vendor == Oci && server_type.ends_with("Flex") {
            pool.machine_type = Some(format!("{server_type} {vcpus}/{memory}"));
        }
        pool.capacity = Some(Resources {
            cpu: Cpu(vcpus * 1_000),
            memory: gibibytes(memory),
        });
    }
    if let Some(count) = NonZeroU32::new(spec.gpus().unsigned_abs())
        && can_have_gpus(vendor, server_type)
    {
        if role != Role::LoadBalancer {
            pool.extended_resources
                .insert("nvidia.com/gpu".to_owned(), u64::from(count.get()));
        }
        if vendor == Gcp && is_n1(server_type) {
            pool.gpus = spec
                .nvidia_gpu_type
                .clone()
                .map(|kind| AttachedGpus { kind, count });
        }
    }
}

/// Whether a server type can have GPUs. Google Cloud attaches GPUs to N1 types, and includes them in its A and G
/// series. At other vendors this is always true, because `machineSpec` only describes the server type there.
pub(super) fn can_have_gpus(vendor: ProviderType, server_type: &str) -> bool {
    vendor != ProviderType::Gcp
        || is_n1(server_type)
        || (server_type.starts_with(['a', 'g']) && server_type != "g1-small")
}

fn is_n1(server_type: &str) -> bool {
    server_type.starts_with("n1-") || server_type.starts_with("custom-")
}
