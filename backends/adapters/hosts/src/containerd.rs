//! The containerd versions that suit each Kubernetes release. `scripts/container_runtime.sh` compares them with the
//! version on a machine.

use quorate_manifest::manifest::major_minor;

/// The oldest tested version of each containerd series, by minor version of Kubernetes 1. Source: the table "Kubernetes
/// Support" in `RELEASES.md` of containerd 2.4.3. Newer Kubernetes releases require at least the versions in the last
/// row.
const TESTED: [(u32, &str); 4] = [
    (34, "1.6.39 1.7.28 2.0.6 2.1.3"),
    (35, "1.7.28 2.1.5 2.2.0"),
    (36, "2.2.0 2.3.0"),
    (37, "2.3.0 2.4.0"),
];

/// A Kubernetes minor version, and the containerd version that its kubelet is the first to require. Older containerd
/// versions do not report the cgroup driver (KEP-4033).
const REQUIRED: (u32, &str) = (38, "2.0.0");

/// Versions of containerd for a release of Kubernetes, as arguments of the script.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ContainerdVersions {
    /// The oldest version with which the kubelet starts. Empty if any version works.
    pub(crate) required: &'static str,
    /// The oldest tested version of each series, in ascending order. Empty if unknown.
    pub(crate) tested: &'static str,
}

impl ContainerdVersions {
    /// Returns the versions for a Kubernetes release such as `1.35.2`.
    pub(crate) fn for_kubernetes(version: &str) -> Self {
        let minor = major_minor(version).map_or(0, |(_, minor)| minor);
        let mut rows = TESTED.iter().rev();
        let row = rows.find(|(since_minor, _)| *since_minor <= minor);
        let (since_minor, required) = REQUIRED;
        Self {
            required: if minor < since_minor { "" } else { required },
            tested: row.map_or("", |(_, tested)| tested),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn containerd_versions_follow_the_release_of_kubernetes() {
        for (kubernetes, required, tested) in [
            ("1.20.2", "", ""),
            ("1.34.9", "", "1.6.39 1.7.28 2.0.6 2.1.3"),
            ("v1.35.2", "", "1.7.28 2.1.5 2.2.0"),
            ("1.36.3", "", "2.2.0 2.3.0"),
            ("1.37.3", "", "2.3.0 2.4.0"),
            ("1.38.0", "2.0.0", "2.3.0 2.4.0"),
        ] {
            let found = ContainerdVersions::for_kubernetes(kubernetes);
            assert_eq!(
                found,
                ContainerdVersions { required, tested },
                "{kubernetes}"
            );
        }
    }
}
