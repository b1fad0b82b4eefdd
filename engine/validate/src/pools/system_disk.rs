//! Checks that the machines of a pool can have its `systemDisk`.

use crate::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{NodePool, ProviderKind};

/// The smallest boot disk in GiB. Google Cloud sells no smaller one.
const GIB_MIN: u64 = 10;

/// The size of Azure's Linux images in GiB. Azure refuses a disk that is smaller than its image.
const AZURE_GIB_MIN: u64 = 30;

/// The smallest boot volume that OCI and Verda accept, in GiB.
const VOLUME_GIB_MIN: u64 = 50;

pub(super) fn problem(view: ManifestView<'_>, path: &Path, pool: &NodePool) -> Option<Finding> {
    let (size, kind) = (pool.system_disk?, view.kind(pool)?);
    let path = path.field("systemDisk");
    let min = match kind {
        ProviderKind::Azure => AZURE_GIB_MIN,
        ProviderKind::Oci | ProviderKind::Verda => VOLUME_GIB_MIN,
        _ => GIB_MIN,
    };
    if size.0.div_ceil(1 << 30) < min {
        let message = format!("a system disk of `{size}` is too small for a node");
        let finding = Finding::error("system-disk-too-small", &path, message)
            .why(
                "it holds the operating system, container images and logs; a number \
                 without a unit is a number of bytes",
            )
            .fix(format!("write at least `{min}Gi`"));
        return Some(finding);
    }
    if view.spec.system_disk_gib(pool).is_some() {
        return None;
    }
    let why = "Quorate cannot choose the size of the system disk at this provider";
    let mut unknown_type = None;
    for name in pool.machine_type.iter().chain(&pool.machine_types) {
        match kind.included_disk(name) {
            Some(included) if included.0 < size.0 => {
                let message =
                    format!("`{name}` has a system disk of {included}, which is less than {size}");
                let finding = Finding::error("system-disk-fixed", &path, message)
                    .why(why)
                    .fix(
                        "use a machine type with a larger disk, or replace `systemDisk` \
                         with `disks`",
                    );
                return Some(finding);
            }
            Some(_) => {}
            None => unknown_type = unknown_type.or(Some(name)),
        }
    }
    let message = format!(
        "`systemDisk` has no effect, and the disk size of `{}` is unknown",
        unknown_type?
    );
    let finding = Finding::warning("system-disk-fixed", &path, message);
    Some(finding.why(why).fix("remove `systemDisk`"))
}
