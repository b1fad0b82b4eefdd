//! Writes the XML of packet filters, and reads labels and ports from it.

use crate::libvirt::metadata::{LibvirtMetadata, note, uuid, uuid_text};
use crate::libvirt::xml::{XmlElement, element};
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_manifest::units::PortRange;
use quorate_model::resource::{OpenPort, ResourceSpec};
use std::collections::BTreeMap;

/// Rule priorities: first the rules of every cluster, then public ports, then role-specific ports, then drops. nwfilter
/// applies lower numbers first.
const BASE_PRIORITY: u16 = 100;
const PUBLIC_PRIORITY: u16 = 200;
const ROLE_PRIORITY: u16 = 300;
const DROP_PRIORITY: u16 = 900;

fn rule(action: &str, direction: &str, priority: u16, traffic: XmlElement) -> XmlElement {
    element("rule")
        .with_attribute("action", action)
        .with_attribute("direction", direction)
        .with_attribute("priority", priority)
        .with_children([traffic])
}

/// Returns the rules that accept traffic to a port from its allowed sources.
fn accept_rules(open: &OpenPort, priority: u16) -> Vec<XmlElement> {
    let traffic = || element(open.protocol.name()).with_attribute("dstportstart", open.port);
    let accept = |what| rule("accept", "in", priority, what);
    if open.from.is_empty() {
        return vec![accept(traffic())];
    }
    let from = open.from.iter().map(|block| {
        let from = traffic().with_attribute("srcipaddr", block.network());
        accept(from.with_attribute("srcipmask", block.prefix_len()))
    });
    from.collect()
}

/// Returns the XML of a filter. A comment holds at most 255 characters, so each label gets its own. A region's machines
/// share this filter, so it opens the ports of all roles; the filter inside each machine is stricter.
pub(super) fn filter_document(metadata: &LibvirtMetadata, spec: &ResourceSpec) -> String {
    let ResourceSpec::Firewall {
        mesh_port,
        public_ports,
        ssh,
        roles,
        ..
    } = spec
    else {
        panic!("a {} is no filter", spec.kind());
    };
    let accept = |traffic| rule("accept", "in", BASE_PRIORITY, traffic);
    let mut rules = vec![
        accept(element("udp").with_attribute("dstportstart", mesh_port)),
        accept(element("icmp")),
        accept(element("all").with_attribute("state", "ESTABLISHED,RELATED")),
        accept(
            element("udp")
                .with_attribute("srcportstart", 67)
                .with_attribute("dstportstart", 68),
        ),
        rule("accept", "out", BASE_PRIORITY, element("all")),
        rule("drop", "in", DROP_PRIORITY, element("all")),
        rule("drop", "in", DROP_PRIORITY, element("all-ipv6")),
    ];
    rules.extend(accept_rules(ssh, BASE_PRIORITY));
    let pairs = metadata.labels.to_map().into_iter();
    let region = metadata.get(note::REGION).unwrap_or_default();
    let pairs: Vec<_> = pairs
        .chain([(note::REGION.to_owned(), region.to_owned())])
        .collect();
    assert!(
        pairs.len() <= rules.len(),
        "each label needs a rule for its comment"
    );
    for (rule, (name, value)) in rules.iter_mut().zip(pairs) {
        let comment = format!("{name}={value}");
        rule.children[0]
            .attributes
            .push(("comment".to_owned(), comment));
    }
    let public_rules = |ports: &PortRange| {
        let to = |protocol| {
            let first = element(protocol).with_attribute("dstportstart", ports.first);
            if ports.first == ports.last {
                first
            } else {
                first.with_attribute("dstportend", ports.last)
            }
        };
        ["tcp", "udp"].map(|protocol| rule("accept", "in", PUBLIC_PRIORITY, to(protocol)))
    };
    let roles = roles.iter().flat_map(|part| &part.ports);
    let labels = &metadata.labels;
    element("filter")
        .with_attribute("name", labels::object_name(&labels.id))
        .with_attribute("chain", "root")
        .with_children([element("uuid").with_text(uuid_text(uuid(&labels.owner, &labels.id)))])
        .with_children(rules)
        .with_children(public_ports.iter().flat_map(public_rules))
        .with_children(roles.flat_map(|open| accept_rules(open, ROLE_PRIORITY)))
        .write()
}

