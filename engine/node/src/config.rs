//! Generates kubeadm's configuration from the manifest: for `init`, for `join`, and for single phases.
//!
//! This module is a pure function from manifest and node to text. The text is JSON, which is valid YAML. Differences
//! between releases are in `release.rs`.

mod components;
mod document;
mod registration;
mod server_files;

pub use server_files::{KEY_FILE, ServerFile};

use crate::release::KubernetesRelease;
use document::{merged, new_document, to_text};
use quorate_manifest::manifest::{Kubernetes, Manifest, Packages, Taint};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::etcd_version::etcd_version;
use quorate_model::graph::{api_name, certificate_names};
use quorate_model::kubelet::kubelet_settings;
use serde_json::{Map, Value, json};
use std::fmt;

/// Port of the API server on control planes.
const API_PORT: u16 = 6443;

/// How long an API server continues to serve after SIGTERM. Load balancers check its readiness twice a second, and stop
/// using it after two failed checks in a row (see the crate `quorate-hosts`).
const SHUTDOWN_DELAY: &str = "5s";

/// The maximum time that the API server takes to close its watches after that delay. Without this argument, watches
/// keep the server alive until the kubelet kills it, 30 s after SIGTERM.
const WATCH_GRACE_PERIOD: &str = "15s";

/// The inputs of kubeadm's configuration that come from the node. During a change, they may differ from the manifest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalValues {
    /// The address of the API server.
    pub address: String,
    /// etcd's heartbeat interval.
    pub heartbeat_ms: u32,
    /// etcd's election timeout.
    pub election_ms: u32,
    /// The version of Kubernetes, such as `v1.35.2`.
    pub version: String,
    /// Whether the controller manager signs with [`crate::paths::SIGNER`], and not with kubeadm's file.
    pub has_signer: bool,
}

/// How a new node registers.
#[derive(Debug)]
pub struct NodeRegistration<'a> {
    /// Its name.
    pub name: String,
    /// Its `providerID`. A new Node is not ready, so a cloud controller manager would delete it if it had no such ID.
    pub provider_id: String,
    /// Its mesh address.
    pub address: String,
    /// Its labels. Those that a kubelet may not set are omitted from the configuration.
    pub labels: &'a [(String, String)],
    /// Its taints.
    pub taints: &'a [Taint],
}

/// The credentials with which a node joins the cluster. They exist only in memory, until the join has finished.
#[derive(Clone, PartialEq, Eq)]
pub struct JoinCredentials {
    /// A bootstrap token.
    pub token: String,
    /// The hash of the cluster's CA certificate.
    pub ca_cert_hash: String,
    /// The key of the uploaded certificates; for control planes only.
    pub certificate_key: Option<String>,
    /// The files that API servers read; for control planes only.
    pub files: Vec<ServerFile>,
    /// The names of the files that kubeadm's configuration refers to, but that the issuing node does not have. While
    /// settings change, that configuration is newer than some control plane nodes.
    pub missing_files: Vec<String>,
}

impl fmt::Debug for JoinCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinCredentials(..)")
    }
}

/// Generates kubeadm's configuration for one cluster.
#[derive(Debug, Clone)]
pub struct KubeadmConfig<'a> {
    manifest: &'a Manifest,
    settings: &'a Kubernetes,
    release: KubernetesRelease,
    /// Whether the cluster has Quorate's defaults in addition to kubeadm's: the settings that the CIS benchmark
    /// requires.
    hardened: bool,
    /// Whether the cluster has the second generation of Quorate's defaults, which denies Services with `externalIPs`.
    denies_external_ips: bool,
    certificates_dir: Option<String>,
    disabled_addons: Vec<&'static str>,
}

