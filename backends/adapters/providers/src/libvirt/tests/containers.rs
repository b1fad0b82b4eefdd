//! Containers of a real libvirt.

use super::real::{cluster, create, free_network, libvirt_is_running, remove};
use super::{LibvirtAdapter, instance, list_of, machine, network, sample, send_call};
use crate::libvirt::containers::{ContainerHost, ContainerInterface, ContainerOrder};
use crate::libvirt::session::HypervisorSession;
use crate::libvirt::uri::LibvirtUri;
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_model::call::{MachineState, Reply, Verb};
use quorate_testing::conformance::conform;
use std::fs;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Creates the smallest system that libvirt can start: busybox, and an init that reports its devices and addresses.
fn image(dir: &Path) -> Option<String> {
    let busybox = ["/bin/busybox", "/usr/bin/busybox"]
        .into_iter()
        .find(|path| {
            let linked = Command::new("ldd").arg(path).output();
            Path::new(path).exists() && linked.is_ok_and(|output| !output.status.success())
        })?;
    for name in [
        "etc/ssh", "usr/bin", "sbin", "proc", "sys", "dev", "run", "root", "tmp",
    ] {
        fs::create_dir_all(dir.join(name)).unwrap();
    }
    quorate_testing::copy_program(Path::new(busybox), &dir.join("usr/bin/busybox"));
    let init = "#!/usr/bin/busybox sh\n\
        b=/usr/bin/busybox\n\
        { $b ls -l /dev/net/tun; $b mknod /tmp/tun c 10 200 && echo made; $b ip -4 addr; \
        $b ip route; } \
        >/found 2>&1\n\
        $b mv /found /ready\n\
        while :; do $b sleep 1000; done\n";
    quorate_testing::write_program(&dir.join("sbin/init"), init);
    fs::write(dir.join("etc/passwd"), "root:x:0:0:root:/root:/bin/sh\n").unwrap();
    fs::write(dir.join("etc/ssh/ssh_host_rsa_key"), "the image's own").unwrap();
    Some(dir.display().to_string())
}

/// Returns a directory, an image and a URI for containers. Prints a message and returns `None` if this machine cannot
/// run containers.
async fn lxc() -> Option<(tempfile::TempDir, String, String)> {
    if !libvirt_is_running() {
        return None;
    }
    let dir = tempfile::Builder::new()
        .prefix("qlibvirt")
        .tempdir()
        .unwrap();
    // The containers' users must be able to enter the directory.
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let Some(image) = image(&dir.path().join("image")) else {
        quorate_testing::skip("no static busybox: install busybox-static");
        return None;
    };
    let roots = dir.path().join("roots").display().to_string();
    let uri = format!("lxc:///system?forward=open&roots={roots}");
    let target = LibvirtUri::parse(&uri).unwrap();
    if let Err(error) = HypervisorSession::open(&target, "ssh").await {
        quorate_testing::skip(format_args!(
            "no containers ({error}): install libvirt-daemon-driver-lxc and be root"
        ));
        return None;
    }
    Some((dir, image, uri))
}

#[tokio::test]
#[ignore = "needs root and libvirt with containers"]
async fn containers_pass_the_conformance_suite() {
    let Some((dir, image, uri)) = lxc().await else {
        return;
    };
    let cluster = cluster("c");
    let [ours, theirs] = [1, 2].map(|uid| LibvirtAdapter::new(instance(&cluster, uid, &uri)));
    let cidr = format!("10.219.{}.0/24", free_network());
    let sample = sample(&cluster, &cidr, &image, &theirs);
    assert_eq!(conform(&ours, sample).await, Vec::<String>::new());
    let left = fs::read_dir(dir.path().join("roots")).unwrap().count();
    assert_eq!(left, 0, "no root file system is left");
}

