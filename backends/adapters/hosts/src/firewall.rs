//! The host firewall of a machine: the chains of its own table, in the words of nft.
//!
//! Makes text from a spec. Does not know how it is loaded. The ports of ssh are `$ssh`, because only
//! the machine knows them.

use quorate_manifest::manifest::{CniName, Protocol};
use quorate_model::resource::{HostFirewall, MachineAccess};
use std::fmt::Write as _;

/// Interfaces of pods, by network plugin: Quorate's own bridge, Flannel, Calico, Cilium.
const POD_INTERFACES: [&str; 9] = [
    "quorate-pods",
    "cni0",
    "flannel*",
    "cali*",
    "tunl0",
    "vxlan.calico",
    "wireguard.cali",
    "lxc*",
    "cilium_*",
];

/// The chains for a machine whose mesh uses this port; empty if nothing is to be closed. All machines have
/// the same rules for what is open, and differ in what is dropped after them.
///
/// Packets are filtered before addresses are translated: the port of a service on a node leads to a
/// pod, which may be on another machine. `set_access.sh` moves the `fib` rule where the provider has no firewall.
#[must_use]
pub(crate) fn firewall_rules(mesh_port: u16, access: &MachineAccess) -> String {
    let Some(dropped) = dropped(&access.filter) else {
        return String::new();
    };
    let mut text = "table inet quorate {
    chain outside {
        type filter hook prerouting priority -150; policy accept;
        fib daddr type != { local, broadcast, multicast } accept
        iifname \"lo\" accept
        iifname \"quorate0\" accept
"
    .to_owned();
    let mut put = |line: &str| writeln!(text, "        {line}").expect("text grows");
    for interface in POD_INTERFACES {
        put(&format!("iifname \"{interface}\" accept"));
    }
    put("ct state established,related accept");
    put("meta l4proto { icmp, ipv6-icmp } accept");
    // Answers of DHCP servers.
    put("udp sport 67 udp dport 68 accept");
    put("udp sport 547 udp dport 546 accept");
    put(&format!("udp dport {mesh_port} accept"));
    put(&accept(Protocol::Tcp, "$ssh", &access.ssh));
    for open in &access.ports {
        put(&accept(open.protocol, &open.port.to_string(), &open.from));
    }
    for port in &access.public_ports {
        put(&format!("tcp dport {port} accept"));
        put(&format!("udp dport {port} accept"));
    }
    for rule in &dropped {
        put(rule);
    }
    text.push_str("    }\n");
    // On the user's own servers others may need it.
    if access.filter == HostFirewall::Closed && !access.metadata {
        // What the machine itself asks is not forwarded. At Google Cloud the metadata service is also the
        // resolver, which CoreDNS needs. Azure has a second one for its agent, beside its resolver.
        text.push_str(
            "    chain metadata {
        type filter hook forward priority -10; policy accept;
        ip daddr 169.254.169.254 udp dport 53 accept
        ip daddr 169.254.169.254 tcp dport 53 accept
        ip daddr 169.254.169.254 drop
        ip daddr 168.63.129.16 tcp dport { 80, 32526 } drop
    }
",
        );
    }
    text.push('}');
    text
}

/// The interfaces of mesh and pods, as ufw and firewalld name them; none if the user manages the machine's
/// firewall.
pub(crate) fn inside_interfaces(access: &MachineAccess, cni: Option<CniName>) -> &'static str {
    match (&access.filter, cni) {
        (HostFirewall::Off | HostFirewall::Later, _) => "",
        (_, None | Some(CniName::Bridge)) => "quorate+",
        (_, Some(CniName::Flannel)) => "quorate+ cni0 flannel+",
        (_, Some(CniName::Calico)) => "quorate+ cali+ vxlan.calico",
        (_, Some(CniName::Cilium)) => "quorate+ lxc+ cilium_+",
    }
}

/// The ports at which clients reach a machine, for people.
pub(crate) fn client_ports(access: &MachineAccess) -> String {
    let own = access
        .ports
        .iter()
        .map(|open| format!("{}/{}", open.port, open.protocol.name()));
    let public = access.public_ports.iter().map(ToString::to_string);
    own.chain(public).collect::<Vec<_>>().join(", ")
}

/// The rules for what no other rule lets in; none if that is nothing.
fn dropped(filter: &HostFirewall) -> Option<Vec<String>> {
    let rules: Vec<_> = match filter {
        HostFirewall::Closed => vec!["drop".to_owned()],
        HostFirewall::Only(ports) => {
            let rules = ports
                .iter()
                .map(|one| format!("{} dport {} drop", one.protocol.name(), one.ports));
            rules.collect()
        }
        HostFirewall::Off | HostFirewall::Later => Vec::new(),
    };
    (!rules.is_empty()).then_some(rules)
}

