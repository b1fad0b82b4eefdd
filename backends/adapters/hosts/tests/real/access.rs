//! The packet filter of a machine and the keys that may log in, on machines in network namespaces.

use super::lab::{self, program};
use super::net::{TestMachine, TestNetwork, ask};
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
    /// Dropped before the network, so that its connections end properly.
    hosts: MachineAdapter,
    net: TestNetwork,
}

fn adapter(net: &TestNetwork, timeouts: SshTimeouts) -> MachineAdapter {
    let (mut settings, _) = lab::settings(net.reaches());
    settings.agent_binary = Some(net.agent());
    settings.timeouts = timeouts;
    MachineAdapter::new(settings)
}

impl AccessLab {
    async fn start() -> Option<Self> {
        program("nft", "nftables")?;
        program("curl", "curl")?;
        let net = TestNetwork::start(2)?;
        let hosts = adapter(&net, lab::patience());
        let lab = Self { hosts, net };
        let host = lab::host_without_kubernetes();
        assert_eq!(lab.make(host).await, Ok(Reply::Done));
        Some(lab)
    }

    /// The machine that is protected.
    fn machine(&self) -> &TestMachine {
        &self.net.nodes[0]
    }

    async fn ask(&self, verb: Verb, kind: Kind, spec: Option<ResourceSpec>) -> CallResult {
        let call = ask(verb, self.machine(), kind, spec, &[]);
        self.hosts.call(&call).await
    }

    async fn make(&self, spec: ResourceSpec) -> CallResult {
        self.ask(Verb::Create, spec.kind(), Some(spec)).await
    }

    async fn admit(&self, access: MachineAccess) -> CallResult {
        let peer = ResourceSpec::Peer {
            address: self.machine().mesh(),
            port: 51820,
            mtu: 1380,
            underlay: "lab".to_owned(),
            dial_out: false,
            pods: None,
            access,
        };
        self.make(peer).await
    }

    async fn report(&self) -> MachineReport {
        match self.ask(Verb::Probe, Kind::Host, None).await {
            Ok(Reply::Machine(report)) => report,
            other => panic!("{other:?}"),
        }
    }

    /// Whether the peer is as it was installed.
    async fn is_sound(&self) -> bool {
        let report = self.report().await;
        let peer = report
            .installed
            .iter()
            .find(|(kind, _)| *kind == Kind::Peer);
        peer.expect("it was installed").1 != 0
    }