#[tokio::test]
#[ignore = "needs root and libvirt with containers"]
async fn a_started_container_has_its_address_keys_and_tun_device() {
    let Some((dir, image, uri)) = lxc().await else {
        return;
    };
    let cluster = cluster("i");
    let libvirt = LibvirtAdapter::new(instance(&cluster, 1, &format!("{uri}&firewall=none")));
    let number = free_network();
    let net = network(&cluster, &format!("10.219.{number}.0/24"));
    let fw = super::firewall(&cluster, &[]);
    let one = machine(&cluster, 1, "1x128MiB", &image);
    create(&libvirt, &net).await;
    create(&libvirt, &fw).await;
    let observed = create(&libvirt, &one).await;
    let root = machines_dir(dir.path(), &cluster).join(format!("{cluster}_w_1"));
    let read = |name: &str| fs::read_to_string(root.join(name)).unwrap_or_default();
    let found = read_init_report(&root).await;
    let key = read("etc/ssh/ssh_host_ed25519_key.pub");
    let private = read("etc/ssh/ssh_host_ed25519_key");
    let stale = root.join("etc/ssh/ssh_host_rsa_key").exists();
    let (allowed, hostname) = (read("root/.ssh/authorized_keys"), read("etc/hostname"));
    let links = fs::metadata(root.join("usr/bin/busybox")).map(|meta| meta.nlink());
    let untouched = fs::read_to_string(Path::new(&image).join("etc/ssh/ssh_host_rsa_key"));
    remove(&libvirt, &[&one, &fw, &net]).await;
    let address = observed.address.unwrap().to_string();
    assert!(found.contains(&format!("inet {address}/24")), "{found}");
    let route = format!("default via 10.219.{number}.1");
    assert!(found.contains(&route), "{found}");
    assert!(
        found.contains("10, 200") && found.contains("made"),
        "{found}"
    );
    assert_eq!(Some(key.trim()), observed.host_key.as_deref());
    let parsed = ssh_key::PrivateKey::from_openssh(&private).unwrap();
    let public = parsed.public_key().to_openssh().unwrap();
    assert_eq!(
        Some(public),
        observed.host_key,
        "both halves belong together"
    );
    assert!(!stale, "the image's own host keys are not shared");
    assert_eq!(untouched.unwrap(), "the image's own");
    assert_eq!(allowed.trim(), super::KEY);
    assert_eq!(hostname.trim(), format!("{cluster}-w-1"));
    assert_eq!(links.unwrap(), 2, "files under /usr are shared");
}

/// Returns the directory for the root file systems of a cluster with the UID 1.
fn machines_dir(dir: &Path, cluster: &str) -> PathBuf {
    dir.join(format!("roots/a.{cluster}-0000000000000001"))
}

