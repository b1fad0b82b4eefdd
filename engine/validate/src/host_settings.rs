//! Validates the packages, files, sysctls and kernel modules of pools: well formed, and not managed by the cluster.

use super::egress::is_made_of;
use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{HostFile, NodePool};
use std::collections::{BTreeMap, BTreeSet};

const INVALID: &str = "host-setting-invalid";
const OWNED: &str = "host-setting-owned";

/// The prefixes of paths that Quorate, kubeadm or the kernel write.
const OWNED_PATHS: &str = "/dev/ /proc/ /run/ /sys/ /etc/quorate/ /opt/quorate/ /var/lib/quorate \
    /var/lib/etcd/ /var/lib/containerd/ /var/lib/kubelet/pki/ /var/lib/kubelet/pods/ /etc/kubernetes/pki/ \
    /etc/kubernetes/quorate/ /etc/systemd/system/quorate- /etc/ssh/ssh_host_";

/// Individual files that the cluster or the system manages.
const OWNED_FILES: &str = "/etc/hosts /etc/fstab /etc/containerd/config.toml /var/lib/kubelet/config.yaml \
    /var/lib/kubelet/kubeadm-flags.env /etc/systemd/system/kubelet.service \
    /etc/systemd/system/kubelet.service.d/10-kubeadm.conf /etc/kubernetes/admin.conf /etc/kubernetes/kubelet.conf \
    /etc/kubernetes/controller-manager.conf /etc/kubernetes/scheduler.conf /etc/kubernetes/manifests/etcd.yaml \
    /etc/kubernetes/manifests/kube-apiserver.yaml /etc/kubernetes/manifests/kube-controller-manager.yaml \
    /etc/kubernetes/manifests/kube-scheduler.yaml /etc/cni/net.d/10-quorate.conflist \
    /etc/sysctl.d/60-quorate.conf /etc/sysctl.d/zz-quorate-pool.conf /etc/modules-load.d/quorate.conf \
    /etc/modules-load.d/quorate-pool.conf /etc/passwd /etc/shadow /etc/group /etc/sudoers \
    /etc/kubernetes/super-admin.conf /etc/kubernetes/bootstrap-kubelet.conf /etc/quorate-first-boot.nft \
    /etc/NetworkManager/conf.d/quorate.conf /etc/systemd/resolved.conf.d/quorate.conf /etc/multipath/conf.d/quorate.conf \
    /etc/needrestart/conf.d/quorate.conf /etc/systemd/system/containerd.service.d/quorate-proxy.conf \
    /usr/local/bin/kubelet /usr/local/bin/kubeadm /var/lib/kubelet/instance-config.yaml";

/// The sysctls that Quorate sets, with their values.
const OWNED_SYSCTLS: [(&str, &str); 6] = [
    ("net.ipv4.ip_forward", "1"),
    ("net.ipv4.conf.all.forwarding", "1"),
    ("net.bridge.bridge-nf-call-iptables", "1"),
    ("net.bridge.bridge-nf-call-ip6tables", "1"),
    ("net.ipv4.tcp_rto_max_ms", "1000"),
    ("net.ipv4.tcp_retries2", "255"),
];

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, pool) in view.pools() {
        check_names(&path, pool, found);
        for (name, value) in &pool.sysctls {
            let path = path.field("sysctls");
            found.extend(check_sysctl(&path, name, &value.to_string()));
        }
        let mut paths = BTreeSet::new();
        for (path, entry) in with_paths(path.field("files"), &pool.files) {
            check_file(&path, entry, found);
            let content = path.field("content");
            let sysctls = boot_sysctls(entry).into_iter();
            found.extend(sysctls.filter_map(|(name, value)| owned_sysctl(&content, &name, value)));
            if forbids_root_login(entry) && logs_in_as_root(view, pool) {
                found.push(
                    Finding::error(OWNED, &content, "`PermitRootLogin` would lock Quorate out")
                        .why("Quorate logs in to the machines of this pool as root")
                        .fix("write `PermitRootLogin prohibit-password`, which allows only keys"),
                );
            }
            if is_owned(view, &entry.path) {
                let message = format!("`{}` is managed by the cluster or the system", entry.path);
                found.push(
                    Finding::error(OWNED, &path.field("path"), message)
                        .why("replacing it could break the machine, and would not last")
                        .fix("use another path, or the manifest's own field for this setting"),
                );
            }
            if !paths.insert(&entry.path) {
                found.push(
                    Finding::error(INVALID, &path, format!("`{}` is listed twice", entry.path))
                        .why("one entry would overwrite the other")
                        .fix("remove one of the two"),
                );
            }
        }
    }
}

