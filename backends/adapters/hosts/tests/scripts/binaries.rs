//! `scripts/kubernetes_release.sh`: the release binaries, as the source and as the fallback for an expired key.

use super::release::get_with;
use super::repository_key::{FINGERPRINT, KEY};
use super::sandbox::{program, run_in, stdout_of};
use std::fs;
use std::path::Path;
use std::process::Output;

const BINARIES: &str = "served/release/v1.35.2/bin/linux/arm64";

/// Fills the directory `served` for a machine with an ARM processor, and returns `Q_TOOLS`.
pub(super) fn serve(sandbox: &Path) -> String {
    program(&sandbox.join("bin/uname"), "echo aarch64");
    let curl = "while [ $# -gt 1 ]; do [ \"$1\" != -o ] || to=$2; shift; done
        if cp \"$SANDBOX/served/${1#https://example.com/}\" \"$to\" 2>/dev/null; then printf 200; else printf 404; fi";
    program(&sandbox.join("bin/curl"), curl);
    for name in ["kubeadm", "kubelet", "kubectl"] {
        program(&sandbox.join(BINARIES).join(name), "echo v1.35.2");
    }
    fs::create_dir_all(sandbox.join("served/v1.35/deb")).expect("the folder is ours");
    fs::write(sandbox.join("served/v1.35/deb/Release.key"), KEY).expect("the folder is ours");
    let pack = format!(
        "for it in {BINARIES}/*; do sha256sum <$it | head -c 64 >$it.sha256; done
        touch crictl bridge LICENSE; tar -czf served/bin.tgz crictl; tar -czf served/cni.tgz ./bridge ./LICENSE
        echo cni amd64 0 https://example.com/other.tgz
        for it in bin cni; do echo $it arm64 $(sha256sum <served/$it.tgz | head -c 64) https://example.com/$it.tgz; done"
    );
    stdout_of(run_in(sandbox, &format!("set -e\n{pack}"), &[]))
}

fn install(sandbox: &Path, source: &str, binaries: &str, tools: &str) -> Output {
    let variables = [
        ("Q_SUM", FINGERPRINT),
        ("Q_BINARIES", binaries),
        ("Q_TOOLS", tools),
    ];
    get_with(sandbox, source, "https://example.com", &variables)
}

fn installed(sandbox: &Path) -> Vec<String> {
    let dirs =
        ["bin", "cni"].map(|it| fs::read_dir(sandbox.join("opt/kubernetes/1.35.2").join(it)));
    let files = dirs.into_iter().flatten().flatten().flatten();
    let mut names: Vec<_> = files
        .map(|it| it.file_name().display().to_string())
        .collect();
    names.sort();
    names
}

const ALL: [&str; 5] = ["bridge", "crictl", "kubeadm", "kubectl", "kubelet"];

#[test]
fn binaries_are_installed_only_with_their_checksums() {
    let kubelet = format!("{BINARIES}/kubelet");
    for damaged in [None, Some(&*kubelet), Some("served/cni.tgz")] {
        let dir = tempfile::tempdir().unwrap();
        let sandbox = dir.path();
        let tools = serve(sandbox);
        if let Some(file) = damaged {
            fs::write(sandbox.join(file), "other").unwrap();
        }
        let output = install(sandbox, "binaries", "https://example.com", &tools);
        let is_named = String::from_utf8_lossy(&output.stderr).contains("the checksum of");
        assert_eq!(is_named, damaged.is_some(), "{output:?}");
        assert_eq!(
            installed(sandbox),
            if damaged.is_some() { &[][..] } else { &ALL },
            "{output:?}"
        );
    }
}

#[test]
fn binaries_replace_only_the_default_repository_and_only_if_its_key_has_expired() {
    for (apt, binaries, expected, message) in [
        (
            "EXPKEYSIG 1",
            "https://example.com",
            &ALL[..],
            "note: the key that signs",
        ),
        ("EXPKEYSIG 1", "", &[], "packages: { binaries: {} }"),
        ("BADSIG 1", "https://example.com", &[], "BADSIG"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let sandbox = dir.path();
        let tools = serve(sandbox);
        program(
            &sandbox.join("bin/apt-get"),
            &format!("echo {apt}; exit 100"),
        );
        let output = install(sandbox, "repository", binaries, &tools);
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(message),
            "{output:?}"
        );
        assert_eq!(installed(sandbox), expected, "{output:?}");
    }
}
