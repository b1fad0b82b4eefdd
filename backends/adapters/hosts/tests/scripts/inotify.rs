//! The inotify limits in `scripts/kubernetes.sh`.

use super::sandbox::{part, run_in};

const SCRIPT: &str = include_str!("../../scripts/kubernetes.sh");

#[test]
fn limits_are_raised_unless_they_are_higher_or_set_by_the_node_pool() {
    let function = part(SCRIPT, "raise_sysctl() {", "\n}\n")
        .replace("/proc/sys/", "")
        .replace("/etc/sysctl.d/", "");
    let calls: Vec<_> = SCRIPT
        .lines()
        .filter(|it| it.starts_with("raise_sysctl "))
        .collect();
    for (change, expected) in [
        ("", "8192\n524288\n"),
        ("echo 1048576 >fs/inotify/max_user_watches", "8192\n"),
        (
            "echo 'fs.inotify.max_user_instances = 128' >zz-quorate-pool.conf",
            "524288\n",
        ),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let text = format!(
            "mkdir -p fs/inotify; for it in instances watches; do echo 128 >fs/inotify/max_user_$it; done
            {change}\nset_sysctl() {{ echo $2; }}\n{function}\n}}\n{}",
            calls.join("\n")
        );
        let output = run_in(dir.path(), &format!("set -eu\n{text}"), &[]);
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    }
}
