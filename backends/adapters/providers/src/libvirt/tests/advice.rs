//! Follows the advice in the adapter's messages, against the fake daemon.

use super::daemon::FakeLibvirtDaemon;
use super::real::{create, remove};
use super::{KEY, LibvirtAdapter, instance, machine, network, send_call};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_model::call::Verb;
use quorate_model::resource::Resource;
use std::fs;
use std::sync::Arc;

fn adapter(endpoint: &str) -> LibvirtAdapter {
    LibvirtAdapter::new(instance("shop", 1, endpoint))
}

fn region(cidr: &str, count: usize, size: &str, image: &str) -> Vec<Arc<Resource>> {
    let machines = (1..=count).map(|number| machine("shop", number, size, image));
    [network("shop", cidr)]
        .into_iter()
        .chain(machines)
        .collect()
}

async fn assert_advice(libvirt: &LibvirtAdapter, desired: &[Arc<Resource>], advice: &str) {
    let problems = libvirt.preflight(desired).await.problems;
    assert!(
        problems.len() == 1 && problems[0].fix.contains(advice),
        "{problems:?}"
    );
}

async fn apply(libvirt: &LibvirtAdapter, desired: &[Arc<Resource>]) {
    assert_eq!(libvirt.preflight(desired).await.problems, []);
    for resource in desired {
        create(libvirt, resource).await;
    }
}

#[tokio::test]
async fn advice_leads_to_a_first_machine() {
    let daemon = FakeLibvirtDaemon::start();
    let desired = region("10.0.0.0/24", 1, "2x4GiB", "");
    assert_advice(&adapter("nonsense"), &desired, "correct `endpoint`").await;
    let mut libvirt = adapter(&daemon.uri());
    let stopped = daemon.socket.with_extension("stopped");
    fs::rename(&daemon.socket, &stopped).unwrap();
    assert_advice(&libvirt, &desired, "start libvirt").await;
    fs::rename(&stopped, &daemon.socket).unwrap();
    libvirt.instance.ssh_keys.clear();
    assert_advice(&libvirt, &desired, "add an SSH public key").await;
    libvirt.instance.ssh_keys.push(KEY.to_owned());
    assert_advice(&libvirt, &region("10.0.0.0/24", 1, "cx22", ""), "`2x4GiB`").await;
    apply(&libvirt, &desired).await;
}

#[test]
fn advice_shows_valid_endpoints() {
    let detail = adapter("nonsense").target().unwrap_err().detail;
    let (_, forms) = detail.split_once("write it like ").unwrap();
    for form in forms.split(", ") {
        adapter(form.trim_matches('`')).target().unwrap();
    }
}

#[tokio::test]
async fn advice_avoids_the_networks_of_others() {
    let daemon = FakeLibvirtDaemon::start();
    let [ours, renamed, other] = [("shop", 1), ("store", 1), ("shop", 2)]
        .map(|(cluster, uid)| LibvirtAdapter::new(instance(cluster, uid, &daemon.uri())));
    let theirs = network("shop", "10.0.0.0/24");
    let desired = [network("shop", "10.1.0.0/24")];
    create(&other, &theirs).await;
    let advice = "delete shop-network-lab-r1, or rename the cluster";
    assert_advice(&ours, &desired, advice).await;
    let overlapping = [network("store", "10.0.0.0/25")];
    assert_advice(&renamed, &overlapping, "another `networkCidr`").await;
    apply(&renamed, &[network("store", "10.2.0.0/25")]).await;
    daemon.state().networks.remove("shop-network-lab-r1");
    apply(&ours, &desired).await;
}

#[tokio::test]
async fn advice_frees_addresses_in_a_full_network() {
    let daemon = FakeLibvirtDaemon::start();
    let libvirt = adapter(&daemon.uri());
    let [full, larger] = ["10.0.0.0/29", "10.0.0.0/28"].map(|cidr| region(cidr, 6, "1x1GiB", ""));
    apply(&libvirt, &full[..6]).await;
    let refused = send_call(&libvirt, Verb::Create, &full[6])
        .await
        .unwrap_err();
    assert!(refused.detail.contains("use fewer machines"), "{refused}");
    remove(&libvirt, &[&full[1]]).await;
    create(&libvirt, &full[6]).await;
    let advice = "larger `networkCidr` after removing all machines of the region";
    assert_advice(&libvirt, &full, advice).await;
    send_call(&libvirt, Verb::Update, &larger[0])
        .await
        .unwrap_err();
    // A region without machines has no network.
    remove(&libvirt, &full.iter().rev().collect::<Vec<_>>()).await;
    apply(&libvirt, &larger).await;
}

/// The fake daemon creates neither volumes nor containers, so this test runs only the preflight check.
#[tokio::test]
async fn advice_leads_to_a_pool_and_an_image() {
    let (daemon, dir) = (FakeLibvirtDaemon::start(), tempfile::tempdir().unwrap());
    let at = |uri: &str| adapter(&format!("{uri}socket={}", daemon.socket.display()));
    let with = |image: &str| region("10.0.0.0/24", 1, "1x1GiB", image);
    let root = dir.path().to_str().unwrap();
    let advice = "select another pool with `?pool=`";
    assert_advice(&at("qemu:///system?"), &with("debian"), advice).await;
    let qemu = at("qemu:///system?pool=images&");
    assert_advice(&qemu, &with("debian"), "the absolute path of a file").await;
    let disk = format!("{root}/debian");
    fs::write(&disk, "disk").unwrap();
    assert_eq!(qemu.preflight(&with(&disk)).await.problems, []);

    let lxc = at("lxc:///system?");
    assert_advice(&lxc, &with(&disk), "a directory with a root file system").await;
    for (file, text) in [
        ("sbin/init", ""),
        ("etc/passwd", "root:x:0:0::/root:/bin/sh\n"),
    ] {
        let path = dir.path().join(file);
        fs::create_dir(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    assert_eq!(lxc.preflight(&with(root)).await.problems, []);
}
