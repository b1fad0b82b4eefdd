use super::read::size_of;
use super::*;
use crate::libvirt::metadata::note;
use crate::libvirt::tests::sample_metadata;
use quorate_model::call::MachineState;
use quorate_model::resource::Kind;

fn domain_spec(driver: HypervisorDriver, storage: DomainStorage) -> DomainSpec {
    DomainSpec {
        driver,
        metadata: sample_metadata("shop/w/1", Kind::Machine)
            .with_note(note::ADDRESS, "10.1.2.3")
            .with_note(note::REGION, "r1")
            .with_note(note::MACHINE_TYPE, "2x4096MiB")
            .with_note(note::IMAGE, "/img")
            .with_note(note::HOST_KEY, "ssh-ed25519 AAAA"),
        size: MachineSize::parse("2x4GiB").unwrap(),
        network: "shop-network-a-r1".to_owned(),
        cidr: "10.1.2.0/24".parse().unwrap(),
        address: "10.1.2.3".parse().unwrap(),
        filter: Some("shop-firewall-a-r1".to_owned()),
        storage,
    }
}

fn parsed(driver: HypervisorDriver, storage: DomainStorage) -> XmlElement {
    XmlElement::parse(&domain_spec(driver, storage).write()).unwrap()
}

#[test]
fn parse_reads_cpus_and_memory() {
    let cases = [
        ("2x4GiB", Some((2, 4 << 20))),
        ("2x4Gi", Some((2, 4 << 20))),
        ("1x512MiB", Some((1, 512 << 10))),
        ("16x1.5GiB", Some((16, 3 << 19))),
        ("0x4GiB", None),
        ("2x4", None),
        ("2x", None),
        ("x4GiB", None),
        ("cx22", None),
        ("2 x 4GiB", None),
        ("-1x4GiB", None),
    ];
    for (text, expected) in cases {
        let size = MachineSize::parse(text).map(|size| (size.vcpus, size.memory_kib));
        assert_eq!(size, expected, "{text}");
    }
}

#[test]
fn a_container_has_a_root_an_address_and_a_tun_device() {
    let storage = DomainStorage::Root {
        dir: "/roots/x".to_owned(),
        init: "/sbin/init".to_owned(),
    };
    let domain = parsed(HypervisorDriver::Lxc, storage);
    assert_eq!(domain.get("type"), Some("lxc"));
    let at = |path: &str, name: &str| domain.at(path).and_then(|found| found.get(name));
    assert_eq!(domain.at("os/init").unwrap().text, "/sbin/init");
    assert!(domain.at("features/privnet").is_some());
    assert_eq!(at("features/capabilities", "policy"), Some("allow"));
    assert_eq!(at("devices/filesystem/source", "dir"), Some("/roots/x"));
    let device = domain.at("devices/hostdev/source/char").unwrap();
    assert_eq!(device.text, "/dev/net/tun");
    assert_eq!(
        at("devices/interface/mac", "address"),
        Some("52:54:00:01:02:03")
    );
    assert_eq!(at("devices/interface/ip", "address"), Some("10.1.2.3"));
    assert_eq!(at("devices/interface/route", "gateway"), Some("10.1.2.1"));
    let filter = at("devices/interface/filterref", "filter");
    assert_eq!(filter, Some("shop-firewall-a-r1"));
    let port = at("devices/interface/target", "dev").unwrap();
    assert!(port.len() <= 15, "{port}");
    assert!(is_filtered_by(&domain, "shop-firewall-a-r1") && !is_filtered_by(&domain, "x"));
    assert_eq!(networks(&domain).collect::<Vec<_>>(), ["shop-network-a-r1"]);
}

#[test]
fn a_virtual_machine_has_a_disk_and_a_read_only_seed() {
    for (accelerator, cpu) in [("kvm", "host-passthrough"), ("qemu", "maximum")] {
        let storage = DomainStorage::Volumes {
            pool: "fast".to_owned(),
            disk: "d".to_owned(),
            seed: "s".to_owned(),
            accelerator: accelerator.to_owned(),
            arch: "x86_64".to_owned(),
        };
        let domain = parsed(HypervisorDriver::Qemu, storage);
        assert_eq!(domain.get("type"), Some(accelerator));
        assert_eq!(domain.at("cpu").unwrap().get("mode"), Some(cpu));
        let devices = domain.at("devices").unwrap();
        let disks: Vec<_> = devices.children_named("disk").collect();
        let volumes = disks
            .iter()
            .map(|disk| disk.at("source").unwrap().get("volume"));
        assert_eq!(volumes.collect::<Vec<_>>(), [Some("d"), Some("s")]);
        assert!(disks[0].at("readonly").is_none() && disks[1].at("readonly").is_some());
        // The seed sets the address, because QEMU cannot.
        assert!(domain.at("devices/interface/ip").is_none());
    }
}

#[test]
fn machine_resource_shows_the_fields_of_the_definition() {
    let domain = parsed(HypervisorDriver::Test, DomainStorage::Mock);
    let record = LibvirtMetadata::from_element(&domain).unwrap();
    let observed = machine_resource(&domain, &record, MachineState::Running);
    assert_eq!(
        observed.fields["machine_type"], "2x4096MiB",
        "as it was written"
    );
    assert_eq!(observed.fields["image"], "/img");
    assert_eq!(observed.fields["region"], "r1");
    assert_eq!(observed.address, Some("10.1.2.3".parse().unwrap()));
    assert_eq!(observed.private, observed.address);
    assert_eq!(observed.host_key.as_deref(), Some("ssh-ed25519 AAAA"));
    assert_eq!(observed.provider_id.len(), 36);
    assert_eq!(addresses(&domain).first(), observed.address.as_ref());
    let changed = domain.write().replace("<vcpu>2<", "<vcpu>3<");
    let changed = XmlElement::parse(&changed).unwrap();
    let observed = machine_resource(&changed, &record, MachineState::Running);
    assert_eq!(observed.fields["machine_type"], "3x4GiB");
}

/// The XML of a domain that `virsh` defined, from libvirt 9.0.
#[test]
fn a_foreign_domain_is_read() {
    let domain = XmlElement::parse(
        "<domain type='kvm' id='3'>\n  <name>web</name>\n  <memory unit='KiB'>131072</memory>\n  \
         <vcpu placement='static'>1</vcpu>\n  <devices>\n    <interface type='network'>\n      \
         <mac address='52:54:00:db:00:0b'/>\n      <source network='default' bridge='virbr0'/>\n\
         \n      <ip address='192.168.122.9' family='ipv4' prefix='24'/>\n    </interface>\n    \
         <interface type='bridge'><source bridge='br0'/></interface>\n  </devices>\n</domain>\n",
    )
    .unwrap();
    assert_eq!(LibvirtMetadata::from_element(&domain), None);
    assert_eq!(networks(&domain).collect::<Vec<_>>(), ["default"]);
    assert_eq!(
        addresses(&domain),
        ["192.168.122.9".parse::<Ipv4Addr>().unwrap()]
    );
    assert_eq!(size_of(&domain).unwrap().text(), "1x128MiB");
}