impl<'a> KubeadmConfig<'a> {
    /// Creates the generator for a manifest.
    ///
    /// # Errors
    /// `Invalid`: the manifest has no Kubernetes, or an invalid version.
    pub fn of(manifest: &'a Manifest) -> Result<Self, ApiError> {
        let Some(settings) = &manifest.spec.kubernetes else {
            let message = "spec.kubernetes is missing, so there is no Kubernetes to install";
            return Err(ApiError::new(ErrorClass::Invalid, message));
        };
        let release = KubernetesRelease::parse(&settings.version)?;
        Ok(Self {
            manifest,
            settings,
            release,
            hardened: true,
            denies_external_ips: true,
            certificates_dir: None,
            disabled_addons: Vec::new(),
        })
    }

    /// Selects the defaults with which the cluster was initialised, which it keeps. `marker` is the content of
    /// [`ServerFile::defaults`] on its control plane nodes; without that file the cluster has kubeadm's defaults.
    #[must_use]
    pub fn with_defaults_of(self, marker: Option<&str>) -> Self {
        Self {
            hardened: marker.is_some(),
            denies_external_ips: marker.is_some_and(|it| it.trim() != "1"),
            ..self
        }
    }

    /// Uses a certificate directory other than kubeadm's default.
    pub(crate) fn with_certificates_in(mut self, dir: &str) -> Self {
        self.certificates_dir = Some(dir.to_owned());
        self
    }

    /// Disables these add-ons: `dns`, `proxy`.
    pub(crate) fn without_addons(mut self, names: Vec<&'static str>) -> Self {
        self.disabled_addons = names;
        self
    }

    pub(crate) fn has_bundled_images(&self) -> bool {
        has_bundled_images(self.settings)
    }

    /// Returns the manifest's release tag, such as `v1.35.2`.
    #[must_use]
    pub fn version(&self) -> &str {
        self.release.tag()
    }

    /// The manifest's settings for Kubernetes.
    pub fn settings(&self) -> &Kubernetes {
        self.settings
    }

    /// The release in the manifest.
    pub(crate) fn release(&self) -> &KubernetesRelease {
        &self.release
    }

    /// Returns the SANs of the API servers' certificates.
    pub fn names(&self) -> Vec<String> {
        certificate_names(self.manifest, self.settings)
    }

    /// Returns the configuration for `kubeadm init` on the first control plane node.
    pub fn init(&self, node: &NodeRegistration<'_>, values: &LocalValues) -> String {
        let mut init = self.document("InitConfiguration");
        // kubeadm requires a token. No node uses it, because every join gets its own.
        init.insert("bootstrapTokens".into(), json!([{"ttl": "5m0s"}]));
        init.insert("localAPIEndpoint".into(), endpoint(&values.address));
        init.insert("nodeRegistration".into(), self.registration(node));
        if let Some(timeouts) = self.release.timeouts() {
            init.insert("timeouts".into(), timeouts);
        }
        let mut documents = vec![init, self.cluster(values), self.kubelet()];
        documents.extend(self.kube_proxy());
        to_text(documents)
    }

    /// Returns the configuration for single phases of `kubeadm init` on a control plane node.
    pub fn phase(&self, values: &LocalValues) -> String {
        let mut init = self.document("InitConfiguration");
        init.insert("localAPIEndpoint".into(), endpoint(&values.address));
        to_text([init, self.cluster(values)])
    }

    /// Returns the configuration for uploading the certificates that control plane nodes share.
    pub(crate) fn upload(&self, values: &LocalValues, key: &str) -> String {
        let mut init = self.document("InitConfiguration");
        init.insert("certificateKey".into(), json!(key));
        init.insert("localAPIEndpoint".into(), endpoint(&values.address));
        to_text([init, self.cluster(values)])
    }

