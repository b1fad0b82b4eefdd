//! The adapter against a real libvirt.

use super::{LibvirtAdapter, instance, machine, network, sample, send_call};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::resource::Resource;
use quorate_testing::conformance::conform;
use std::fs;
use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

const SOCKET: &str = "/var/run/libvirt/libvirt-sock";

/// Whether libvirt runs on this machine; prints a message if it does not.
pub(super) fn libvirt_is_running() -> bool {
    let here = std::os::unix::net::UnixStream::connect(SOCKET).is_ok();
    if !here {
        quorate_testing::skip(format_args!(
            "no libvirt behind {SOCKET}: install libvirt-daemon-system, start libvirtd"
        ));
    }
    here
}

/// Returns a cluster name that no concurrent run uses.
pub(super) fn cluster(what: &str) -> String {
    format!("qlv{what}{}", std::process::id())
}

/// Returns an N for which this host has no network 10.219.N.0/24, including any that a killed test left behind.
pub(super) fn free_network() -> u8 {
    static COUNT: AtomicU8 = AtomicU8::new(0);
    let deadline = quorate_testing::Deadline::start("a network is free");
    loop {
        deadline.check();
        // Different runs start at different numbers.
        let number = (std::process::id() as u8).wrapping_add(COUNT.fetch_add(1, Ordering::Relaxed));
        // Only an address of this host can be bound.
        if UdpSocket::bind((Ipv4Addr::new(10, 219, number, 1), 0)).is_err() {
            return number;
        }
    }
}

#[tokio::test]
#[ignore = "needs a running libvirt"]
async fn the_mock_of_libvirt_passes_the_conformance_suite() {
    if !libvirt_is_running() {
        return;
    }
    let cluster = cluster("t");
    let [ours, theirs] =
        [1, 2].map(|uid| LibvirtAdapter::new(instance(&cluster, uid, "test:///default")));
    let sample = sample(&cluster, "10.219.1.0/24", "", &theirs);
    assert_eq!(conform(&ours, sample).await, Vec::<String>::new());
}

pub(super) async fn create(
    libvirt: &LibvirtAdapter,
    resource: &Arc<Resource>,
) -> quorate_model::call::ProviderResource {
    match send_call(libvirt, Verb::Create, resource).await {
        Ok(Reply::Exists(observed)) => observed,
        other => panic!("{}: {other:?}", resource.id),
    }
}

pub(super) async fn remove(libvirt: &LibvirtAdapter, resources: &[&Arc<Resource>]) {
    for resource in resources {
        let gone = send_call(libvirt, Verb::Delete, resource).await;
        assert_eq!(gone, Ok(Reply::Done), "{}", resource.id);
    }
}

#[tokio::test]
#[ignore = "needs a running libvirt"]
async fn create_reports_a_full_network() {
    if !libvirt_is_running() {
        return;
    }
    let cluster = cluster("a");
    let libvirt = LibvirtAdapter::new(instance(&cluster, 1, "test:///default"));
    let net = network(&cluster, "10.219.5.0/29");
    let fw = super::firewall(&cluster, &[]);
    create(&libvirt, &net).await;
    create(&libvirt, &fw).await;
    let machines: Vec<_> = (0..6)
        .map(|n| machine(&cluster, n, "1x128MiB", ""))
        .collect();
    let mut addresses = std::collections::BTreeSet::new();
    for one in &machines[..5] {
        assert!(addresses.insert(create(&libvirt, one).await.address.unwrap()));
    }
    let full = send_call(&libvirt, Verb::Create, &machines[5])
        .await
        .unwrap_err();
    assert_eq!(full.class, ErrorClass::Quota);
    assert!(full.detail.contains("10.219.5.0/29"), "{}", full.detail);
    remove(&libvirt, &[&machines[2]]).await;
    create(&libvirt, &machines[5]).await;
    let all: Vec<_> = machines.iter().chain([&fw, &net]).collect();
    remove(&libvirt, &all).await;
}

