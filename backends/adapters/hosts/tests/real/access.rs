//! The packet filter of a machine and the keys that may log in, on machines in network namespaces.

use super::lab::{self, program};
use super::net::{TestMachine, TestNetwork, machine_call, probe};
use quorate_hosts::{MachineAdapter, SshTimeouts};
use quorate_manifest::manifest::Protocol;
use quorate_model::call::{CallResult, ErrorClass, MachineReport, Reply, Verb};
use quorate_model::resource::{
    ClusterPorts, HostFirewall, Kind, MachineAccess, OpenPort, ResourceSpec,
};
use quorate_testing::wait_until;
use std::time::Duration;

const KEYS: &str = "/root/.ssh/authorized_keys";

struct AccessLab {
    /// Dropped before the network, so that its connections close cleanly.
    hosts: MachineAdapter,
    net: TestNetwork,
}

fn adapter(net: &TestNetwork, timeouts: SshTimeouts) -> MachineAdapter {
    let (mut settings, _) = lab::settings(net.destinations());
    settings.agent_binary = Some(net.agent());
    settings.timeouts = timeouts;
    MachineAdapter::new(settings)
}

impl AccessLab {
    async fn start() -> Option<Self> {
        program("nft", "nftables")?;
        program("curl", "curl")?;
        let net = TestNetwork::start(2)?;
        let hosts = adapter(&net, lab::long_timeouts());
        let lab = Self { hosts, net };
        assert_eq!(lab.create(lab::host()).await, Ok(Reply::Done));
        Some(lab)
    }

    /// The machine that is protected.
    fn machine(&self) -> &TestMachine {
        &self.net.nodes[0]
    }

    async fn call(&self, verb: Verb, kind: Kind, spec: Option<ResourceSpec>) -> CallResult {
        let call = machine_call(verb, self.machine(), kind, spec, &[]);
        self.hosts.call(&call).await
    }

    async fn create(&self, spec: ResourceSpec) -> CallResult {
        self.call(Verb::Create, spec.kind(), Some(spec)).await
    }

    async fn apply_access(&self, access: MachineAccess) -> CallResult {
        let peer = ResourceSpec::Peer {
            address: self.machine().mesh(),
            port: 51820,
            mtu: 1380,
            underlay: "lab".to_owned(),
            dial_out: false,
            pods: None,
            access,
        };
        self.create(peer).await
    }

    async fn report(&self) -> MachineReport {
        probe(&self.hosts, self.machine()).await
    }

    /// Whether the mesh peer is unchanged since it was installed.
    async fn peer_is_valid(&self) -> bool {
        let report = self.report().await;
        let peer = report
            .installed
            .iter()
            .find(|(kind, _)| *kind == Kind::Peer);
        peer.expect("it was installed").1 != 0
    }

    /// Returns those of `ports` that a neighbor can reach. A port without a listener refuses at once; a filtered port
    /// times out. All ports are probed concurrently, because the timeout is long enough for a busy machine.
    fn open_ports(&self, ports: &[u16]) -> Vec<u16> {
        let [machine, neighbour] = &self.net.nodes[..] else {
            unreachable!("two machines")
        };
        let all: Vec<_> = ports.iter().map(u16::to_string).collect();
        let output = neighbour.shell(&format!(
            "ask() {{
                code=0
                curl -q -s --noproxy '*' -o /dev/null -m 5 http://{}:$1/ || code=$?
                [ $code = 28 ] || echo $1
            }}
            for port in {}; do ask $port & done
            wait",
            machine.public,
            all.join(" ")
        ));
        let open: Vec<u16> = output.lines().map(|port| port.parse().unwrap()).collect();
        ports
            .iter()
            .copied()
            .filter(|port| open.contains(port))
            .collect()
    }
}

fn port(port: u16, from: &[&str]) -> OpenPort {
    OpenPort {
        port,
        protocol: Default::default(),
        from: from.iter().map(|block| block.parse().unwrap()).collect(),
    }
}