    /// Returns the configuration for a join through the API server at `server`. The node joins as a control plane node
    /// if `credentials` has a certificate key.
    pub fn join(
        &self,
        node: &NodeRegistration<'_>,
        credentials: &JoinCredentials,
        server: &str,
    ) -> String {
        let mut join = self.document("JoinConfiguration");
        let mut discovery = Map::new();
        let token = json!({
            "token": credentials.token,
            "apiServerEndpoint": server,
            "caCertHashes": [credentials.ca_cert_hash],
        });
        discovery.insert("bootstrapToken".into(), token);
        if let Some(timeout) = self.release.discovery_timeout() {
            discovery.insert("timeout".into(), json!(timeout));
        }
        join.insert("discovery".into(), discovery.into());
        let registration = match credentials.certificate_key {
            Some(_) => self.tainted_registration(node),
            None => self.registration(node),
        };
        join.insert("nodeRegistration".into(), registration);
        if let Some(key) = &credentials.certificate_key {
            let control_plane = json!({
                "localAPIEndpoint": endpoint(&node.address),
                "certificateKey": key,
            });
            join.insert("controlPlane".into(), control_plane);
        }
        if let Some(timeouts) = self.release.timeouts() {
            join.insert("timeouts".into(), timeouts);
        }
        to_text([join])
    }

    fn cluster(&self, values: &LocalValues) -> Map<String, Value> {
        let (settings, release) = (self.settings, &self.release);
        let mut cluster = self.document("ClusterConfiguration");
        let mut put = |name: &str, value: Value| {
            cluster.insert(name.to_owned(), value);
        };
        put("kubernetesVersion", json!(values.version));
        put("clusterName", json!(self.manifest.metadata.name));
        if let Some(dir) = &self.certificates_dir {
            put("certificatesDir", json!(dir));
        }
        for addon in &self.disabled_addons {
            put(addon, json!({"disabled": true}));
        }
        let endpoint = format!("{}:{API_PORT}", api_name(self.manifest));
        put("controlPlaneEndpoint", json!(endpoint));
        if let Some(repository) = &settings.image_repository {
            put("imageRepository", json!(repository));
        }
        let networking = json!({
            "podSubnet": settings.pod_cidr.to_string(),
            "serviceSubnet": settings.service_cidr.to_string(),
        });
        put("networking", networking);
        put("apiServer", self.api_server());
        if let Some(manager) = self.controller_manager(values.has_signer) {
            put("controllerManager", manager);
        }
        if let Some(scheduler) = self.scheduler() {
            put("scheduler", scheduler);
        }
        let mut etcd = Map::new();
        if let Some(version) = &settings.etcd.version {
            // The tag of kubeadm's etcd image is the version and a build number.
            etcd.insert("imageTag".into(), json!(format!("{version}-0")));
        }
        let mut arguments = vec![
            ("heartbeat-interval", values.heartbeat_ms.to_string()),
            ("election-timeout", values.election_ms.to_string()),
            // The machine's API proxy checks the member's health at this URL.
            ("listen-metrics-urls", "http://127.0.0.1:2381".to_owned()),
        ];
        if !etcd_version(self.manifest).pre_vote_default() {
            // Without PreVote, every member that reconnects forces a new election.
            arguments.push(("pre-vote", "true".to_owned()));
        }
        etcd.insert("extraArgs".into(), release.arguments(&arguments));
        put("etcd", json!({"local": etcd}));
        if let Some(features) = release.feature_gates() {
            put("featureGates", features);
        }
        cluster
    }

    fn kubelet(&self) -> Map<String, Value> {
        let defaults = json!({"cgroupDriver": "systemd"});
        let kind = ("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration");
        merged(kind, defaults, &kubelet_settings(self.settings))
    }

    fn kube_proxy(&self) -> Option<Map<String, Value>> {
        let overrides = &self.settings.kube_proxy;
        let kind = ("kubeproxy.config.k8s.io/v1alpha1", "KubeProxyConfiguration");
        (!overrides.is_empty()).then(|| merged(kind, json!({}), overrides))
    }

    fn document(&self, kind: &str) -> Map<String, Value> {
        new_document(self.release.api_version(), kind)
    }
}

/// Whether Kubernetes' images are bundled with its packages. Otherwise machines pull them from a registry.
#[must_use]
pub fn has_bundled_images(settings: &Kubernetes) -> bool {
    !matches!(
        settings.packages,
        None | Some(Packages::Repository(_) | Packages::Binaries(_))
    )
}

fn endpoint(address: &str) -> Value {
    json!({"advertiseAddress": address, "bindPort": API_PORT})
}

#[cfg(test)]
mod tests;
