//! The host firewall of a machine: the chains of Quorate's nftables table.
//!
//! Renders text from a spec, and does not know how the text is loaded. The ssh ports appear as `$ssh`, because only the
//! machine knows them.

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

/// Renders the chains for a machine whose mesh uses this port, or an empty string if no traffic is to be dropped. All
/// machines have the same accept rules, and differ in the drop rules that follow.
///
/// Packets are filtered before NAT, because a Service's port on a node leads to a pod that may be on another machine.
/// `set_access.sh` moves the `fib` rule if the provider has no firewall.
#[must_use]
pub(crate) fn firewall_rules(mesh_port: u16, access: &MachineAccess) -> String {
    let Some(drops) = drop_rules(&access.filter) else {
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
    let mut add_rule = |line: &str| writeln!(text, "        {line}").expect("text grows");
    for interface in POD_INTERFACES {
        add_rule(&format!("iifname \"{interface}\" accept"));
    }
    add_rule("ct state established,related accept");
    add_rule("meta l4proto { icmp, ipv6-icmp } accept");
    // Responses from DHCP servers.
    add_rule("udp sport 67 udp dport 68 accept");
    add_rule("udp sport 547 udp dport 546 accept");
    add_rule(&format!("udp dport {mesh_port} accept"));
    add_rule(&accept_rule(Protocol::Tcp, "$ssh", &access.ssh));
    for open in &access.ports {
        add_rule(&accept_rule(
            open.protocol,
            &open.port.to_string(),
            &open.from,
        ));
    }
    for port in &access.public_ports {
        add_rule(&format!("tcp dport {port} accept"));
        add_rule(&format!("udp dport {port} accept"));
    }
    for rule in &drops {
        add_rule(rule);
    }
    text.push_str("    }\n");
    // On the user's own servers, other software may need the metadata address.
    if access.filter == HostFirewall::Closed && !access.metadata {
        // The machine's own requests skip the forward hook. At Google Cloud the metadata service is also the resolver,
        // which CoreDNS needs. Azure has a second service for its agent, at the address of its resolver.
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

/// Returns the mesh and pod interfaces in the syntax of ufw and firewalld. Empty if the user manages the machine's
/// firewall.
pub(crate) fn internal_interfaces(access: &MachineAccess, cni: Option<CniName>) -> &'static str {
    match (&access.filter, cni) {
        (HostFirewall::Off | HostFirewall::Later, _) => "",
        (_, None | Some(CniName::Bridge)) => "quorate+",
        (_, Some(CniName::Flannel)) => "quorate+ cni0 flannel+",
        (_, Some(CniName::Calico)) => "quorate+ cali+ vxlan.calico",
        (_, Some(CniName::Cilium)) => "quorate+ lxc+ cilium_+",
    }
}

/// Formats the ports at which clients reach a machine, for display.
pub(crate) fn client_ports(access: &MachineAccess) -> String {
    let own = access
        .ports
        .iter()
        .map(|open| format!("{}/{}", open.port, open.protocol.name()));
    let public = access.public_ports.iter().map(ToString::to_string);
    own.chain(public).collect::<Vec<_>>().join(", ")
}

/// Returns the drop rules for traffic that no earlier rule accepts, or `None` if nothing is dropped.
fn drop_rules(filter: &HostFirewall) -> Option<Vec<String>> {
    let rules: Vec<_> = match filter {
        HostFirewall::Closed => vec!["drop".to_owned()],
        HostFirewall::Only(ports) => {
            let rules = ports
                .iter()
                .map(|range| format!("{} dport {} drop", range.protocol.name(), range.ports));
            rules.collect()
        }
        HostFirewall::Off | HostFirewall::Later => Vec::new(),
    };
    (!rules.is_empty()).then_some(rules)
}

/// Returns the rule that opens ports to the CIDR blocks in `sources`, or to all sources if `sources` is empty.
fn accept_rule(protocol: Protocol, ports: &str, sources: &[impl ToString]) -> String {
    let protocol = protocol.name();
    let blocks: Vec<_> = sources.iter().map(ToString::to_string).collect();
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

    /// Puts a node between a pod and a server, each in a network namespace. `$1` has the node's rules. Prints the ports
    /// at which the pod reaches the server: a dropped connection times out, and others are refused at once.
    const PROBE_FROM_POD: &str = r#"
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
        // This test's server stands in for the metadata service.
        let rules = firewall_rules(51_820, &MachineAccess::default());
        let rules = rules
            .replace("169.254.169.254", "192.0.2.254")
            .replace("$ssh", "22");
        let output = isolated(PROBE_FROM_POD, &rules).unwrap();
        assert_eq!(output.stdout, b"53\n", "{output:?}");
    }

    #[test]
    fn own_servers_drop_only_ports_of_the_cluster() {
        let ports = |of: &str, protocol, ports: &str| ClusterPorts {
            component: of.to_owned(),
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
        // The accept rules are the same as on a closed machine.
        let closed = firewall_rules(51_820, &MachineAccess::default());
        let (open, _) = text.split_once("        tcp dport 2379").unwrap();
        assert!(closed.starts_with(open), "{closed}");
    }
}
