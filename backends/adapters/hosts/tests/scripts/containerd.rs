//! containerd's configuration after `scripts/container_runtime.sh`: both formats, and
//! whether the containerd that is installed here works with it.

use quorate_testing::wait_until;
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const SCRIPT: &str = include_str!("../../scripts/container_runtime.sh");
const PAUSE: &str = "registry.k8s.io/pause:3.10.1";

/// Calls functions of the script.
fn sh(calls: &str, file: &Path) -> Result<String, String> {
    let text = format!("set -eu\n{SCRIPT}\npause={PAUSE}\n{calls}");
    let output = Command::new("sh").args(["-c", &text]).arg(file).output();
    let output = output.expect("there is a shell");
    let text_of = |bytes| String::from_utf8(bytes).expect("text");
    if output.status.success() {
        Ok(text_of(output.stdout))
    } else {
        Err(text_of(output.stderr))
    }
}

/// The format up to containerd 2.0, as in Docker's package.
const CONFIG_V2: &str = r#"disabled_plugins = ["cri"]
version = 2

[plugins]
  [plugins."io.containerd.grpc.v1.cri"]
    sandbox_image = "registry.k8s.io/pause:3.8"
    [plugins."io.containerd.grpc.v1.cri".cni]
      bin_dir = "/usr/lib/cni"
      conf_dir = "/etc/cni/net.d"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      SystemdCgroup = false
"#;

/// The format since containerd 2.1.
const CONFIG_V3: &str = r"version = 3
disabled_plugins = ['io.containerd.grpc.v1.cri']

[plugins]
  [plugins.'io.containerd.cri.v1.images'.pinned_images]
    sandbox = 'registry.k8s.io/pause:3.10'

  [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]
    sandboxer = 'podsandbox'

    [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]
      SystemdCgroup = false

  [plugins.'io.containerd.cri.v1.runtime'.cni]
    bin_dir = ''
    bin_dirs = ['/usr/lib/cni']
    conf_dir = '/etc/cni/net.d'

  [plugins.'io.containerd.image-verifier.v1.bindir']
    bin_dir = '/opt/containerd/image-verifier/bin'
";

#[test]
fn runtime_script_changes_only_kubernetes_settings() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("config.toml");
    for (text, changes) in [
        (
            CONFIG_V2,
            &[
                (r#"["cri"]"#, "[]"),
                ("registry.k8s.io/pause:3.8", PAUSE),
                ("/usr/lib/cni", "/opt/cni/bin"),
                ("SystemdCgroup = false", "SystemdCgroup = true"),
            ][..],
        ),
        (
            CONFIG_V3,
            &[
                ("['io.containerd.grpc.v1.cri']", "[]"),
                ("'registry.k8s.io/pause:3.10'", &format!("'{PAUSE}'")),
                ("['/usr/lib/cni']", "['/opt/cni/bin']"),
                ("SystemdCgroup = false", "SystemdCgroup = true"),
            ][..],
        ),
    ] {
        fs::write(&file, text).unwrap();
        assert!(sh("is_suitable \"$0\"", &file).is_err(), "{text}");
        let mut expected = text.to_owned();
        for (from, to) in changes {
            expected = expected.replace(from, to);
        }
        let corrected = sh("corrected_config \"$0\"", &file).unwrap();
        assert_eq!(corrected, expected);
        fs::write(&file, &corrected).unwrap();
        sh("is_suitable \"$0\"", &file).unwrap();
        for (from, to) in changes {
            // Each change is required.
            fs::write(&file, corrected.replace(to, from)).unwrap();
            assert!(sh("is_suitable \"$0\"", &file).is_err(), "{from}");
        }
    }
}

#[test]
fn runtime_script_adds_the_cgroup_driver_where_containerd_prints_none() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("config.toml");
    let corrected = |text: &str| {
        fs::write(&file, text).unwrap();
        sh("corrected_config \"$0\"", &file).unwrap()
    };
    let without = CONFIG_V3.replace("      SystemdCgroup = false\n", "");
    assert_ne!(without, CONFIG_V3);
    assert_eq!(corrected(&without), corrected(CONFIG_V3));
}

