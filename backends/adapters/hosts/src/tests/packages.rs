//! Where the packages of a machine come from, and when they are uploaded.

use super::scripted_runner::hosts_with;
use super::*;
use crate::packages::files::tests::archive;
use quorate_manifest::manifest::{PackageArchive, PackageRepository, PinnedArchive};

const UNPACK: (&str, bool) = ("unpack the packages", false);

/// A directory of packages with one file.
fn directory_with(file: &str) -> (tempfile::TempDir, Option<Packages>) {
    let dir = tempfile::TempDir::new().unwrap();
    let file = dir.path().join(file);
    std::fs::create_dir(file.parent().unwrap()).unwrap();
    std::fs::write(file, "x").unwrap();
    let path = dir.path().to_str().unwrap().to_owned();
    (dir, Some(Packages::Directory(path)))
}

#[tokio::test]
async fn call_uploads_kubernetes_packages_on_request() {
    let (_dir, packages) = directory_with("bin/kubeadm");
    let outputs = [
        "wants packages\n",
        "wants offset 0",
        "received 0",
        "",
        "",
        "",
    ];

    let (hosts, jobs) = hosts_with(&outputs, None, true, packages);
    let spec = kubernetes("v1.35.2");
    let create = call(Verb::Create, Some(spec.clone()), Kind::Host, &[]);
    for _ in 0..2 {
        assert_eq!(hosts.call(&create).await, Ok(Reply::Done));
    }
    let jobs = jobs.lock().unwrap();
    let titles: Vec<_> = jobs.iter().map(|a| (a.title, a.has_input)).collect();
    let prepare = ("prepare the machine for Kubernetes", false);
    let upload = |has_chunk| ("upload the packages of Kubernetes", has_chunk);
    assert_eq!(
        titles,
        [
            prepare,
            upload(false),
            upload(true),
            UNPACK,
            prepare,
            prepare
        ]
    );
    let digest = argument(&jobs[0], "Q_FROM").unwrap();
    assert_eq!(digest.len(), 64);
    assert_eq!(argument(&jobs[4], "Q_FROM"), Some(digest));
    for (name, value) in [
        ("Q_KUBERNETES", "1.35.2"),
        ("Q_SOURCE", "directory"),
        ("Q_REGISTRY", ""),
        ("Q_CONTAINERD_REQUIRED", ""),
        ("Q_CONTAINERD_TESTED", "1.7.28 2.1.5 2.2.0"),
        ("Q_PODS", "10.244.7.0/24 10.244.0.0/16"),
        ("Q_PRINT", &format!("{:016x}", spec.fingerprint())),
    ] {
        assert_eq!(argument(&jobs[0], name), Some(value), "{name}");
    }
    let net = argument(&jobs[0], "Q_POD_NET").unwrap();
    for part in [r#""subnet": "10.244.7.0/24""#, r#""mtu": 1420"#] {
        assert!(net.contains(part), "{net}");
    }
}

#[tokio::test]
async fn call_uploads_distribution_packages_on_request() {
    let (_dir, packages) = directory_with("debs/haproxy.deb");
    let request = "wants packages of its distribution\n";
    let installed = [request, "received 0", "", ""];
    let requested_again = [request, "received 0", "", request];
    let outputs = [installed, requested_again].concat();
    let (hosts, jobs) = hosts_with(&outputs, None, true, packages);
    let balancer = ResourceSpec::LoadBalancer {
        forwards: Vec::new(),
    };
    let create = call(Verb::Create, Some(balancer), Kind::LoadBalancer, &[]);
    assert_eq!(hosts.call(&create).await, Ok(Reply::Done));
    let error = hosts.call(&create).await.unwrap_err();
    assert_eq!(
        error.class,
        ErrorClass::Retryable,
        "a second request is an error"
    );
    let jobs = jobs.lock().unwrap();
    let titles: Vec<_> = jobs.iter().map(|a| (a.title, a.has_input)).collect();
    let configure = ("configure HAProxy", false);
    let upload = ("upload packages of the distribution", false);
    assert_eq!(
        titles,
        [
            configure, upload, UNPACK, configure, configure, upload, UNPACK, configure
        ]
    );
    let digest = argument(&jobs[0], "Q_UPLOADED").unwrap();
    assert_eq!(argument(&jobs[3], "Q_UPLOADED"), Some(digest));
    assert_eq!(
        argument(&jobs[2], "Q_TO"),
        Some("/opt/quorate/packages.tar")
    );
}

