//! Makes kubeadm's configuration from the manifest: for `init`, for `join`, and for single phases.
//!
//! A pure function from manifest and node to text. The text is JSON, which is valid YAML.
//! Differences between releases are in [`super::release`].

mod components;
mod document;
mod registration;
mod server_files;

pub(super) use server_files::{KEY_FILE, ServerFile};

use super::release::KubernetesRelease;
use document::{merged, new_document, to_text};
use quorate_engine::engine::etcd_version;
use quorate_engine::graph::{api_name, certificate_names};
use quorate_engine::manifest::{Kubernetes, Manifest, Taint};
use quorate_engine::seam::{ApiError, ErrorClass};
use serde_json::{Map, Value, json};
use std::fmt;

/// Port of the API server on control planes.
const API_PORT: u16 = 6443;

/// Placeholders that scripts replace on the node, from the static pods that run there.
pub(super) const FILLED_BY_NODE: LocalValues<'static> = LocalValues {
    address: "@ADDRESS@",
    heartbeat: "@HEARTBEAT@",
    election: "@ELECTION@",
    version: "@VERSION@",
    signer: Some("@SIGNER@"),
};

/// The same for the key of uploaded certificates.
const CERTIFICATE_KEY: &str = "@KEY@";

/// How long an API server continues to serve after SIGTERM. Load balancers check twice a second,
/// and act on the second equal answer (`quorate-hosts`).
const SHUTDOWN_DELAY: &str = "5s";

/// The longest time in which it ends its watches after that. Without this argument they keep the server
/// alive until the kubelet kills it, 30 s after SIGTERM.
const WATCH_GRACE_PERIOD: &str = "15s";

/// Values that may differ from the manifest, or that only the node knows.
#[derive(Debug, Clone, Copy)]
pub(super) struct LocalValues<'a> {
    /// The address of the API server.
    pub(super) address: &'a str,
    /// etcd's heartbeat interval, in milliseconds.
    pub(super) heartbeat: &'a str,
    /// etcd's election timeout, in milliseconds.
    pub(super) election: &'a str,
    /// The version of Kubernetes, such as `v1.35.2`.
    pub(super) version: &'a str,
    /// The file with the certificate by which the controller manager signs others. None: that of kubeadm.
    pub(super) signer: Option<&'a str>,
}

/// How a new node registers.
#[derive(Debug)]
pub(super) struct NodeRegistration<'a> {
    /// Its name.
    pub(super) name: String,
    /// Its mesh address.
    pub(super) address: String,
    /// Its labels. Those that a kubelet may not set are left out.
    pub(super) labels: &'a [(String, String)],
    /// Its taints.
    pub(super) taints: &'a [Taint],
}

/// Credentials for a join. They are in memory only until the join has ended.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct JoinCredentials {
    /// A bootstrap token.
    pub(super) token: String,
    /// The hash of the cluster's CA certificate.
    pub(super) ca_cert_hash: String,
    /// The key of the uploaded certificates; for control planes only.
    pub(super) certificate_key: Option<String>,
    /// The files that API servers read; for control planes only.
    pub(super) files: Vec<ServerFile>,
}

impl fmt::Debug for JoinCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinCredentials(..)")
    }
}

/// Makes the configuration for one cluster.
#[derive(Debug)]
pub(super) struct KubeadmConfig<'a> {
    manifest: &'a Manifest,
    settings: &'a Kubernetes,
    release: KubernetesRelease,
    /// Whether the cluster has defaults of our own besides kubeadm's: those that the CIS benchmark
    /// asks for.
    hardened: bool,
}

