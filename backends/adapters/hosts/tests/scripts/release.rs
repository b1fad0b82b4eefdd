//! `scripts/kubernetes_release.sh`: installs a release of Kubernetes beside others.

use super::sandbox::{program, run_in, stdout_of};
use quorate_testing::fake_server::{FakeHttpServer, FakeReaction};
use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Output};

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\nopt=$SANDBOX/opt\nkubernetes=$opt/kubernetes\nvar=$SANDBOX\n",
    include_str!("../../scripts/packages.sh"),
    include_str!("../../scripts/kubernetes_release.sh"),
    "\ninstall_release\n",
);

/// Installs 1.35.2, with fake programs in the sandbox's bin/.
fn get(sandbox: &Path, source: &str, from: &str) -> Output {
    get_pinned(sandbox, source, from, "")
}

pub(super) fn get_pinned(sandbox: &Path, source: &str, from: &str, sum: &str) -> Output {
    get_with(sandbox, source, from, &[("Q_SUM", sum)])
}

pub(super) fn get_with(sandbox: &Path, source: &str, from: &str, more: &[(&str, &str)]) -> Output {
    let mut variables = vec![("Q_KUBERNETES", "1.35.2"), ("NO_PROXY", "127.0.0.1")];
    variables.extend([("Q_SOURCE", source), ("Q_FROM", from)]);
    variables.extend_from_slice(more);
    run_in(sandbox, SCRIPT, &variables)
}

/// Each attempt of dnf downloads one more package, and then runs out of time.
#[test]
fn download_of_rpm_packages_keeps_its_files_and_reports_progress() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    fs::create_dir(sandbox.join("bin")).unwrap();
    let dnf = r#"for it; do case $it in --destdir=*) to=${it#*=} ;; esac; done
        [ -n "$to" ] || exit 0
        ls "$to" | grep -c rpm >>"$SANDBOX/found"
        head -c 200000 /dev/urandom >"$to/$$.rpm"
        exit 124"#;
    program(&sandbox.join("bin/dnf"), dnf);
    let script = SCRIPT.replace(
        "\ninstall_release\n",
        "\nhas() { [ $1 != apt-get ]; }; fetch_key() { :; }; install_release\n",
    );
    let variables = [
        ("Q_KUBERNETES", "1.35.2"),
        ("Q_SOURCE", "repository"),
        ("Q_FROM", "http://127.0.0.1"),
    ];
    for _ in 0..2 {
        let output = run_in(sandbox, &script, &variables);
        assert_eq!(output.status.code(), Some(76), "{output:?}");
    }
    assert_eq!(fs::read_to_string(sandbox.join("found")).unwrap(), "0\n1\n");
}

#[test]
fn release_script_labels_files_before_moving_them() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    for name in ["kubeadm", "kubelet", "kubectl"] {
        program(&sandbox.join("image/bin").join(name), "echo v1.35.2");
    }
    let log = "[ \"$1\" = -R ] && ls \"$2/bin/kubelet\" >>\"$SANDBOX/labelled\"";
    program(&sandbox.join("bin/restorecon"), log);
    let image = sandbox.join("image");
    let output = get(sandbox, "preinstalled", image.to_str().unwrap());
    assert!(output.status.success(), "{output:?}");
    let releases = sandbox.join("opt/kubernetes");
    let new = releases.join("1.35.2.new/bin/kubelet");
    let labelled = fs::read_to_string(sandbox.join("labelled")).unwrap();
    assert_eq!(labelled, format!("{}\n", new.display()));
    assert!(releases.join("1.35.2/bin/kubelet").exists());
}

/// Creates an archive whose files belong to user ID 1000, and returns its SHA-256.
fn archive(sandbox: &Path) -> String {
    for name in ["kubeadm", "kubelet", "kubectl"] {
        program(&sandbox.join("image/bin").join(name), "echo v1.35.2");
    }
    let pack = "tar --owner=1000 --group=1000 -C image -cf k.tar bin && sha256sum <k.tar";
    let sum = stdout_of(run_in(sandbox, pack, &[]));
    // This curl serves the archive, and responds with 404 to everything else.
    let curl = "while [ $# -gt 1 ]; do [ \"$1\" != -o ] || to=$2; shift; done
        case $1 in *.tar) cp \"$SANDBOX/k.tar\" \"$to\"; printf 200 ;; *) printf 404 ;; esac";
    program(&sandbox.join("bin/curl"), curl);
    sum[..64].to_owned()
}

