//! The files that the API server reads: audit policy, admission, certificate authorities.

use super::KubeadmConfig;
use crate::paths::SERVER_FILES;
use quorate_manifest::manifest::{Audit, PodSecurity};
use quorate_model::random::hash_name;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fmt;

/// The name of the file with the keys for encryption at rest, which the machines generate themselves.
pub const KEY_FILE: &str = "encryption.yaml";

/// A file that the API server reads.
#[derive(Clone, PartialEq, Eq)]
pub struct ServerFile {
    /// Its name. If the API server reads the file only at startup, the name contains a hash of the content, so that a
    /// change restarts the API server.
    pub name: String,
    /// Its content.
    pub text: String,
}

/// Prints only the name, because the content may contain keys.
impl fmt::Debug for ServerFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

impl ServerFile {
    fn hashed(kind: &str, extension: &str, text: String) -> Self {
        let name = format!("{kind}-{:016x}.{extension}", hash_name(&text));
        Self { name, text }
    }

    /// Returns the marker file with the generation of Quorate's defaults with which the cluster was initialised.
    /// Joining control plane nodes copy it. Increase the generation whenever the defaults change, so that existing
    /// clusters keep their old defaults.
    pub fn defaults() -> Self {
        Self::new("defaults", "2\n")
    }

    /// Creates a file with this name and content.
    pub fn new(name: &str, text: impl Into<String>) -> Self {
        Self {
            name: name.to_owned(),
            text: text.into(),
        }
    }

    /// Its path on each control plane, and in the pod.
    pub(crate) fn path(&self) -> String {
        format!("{SERVER_FILES}/{}", self.name)
    }
}

impl KubeadmConfig<'_> {
    /// Returns the files that the API server's arguments refer to, except the encryption keys.
    pub fn server_files(&self) -> Vec<ServerFile> {
        let files = [self.audit_policy(), self.oidc_ca(), self.admission()];
        files.into_iter().flatten().collect()
    }

    /// Returns the audit log's settings, if auditing is enabled.
    pub(super) fn audit(&self) -> Option<Audit> {
        let audit = self.settings.api_server.audit.clone();
        let default = || self.hardened.then(Audit::default);
        audit.or_else(default).filter(Audit::is_on)
    }

    /// Returns the audit policy file, if auditing is enabled.
    pub(super) fn audit_policy(&self) -> Option<ServerFile> {
        let audit = self.audit()?;
        let mut rules = audit.rules;
        let reads = json!(["get", "list", "watch"]);
        let core = |resources: &[&str]| json!([{"group": "", "resources": resources}]);
        rules.extend([
            json!({"level": "None", "nonResourceURLs": [
                "/healthz*", "/livez*", "/readyz*", "/version*", "/openapi/*", "/metrics"]}),
            // Do not log the constant internal traffic of the cluster.
            json!({"level": "None", "resources": [
                {"group": "", "resources": ["events"]},
                {"group": "events.k8s.io", "resources": ["events"]},
                {"group": "coordination.k8s.io", "resources": ["leases"]}]}),
            json!({"level": "None", "userGroups": ["system:nodes"],
                   "resources": core(&["nodes/status", "pods/status"])}),
            json!({"level": "None", "verbs": reads,
                   "userGroups": ["system:nodes", "system:serviceaccounts:kube-system"]}),
            json!({"level": "None", "verbs": reads, "users": [
                "system:apiserver", "system:kube-controller-manager", "system:kube-scheduler"]}),
            // Log only the metadata of these requests, because their bodies contain plaintext secrets.
            json!({"level": "Metadata", "resources": [
                {"group": "", "resources": ["secrets", "serviceaccounts/token"]},
                {"group": "authentication.k8s.io", "resources": ["tokenreviews"]}]}),
            // Log access to pods and proxies. It can use the verb `get`, which the next rule would drop.
            json!({"level": "Metadata", "resources": core(&[
                "pods/attach", "pods/exec", "pods/portforward", "pods/proxy", "services/proxy",
                "nodes/proxy"])}),
            json!({"level": "None", "verbs": reads}),
            json!({"level": audit.level}),
        ]);
        let policy = json!({
            "apiVersion": "audit.k8s.io/v1",
            "kind": "Policy",
            "omitStages": ["RequestReceived"],
            "rules": rules,
        });
        Some(ServerFile::hashed("audit-policy", "yaml", to_json(&policy)))
    }

    /// The certificate authority of the OpenID Connect provider.
    pub(super) fn oidc_ca(&self) -> Option<ServerFile> {
        let ca = self.settings.api_server.oidc.as_ref()?.ca.clone()?;
        Some(ServerFile::hashed("oidc-ca", "crt", ca))
    }

    /// Returns the admission configuration, which sets the Pod Security Standard for namespaces without their own
    /// label.
    pub(super) fn admission(&self) -> Option<ServerFile> {
        let security = self.settings.api_server.pod_security.as_ref()?;
        let PodSecurity {
            enforce,
            audit,
            warn,
            exempt_namespaces,
        } = security;
        let mut exempt: BTreeSet<&str> = exempt_namespaces.iter().map(String::as_str).collect();
        for namespace in self.manifest.spec.own_namespaces() {
            exempt.insert(namespace);
        }
        let plugin = json!({
            "apiVersion": "pod-security.admission.config.k8s.io/v1",
            "kind": "PodSecurityConfiguration",
            "defaults": {
                "enforce": enforce, "enforce-version": "latest",
                "audit": audit, "audit-version": "latest",
                "warn": warn, "warn-version": "latest",
            },
            "exemptions": {"namespaces": exempt},
        });
        let configuration = json!({
            "apiVersion": "apiserver.config.k8s.io/v1",
            "kind": "AdmissionConfiguration",
            "plugins": [{"name": "PodSecurity", "configuration": plugin}],
        });
        Some(ServerFile::hashed(
            "admission",
            "yaml",
            to_json(&configuration),
        ))
    }
}

fn to_json(value: &Value) -> String {
    serde_json::to_string_pretty(value).expect("plain data") + "\n"
}
