//! The limit of TCP's retransmission timeout in `scripts/kubernetes.sh`.

use super::sandbox::{part, run_in, stdout_of};

const SCRIPT: &str = include_str!("../../scripts/kubernetes.sh");

/// Returns the sysctls that the script sets if the kernel has the `known` sysctls in `net.ipv4`.
fn settings(known: &[&str]) -> String {
    let dir = tempfile::tempdir().unwrap();
    for name in known {
        std::fs::write(dir.path().join(name), "").unwrap();
    }
    let name = "limit_retransmission_timeout";
    let function = part(SCRIPT, &format!("{name}() {{"), "\n}\n");
    let function = function.replace("/proc/sys/net/ipv4", ".");
    let text = format!("set -eu\nset_sysctl() {{ echo \"$1=$2\"; }}\n{function}\n}}\n{name}");
    stdout_of(run_in(dir.path(), &text, &[]))
}

/// With pauses of two minutes, 255 retries would keep a dead connection for eight hours.
#[test]
fn retries_are_raised_only_together_with_the_limit() {
    assert_eq!(settings(&["tcp_retries2"]), "");
    assert_eq!(
        settings(&["tcp_retries2", "tcp_rto_max_ms"]),
        "net.ipv4.tcp_rto_max_ms=1000\nnet.ipv4.tcp_retries2=255\n"
    );
}