/// The rule that opens ports to blocks of addresses; without any, to all.
fn accept(protocol: Protocol, ports: &str, from: &[impl ToString]) -> String {
    let protocol = protocol.name();
    let blocks: Vec<_> = from.iter().map(ToString::to_string).collect();
    if blocks.is_empty() {
        format!("{protocol} dport {ports} accept")
    } else {
        format!(
            "ip saddr {{ {} }} {protocol} dport {ports} accept",
            blocks.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::{ClusterPorts, OpenPort};

    #[test]
    fn firewall_rules_open_what_the_spec_opens() {
        let office = vec![
            "192.0.2.0/24".parse().unwrap(),
            "10.0.0.0/8".parse().unwrap(),
        ];
        let access = MachineAccess {
            ssh: office.clone(),
            ports: vec![
                OpenPort {
                    port: 443,
                    protocol: Protocol::Tcp,
                    from: Vec::new(),
                },
                OpenPort {
                    port: 6443,
                    protocol: Protocol::Tcp,
                    from: office,
                },
            ],
            public_ports: ["53", "30000-32767"]
                .map(|ports| ports.parse().unwrap())
                .to_vec(),
            ..MachineAccess::default()
        };
        let text = firewall_rules(51_820, &access);
        for rule in [
            "udp dport 51820 accept",
            "ip saddr { 192.0.2.0/24, 10.0.0.0/8 } tcp dport $ssh accept",
            "tcp dport 443 accept",
            "udp dport 53 accept",
            "tcp dport 30000-32767 accept",
            "ip saddr { 192.0.2.0/24, 10.0.0.0/8 } tcp dport 6443 accept",
            "ip daddr 169.254.169.254 drop",
        ] {
            assert!(
                text.lines().any(|line| line.trim() == rule),
                "{rule}: {text}"
            );
        }
        let plain = firewall_rules(51_820, &MachineAccess::default());
        assert!(
            plain.contains(" tcp dport $ssh accept\n        drop\n"),
            "{plain}"
        );
    }

    #[test]
    fn firewall_rules_follow_the_switches_of_the_manifest() {
        let metadata = MachineAccess {
            metadata: true,
            ..MachineAccess::default()
        };
        assert!(!firewall_rules(1, &metadata).contains("169.254"));
        for filter in [
            HostFirewall::Off,
            HostFirewall::Later,
            HostFirewall::Only(Vec::new()),
        ] {
            let open = MachineAccess {
                filter,
                ..MachineAccess::default()
            };
            assert_eq!(firewall_rules(1, &open), "", "{open:?}");
        }
    }

    /// A node between a pod and a server, each in a network namespace. `$1` are the node's rules. Prints the ports
    /// at which the pod reaches the server: one that is dropped says nothing, and others refuse at once.
    const POD_ASKS: &str = r#"
        mount -t tmpfs test /run
        echo 1 >/proc/sys/net/ipv4/ip_forward
        for end in pod:198.51.100 server:192.0.2; do
            name=${end%:*} net=${end#*:}
            ip netns add "$name"
            ip link add "$name" type veth peer name eth0 netns "$name"
            ip address add "$net.1/24" dev "$name"
            ip link set "$name" up
            printf '%s\n' "address add $net.254/24 dev eth0" "link set eth0 up" "route add default via $net.1" |
                ip -n "$name" -batch -
        done
        echo "$1" | nft -f -
        for port in 53 80; do
            ip netns exec pod curl -q -s --noproxy '*' -m 5 "http://192.0.2.254:$port/" || [ $? = 28 ] || echo $port
        done"#;

    #[test]
    #[ignore = "needs root, nftables and curl"]
    fn pods_reach_only_the_resolver_at_the_address_of_the_metadata_service() {
        let isolated = |script: &str, rules: &str| {
            let mut shell = std::process::Command::new("unshare");
            shell
                .args(["--net", "--mount", "sh", "-ec", script, "sh", rules])
                .output()
        };
        if !isolated("nft --version; curl --version; ip -V", "").is_ok_and(|it| it.status.success())
        {
            quorate_testing::skip("needs root, nftables, iproute2 and curl");
            return;
        }
        // The server of this test stands in for the service.
        let rules = firewall_rules(51_820, &MachineAccess::default());
        let rules = rules
            .replace("169.254.169.254", "192.0.2.254")
            .replace("$ssh", "22");
        let output = isolated(POD_ASKS, &rules).unwrap();
        assert_eq!(output.stdout, b"53\n", "{output:?}");
    }

    #[test]
    fn own_servers_drop_only_ports_of_the_cluster() {
        let ports = |of: &str, protocol, ports: &str| ClusterPorts {
            of: of.to_owned(),
            protocol,
            ports: ports.parse().unwrap(),
        };
        let own = MachineAccess {
            filter: HostFirewall::Only(vec![
                ports("etcd", Protocol::Tcp, "2379-2380"),
                ports("VXLAN", Protocol::Udp, "8472"),
            ]),
            ..MachineAccess::default()
        };
        let text = firewall_rules(51_820, &own);
        let last = "tcp dport 2379-2380 drop\n        udp dport 8472 drop\n    }\n}";
        assert!(text.ends_with(last), "{text}");
        // What is open is the same as on a closed machine.
        let closed = firewall_rules(51_820, &MachineAccess::default());
        let (open, _) = text.split_once("        tcp dport 2379").unwrap();
        assert!(closed.starts_with(open), "{closed}");
    }
}