#[test]
fn release_script_refuses_an_archive_with_another_checksum() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    let sum = archive(sandbox);
    let wrong = "0".repeat(64);
    for (sum, installed) in [(&*wrong, false), ("", true), (&*sum, true)] {
        let output = get_pinned(sandbox, "archive", "https://example.com/k.tar", sum);
        assert_eq!(output.status.success(), installed, "{sum}: {output:?}");
        let notes = String::from_utf8(output.stderr).unwrap();
        let advice = "not checked: put its `sha256` into the manifest";
        assert_eq!(notes.contains(advice), sum.is_empty(), "{notes}");
        let release = sandbox.join("opt/kubernetes/1.35.2");
        assert_eq!(release.exists(), installed, "{sum}");
        if installed {
            fs::remove_dir_all(release).unwrap();
        }
    }
}

/// Otherwise the machine's user with the same ID could replace the kubelet, which runs as root.
#[test]
fn release_script_gives_the_files_of_an_archive_to_root() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    archive(sandbox);
    let output = get(sandbox, "archive", "https://example.com/k.tar");
    assert!(output.status.success(), "{output:?}");
    let kubelet = sandbox.join("opt/kubernetes/1.35.2/bin/kubelet");
    let own = fs::metadata(sandbox).unwrap().uid();
    assert_eq!(fs::metadata(kubelet).unwrap().uid(), own, "not 1000");
}

/// The Kubernetes project's server responds with 403 both for a missing release and to a blocked address.
#[test]
#[ignore = "needs curl"]
fn release_script_tells_a_missing_release_from_a_blocked_address() {
    if Command::new("curl").arg("--version").output().is_err() {
        quorate_testing::skip("needs curl in the PATH");
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    program(&sandbox.join("bin/apt-get"), "exit 1");
    let keys = ["1.35", "1.34"].map(|minor| format!("/core:/stable:/v{minor}/deb/Release.key"));
    for (statuses, code, cause) in [
        (
            &[403_u16, 200][..],
            65,
            "there are no packages of Kubernetes 1.35",
        ),
        (&[403, 403], 65, "denies access from this machine"),
        (&[404], 65, "there are no packages of Kubernetes 1.35"),
        (&[500], 1, "status 500"),
    ] {
        let server = FakeHttpServer::start_in_background(move |request| {
            let is_older = request.path.contains("/v1.34/");
            FakeReaction::text(statuses[usize::from(is_older)], "")
        });
        let from = format!("{}/core:/stable:", server.origin());
        let output = get(sandbox, "repository", &from);
        let targets: Vec<_> = server.requests().into_iter().map(|it| it.target).collect();
        assert_eq!(targets, keys[..statuses.len()]);
        let message = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.code() == Some(code) && message.contains(cause),
            "{statuses:?}: {output:?}"
        );
    }
}

#[test]
#[ignore = "needs curl"]
fn a_broken_download_reports_progress_and_resumes_if_the_server_supports_ranges() {
    for supports_ranges in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let sandbox = dir.path();
        fs::create_dir_all(sandbox.join("image/bin")).unwrap();
        fs::write(sandbox.join("image/bin/large"), "#".repeat(1 << 20)).unwrap();
        let sum = archive(sandbox);
        fs::remove_file(sandbox.join("bin/curl")).unwrap();
        let tar = fs::read(sandbox.join("k.tar")).unwrap();
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let from = format!("http://{}/k.tar", server.local_addr().unwrap());
        std::thread::spawn(move || {
            let (size, half) = (tar.len(), tar.len() / 2);
            for (at, mut stream) in server.incoming().flatten().enumerate() {
                let mut request = [0; 1024];
                let length = stream.read(&mut request).unwrap();
                let resumes =
                    String::from_utf8_lossy(&request[..length]).contains(&format!("bytes={half}-"));
                let whole = format!("200 -\r\ncontent-length: {size}");
                let (head, body) = if supports_ranges && resumes {
                    let range = format!("206 -\r\ncontent-range: bytes {half}-{}/{size}", size - 1);
                    (range, &tar[half..])
                } else if supports_ranges || at == 0 {
                    (whole, &tar[..half])
                } else {
                    (whole, &tar[..])
                };
                write!(stream, "HTTP/1.1 {head}\r\n\r\n").unwrap();
                // curl closes the connection if its range is ignored.
                drop(stream.write_all(body));
            }
        });
        for code in [76, 0] {
            let output = get_pinned(sandbox, "archive", &from, &sum);
            assert_eq!(output.status.code(), Some(code), "{output:?}");
        }
        let releases = fs::read_dir(sandbox.join("opt/kubernetes")).unwrap();
        assert_eq!(releases.count(), 1);
    }
}
