//! Virtual machines of a real libvirt.

use super::real::{cluster, create, free_network, libvirt_is_running, remove};
use super::{LibvirtAdapter, instance, list_of, machine, network, sample};
use crate::libvirt::session::HypervisorSession;
use crate::libvirt::uri::LibvirtUri;
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_model::call::{MachineState, Reply};
use quorate_testing::conformance::conform;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

const VIRTLOGD: &str = "/run/libvirt/virtlogd-sock";

/// A storage pool with an empty disk image.
struct TestPool {
    name: String,
    _dir: tempfile::TempDir,
}

fn virsh(words: &[&str]) -> String {
    let output = Command::new("virsh")
        .args(["-c", "qemu:///system"])
        .args(words)
        .output();
    let output = output.expect("libvirt-clients is there with libvirt");
    assert!(output.status.success(), "{words:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

impl TestPool {
    async fn new(name: &str) -> Option<Self> {
        if !libvirt_is_running() {
            return None;
        }
        let target = LibvirtUri::parse("qemu:///system").unwrap();
        if let Err(error) = HypervisorSession::open(&target, "ssh").await {
            quorate_testing::skip(format_args!(
                "no virtual machines ({error}): install libvirt-daemon-driver-qemu and qemu-system-x86"
            ));
            return None;
        }
        if !Path::new(VIRTLOGD).exists() {
            quorate_testing::skip(format_args!(
                "no {VIRTLOGD}: start virtlogd, which QEMU's output goes to"
            ));
            return None;
        }
        let dir = tempfile::Builder::new()
            .prefix("qlibvirt")
            .tempdir()
            .unwrap();
        // QEMU runs as another user.
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
        let pool_path = dir.path().display().to_string();
        let made = Command::new("qemu-img")
            .args([
                "create",
                "-q",
                "-f",
                "qcow2",
                &format!("{pool_path}/empty.qcow2"),
                "8M",
            ])
            .status();
        if !made.is_ok_and(|status| status.success()) {
            quorate_testing::skip("no qemu-img: install qemu-utils");
            return None;
        }
        let name = cluster(name);
        virsh(&["pool-define-as", &name, "dir", "--target", &pool_path]);
        virsh(&["pool-start", &name]);
        Some(Self { name, _dir: dir })
    }
}

impl Drop for TestPool {
    fn drop(&mut self) {
        for verb in ["pool-destroy", "pool-undefine"] {
            let mut command = Command::new("virsh");
            command.args(["-q", "-c", "qemu:///system", verb, &self.name]);
            // A panic here would hide the test's own failure.
            let _tried = command.status();
        }
    }
}

#[tokio::test]
#[ignore = "needs libvirt with QEMU"]
async fn virtual_machines_pass_the_conformance_suite() {
    let Some(pool) = TestPool::new("pq").await else {
        return;
    };
    let cluster = cluster("q");
    let uri = format!("qemu:///system?forward=open&pool={}", pool.name);
    let [ours, theirs] = [1, 2].map(|uid| LibvirtAdapter::new(instance(&cluster, uid, &uri)));
    let cidr = format!("10.219.{}.0/24", free_network());
    let sample = sample(&cluster, &cidr, "empty.qcow2", &theirs);
    assert_eq!(conform(&ours, sample).await, Vec::<String>::new());
    let left = virsh(&["vol-list", &pool.name]);
    assert!(!left.contains(&cluster), "{left}");
}

#[tokio::test]
#[ignore = "needs libvirt with QEMU"]
async fn a_virtual_machine_gets_a_complete_seed() {
    let Some(pool) = TestPool::new("ps").await else {
        return;
    };
    let cluster = cluster("s");
    let uri = format!(
        "qemu:///system?forward=open&firewall=none&pool={}",
        pool.name
    );
    let libvirt = LibvirtAdapter::new(instance(&cluster, 1, &uri));
    let net = network(&cluster, &format!("10.219.{}.0/24", free_network()));
    let fw = super::firewall(&cluster, &[]);
    let one = machine(&cluster, 1, "1x128MiB", "empty.qcow2");
    create(&libvirt, &net).await;
    create(&libvirt, &fw).await;
    let observed = create(&libvirt, &one).await;
    let pool_path = virsh(&["pool-dumpxml", &pool.name]);
    let pool_path = crate::libvirt::xml::XmlElement::parse(&pool_path).unwrap();
    let pool_path = pool_path.at("target/path").unwrap().text.clone();
    let stem = format!("{pool_path}/a.{cluster}-0000000000000001-{cluster}_w_1");
    let seed = fs::read(format!("{stem}-seed.img")).unwrap();
    let disk = fs::metadata(format!("{stem}.qcow2")).unwrap().len();
    // The definition was deleted by hand; the names of the volumes show their owner.
    let name = format!("{cluster}-w-1");
    virsh(&["destroy", &name]);
    virsh(&["undefine", &name]);
    let list = libvirt.call(&list_of(&cluster)).await;
    let left = matches!(&list, Ok(Reply::List(list)) if list.iter().any(|observed| {
        observed.id == one.id && observed.state == MachineState::Error
    }));
    remove(&libvirt, &[&one, &fw, &net]).await;
    assert!(left, "{list:?}");
    assert!(
        disk < 1 << 20,
        "a disk takes up what is written to it: {disk}"
    );
    let volume = std::io::Cursor::new(seed);
    let volume = fatfs::FileSystem::new(volume, fatfs::FsOptions::new()).unwrap();
    let mut user = String::new();
    let mut file = volume.root_dir().open_file("user-data").unwrap();
    std::io::Read::read_to_string(&mut file, &mut user).unwrap();
    assert!(
        user.contains(observed.host_key.as_deref().unwrap()),
        "{user}"
    );
}