impl<'a> KubeadmConfig<'a> {
    /// For this manifest.
    ///
    /// # Errors
    /// `Invalid`: the manifest has no Kubernetes, or an invalid version.
    pub(super) fn of(manifest: &'a Manifest) -> Result<Self, ApiError> {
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
        })
    }

    /// For a cluster that was initialised before there were defaults of our own. It keeps kubeadm's.
    fn plain(&self) -> Self {
        Self {
            manifest: self.manifest,
            settings: self.settings,
            release: self.release.clone(),
            hardened: false,
        }
    }

    /// One text for the cluster as it is now initialised, and one for a cluster without our defaults.
    /// The node knows which one it needs.
    pub(super) fn both(&self, text: impl Fn(&Self) -> String) -> [String; 2] {
        [text(self), text(&self.plain())]
    }

    /// The manifest's settings for Kubernetes.
    pub(super) fn settings(&self) -> &Kubernetes {
        self.settings
    }

    /// The release in the manifest.
    pub(super) fn release(&self) -> &KubernetesRelease {
        &self.release
    }

    /// Names and addresses in the certificates of API servers.
    pub(super) fn names(&self) -> Vec<String> {
        certificate_names(self.manifest, self.settings)
    }

    /// For the first control plane.
    pub(super) fn init(&self, place: &NodeRegistration<'_>, live: LocalValues<'_>) -> String {
        let mut init = self.kubeadm("InitConfiguration");
        // kubeadm insists on a token. No node uses it, because every join gets its own.
        init.insert("bootstrapTokens".into(), json!([{"ttl": "5m0s"}]));
        init.insert("localAPIEndpoint".into(), endpoint(live.address));
        init.insert("nodeRegistration".into(), self.registration(place));
        if let Some(timeouts) = self.release.timeouts() {
            init.insert("timeouts".into(), timeouts);
        }
        let mut documents = vec![init, self.cluster(live), self.kubelet()];
        documents.extend(self.kube_proxy());
        to_text(documents)
    }

    /// For single phases of `kubeadm init` on a control plane.
    pub(super) fn phase(&self, live: LocalValues<'_>) -> String {
        let mut init = self.kubeadm("InitConfiguration");
        init.insert("localAPIEndpoint".into(), endpoint(live.address));
        to_text([init, self.cluster(live)])
    }

    /// For the upload of the certificates that control planes share.
    pub(super) fn upload(&self) -> String {
        let mut init = self.kubeadm("InitConfiguration");
        init.insert("certificateKey".into(), json!(CERTIFICATE_KEY));
        init.insert("localAPIEndpoint".into(), endpoint(FILLED_BY_NODE.address));
        to_text([init, self.cluster(FILLED_BY_NODE)])
    }

    /// For a join through an API server at `endpoint_`. The node becomes a control plane if
    /// `credentials` has a certificate key.
    pub(super) fn join(
        &self,
        place: &NodeRegistration<'_>,
        credentials: &JoinCredentials,
        endpoint_: &str,
    ) -> String {
        let mut join = self.kubeadm("JoinConfiguration");
        let mut discovery = Map::new();
        let token = json!({
            "token": credentials.token,
            "apiServerEndpoint": endpoint_,
            "caCertHashes": [credentials.ca_cert_hash],
        });
        discovery.insert("bootstrapToken".into(), token);
        if let Some(timeout) = self.release.discovery_timeout() {
            discovery.insert("timeout".into(), json!(timeout));
        }
        join.insert("discovery".into(), discovery.into());
        let registration = match credentials.certificate_key {
            Some(_) => self.tainted_registration(place),
            None => self.registration(place),
        };
        join.insert("nodeRegistration".into(), registration);
        if let Some(key) = &credentials.certificate_key {
            let control_plane = json!({
                "localAPIEndpoint": endpoint(&place.address),
                "certificateKey": key,
            });
            join.insert("controlPlane".into(), control_plane);
        }
        if let Some(timeouts) = self.release.timeouts() {
            join.insert("timeouts".into(), timeouts);
        }
        to_text([join])
    }

    fn cluster(&self, live: LocalValues<'_>) -> Map<String, Value> {
        let (settings, release) = (self.settings, &self.release);
        let mut cluster = self.kubeadm("ClusterConfiguration");
        let mut put = |name: &str, value: Value| {
            cluster.insert(name.to_owned(), value);
        };
        put("kubernetesVersion", json!(live.version));
        put("clusterName", json!(self.manifest.metadata.name));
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
        if let Some(manager) = self.controller_manager(live.signer) {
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
            ("heartbeat-interval", live.heartbeat.to_owned()),
            ("election-timeout", live.election.to_owned()),
            // The API proxy of the machine asks for the member's health there.
            ("listen-metrics-urls", "http://127.0.0.1:2381".to_owned()),
        ];
        if !etcd_version(self.manifest).pre_vote_default() {
            // Without it, every member that comes back forces a new election.
            arguments.push(("pre-vote", "true".to_owned()));
        }
        etcd.insert("extraArgs".into(), release.arguments(&arguments));
        put("etcd", json!({"local": etcd}));
        if let Some(features) = release.features() {
            put("featureGates", features);
        }
        cluster
    }

    fn kubelet(&self) -> Map<String, Value> {
        let ours = json!({"cgroupDriver": "systemd"});
        let kind = ("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration");
        merged(kind, ours, &self.settings.kubelet)
    }

    fn kube_proxy(&self) -> Option<Map<String, Value>> {
        let theirs = &self.settings.kube_proxy;
        let kind = ("kubeproxy.config.k8s.io/v1alpha1", "KubeProxyConfiguration");
        (!theirs.is_empty()).then(|| merged(kind, json!({}), theirs))
    }

    fn kubeadm(&self, kind: &str) -> Map<String, Value> {
        new_document(self.release.api_version(), kind)
    }
}

fn endpoint(address: &str) -> Value {
    json!({"advertiseAddress": address, "bindPort": API_PORT})
}

#[cfg(test)]
pub(crate) mod tests;