fn check_names(path: &Path, pool: &NodePool, found: &mut Vec<Finding>) {
    for (field, what, names, symbols) in [
        ("packages", "package", &pool.packages, ".+-_"),
        ("kernelModules", "kernel module", &pool.kernel_modules, "-_"),
    ] {
        for (path, name) in with_paths(path.field(field), names) {
            // A trailing hyphen is rejected because it tells `apt install` to remove the package.
            if !is_made_of(name, symbols) || name.starts_with(['-', '.']) || name.ends_with('-') {
                found.push(
                    Finding::error(INVALID, &path, format!("`{name}` is not a {what} name"))
                        .why("each entry is used as a single name, and no shell expands it")
                        .fix("write one name in each entry, without a version or options"),
                );
            }
        }
    }
}

fn check_sysctl(path: &Path, name: &str, value: &str) -> Option<Finding> {
    // In a sysctl name, a slash stands for a dot in the name of a network interface, as in `eth0/100`.
    let is_name = name.split(['.', '/']).all(|part| is_made_of(part, "-_"))
        && name.split_once('.').is_some_and(|it| !it.0.contains('/'));
    if !is_name || value.is_empty() || value.contains(char::is_control) {
        return Some(
            Finding::error(INVALID, path, format!("`{name}: {value}` is not a sysctl"))
                .why("a sysctl has a name with dots and without wildcards, and a value")
                .fix("write it like `vm.max_map_count: 262144`"),
        );
    }
    owned_sysctl(path, name, value)
}

fn owned_sysctl(path: &Path, name: &str, value: &str) -> Option<Finding> {
    let (_, required) = OWNED_SYSCTLS.iter().find(|it| it.0 == name)?;
    (value != *required).then(|| {
        Finding::error(OWNED, path, format!("Quorate sets `{name}` to {required}"))
            .why("the cluster's network depends on this value")
            .fix("remove the sysctl")
    })
}

/// Returns the sysctls that `file` sets, if it is applied at boot after Quorate's own sysctl file.
fn boot_sysctls(file: &HostFile) -> BTreeMap<String, &str> {
    let is_later = file
        .path
        .split_once("/sysctl.d/")
        .is_some_and(|(_, name)| name.strip_suffix(".conf").is_some() && name > "60-quorate.conf");
    let content = file.content.as_deref();
    let content = content.filter(|_| is_later || file.path == "/etc/sysctl.conf");
    (content.unwrap_or_default().lines())
        .filter_map(|line| line.trim().trim_start_matches('-').split_once('='))
        .map(|(name, value)| (name.trim().replace('/', "."), value.trim()))
        .collect()
}

/// Whether `file` is an sshd configuration that forbids logins as root. sshd uses the first value of a keyword. Returns
/// false if the file has `Match` or `Include`, whose effect only the machine can evaluate.
fn forbids_root_login(file: &HostFile) -> bool {
    let content = file.content.as_deref().unwrap_or_default();
    let content = content.to_lowercase().replace(['=', '"'], " ");
    let value = |keyword| {
        let mut lines = content.lines().map(str::split_whitespace);
        lines.find_map(|mut words| (words.next() == Some(keyword)).then(|| words.next())?)
    };
    file.path.starts_with("/etc/ssh/sshd_config")
        && value("match").or(value("include")).is_none()
        && value("permitrootlogin").is_some_and(|it| it == "no" || it.starts_with("forced"))
}

fn logs_in_as_root(view: ManifestView<'_>, pool: &NodePool) -> bool {
    match pool.hosts.as_slice() {
        [] => view.spec.ssh.user == "root",
        hosts => hosts.iter().any(|it| it.ssh_user == "root"),
    }
}

