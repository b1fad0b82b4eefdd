//! Interprets the log of a failed kubeadm run: its important lines, and the remedy.

use crate::node::first_lines;
use crate::step::KubeadmCommand;
use quorate_model::call::ErrorClass;
use std::collections::BTreeSet;

/// Whether a failure can be ignored. kubeadm 1.34.0 and 1.34.1 fail in their last step if the node is not named after
/// the host (kubeadm issue 3244). The kubelet has its settings by then, but a control plane's upgrade is unfinished.
pub(super) fn is_harmless(command: &KubeadmCommand, is_worker: bool, log: &str) -> bool {
    let fails_in_last_step = match command {
        KubeadmCommand::FetchKubeletConfig => true,
        KubeadmCommand::UpgradeNode => is_worker,
        _ => false,
    };
    fails_in_last_step && log.contains("could not remove the CRI socket annotation")
}

/// Returns the error's class and message. `is_offline` is true if the images are bundled with the packages.
pub(super) fn explain(log: &str, is_offline: bool) -> (ErrorClass, String) {
    let checks = log.lines().filter_map(|line| line.split_once("[ERROR "));
    let checks: Vec<&str> = checks.map(|(_, rest)| rest).collect();
    if !checks.is_empty() {
        return failed_checks(&checks, is_offline);
    }
    let is_error = |line: &&str| {
        let is_warning = line
            .strip_prefix('W')
            .is_some_and(|it| it.starts_with(char::is_numeric));
        let line = line.to_lowercase();
        let signs = [
            "error execution",
            "failed",
            "timed out",
            "cannot",
            "unable",
            "unknown field",
        ];
        !is_warning && (line.starts_with("error") || signs.iter().any(|it| line.contains(it)))
    };
    let mut detail = first_lines(log.lines().filter(is_error), 4);
    if detail.is_empty() {
        detail = last_lines(log, 4);
    }
    let mentions = |signs: &[&str]| signs.iter().any(|it| detail.contains(it));
    if mentions(&["o space left on device", "isk quota exceeded"]) {
        (ErrorClass::Quota, format!("its disk is full: {detail}"))
    } else if mentions(&["already exists in the cluster"]) {
        let why = format!("Kubernetes still has the machine's old node as ready: {detail}");
        (ErrorClass::Busy, why)
    } else if mentions(&[
        "strict decoding error",
        "unknown field",
        "error unmarshaling",
        "error converting YAML",
        "nvalid value:",
    ]) {
        let why = format!("kubeadm rejects the settings in spec.kubernetes: {detail}");
        (ErrorClass::Invalid, why)
    } else {
        (ErrorClass::Retryable, format!("kubeadm: {detail}"))
    }
}

/// Explains failed preflight checks. Each line has the form `NAME]: why`.
fn failed_checks(lines: &[&str], is_offline: bool) -> (ErrorClass, String) {
    let names: BTreeSet<&str> = lines.iter().filter_map(|it| it.split(']').next()).collect();
    let lines: Vec<String> = lines.iter().map(|line| format!("[{line}")).collect();
    let detail = first_lines(lines.iter().map(String::as_str), 4);
    let only_failed = |checks: &[&str]| names.iter().all(|name| checks.contains(name));
    if only_failed(&["ImagePull"]) && is_offline {
        let why = format!(
            "images are missing: {detail}: put them into images/ of the packages for new machines, and \
             import them on this one with `ctr --namespace k8s.io images import FILE`"
        );
        (ErrorClass::Invalid, why)
    } else if only_failed(&["ImagePull"]) {
        let mut why = format!("cannot pull images: {detail}");
        if lines.iter().any(|it| it.contains("403 Forbidden")) {
            why += ": if the registry blocks the machine's address, set `egress.proxy`, or add a mirror to \
                    `kubernetes.registries`. To give a new cloud machine another address, delete it at its provider \
                    (at Hetzner, keep its Primary IP), and run `quorate apply` again";
        }
        (ErrorClass::Retryable, why)
    } else if only_failed(&["CreateJob", "ControlPlaneNodesReady"]) {
        // Before an upgrade, kubeadm starts a pod that must finish in 15 s, and its image may have to be pulled.
        let why = format!("the cluster is not ready for the upgrade: {detail}");
        (ErrorClass::Retryable, why)
    } else {
        let names = Vec::from_iter(names).join(",");
        let why = format!(
            "a preflight check of kubeadm failed: {detail}: correct that, or list {names} under \
             spec.kubernetes.ignorePreflightErrors"
        );
        (ErrorClass::Invalid, why)
    }
}

/// Returns the last lines of a log, joined into one line.
pub(super) fn last_lines(log: &str, limit: usize) -> String {
    let skipped = log.lines().count().saturating_sub(limit);
    first_lines(log.lines().skip(skipped), limit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ErrorClass::{Busy, Invalid, Quota, Retryable};

    #[test]
    fn only_a_forbidden_pull_gets_advice_on_blocked_addresses() {
        for (status, is_advised) in [("403 Forbidden", true), ("404 Not Found", false)] {
            // The status comes after the part of the line that is shown.
            let log = format!(
                "[ERROR ImagePull]: {}{status}",
                "failed to pull: ".repeat(30)
            );
            assert_eq!(
                explain(&log, false).1.contains("another address"),
                is_advised
            );
        }
    }

    #[test]
    fn each_failure_has_its_class_and_its_advice() {
        for (words, class, expected) in [
            (
                "\t[ERROR ImagePull]: failed to pull image registry.k8s.io/etcd:3.5.9-0",
                Retryable,
                "cannot pull images: [ImagePull]: failed to pull image registry.k8s.io/etcd:3.5.9-0",
            ),
            (
                "\t[ERROR NumCPU]: the number of available CPUs 1 is less than the required 2\n\
                 \t[ERROR Mem]: too little",
                Invalid,
                "list Mem,NumCPU under spec.kubernetes.ignorePreflightErrors",
            ),
            (
                "\t[ERROR CreateJob]: Job \"upgrade-health-check-x\" did not complete in 15s",
                Retryable,
                "the cluster is not ready",
            ),
            (
                "W1229 failed to be nice\nerror execution phase wait-control-plane: timed out",
                Retryable,
                "kubeadm: error execution phase wait-control-plane: timed out",
            ),
            (
                "error: strict decoding error: unknown field \"x\"",
                Invalid,
                "spec.kubernetes",
            ),
            (
                "error: write x: no space left on device",
                Quota,
                "its disk is full",
            ),
            (
                "error execution phase kubelet-start: a Node with name \"x\" and status \"Ready\" \
                 already exists in the cluster",
                Busy,
                "still has the machine's old node",
            ),
            ("its last words", Retryable, "some line its last words"),
        ] {
            let (found, message) = explain(&format!("some line\n{words}\n"), false);
            assert_eq!(found, class, "{message}");
            assert!(message.contains(expected), "{message}");
        }
        let (class, message) = explain("[ERROR ImagePull]: no", true);
        assert!(class == Invalid && message.contains("images/ of the packages"));
    }
}