#[tokio::test]
async fn call_fails_when_uploaded_packages_are_requested_again() {
    let (_dir, packages) = directory_with("bin/kubeadm");
    let outputs = ["wants packages\n", "received 0", "", "wants packages\n"];
    let (hosts, _) = hosts_with(&outputs, None, true, packages);
    let create = call(Verb::Create, Some(kubernetes("1.35.2")), Kind::Host, &[]);
    let error = hosts.call(&create).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable);
}

#[tokio::test]
async fn call_sends_the_package_source() {
    let url = "https://example.com/k.tar.gz".to_owned();
    let path = "/opt/kubernetes".to_owned();
    let pinned = PackageArchive::Pinned(PinnedArchive {
        url: url.clone(),
        sha256: "ab12".to_owned(),
    });
    let unpinned = PackageArchive::Address(url.clone());
    let project = "https://pkgs.k8s.io/core:/stable:";
    let key = "DE15B14486CD377B9E876E1A234654DA9A296436";
    let repository = |url: Option<&str>, fingerprint: Option<&str>| {
        Some(Packages::Repository(PackageRepository {
            url: url.map(str::to_owned),
            fingerprint: fingerprint.map(str::to_owned),
        }))
    };
    let mirror = repository(Some("https://example.com/k/"), None);
    let other_key = repository(None, Some("ab12"));
    let binaries = Some(Packages::Binaries(Default::default()));
    let preinstalled = Some(Packages::Preinstalled(path.clone()));
    for (packages, source, from, sum) in [
        (None, "repository", project, key),
        (mirror, "repository", "https://example.com/k", key),
        (other_key, "repository", project, "AB12"),
        (binaries, "binaries", "https://dl.k8s.io", ""),
        (Some(Packages::Archive(unpinned)), "archive", &*url, ""),
        (Some(Packages::Archive(pinned)), "archive", &*url, "ab12"),
        (preinstalled, "preinstalled", &*path, ""),
    ] {
        let uses_binaries = packages.is_none() || source == "binaries";
        let (hosts, jobs) = hosts_with(&[""], None, true, packages);
        let create = call(Verb::Create, Some(kubernetes("1.35.2")), Kind::Host, &[]);
        assert_eq!(hosts.call(&create).await, Ok(Reply::Done));
        let jobs = jobs.lock().unwrap();
        assert_eq!(argument(&jobs[0], "Q_SOURCE"), Some(source));
        assert_eq!(argument(&jobs[0], "Q_SUM"), Some(sum));
        assert_eq!(argument(&jobs[0], "Q_FROM"), Some(from));
        let binaries = argument(&jobs[0], "Q_BINARIES");
        assert_eq!(binaries == Some("https://dl.k8s.io"), uses_binaries);
    }
}

#[tokio::test]
async fn call_sends_workers_no_control_plane_images() {
    let (dir, packages) = directory_with("images/pause.tar");
    let images = dir.path().join("images");
    archive(&images.join("etcd.tar"), Some(r#"["etcd:3.5.15-0"]"#));
    let digest = async |control_plane| {
        let (hosts, jobs) = hosts_with(&[""], None, true, packages.clone());
        let mut spec = kubernetes("1.35.2");
        if let ResourceSpec::Host {
            is_control_plane, ..
        } = &mut spec
        {
            *is_control_plane = control_plane;
        }
        let create = call(Verb::Create, Some(spec), Kind::Host, &[]);
        assert_eq!(hosts.call(&create).await, Ok(Reply::Done));
        let jobs = jobs.lock().unwrap();
        argument(&jobs[0], "Q_FROM").unwrap().to_owned()
    };
    let worker = digest(false).await;
    assert_ne!(digest(true).await, worker);
    std::fs::remove_file(images.join("etcd.tar")).unwrap();
    assert_eq!(digest(true).await, worker, "all other files are the same");
}
