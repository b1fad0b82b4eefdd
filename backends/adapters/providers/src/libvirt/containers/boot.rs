//! The files that make a container boot like a provider's image: the commands of its user data, and whatever that image
//! adds to a plain distribution. They need systemd in the container.

use crate::libvirt::rootfs::add_file;
use quorate_manifest::manifest::ProviderKind;
use serde_json::Value;
use std::io;
use std::path::Path;

/// As at the real providers, sshd accepts connections before the commands run.
const FIRST_BOOT_UNIT: &str = "[Unit]
After=ssh.service sshd.service
ConditionPathExists=/var/lib/first-boot
[Service]
Type=oneshot
ExecStartPre=/bin/sleep 3
ExecStart=/var/lib/first-boot
ExecStopPost=/bin/rm /var/lib/first-boot
StandardOutput=append:/var/log/first-boot.log
";

const CLOUD_INIT: &str = "#!/bin/sh
if [ -e /var/lib/first-boot ]; then echo 'status: running'; else echo 'status: done'; fi
";

/// Allows only inbound SSH, forwards nothing, and lets only root reach the iSCSI targets.
const OCI_RULES: &str = "*filter
:InstanceServices - [0:0]
-A INPUT -i lo -j ACCEPT
-A INPUT -p icmp -j ACCEPT
-A INPUT -p tcp --dport 22 -j ACCEPT
-A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
-A OUTPUT -d 169.254.0.0/16 -j InstanceServices
-A InstanceServices -p tcp --dport 3260 -m owner --uid-owner 0 -j ACCEPT
-A InstanceServices -j REJECT
COMMIT
";

const OCI_RULES_UNIT: &str = "[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/iptables-restore /etc/iptables/rules.v4
";

/// A fake `timedatectl`, because a container shares the host's clock. The fourth query reports it as synchronized.
const LATE_CLOCK: &str = r#"#!/bin/sh
case $* in *NTPSynchronized*) ;; *) exec /usr/bin/timedatectl "$@" ;; esac
touch /var/log/clock.log
if [ "$(wc -l </var/log/clock.log)" -lt 3 ]; then echo no; else echo yes; fi | tee -a /var/log/clock.log
"#;

/// The user that the image has before any user data applies.
pub(super) fn default_user(image_of: Option<ProviderKind>) -> &'static str {
    if image_of == Some(ProviderKind::Cloudrift) {
        "riftuser"
    } else {
        "root"
    }
}

/// Adds the files to a container's root file system.
pub(super) fn add_files(
    root: &Path,
    image_of: Option<ProviderKind>,
    user_data: &str,
) -> io::Result<()> {
    if image_of == Some(ProviderKind::Oci) {
        add_file(root, "etc/iptables/rules.v4", OCI_RULES)?;
        add_unit(root, "netfilter-persistent", OCI_RULES_UNIT)?;
    }
    if image_of == Some(ProviderKind::Cloudrift) {
        add_file(root, "usr/local/bin/timedatectl", LATE_CLOCK)?;
    }
    if user_data.starts_with("#!") {
        add_file(root, "var/lib/first-boot", user_data)?;
    } else if let Some(script) = runcmd_script(user_data) {
        add_file(root, "var/lib/first-boot", &script)?;
        add_file(root, "usr/local/bin/cloud-init", CLOUD_INIT)?;
    } else {
        return Ok(());
    }
    add_unit(root, "first-boot", FIRST_BOOT_UNIT)
}

fn add_unit(root: &Path, name: &str, unit: &str) -> io::Result<()> {
    add_file(root, &format!("etc/systemd/system/{name}.service"), unit)?;
    let path = format!("etc/systemd/system/multi-user.target.d/{name}.conf");
    add_file(root, &path, &format!("[Unit]\nWants={name}.service\n"))
}

/// Converts the `runcmd` of a cloud-init configuration in JSON to a script.
fn runcmd_script(user_data: &str) -> Option<String> {
    let config: Value = serde_json::from_str(user_data.strip_prefix("#cloud-config\n")?).ok()?;
    let commands: Vec<Vec<String>> = serde_json::from_value(config["runcmd"].clone()).ok()?;
    let quoted = |word: &String| format!("'{}'", word.replace('\'', r"'\''"));
    let lines: Vec<_> = commands
        .iter()
        .map(|words| words.iter().map(quoted).collect::<Vec<_>>().join(" "))
        .collect();
    (!lines.is_empty()).then(|| format!("#!/bin/sh\n{}\n", lines.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::process::Command;

    #[test]
    fn the_first_boot_at_oci_removes_only_the_reject_rules_and_keeps_pods_from_iscsi() {
        let root = tempfile::tempdir().unwrap();
        // The shell function simulates a kernel that has none of the rules.
        let script = concat!(
            "iptables() { [ \"$2\" != -C ]; }\n",
            include_str!("../../first_boot/oci_filter.sh")
        );
        let config = json!({"runcmd": [["sh", "-c", script.replace("/etc/", "etc/")]]});
        let user_data = format!("#cloud-config\n{config}\n");
        add_files(root.path(), Some(ProviderKind::Oci), &user_data).unwrap();
        let status = Command::new("sh")
            .arg("var/lib/first-boot")
            .current_dir(root.path())
            .status();
        assert!(status.unwrap().success());
        let saved = std::fs::read_to_string(root.path().join("etc/iptables/rules.v4")).unwrap();
        let (filter, raw) = saved.split_once("\n*raw\n").unwrap();
        let kept = OCI_RULES.lines().filter(|it| !it.ends_with("prohibited"));
        assert!(filter.lines().eq(kept), "{saved}");
        assert!(raw.ends_with("--dport 3260 -j DROP\nCOMMIT\n"), "{saved}");
    }
}
