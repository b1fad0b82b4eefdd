//! Translates the manifest's fields into the arguments and volumes of API server, controller manager and scheduler.

use super::server_files::ServerFile;
use super::{KubeadmConfig, SHUTDOWN_DELAY, WATCH_GRACE_PERIOD};
use crate::paths::{KEYS, SERVER_FILES, SIGNER};
use quorate_manifest::manifest::{CniName, EncryptionProvider, ExtraArgs, ExtraVolume, Oidc};
use serde_json::{Map, Value, json};

/// The directory of the audit log.
const AUDIT_LOG: &str = "/var/log/kubernetes/audit";

/// With `externalIPs`, a Service in any namespace could intercept traffic to any address, including mesh addresses.
const DENY_EXTERNAL_IPS: &str = "DenyServiceExternalIPs";

/// Arguments of a component, with Quorate's first.
struct Arguments<'a>(Vec<(&'a str, String)>);

impl<'a> Arguments<'a> {
    /// Adds the manifest's arguments, which override Quorate's.
    fn with(mut self, extra: &'a ExtraArgs) -> Self {
        let overrides = extra.pairs();
        let replaced = |name: &str| overrides.iter().any(|(other, _)| *other == name);
        self.0.retain(|(name, _)| !replaced(name));
        let overrides = overrides
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()));
        self.0.extend(overrides);
        self
    }
}

