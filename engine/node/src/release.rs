//! All differences between releases of Kubernetes that matter for kubeadm and its configuration.

use quorate_model::call::{ApiError, ErrorClass};
use serde_json::{Value, json};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KubernetesRelease {
    minor: u32,
    tag: String,
}

/// The API versions of kubeadm's configuration (kubernetes.io, "kubeadm Configuration").
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KubeadmApiVersion {
    /// Since 1.15.
    V1beta2,
    /// Since 1.22, the last release that reads the previous API version without a warning.
    V1beta3,
    /// Since 1.31: extra arguments are lists, and timeouts have their own section.
    V1beta4,
}

/// The oldest minor release that reads [`KubeadmApiVersion::V1beta2`].
const OLDEST_MINOR: u32 = 15;

impl KubernetesRelease {
    /// Parses a version such as `1.35.2`, with or without a leading `v`.
    ///
    /// # Errors
    /// `Invalid` if the text is not a version, or the version is too old.
    pub(crate) fn parse(version: &str) -> Result<Self, ApiError> {
        let invalid = |why: &str| {
            let message = format!("spec.kubernetes.version: `{version}` {why}");
            ApiError::new(ErrorClass::Invalid, message)
        };
        let bare = version.strip_prefix('v').unwrap_or(version);
        let numbers: Vec<u32> = bare
            .split('.')
            .map_while(|part| part.parse().ok())
            .collect();
        let &[1, minor, _] = numbers.as_slice() else {
            return Err(invalid("is not a Kubernetes version: write 1.MINOR.PATCH"));
        };
        if minor < OLDEST_MINOR {
            return Err(invalid(
                "is too old: 1.15 is the oldest version that can be installed",
            ));
        }
        Ok(Self {
            minor,
            tag: format!("v{bare}"),
        })
    }

    /// The version with a leading `v`, as in the tags of images.
    pub(crate) fn tag(&self) -> &str {
        &self.tag
    }

    fn config_version(&self) -> KubeadmApiVersion {
        match self.minor {
            0..22 => KubeadmApiVersion::V1beta2,
            22..31 => KubeadmApiVersion::V1beta3,
            31.. => KubeadmApiVersion::V1beta4,
        }
    }

    /// The API version of kubeadm's own documents.
    pub(crate) fn api_version(&self) -> &'static str {
        match self.config_version() {
            KubeadmApiVersion::V1beta2 => "kubeadm.k8s.io/v1beta2",
            KubeadmApiVersion::V1beta3 => "kubeadm.k8s.io/v1beta3",
            KubeadmApiVersion::V1beta4 => "kubeadm.k8s.io/v1beta4",
        }
    }

    /// Formats a component's extra arguments for this API version.
    pub(crate) fn arguments(&self, arguments: &[(&str, String)]) -> Value {
        match self.config_version() {
            KubeadmApiVersion::V1beta2 | KubeadmApiVersion::V1beta3 => arguments
                .iter()
                .map(|(name, value)| ((*name).to_owned(), json!(value)))
                .collect::<serde_json::Map<_, _>>()
                .into(),
            KubeadmApiVersion::V1beta4 => arguments
                .iter()
                .map(|(name, value)| json!({"name": name, "value": value}))
                .collect(),
        }
    }

    /// The socket of the container runtime: a URL since 1.24, before that a path.
    pub(crate) fn runtime(&self) -> &'static str {
        if self.minor < 24 {
            "/run/containerd/containerd.sock"
        } else {
            "unix:///run/containerd/containerd.sock"
        }
    }

    /// The feature gates to enable: a new etcd member is a learner until it has caught up (alpha in 1.27, enabled by
    /// default since 1.29, locked in 1.32).
    pub(crate) fn feature_gates(&self) -> Option<Value> {
        matches!(self.minor, 27 | 28).then(|| json!({"EtcdLearnerMode": true}))
    }

    /// Whether the kubelet waits for a static pod to exit before it starts the new version (since 1.23, Kubernetes pull
    /// request 104743). Otherwise, a server that is still serving blocks the port of its successor, which then starts
    /// 10 to 20 s late.
    pub(crate) fn awaits_pod_exit(&self) -> bool {
        self.minor >= 23
    }

    /// Whether the API server can terminate watches when it shuts down (since 1.27).
    pub(crate) fn ends_watches(&self) -> bool {
        self.minor >= 27
    }

    /// Whether control plane nodes also have the label `node-role.kubernetes.io/master` (until 1.23).
    pub(crate) fn has_master_label(&self) -> bool {
        self.minor < 24
    }

    /// Whether an upgrade to this release installs missing add-ons, unless they are disabled (since 1.32).
    pub(crate) fn installs_missing_addons(&self) -> bool {
        self.minor >= 32
    }

    /// Whether `kubeadm join` ends with a wait for the components of a control plane node (since 1.33).
    pub(crate) fn join_awaits_components(&self) -> bool {
        self.minor >= 33
    }

    /// Whether the kubelet refuses to start with `--pod-infra-container-image`, which has had no effect since 1.27.
    pub(crate) fn refuses_pod_infra_image(&self) -> bool {
        self.minor >= 35
    }

    /// Timeouts for slow connections, if the `init` and `join` documents support them. Raises the limits for requests
    /// to the API (1 min) and to etcd (2 min, in which a learner has to catch up). Keeps the defaults for the kubelet
    /// and the components (4 min), and for discovery and the kubelet's credentials (5 min).
    pub(crate) fn timeouts(&self) -> Option<Value> {
        (self.config_version() == KubeadmApiVersion::V1beta4).then(|| {
            json!({
                "controlPlaneComponentHealthCheck": "4m0s",
                "discovery": "5m0s",
                "etcdAPICall": "5m0s",
                "kubeletHealthCheck": "4m0s",
                "kubernetesAPICall": "2m0s",
                "tlsBootstrap": "5m0s",
            })
        })
    }

    /// The component timeout for older releases, which set it in the API server's section.
    pub(crate) fn component_timeout(&self) -> Option<&'static str> {
        (self.config_version() != KubeadmApiVersion::V1beta4).then_some("4m0s")
    }

    /// The discovery timeout for older releases.
    pub(crate) fn discovery_timeout(&self) -> Option<&'static str> {
        (self.config_version() != KubeadmApiVersion::V1beta4).then_some("5m0s")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_selects_the_kubeadm_api_version() {
        for (version, api, runtime) in [
            ("1.15.0", "v1beta2", "/run"),
            ("v1.21.14", "v1beta2", "/run"),
            ("1.22.0", "v1beta3", "/run"),
            ("1.23.17", "v1beta3", "/run"),
            ("1.24.0", "v1beta3", "unix"),
            ("1.30.14", "v1beta3", "unix"),
            ("1.31.0", "v1beta4", "unix"),
            ("v1.35.2", "v1beta4", "unix"),
        ] {
            let release = KubernetesRelease::parse(version).unwrap();
            assert_eq!(release.api_version(), format!("kubeadm.k8s.io/{api}"));
            assert!(release.runtime().starts_with(runtime), "{version}");
            assert_eq!(
                release.tag(),
                format!("v{}", version.trim_start_matches('v'))
            );
        }
    }

    #[test]
    fn release_refuses_invalid_versions() {
        for version in ["", "1.35", "2.1.0", "1.14.10", "1.35.x", "latest"] {
            let error = KubernetesRelease::parse(version).unwrap_err();
            assert_eq!(error.class, ErrorClass::Invalid, "{version}");
            assert!(error.detail.contains("spec.kubernetes.version"), "{error}");
        }
    }
}
