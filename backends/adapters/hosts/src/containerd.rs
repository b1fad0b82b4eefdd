//! Which containerd fits a release of Kubernetes. `scripts/container_runtime.sh` compares it with the
//! one on a machine.

use quorate_manifest::manifest::major_minor;

/// The oldest tested version of each series of containerd, by minor version of Kubernetes 1. From
/// the table "Kubernetes Support" in containerd's `RELEASES.md` of 2.4.3. Newer releases of
/// Kubernetes have at least the needs of the last row.
const TESTED: [(u32, &str); 4] = [
    (34, "1.6.39 1.7.28 2.0.6 2.1.3"),
    (35, "1.7.28 2.1.5 2.2.0"),
    (36, "2.2.0 2.3.0"),
    (37, "2.3.0 2.4.0"),
];

/// The first minor version whose kubelet does not start with an older containerd, because that does
/// not tell it the cgroup driver (KEP-4033).
const REQUIRED: (u32, &str) = (38, "2.0.0");

/// Versions of containerd for a release of Kubernetes, as arguments of the script.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ContainerdVersions {
    /// The oldest with which kubelet starts; empty: any.
    pub(crate) required: &'static str,
    /// The oldest tested ones, in order; empty: not known.
    pub(crate) tested: &'static str,
}

impl ContainerdVersions {
    /// For a release such as `1.35.2`.
    pub(crate) fn for_kubernetes(version: &str) -> Self {
        let minor = major_minor(version).map_or(0, |(_, minor)| minor);
        let mut rows = TESTED.iter().rev();
        let row = rows.find(|(first, _)| *first <= minor);
        let (first, required) = REQUIRED;
        Self {
            required: if minor < first { "" } else { required },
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