impl KubeadmConfig<'_> {
    /// The API server's section.
    pub(super) fn api_server(&self) -> Value {
        let settings = &self.settings.api_server;
        let mut args = Vec::new();
        if self.release.awaits_pod_exit() {
            // After SIGTERM the server reports that it is not ready, and serves until load
            // balancers have noticed.
            args.push(("shutdown-delay-duration", SHUTDOWN_DELAY.to_owned()));
        }
        if self.release.ends_watches() {
            let grace = "shutdown-watch-termination-grace-period";
            args.push((grace, WATCH_GRACE_PERIOD.to_owned()));
        }
        if self.hardened {
            args.push(("profiling", "false".to_owned()));
            // Pod tokens expire at their stated time, and not a year later.
            let extended = "service-account-extend-token-expiration";
            args.push((extended, "false".to_owned()));
        }
        let user_args = settings.extra_args.pairs();
        let disables_deny = |it: &(&str, &str)| {
            it.0 == "disable-admission-plugins" && it.1.contains(DENY_EXTERNAL_IPS)
        };
        if self.denies_external_ips && !user_args.iter().any(disables_deny) {
            // `NodeRestriction` is kubeadm's own default.
            let plugins = format!("NodeRestriction,{DENY_EXTERNAL_IPS}");
            args.push(("enable-admission-plugins", plugins));
        }
        if let Some((audit, policy)) = self.audit().zip(self.audit_policy()) {
            args.extend([
                ("audit-policy-file", policy.path()),
                ("audit-log-path", format!("{AUDIT_LOG}/audit.log")),
                ("audit-log-maxage", audit.max_age.to_string()),
                ("audit-log-maxbackup", audit.max_backups.to_string()),
                ("audit-log-maxsize", audit.max_size.to_string()),
            ]);
        }
        if settings.encryption.is_some() {
            let reload = "encryption-provider-config-automatic-reload";
            args.push(("encryption-provider-config", KEYS.to_owned()));
            args.push((reload, "true".to_owned()));
        }
        if let Some(oidc) = &settings.oidc {
            args.extend(oidc_arguments(oidc, self.oidc_ca()));
        }
        if let Some(admission) = self.admission() {
            args.push(("admission-control-config-file", admission.path()));
        }
        let mut server = Map::new();
        server.insert("certSANs".into(), json!(self.names()));
        let volumes = self.server_volumes();
        self.add_component(&mut server, args, &settings.extra_args, volumes);
        if let Some(timeout) = self.release.component_timeout() {
            server.insert("timeoutForControlPlane".into(), json!(timeout));
        }
        server.into()
    }

    /// The controller manager's section, or `None` if everything has kubeadm's defaults.
    pub(super) fn controller_manager(&self, has_signer: bool) -> Option<Value> {
        let settings = &self.settings.controller_manager;
        let signer = has_signer.then(|| ("cluster-signing-cert-file", SIGNER.to_owned()));
        let mut args: Vec<_> = signer.into_iter().collect();
        if self.settings.cni.name == CniName::Bridge {
            // The mesh assigns the nodes' pod ranges, and Kubernetes would assign different ones.
            args.push(("allocate-node-cidrs", "false".to_owned()));
        }
        args.extend(self.hardened.then(|| ("profiling", "false".to_owned())));
        let volumes = volumes(&settings.extra_volumes);
        let mut section = Map::new();
        self.add_component(&mut section, args, &settings.extra_args, volumes);
        (!section.is_empty()).then(|| section.into())
    }

    /// The scheduler's section, or `None` if everything has kubeadm's defaults.
    pub(super) fn scheduler(&self) -> Option<Value> {
        let settings = &self.settings.scheduler;
        let args = self.hardened.then(|| ("profiling", "false".to_owned()));
        let volumes = volumes(&settings.extra_volumes);
        let mut section = Map::new();
        let args = args.into_iter().collect();
        self.add_component(&mut section, args, &settings.extra_args, volumes);
        (!section.is_empty()).then(|| section.into())
    }

    fn add_component(
        &self,
        section: &mut Map<String, Value>,
        defaults: Vec<(&str, String)>,
        extra: &ExtraArgs,
        volumes: Vec<Value>,
    ) {
        let Arguments(arguments) = Arguments(defaults).with(extra);
        if !arguments.is_empty() {
            section.insert("extraArgs".into(), self.release.arguments(&arguments));
        }
        if !volumes.is_empty() {
            section.insert("extraVolumes".into(), volumes.into());
        }
    }

    /// Returns the provider for encrypting Secrets in etcd, if the manifest configures one.
    pub fn encryption(&self) -> Option<EncryptionProvider> {
        let encryption = self.settings.api_server.encryption?;
        Some(encryption.provider)
    }

    /// Whether the API server gets an encryption configuration: Quorate's, or the user's own.
    pub(crate) fn reads_keys(&self) -> bool {
        let user_args = self.settings.api_server.extra_args.pairs();
        let is_key_config = |it: &(&str, &str)| it.0 == "encryption-provider-config";
        self.encryption().is_some() || user_args.iter().any(is_key_config)
    }

    fn server_volumes(&self) -> Vec<Value> {
        let settings = &self.settings.api_server;
        let volume = |name: &str, path: &str, read_only: bool| {
            let mut volume = json!({"name": name, "hostPath": path, "mountPath": path});
            if read_only {
                volume["readOnly"] = json!(true);
            }
            volume["pathType"] = json!("DirectoryOrCreate");
            volume
        };
        let mut mounts = Vec::new();
        if settings.encryption.is_some() || !self.server_files().is_empty() {
            mounts.push(volume("quorate-files", SERVER_FILES, true));
        }
        if self.audit().is_some() {
            mounts.push(volume("quorate-audit", AUDIT_LOG, false));
        }
        mounts.extend(volumes(&settings.extra_volumes));
        mounts
    }
}

fn oidc_arguments(oidc: &Oidc, ca: Option<ServerFile>) -> Vec<(&'static str, String)> {
    let optional = [
        ("oidc-username-claim", oidc.username_claim.clone()),
        ("oidc-username-prefix", oidc.username_prefix.clone()),
        ("oidc-groups-claim", oidc.groups_claim.clone()),
        ("oidc-groups-prefix", oidc.groups_prefix.clone()),
        ("oidc-ca-file", ca.map(|ca| ca.path())),
    ];
    let mut args = vec![
        ("oidc-issuer-url", oidc.issuer_url.clone()),
        ("oidc-client-id", oidc.client_id.clone()),
    ];
    let given = optional.into_iter();
    args.extend(given.filter_map(|(name, value)| Some((name, value?))));
    args
}

fn volumes(extra: &[ExtraVolume]) -> Vec<Value> {
    extra.iter().map(|volume| json!(volume)).collect()
}