#[test]
fn runtime_script_compares_containerd_with_the_release_of_kubernetes() {
    let tested = "1.7.28 2.1.5 2.2.0";
    for (version, required, message) in [
        // As packages of Debian, Docker and containerd itself print it.
        (
            "github.com/containerd/containerd 1.6.20~ds1 1.6.20~ds1-1+deb12u2",
            "",
            "1.6.20, and Kubernetes 1.35.2 is tested with 1.7.28 or newer",
        ),
        ("containerd.io 1.7.28 b98a3aa", "", ""),
        (
            "github.com/containerd/containerd/v2 v2.0.7 4ac6c20",
            "",
            "2.0.7, and Kubernetes 1.35.2 is tested with 2.1.5 or newer",
        ),
        ("github.com/containerd/containerd/v2 v2.1.10 0", "2.0.0", ""),
        ("github.com/containerd/containerd/v2 v2.3.5 0", "2.0.0", ""),
        (
            "github.com/containerd/containerd v1.7.33 0",
            "2.0.0",
            "1.7.33, and Kubernetes 1.35.2 needs 2.0.0 or newer",
        ),
    ] {
        let calls = format!(
            "Q_KUBERNETES=1.35.2 Q_CONTAINERD_REQUIRED={required} Q_CONTAINERD_TESTED='{tested}'
            containerd() {{ echo 'containerd {version}'; }}
            note() {{ echo \"$*\"; }}
            fail() {{ shift && echo \"$*\" >&2 && exit 65; }}
            check_containerd"
        );
        let output = sh(&calls, Path::new("none"));
        assert_eq!(output.is_err(), message.contains(" needs "), "{version}");
        let output = output.unwrap_or_else(|message| message);
        assert_eq!(output.is_empty(), message.is_empty(), "{version}: {output}");
        assert!(output.contains(message), "{version}: {output}");
    }
}

/// Killed at the end of the test.
struct RunningContainerd(Child);

impl Drop for RunningContainerd {
    fn drop(&mut self) {
        self.0.kill().expect("the test has started it");
        self.0.wait().expect("the test has started it");
    }
}

#[test]
#[ignore = "needs root and containerd"]
fn installed_containerd_accepts_the_settings() {
    let is_installed = |program: &str| Command::new(program).arg("--version").output().is_ok();
    let root = fs::read_to_string("/proc/self/status").is_ok_and(|s| s.contains("\nUid:\t0\t"));
    if !is_installed("containerd") || !is_installed("ctr") || !root {
        quorate_testing::skip_outside(
            "ci/interop/releases",
            "needs root, and containerd in the PATH",
        );
        return;
    }
    let newest = "Q_KUBERNETES=1.35.2 Q_CONTAINERD_REQUIRED=99.0.0 Q_CONTAINERD_TESTED=
        fail() { shift && echo \"$*\" >&2 && exit 65; }
        check_containerd";
    let message = sh(newest, Path::new("none")).expect_err("it is older than that");
    assert!(message.contains("needs 99.0.0 or newer"), "{message}");

    let dir = tempfile::Builder::new().prefix("quorate-ctd-").tempdir();
    let dir = dir.unwrap();
    let path = |name: &str| dir.path().join(name);
    // As on a machine without a configuration file.
    let missing = format!("containerd_config={}\n", path("none").display());
    let shown = sh(&format!("{missing}containerd_settings"), &path("none")).unwrap();
    fs::write(path("shown.toml"), shown).unwrap();
    let corrected = sh("corrected_config \"$0\"", &path("shown.toml")).unwrap();
    fs::write(path("config.toml"), corrected).unwrap();

    let log = fs::File::create(path("log")).unwrap();
    let mut containerd = Command::new("containerd");
    for (flag, name) in [
        ("--config", "config.toml"),
        ("--root", "root"),
        ("--state", "state"),
        ("--address", "socket"),
    ] {
        containerd.arg(flag).arg(path(name));
    }
    containerd.stdout(Stdio::null()).stderr(log);
    let _running = RunningContainerd(containerd.spawn().unwrap());
    let mut plugins = String::new();
    wait_until("containerd answers", || {
        let mut ctr = Command::new("ctr");
        ctr.arg("--address").arg(path("socket"));
        let output = ctr.args(["plugins", "ls"]).output().unwrap();
        plugins = String::from_utf8(output.stdout).unwrap();
        output.status.success()
    });
    let words = plugins.lines().map(|line| line.split_whitespace());
    let cri: Vec<Vec<_>> = words
        .map(Iterator::collect)
        .filter(|words: &Vec<_>| words.iter().any(|word| word.contains("cri")))
        .collect();
    assert!(!cri.is_empty(), "{plugins}");
    let log = fs::read_to_string(path("log")).unwrap();
    assert!(
        cri.iter().all(|words| words.contains(&"ok")),
        "{plugins}{log}"
    );
}