fn check_file(path: &Path, file: &HostFile, found: &mut Vec<Finding>) {
    let is_part = |part: &str| is_made_of(part, ".-_+@:=,~") && part != "." && part != "..";
    let relative = file.path.strip_prefix('/');
    if !relative.is_some_and(|it| it.split('/').all(is_part)) {
        let message = format!("`{}` is not a plain absolute file path", file.path);
        found.push(
            Finding::error(INVALID, &path.field("path"), message)
                .why("its parts can contain only ASCII letters, digits and `.-_+@:=,~`, and cannot be `..`")
                .fix("write it like `/etc/motd`"),
        );
    }
    if file.content.is_some() == file.from.is_some() {
        found.push(
            Finding::error(INVALID, path, "the file needs exactly one source")
                .why("its content comes either from the manifest or from a local file")
                .fix("set either `content` or `from`"),
        );
    }
    let mode = file.permissions();
    if !(3..=4).contains(&mode.len()) || !mode.chars().all(|it| it.is_digit(8)) {
        let message = format!("`{mode}` is not a file mode");
        found.push(
            Finding::error(INVALID, &path.field("mode"), message)
                .why("a mode has three or four octal digits")
                .fix("write it in quotes, like `\"0600\"`"),
        );
    }
}

/// Whether the cluster or the operating system manages this path.
fn is_owned(view: ManifestView<'_>, path: &str) -> bool {
    let mut registries = view.spec.kubernetes.iter().flat_map(|it| &it.registries);
    // A file must not replace a parent directory of a managed path either.
    let directory = format!("{path}/");
    let mut owned = OWNED_PATHS.split(' ').chain(OWNED_FILES.split(' '));
    OWNED_PATHS.split(' ').any(|it| path.starts_with(it))
        || owned.any(|it| path == it || it.starts_with(&directory))
        || path.ends_with("/.ssh/authorized_keys")
        || registries.any(|it| path.starts_with(&format!("{}/", it.directory())))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::{INVALID, OWNED};
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let at = |field: &str| format!("nodePools/0/{field}");
        let invalid = |code, field: &str, value| case(code, &at(field), value).with_error();
        let file = |path: &str| json!({"path": path, "content": ""});
        let text = |path: &str, content: &str| json!([{"path": path, "content": content}]);
        let sshd = |content| text("/etc/ssh/sshd_config.d/cis.conf", content);
        let owned = |files| invalid(OWNED, "files", files);
        let no_forwarding = "# CIS\r\n-net/ipv4/ip_forward=0\r\n";
        vec![
            invalid(INVALID, "packages", json!(["htop jq"])),
            invalid(INVALID, "packages", json!(["containerd-"])),
            invalid(INVALID, "kernelModules", json!(["-r"])),
            invalid(INVALID, "sysctls", json!({"swappiness": 1})),
            invalid(INVALID, "sysctls", json!({"vm.//.x": 1})),
            invalid(OWNED, "sysctls", json!({"net.ipv4.ip_forward": 0})),
            invalid(INVALID, "files", json!([file("motd")])),
            invalid(INVALID, "files", json!([file("/etc/../etc/hosts")])),
            invalid(INVALID, "files", json!([file("/a"), file("/a")])),
            invalid(INVALID, "files", json!([{"path": "/a"}])),
            invalid(
                INVALID,
                "files",
                json!([{"path": "/a", "from": "a", "mode": "u+x"}]),
            ),
            owned(json!([file("/var/lib/etcd/member/snap/db")])),
            owned(json!([file("/etc/hosts")])),
            owned(text("/etc/kubernetes/quorate/encryption.yaml", "")),
            owned(text("/etc/kubernetes/pki", "")),
            owned(text("/etc/sysctl.d/99-cis.conf", no_forwarding)),
            owned(sshd("PermitRootLogin\tNo")),
            RuleCase::clean(
                &at("files"),
                text("/etc/sysctl.d/10-cis.conf", no_forwarding),
            ),
            RuleCase::clean(&at("files"), sshd("#PermitRootLogin no")),
            RuleCase::clean(&at("files"), sshd("PermitRootLogin no"))
                .and_set("ssh", json!({"user": "admin"})),
            RuleCase::clean(&at("files"), json!([file("/etc/hosts.allow")]))
                .and_set(&at("packages"), json!(["g++"]))
                .and_set(
                    &at("sysctls"),
                    json!({"net.ipv4.ip_forward": 1, "net.ipv4.tcp_rmem": "1\t2 3"}),
                ),
        ]
    }

    #[test]
    fn host_setting_rules_report_their_codes() {
        assert_codes(cases());
    }
}