/// Reads the labels from a filter's comments.
pub(super) fn metadata_of(filter: &XmlElement) -> Option<LibvirtMetadata> {
    let comments = filter
        .children_named("rule")
        .flat_map(|rule| &rule.children);
    let comments = comments.filter_map(|what| what.get("comment")?.split_once('='));
    let pairs: BTreeMap<_, _> = comments
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let metadata = LibvirtMetadata::new(OwnershipLabels::from_map(&pairs)?);
    let region = pairs.get(note::REGION)?;
    Some(metadata.with_note(note::REGION, region))
}

/// Returns the mesh port and the sorted public ports.
pub(super) fn ports(filter: &XmlElement) -> (Option<String>, Option<String>) {
    let accepted_ports = |name: &'static str, priority: u16| {
        let rules = filter.children_named("rule").filter(move |rule| {
            let rule_priority = rule.get("priority").and_then(|text| text.parse().ok());
            rule_priority == Some(priority) && rule.get("action") == Some("accept")
        });
        rules
            .filter_map(move |rule| {
                let traffic = rule
                    .at(name)
                    .filter(|traffic| traffic.get("srcportstart").is_none())?;
                let port = |name| traffic.get(name)?.parse::<u16>().ok();
                let first = port("dstportstart")?;
                let last = port("dstportend").unwrap_or(first);
                Some(PortRange { first, last })
            })
            .collect::<Vec<_>>()
    };
    let mut public = accepted_ports("tcp", PUBLIC_PRIORITY);
    public.sort_unstable();
    let mesh = accepted_ports("udp", BASE_PRIORITY)
        .first()
        .map(PortRange::to_string);
    (mesh, serde_json::to_string(&public).ok())
}

/// Returns the XML of the network that stores a firewall's spec when nwfilter is not used.
pub(super) fn metadata_network_xml(metadata: &LibvirtMetadata) -> String {
    let labels = &metadata.labels;
    element("network")
        .with_children([
            element("name").with_text(labels::object_name(&labels.id)),
            element("uuid").with_text(uuid_text(uuid(&labels.owner, &labels.id))),
            metadata.to_element(),
        ])
        .write()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::libvirt::tests::sample_metadata;
    use quorate_manifest::manifest::Role;
    use quorate_model::resource::{Kind, RolePorts};

    #[test]
    fn filter_document_survives_a_round_trip() {
        let metadata = sample_metadata("shop/firewall.a/r1", Kind::Firewall);
        let metadata = metadata.with_note(note::REGION, "r1");
        let spec = ResourceSpec::Firewall {
            region: "r1".to_owned(),
            mesh_port: 51820,
            public_ports: ["443", "80", "30000-32767"]
                .map(|ports| ports.parse().unwrap())
                .to_vec(),
            ssh: OpenPort {
                port: 2222,
                protocol: Default::default(),
                from: vec!["192.0.2.0/24".parse().unwrap()],
            },
            roles: vec![RolePorts {
                role: Role::ControlPlane,
                pools: vec!["cp".to_owned()],
                ports: vec![OpenPort {
                    port: 6443,
                    protocol: Default::default(),
                    from: Vec::new(),
                }],
            }],
        };
        let xml = XmlElement::parse(&filter_document(&metadata, &spec)).unwrap();
        assert_eq!(metadata_of(&xml), Some(metadata));
        let shown = (
            Some("51820".to_owned()),
            Some(r#"[80,443,"30000-32767"]"#.to_owned()),
        );
        assert_eq!(ports(&xml), shown);
        let of = |action: &str| {
            let mine = xml
                .children_named("rule")
                .filter(|rule| rule.get("action") == Some(action));
            mine.map(|rule| rule.get("priority").unwrap().parse::<u16>().unwrap())
                .collect::<Vec<_>>()
        };
        let (accepted, dropped) = (of("accept"), of("drop"));
        assert!(
            accepted.iter().max() < dropped.iter().min(),
            "drops are last"
        );
        let from = |port: &str| {
            let mut tcp = xml.children_named("rule").filter_map(|rule| rule.at("tcp"));
            let open = tcp.find(|tcp| tcp.get("dstportstart") == Some(port));
            open.map(|tcp| (tcp.get("srcipaddr"), tcp.get("srcipmask")))
        };
        assert_eq!(from("2222"), Some((Some("192.0.2.0"), Some("24"))));
        assert_eq!(from("6443"), Some((None, None)));
        assert_eq!(from("22"), None);
        let foreign = "<filter name='x'><rule action='drop'><all comment='a=b'/></rule></filter>";
        assert_eq!(metadata_of(&XmlElement::parse(foreign).unwrap()), None);
    }
}
