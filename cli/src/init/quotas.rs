//! The quotas that new accounts usually have. `docs/reference/providers.md` has their sources.

use super::locations::StarterLocation;
use crate::args::StarterSize;
use quorate_manifest::manifest::ProviderKind;

/// A location, a machine size, and the number of such machines there.
pub(super) type MachineGroup<'a> = (&'a StarterLocation, StarterSize, u32);

/// Returns a sentence about the quota that these machines exceed at a location, if any.
pub(super) fn exceeded(
    location: &StarterLocation,
    machines: &[MachineGroup<'_>],
) -> Option<String> {
    let kind = location.kind;
    let in_account = machines.iter().filter(|it| it.0.kind == kind);
    let count: u32 = in_account.map(|(_, _, count)| count).sum();
    let in_region = machines.iter().filter(|it| it.0 == location);
    let vcpus: u32 = in_region
        .map(|(_, size, count)| [2, 4, 8][*size as usize] * count)
        .sum();
    let vcpu_unit = format!("vCPUs in {}", location.region);
    let (needed, limit, unit) = match kind {
        ProviderKind::Aws => (vcpus, 5, &*vcpu_unit),
        ProviderKind::Azure => (vcpus, 10, &*vcpu_unit),
        ProviderKind::Hetzner => (count, 5, "machines"),
        ProviderKind::Digitalocean => (count, 3, "machines"),
        _ => return None,
    };
    (needed > limit).then(|| {
        format!(
            "This cluster needs {needed} {unit} at {kind}, and a new account usually allows {limit}. \
             Request a higher quota, or use more providers."
        )
    })
}