    /// The ports of these that let a neighbour in. One without a program refuses at once; one that is
    /// filtered says nothing. All are asked at the same time, because this waits long enough for a busy
    /// machine.
    fn open(&self, ports: &[u16]) -> Vec<u16> {
        let [machine, neighbour] = &self.net.nodes[..] else {
            unreachable!("two machines")
        };
        let all: Vec<_> = ports.iter().map(u16::to_string).collect();
        let output = neighbour.by_hand(&format!(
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
        of: of.to_owned(),
        protocol: Protocol::Tcp,
        ports: ports.parse().unwrap(),
    };
    let cluster = vec![
        ports("kubelet", "10250"),
        ports("node ports", "30000-32767"),
    ];
    // A load balancer may have a port among the others.
    let access = MachineAccess {
        ports: vec![port(30080, &[])],
        ..filtered(HostFirewall::Only(cluster))
    };
    lab.admit(access).await.unwrap();
    assert!(lab.is_sound().await);
    let open = lab.open(&[
        22, 80, 5432, 10249, 10250, 29999, 30000, 30080, 32767, 32768,
    ]);
    assert_eq!(open, [22, 80, 5432, 10249, 29999, 30080, 32768]);

    // With a firewall in the manifest it is closed like all others.
    let access = MachineAccess {
        public_ports: vec!["30000-30100".parse().unwrap()],
        ..MachineAccess::default()
    };
    lab.admit(access).await.unwrap();
    let open = lab.open(&[22, 80, 10250, 29999, 30000, 30100, 30101]);
    assert_eq!(open, [22, 30000, 30100]);
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn machine_of_an_earlier_release_stays_open_until_a_filter_is_wanted() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    lab.admit(MachineAccess::default()).await.unwrap();
    assert!(
        !lab.report().await.unfiltered,
        "a new machine gets a filter"
    );
    // What an earlier release leaves: the peer alone.
    let earlier = "nft delete table inet quorate; rm -r /var/lib/quorate/access";
    lab.machine().by_hand(earlier);
    assert!(lab.report().await.unfiltered && !lab.is_sound().await);
    let later = lab.admit(filtered(HostFirewall::Later)).await.unwrap();
    let asks = later
        .notes()
        .iter()
        .any(|note| note.contains("quorate apply"));
    assert!(asks, "{later:?}");
    assert!(lab.report().await.unfiltered && lab.is_sound().await);
    assert_eq!(lab.open(&[22, 30080]), [22, 30080]);
    lab.admit(MachineAccess::default()).await.unwrap();
    assert!(!lab.report().await.unfiltered && lab.is_sound().await);
    assert_eq!(lab.open(&[22, 30080]), [22]);
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn machine_lets_in_what_its_spec_opens() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    let all = [22, 443, 6443, 10250, 30080];
    assert_eq!(lab.open(&all), all, "before there is a filter");
    let access = MachineAccess {
        ports: vec![port(443, &[]), port(6443, &["192.0.2.0/24"])],
        ..MachineAccess::default()
    };
    lab.admit(access.clone()).await.unwrap();
    assert!(lab.is_sound().await);
    assert_eq!(lab.open(&all), [22, 443]);
    assert!(lab.net.nodes[1].tries(&format!("ping -q -c 1 -w 5 {}", lab.machine().public)));

    // What others change is noticed, and repaired.
    for change in [
        "nft flush ruleset",
        "nft insert rule inet quorate outside accept",
    ] {
        lab.machine().by_hand(change);
        assert!(!lab.is_sound().await, "{change}");
        lab.admit(access.clone()).await.unwrap();
        assert!(lab.is_sound().await, "{change}");
        assert_eq!(lab.open(&all), [22, 443], "{change}");
    }
    lab.admit(filtered(HostFirewall::Off)).await.unwrap();
    assert!(lab.is_sound().await);
    assert_eq!(lab.open(&all), all);
    lab.admit(access).await.unwrap();
    let reset = lab.ask(Verb::Delete, Kind::Host, None).await;
    assert_eq!(reset, Ok(Reply::Done));
    assert_eq!(lab.open(&all), all, "nothing is left after a reset");
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn machine_takes_a_filter_back_that_locks_quorate_out() {
    let Some(mut lab) = AccessLab::start().await else {
        return;
    };
    let access = |ssh: &str| MachineAccess {
        ssh: vec![ssh.parse().unwrap()],
        ..MachineAccess::default()
    };
    lab.admit(access("10.0.0.0/8")).await.unwrap();
    // It will wait in vain for a connection.
    let mut timeouts = lab::patience();
    timeouts.connect = Duration::from_secs(10);
    lab.hosts = adapter(&lab.net, timeouts);
    let error = lab.admit(access("192.0.2.0/24")).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Invalid, "{error}");
    assert!(error.detail.contains("spec.firewall.ssh"), "{error}");
    assert_eq!(lab.open(&[22]), [0; 0]);
    lab.machine().end_sleep(timeouts.trial);
    let old = "nft list table inet quorate | grep -q 10.0.0.0";
    wait_until("the old filter is back", || lab.machine().tries(old));
    lab.hosts = adapter(&lab.net, lab::patience());
    assert_eq!(lab.open(&[22]), [22]);
    assert!(
        !lab.is_sound().await,
        "the plan shows that it is not as wanted"
    );
    lab.admit(access("10.0.0.0/8")).await.unwrap();
    assert!(lab.is_sound().await);
}

#[tokio::test]
#[ignore = "needs root, sshd, nftables and WireGuard"]
async fn login_keys_come_and_go_and_those_of_others_stay() {
    let Some(lab) = AccessLab::start().await else {
        return;
    };
    let by_hand = "ssh-ed25519 AAAAhand";
    // Without a line break at its end.
    let write = format!("mkdir -p /root/.ssh; printf '{by_hand}' >{KEYS}; chmod 640 {KEYS}");
    lab.machine().by_hand(&write);
    let keys = || {
        let lines = lab.machine().by_hand(&format!("grep -v '^#' {KEYS}"));
        lines.lines().map(str::to_owned).collect::<Vec<_>>()
    };
    let access = |keys: Option<&[&str]>| MachineAccess {
        keys: keys.map(|keys| keys.iter().map(|key| (*key).to_owned()).collect()),
        ..MachineAccess::default()
    };
    let (ana, bob) = ("ssh-ed25519 AAAAana", "ssh-ed25519 AAAAbob it's bob");
    for (wanted, expected) in [
        (None, vec![by_hand]),
        (Some(&[ana, bob][..]), vec![by_hand, ana, bob]),
        (Some(&[bob][..]), vec![by_hand, bob]),
        (Some(&[][..]), vec![by_hand]),
        (Some(&[ana][..]), vec![by_hand, ana]),
    ] {
        lab.admit(access(wanted)).await.unwrap();
        assert!(lab.is_sound().await);
        assert_eq!(keys(), expected);
    }
    assert_eq!(lab.machine().by_hand(&format!("stat -c %a {KEYS}")), "640");
    // A key that somebody takes out comes back.
    lab.machine().by_hand(&format!("sed -i /AAAAana/d {KEYS}"));
    assert!(!lab.is_sound().await);
    lab.admit(access(Some(&[ana]))).await.unwrap();
    assert_eq!(keys(), [by_hand, ana]);
    lab.admit(access(None)).await.unwrap();
    assert_eq!(lab.machine().by_hand(&format!("cat {KEYS}")), by_hand);

    // After a reset somebody must still be able to log in.
    lab.machine().by_hand(&format!(": >{KEYS}"));
    lab.admit(access(Some(&[ana]))).await.unwrap();
    lab.ask(Verb::Delete, Kind::Host, None).await.unwrap();
    assert_eq!(keys(), [ana]);
}