#[tokio::test]
#[ignore = "needs a running libvirt"]
async fn preflight_names_each_problem() {
    if !libvirt_is_running() {
        return;
    }
    let cluster = cluster("p");
    let problems_at = async |endpoint: &str, desired: &[Arc<Resource>]| {
        let libvirt = LibvirtAdapter::new(instance(&cluster, 1, endpoint));
        let problems = libvirt.preflight(desired).await.problems;
        let lines = problems.iter().map(|p| format!("{}: {}\n", p.what, p.fix));
        lines.collect::<String>()
    };
    let net = network(&cluster, "192.168.122.0/25");
    let one = |size: &str, image: &str| vec![machine(&cluster, 1, size, image)];
    let small: Vec<_> = (0..7)
        .map(|n| machine(&cluster, n, "1x1GiB", ""))
        .chain([network(&cluster, "10.219.6.0/29")])
        .collect();
    let plain = || one("1x1GiB", "");
    let cases = [
        ("test:///default", vec![net], "192.168.122.0/24"),
        ("test:///default", one("cx22", ""), "2x4GiB"),
        ("test:///default", small, "addresses for 5 of 7"),
        ("xen:///system", plain(), "invalid endpoint"),
        (
            "qemu:///system?socket=/nowhere/sock",
            plain(),
            "/nowhere/sock",
        ),
        (
            "qemu:///system?pool=qlvnone",
            one("1x1GiB", "x"),
            "pool-define-as qlvnone",
        ),
        (
            "lxc:///system",
            one("1x1GiB", "/nowhere"),
            "/nowhere is not a directory",
        ),
    ];
    for (endpoint, desired, message) in cases {
        let lines = problems_at(endpoint, &desired).await;
        assert!(lines.contains(message), "{endpoint}: {lines}");
    }
}

/// Writes a script that replaces ssh, and returns its path.
fn fake_ssh(dir: &Path, script: &str) -> String {
    let path = dir.join("ssh");
    quorate_testing::write_program(&path, &format!("#!/bin/sh\n{script}"));
    path.display().to_string()
}

#[tokio::test]
#[ignore = "needs a running libvirt"]
async fn libvirt_is_reached_through_ssh() {
    if !libvirt_is_running() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let cluster = cluster("h");
    let endpoint = "test+ssh://root@far:2222/default";
    let mut libvirt = LibvirtAdapter::new(instance(&cluster, 1, endpoint));
    let words = dir.path().join("words").display().to_string();
    let script = format!("echo \"$@\" >{words}; for last; do :; done; exec sh -c \"$last\"");
    libvirt.ssh = fake_ssh(dir.path(), &script);
    let net = network(&cluster, "10.219.9.0/24");
    create(&libvirt, &net).await;
    remove(&libvirt, &[&net]).await;
    let words = fs::read_to_string(words).unwrap();
    assert!(
        words.contains("BatchMode=yes") && words.contains("-p 2222 -- root@far "),
        "{words}"
    );
}

#[tokio::test]
async fn errors_of_ssh_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let mut libvirt = LibvirtAdapter::new(instance("shop", 1, "qemu+ssh://far:2222/system"));
    libvirt.ssh = dir.path().join("ssh").display().to_string();
    assert_eq!(
        libvirt.preflight(&[]).await.problems[0].fix,
        "install OpenSSH's client"
    );
    libvirt.ssh = fake_ssh(
        dir.path(),
        "echo 'root@far: Permission denied (publickey).' >&2; exit 255",
    );
    let error = send_call(&libvirt, Verb::Create, &network("shop", "10.0.0.0/24"))
        .await
        .unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable, "nothing was sent");
    assert!(
        error.detail.contains("Permission denied (publickey)"),
        "{}",
        error.detail
    );
    let problems = libvirt.preflight(&[]).await.problems;
    assert!(
        problems[0].fix.contains("ssh -p 2222 far virsh"),
        "{problems:?}"
    );
}