fn filtered(filter: HostFirewall) -> MachineAccess {
    MachineAccess {
        filter,
        ..MachineAccess::default()
    }
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn own_server_closes_only_ports_of_the_cluster() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    let ports = |of: &str, ports: &str| ClusterPorts {
        component: of.to_owned(),
        protocol: Protocol::Tcp,
        ports: ports.parse().unwrap(),
    };
    let cluster = vec![
        ports("kubelet", "10250"),
        ports("node ports", "30000-32767"),
    ];
    // A load balancer's port may be within the closed range.
    let access = MachineAccess {
        ports: vec![port(30080, &[])],
        ..filtered(HostFirewall::Only(cluster))
    };
    lab.apply_access(access).await.unwrap();
    assert!(lab.peer_is_valid().await);
    let open = lab.open_ports(&[
        22, 80, 5432, 10249, 10250, 29999, 30000, 30080, 32767, 32768,
    ]);
    assert_eq!(open, [22, 80, 5432, 10249, 29999, 30080, 32768]);

    // With a firewall in the manifest, the server is closed like any other machine.
    let access = MachineAccess {
        public_ports: vec!["30000-30100".parse().unwrap()],
        ..MachineAccess::default()
    };
    lab.apply_access(access).await.unwrap();
    let open = lab.open_ports(&[22, 80, 10250, 29999, 30000, 30100, 30101]);
    assert_eq!(open, [22, 30000, 30100]);
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn machine_of_an_earlier_release_stays_open_until_a_filter_is_wanted() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    lab.apply_access(MachineAccess::default()).await.unwrap();
    assert!(
        !lab.report().await.unfiltered,
        "a new machine gets a filter"
    );
    // An earlier release leaves only the peer, without a filter.
    let earlier = "nft delete table inet quorate; rm -r /var/lib/quorate/access";
    lab.machine().shell(earlier);
    assert!(lab.report().await.unfiltered && !lab.peer_is_valid().await);
    let later = lab
        .apply_access(filtered(HostFirewall::Later))
        .await
        .unwrap();
    let has_note = later
        .notes()
        .iter()
        .any(|note| note.contains("quorate apply"));
    assert!(has_note, "{later:?}");
    assert!(lab.report().await.unfiltered && lab.peer_is_valid().await);
    assert_eq!(lab.open_ports(&[22, 30080]), [22, 30080]);
    lab.apply_access(MachineAccess::default()).await.unwrap();
    assert!(!lab.report().await.unfiltered && lab.peer_is_valid().await);
    assert_eq!(lab.open_ports(&[22, 30080]), [22]);
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn machine_lets_in_what_its_spec_opens() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    let all = [22, 443, 6443, 10250, 30080];
    assert_eq!(lab.open_ports(&all), all, "before there is a filter");
    let access = MachineAccess {
        ports: vec![port(443, &[]), port(6443, &["192.0.2.0/24"])],
        ..MachineAccess::default()
    };
    lab.apply_access(access.clone()).await.unwrap();
    assert!(lab.peer_is_valid().await);
    assert_eq!(lab.open_ports(&all), [22, 443]);
    assert!(lab.net.nodes[1].succeeds(&format!("ping -q -c 1 -w 5 {}", lab.machine().public)));

    // Manual changes are detected and repaired.
    for change in [
        "nft flush ruleset",
        "nft insert rule inet quorate outside accept",
    ] {
        lab.machine().shell(change);
        assert!(!lab.peer_is_valid().await, "{change}");
        lab.apply_access(access.clone()).await.unwrap();
        assert!(lab.peer_is_valid().await, "{change}");
        assert_eq!(lab.open_ports(&all), [22, 443], "{change}");
    }
    lab.apply_access(filtered(HostFirewall::Off)).await.unwrap();
    assert!(lab.peer_is_valid().await);
    assert_eq!(lab.open_ports(&all), all);
    lab.apply_access(access).await.unwrap();
    let reset = lab.call(Verb::Delete, Kind::Host, None).await;
    assert_eq!(reset, Ok(Reply::Done));
    assert_eq!(lab.open_ports(&all), all, "nothing is left after a reset");
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn machine_rolls_back_a_filter_that_locks_quorate_out() {
    let Some(mut lab) = AccessLab::start().await else {
        return;
    };
    let access = |ssh: &str| MachineAccess {
        ssh: vec![ssh.parse().unwrap()],
        ..MachineAccess::default()
    };
    lab.apply_access(access("10.0.0.0/8")).await.unwrap();
    // The next connection will time out, so shorten the limit.
    let mut timeouts = lab::long_timeouts();
    timeouts.connect = Duration::from_secs(10);
    lab.hosts = adapter(&lab.net, timeouts);
    let error = lab.apply_access(access("192.0.2.0/24")).await.unwrap_err();
    lab::assert_error(&error, ErrorClass::Invalid, "spec.firewall.ssh");
    assert_eq!(lab.open_ports(&[22]), [0; 0]);
    lab.machine().end_sleep(timeouts.trial);
    let old = "nft list table inet quorate | grep -q 10.0.0.0";
    wait_until("the old filter is back", || lab.machine().succeeds(old));
    lab.hosts = adapter(&lab.net, lab::long_timeouts());
    assert_eq!(lab.open_ports(&[22]), [22]);
    assert!(
        !lab.peer_is_valid().await,
        "the plan shows that it is not as wanted"
    );
    lab.apply_access(access("10.0.0.0/8")).await.unwrap();
    assert!(lab.peer_is_valid().await);
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn login_keys_are_added_and_removed_and_unmanaged_keys_stay() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    let by_hand = "ssh-ed25519 AAAAhand";
    // The file has no trailing newline.
    let write = format!("mkdir -p /root/.ssh; printf '{by_hand}' >{KEYS}; chmod 640 {KEYS}");
    lab.machine().shell(&write);
    let keys = || {
        let lines = lab.machine().shell(&format!("grep -v '^#' {KEYS}"));
        lines.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let access = |keys: Option<&[&str]>| MachineAccess {
        keys: keys.map(|keys| keys.iter().map(|key| (*key).to_owned()).collect()),
        ..MachineAccess::default()
    };
    let (ana, bob) = ("ssh-ed25519 AAAAana", "ssh-ed25519 AAAAbob it's bob");
    for (desired, expected) in [
        (None, vec![by_hand]),
        (Some(&[ana, bob][..]), vec![by_hand, ana, bob]),
        (Some(&[bob][..]), vec![by_hand, bob]),
        (Some(&[][..]), vec![by_hand]),
        (Some(&[ana][..]), vec![by_hand, ana]),
    ] {
        lab.apply_access(access(desired)).await.unwrap();
        assert!(lab.peer_is_valid().await);
        assert_eq!(keys(), expected);
    }
    assert_eq!(lab.machine().shell(&format!("stat -c %a {KEYS}")), "640");
    // A key that somebody removes is restored.
    lab.machine().shell(&format!("sed -i /AAAAana/d {KEYS}"));
    assert!(!lab.peer_is_valid().await);
    lab.apply_access(access(Some(&[ana]))).await.unwrap();
    assert_eq!(keys(), [by_hand, ana]);
    lab.apply_access(access(None)).await.unwrap();
    assert_eq!(lab.machine().shell(&format!("cat {KEYS}")), by_hand);

    // After a reset somebody must still be able to log in.
    lab.machine().shell(&format!(": >{KEYS}"));
    lab.apply_access(access(Some(&[ana]))).await.unwrap();
    lab.call(Verb::Delete, Kind::Host, None).await.unwrap();
    assert_eq!(keys(), [ana]);
}
