//! The Pod Security Standards (<https://kubernetes.io/docs/concepts/security/pod-security-standards/>).
//!
//! Where versions of Kubernetes differ, the most permissive rule applies.

use super::RawPodSpec;
use serde::Deserialize;

const BASELINE_CAPABILITIES: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD \
    NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT";

const SELINUX_TYPES: &str = "container_t container_init_t container_kvm_t container_engine_t";

/// The safe sysctls below `net.ipv4`.
const NETWORK_SYSCTLS: &str = "ip_local_port_range ip_local_reserved_ports \
    ip_unprivileged_port_start ping_group_range tcp_fin_timeout tcp_keepalive_intvl \
    tcp_keepalive_probes tcp_keepalive_time tcp_notsent_lowat tcp_rmem tcp_slow_start_after_idle \
    tcp_syncookies tcp_wmem";

/// The first field of a pod that each level refuses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Violations {
    pub(crate) baseline: Option<&'static str>,
    pub(crate) restricted: Option<&'static str>,
}

/// The security context of a pod or a container.
#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct SecurityContext {
    allow_privilege_escalation: Option<bool>,
    app_armor_profile: Option<Profile>,
    capabilities: Capabilities,
    privileged: bool,
    proc_mount: String,
    run_as_non_root: Option<bool>,
    run_as_user: Option<f64>,
    se_linux_options: SeLinuxOptions,
    seccomp_profile: Option<Profile>,
    sysctls: Vec<Named>,
    windows_options: WindowsOptions,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Named {
    name: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Profile {
    r#type: String,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Capabilities {
    add: Vec<String>,
    drop: Vec<String>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct SeLinuxOptions {
    r#type: String,
    user: String,
    role: String,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct WindowsOptions {
    host_process: bool,
}

fn is_among(list: &str, word: &str) -> bool {
    list.split(' ').any(|it| it == word)
}

fn first_violated(checks: &[(&'static str, bool)]) -> Option<&'static str> {
    let violated = checks.iter().find(|(_, is_violated)| *is_violated);
    violated.map(|(field, _)| *field)
}

impl RawPodSpec {
    pub(super) fn violations(&self) -> Violations {
        let containers = || self.init_containers.iter().chain(&self.containers);
        let contexts = || containers().map(|it| &it.security_context);
        let pod_violation = first_violated(&[
            ("hostNetwork", self.host_network),
            ("hostPID", self.host_pid),
            ("hostIPC", self.host_ipc),
            ("hostPath", self.volumes.iter().any(|it| it.is_host_path())),
            ("hostPort", containers().any(|it| it.has_host_port())),
        ]);
        let mut all = contexts().chain([&self.security_context]);
        let baseline = pod_violation.or_else(|| all.find_map(|it| self.baseline_violation(it)));
        let has_driver = self.volumes.iter().any(|it| it.has_in_tree_driver());
        let restricted = baseline
            .or(has_driver.then_some("volumes"))
            .or_else(|| contexts().find_map(|it| self.restricted_violation(it)));
        Violations {
            baseline,
            restricted,
        }
    }

    fn has_host_users(&self) -> bool {
        self.host_users != Some(false)
    }

    fn baseline_violation(&self, context: &SecurityContext) -> Option<&'static str> {
        let is_unconfined = |it: &Option<Profile>| it.iter().any(|it| it.r#type == "Unconfined");
        let is_safe = |it: &Named| match it.name.strip_prefix("net.ipv4.") {
            Some(name) => is_among(NETWORK_SYSCTLS, name),
            None => it.name == "kernel.shm_rmid_forced",
        };
        let SeLinuxOptions { r#type, user, role } = &context.se_linux_options;
        let is_allowed_type = r#type.is_empty() || is_among(SELINUX_TYPES, r#type);
        let is_allowed_label = is_allowed_type && user.is_empty() && role.is_empty();
        let mut added = context.capabilities.add.iter();
        let adds_others = added.any(|it| !is_among(BASELINE_CAPABILITIES, it));
        let is_unmasked = context.proc_mount == "Unmasked";
        first_violated(&[
            ("privileged", context.privileged),
            ("capabilities", adds_others),
            ("hostProcess", context.windows_options.host_process),
            ("appArmorProfile", is_unconfined(&context.app_armor_profile)),
            ("seccompProfile", is_unconfined(&context.seccomp_profile)),
            ("seLinuxOptions", !is_allowed_label),
            ("procMount", is_unmasked && self.has_host_users()),
            ("sysctls", !context.sysctls.iter().all(is_safe)),
        ])
    }

    fn restricted_violation(&self, container: &SecurityContext) -> Option<&'static str> {
        let (pod, is_linux) = (&self.security_context, self.os.name != "windows");
        let escalates = container.allow_privilege_escalation != Some(false);
        let Capabilities { add, drop } = &container.capabilities;
        let drops_all =
            drop.iter().any(|it| it == "ALL") && add.iter().all(|it| it == "NET_BIND_SERVICE");
        let non_root = [pod.run_as_non_root, container.run_as_non_root];
        let may_be_root = non_root.contains(&Some(false)) || !non_root.contains(&Some(true));
        let is_root = [pod.run_as_user, container.run_as_user].contains(&Some(0.0));
        let has_seccomp = pod.seccomp_profile.is_some() || container.seccomp_profile.is_some();
        first_violated(&[
            ("allowPrivilegeEscalation", is_linux && escalates),
            ("capabilities", is_linux && !drops_all),
            ("runAsNonRoot", may_be_root && self.has_host_users()),
            ("runAsUser", is_root && self.has_host_users()),
            ("seccompProfile", is_linux && !has_seccomp),
            ("procMount", container.proc_mount == "Unmasked"),
        ])
    }
}