/// Returns the report that the init of [`image`] writes in a container, or an empty string after a minute. The caller
/// removes the container before it asserts anything.
async fn read_init_report(root: &Path) -> String {
    for _ in 0..1_200 {
        let found = fs::read_to_string(root.join("ready")).unwrap_or_default();
        if !found.is_empty() {
            return found;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    String::new()
}

fn virsh(words: &[&str]) {
    let output = Command::new("virsh")
        .args(["-c", "lxc:///system"])
        .args(words)
        .output();
    let output = output.expect("libvirt-clients is there with libvirt");
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
#[ignore = "needs root and libvirt with containers"]
async fn leftovers_of_containers_are_listed_and_deleted() {
    let Some((dir, image, uri)) = lxc().await else {
        return;
    };
    let cluster = cluster("l");
    let libvirt = LibvirtAdapter::new(instance(&cluster, 1, &format!("{uri}&firewall=none")));
    let net = network(&cluster, &format!("10.219.{}.0/24", free_network()));
    let one = machine(&cluster, 1, "1x128MiB", &image);
    let machines = machines_dir(dir.path(), &cluster);
    let states = async || match libvirt.call(&list_of(&cluster)).await {
        Ok(Reply::List(list)) => list
            .into_iter()
            .map(|observed| (observed.id, observed.state))
            .collect(),
        other => panic!("{other:?}"),
    };
    for leftover in ["", "~making", "~gone"] {
        fs::create_dir_all(machines.join(format!("{cluster}_w_1{leftover}/etc"))).unwrap();
        let observed: Vec<_> = states().await;
        assert_eq!(
            observed,
            [(one.id.clone(), MachineState::Error)],
            "{leftover}"
        );
        remove(&libvirt, &[&one]).await;
        assert!(!machines.exists(), "{leftover}");
    }
    create(&libvirt, &net).await;
    let fw = super::firewall(&cluster, &[]);
    create(&libvirt, &fw).await;
    let before = create(&libvirt, &one).await;
    let name = format!("{cluster}-w-1");
    virsh(&["destroy", &name]);
    let stopped = send_call(&libvirt, Verb::Await, &one).await;
    assert!(
        matches!(&stopped, Ok(Reply::Exists(observed)) if observed.state == MachineState::Stopped),
        "{stopped:?}"
    );
    assert_eq!(
        send_call(&libvirt, Verb::Update, &one).await,
        Ok(Reply::Done)
    );
    let again = send_call(&libvirt, Verb::Await, &one).await;
    assert_eq!(
        again,
        Ok(Reply::Exists(before)),
        "it runs again, with the same keys"
    );
    // The definition is deleted by hand, but its files remain.
    virsh(&["destroy", &name]);
    virsh(&["undefine", &name]);
    let observed: Vec<_> = states().await;
    assert!(
        observed.contains(&(one.id.clone(), MachineState::Error)),
        "{observed:?}"
    );
    remove(&libvirt, &[&one, &fw, &net]).await;
    assert_eq!(states().await, Vec::new());
}

#[tokio::test]
#[ignore = "needs root and libvirt with containers"]
async fn a_container_boots_again_with_its_files_and_its_address() {
    let Some((dir, image, uri)) = lxc().await else {
        return;
    };
    let cluster = cluster("r");
    let libvirt = LibvirtAdapter::new(instance(&cluster, 1, &uri));
    let net = network(&cluster, &format!("10.219.{}.0/24", free_network()));
    let fw = super::firewall(&cluster, &[]);
    let one = machine(&cluster, 1, "1x128MiB", &image);
    create(&libvirt, &net).await;
    create(&libvirt, &fw).await;
    let before = create(&libvirt, &one).await;
    let name = format!("{cluster}-w-1");
    let root = machines_dir(dir.path(), &cluster).join(format!("{cluster}_w_1"));
    read_init_report(&root).await;
    fs::write(root.join("data"), "kept").unwrap();
    let cases: [(&[&[&str]], Verb); 4] = [
        (&[], Verb::Restart),
        (&[&["suspend"]], Verb::Restart),
        (&[&["destroy"]], Verb::Start),
        (&[&["destroy"], &["autostart", "--disable"]], Verb::Start),
    ];
    let mut seen = Vec::new();
    for (by_hand, verb) in cases {
        // The init writes this file at each boot.
        let _absent = fs::remove_file(root.join("ready"));
        for words in by_hand {
            virsh(&[*words, &[name.as_str()]].concat());
        }
        let response = send_call(&libvirt, verb, &one).await;
        let inside = read_init_report(&root).await;
        seen.push((
            response,
            inside,
            send_call(&libvirt, Verb::Await, &one).await,
        ));
    }
    let data = fs::read_to_string(root.join("data"));
    remove(&libvirt, &[&one, &fw, &net]).await;
    let address = format!("inet {}/24", before.address.unwrap());
    for (case, (response, inside, shown)) in cases.iter().zip(seen) {
        assert_eq!(response, Ok(Reply::Done), "{case:?}");
        assert!(inside.contains(&address), "{case:?}: {inside}");
        assert_eq!(shown, Ok(Reply::Exists(before.clone())), "{case:?}");
    }
    assert_eq!(data.unwrap(), "kept");
}

/// Returns whether a running machine has this address. Nothing listens on the port, so such a machine refuses the
/// connection.
fn is_reachable(address: Ipv4Addr) -> bool {
    let mut tries = 0..600;
    tries.any(|_| {
        let at = SocketAddr::from((address, 9));
        let refused = TcpStream::connect_timeout(&at, Duration::from_millis(100));
        refused.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
    })
}

#[tokio::test]
#[ignore = "needs root, libvirt with containers, iproute2 and nftables"]
async fn machines_of_a_simulated_cloud_have_the_given_addresses() {
    let Some((dir, image, uri)) = lxc().await else {
        return;
    };
    let prefix = cluster("s");
    let range = "198.18.250.0/24".parse().unwrap();
    let host = ContainerHost::open(&uri, Path::new(&image), &prefix, range);
    let host = host.await.unwrap();
    let order = |number: u8, nat: bool| ContainerOrder {
        id: format!("m{number}"),
        name: format!("shop-w-{number}"),
        public: Some(Ipv4Addr::new(198, 18, 250, number)),
        nat,
        // Both networks have the same range, as two clouds may.
        private: vec![ContainerInterface {
            network: number.to_string(),
            range: "10.219.4.0/24".parse().unwrap(),
            address: Ipv4Addr::new(10, 219, 4, 7),
        }],
        user_data: String::new(),
        image_of: None,
    };
    let mut seen = Vec::new();
    for (number, nat) in [(11, false), (12, true)] {
        let order = order(number, nat);
        let started = host.start(&order).await;
        let reached = is_reachable(order.public.unwrap());
        let root = dir.path().join(format!("roots/{prefix}/m{number}"));
        let inside = read_init_report(&root).await;
        seen.push((started, reached, inside));
    }
    let stopped = host.stop("m11").await;
    let cleared = host.clear().await;
    for (started, reached, inside) in &seen {
        assert_eq!(*started, Ok(()));
        assert!(reached, "{inside}");
        assert!(inside.contains("inet 10.219.4.7/24"), "{inside}");
    }
    assert!(seen[0].2.contains("inet 198.18.250.11/24"), "{}", seen[0].2);
    assert!(!seen[1].2.contains("198.18."), "{}", seen[1].2);
    assert_eq!((stopped, cleared), (Ok(()), Ok(())));
    assert!(!dir.path().join("roots").join(&prefix).exists());
}
