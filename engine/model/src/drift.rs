//! Drift: differences between a resource at its provider and the spec it was created from.
//!
//! Compares fields as text, and the rules of firewalls one by one.

use crate::call::ProviderResource;
use crate::resource::{FirewallRules, ResourceSpec};
use serde::{Deserialize, Serialize};
use std::fmt;

/// One field that differs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// The field of the spec; of a firewall, the rule.
    pub field: String,
    /// As the manifest wants it.
    pub wanted: String,
    /// As the provider shows it.
    pub seen: String,
}

/// `public_ports is [22], should be [80]`.
impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} is {}, should be {}",
            self.field, self.seen, self.wanted
        )
    }
}

/// The name of the field with the rules of a firewall, as [`FirewallRules::to_text`] writes them.
pub const RULES: &str = "rules";

/// The fields in which a resource differs from its spec, in order of name. Fields that the provider
/// does not show are ignored, and so is a further machine type that the spec allows.
///
/// # Panics
/// Never: a spec is plain data.
#[must_use]
pub fn drift(spec: &ResourceSpec, resource: &ProviderResource) -> Vec<Drift> {
    if let Some((wanted, seen)) = rules(spec, resource) {
        let differences = wanted.differences(&seen);
        let drift = differences.map(|(rule, wanted, seen)| Drift {
            field: rule.to_owned(),
            wanted,
            seen,
        });
        return drift.collect();
    }
    let wanted = serde_json::to_value(spec).expect("a spec is plain data");
    let text = |value: &serde_json::Value| match value {
        serde_json::Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let further_types = spec.creation().map_or(&[][..], |it| &it.further_types);
    let differs = |(field, seen): (&String, &String)| {
        let wanted = text(wanted.get(field)?);
        let is_allowed = field == "machine_type" && further_types.contains(seen);
        (wanted != *seen && !is_allowed).then(|| Drift {
            field: field.clone(),
            wanted,
            seen: seen.clone(),
        })
    };
    resource.fields.iter().filter_map(differs).collect()
}

/// Whether a firewall lets in less than its spec and nothing else. A port that was closed at the provider
/// was closed for a reason, so it stays closed.
#[must_use]
pub fn is_only_closed(spec: &ResourceSpec, resource: &ProviderResource) -> bool {
    let rules = rules(spec, resource);
    rules.is_some_and(|(wanted, seen)| seen != wanted && seen.is_within(&wanted))
}

/// The TCP ports, as `tcp 22`, that a firewall has open on all machines, and its spec has not.
#[must_use]
pub fn closed_ports(spec: &ResourceSpec, resource: &ProviderResource) -> Vec<String> {
    let rules = rules(spec, resource);
    rules.map_or_else(Vec::new, |(wanted, seen)| {
        seen.tcp_ports_missing_in(&wanted)
    })
}

/// The rules of a firewall as its spec has them and as its provider shows them, if it does.
fn rules(
    spec: &ResourceSpec,
    resource: &ProviderResource,
) -> Option<(FirewallRules, FirewallRules)> {
    let seen = resource.fields.get(RULES)?;
    FirewallRules::of(spec).zip(FirewallRules::from_text(seen))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::MachineState;
    use crate::resource::{Kind, OpenPort, ResourceId, RolePorts};
    use quorate_manifest::manifest::Role;
    use quorate_manifest::units::PortRange;

    #[test]
    fn drift_compares_only_fields_the_provider_shows() {
        let spec = ResourceSpec::Firewall {
            region: "fsn1".to_owned(),
            mesh_port: 51_820,
            public_ports: [80_u16, 443].map(PortRange::from).to_vec(),
            ssh: OpenPort::ssh(),
            roles: Vec::new(),
        };
        let shown = [
            ("region", "fsn1"),
            ("mesh_port", "51820"),
            ("public_ports", "[80,443,8080]"),
            ("colour", "red"),
        ];
        let fields = shown.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let seen = ProviderResource {
            id: ResourceId::new("shop/firewall.a/fsn1"),
            kind: Kind::Firewall,
            provider_id: String::new(),
            fingerprint: spec.fingerprint(),
            state: MachineState::Running,
            address: None,
            private: None,
            powered_off: false,
            host_key: None,
            fields: fields.into(),
        };
        let found: Vec<_> = drift(&spec, &seen).iter().map(Drift::to_string).collect();
        assert_eq!(found, ["public_ports is [80,443,8080], should be [80,443]"]);
    }

    #[test]
    fn closed_ports_of_a_firewall_are_told_from_opened_ones() {
        let open = |port: &u16| OpenPort {
            port: *port,
            protocol: Default::default(),
            from: Vec::new(),
        };
        let spec = |ports: &[u16]| ResourceSpec::Firewall {
            region: "fsn1".to_owned(),
            mesh_port: 51_820,
            public_ports: Vec::new(),
            ssh: OpenPort::ssh(),
            roles: vec![RolePorts {
                role: Role::LoadBalancer,
                pools: vec!["lb".to_owned()],
                ports: ports.iter().map(open).collect(),
            }],
        };
        let wanted = spec(&[80, 443]);
        let closed = "tcp 80 of load balancers is closed, should be open to all";
        let opened = "tcp 8080 of load balancers is open to all, should be closed";
        let cases: [(&[u16], bool, &[&str]); 4] = [
            (&[80, 443], false, &[]),
            (&[443], true, &[closed]),
            (&[80, 443, 8080], false, &[opened]),
            (&[443, 8080], false, &[closed, opened]),
        ];
        for (ports, only_closed, expected) in cases {
            let shown = FirewallRules::of(&spec(ports)).unwrap().to_text();
            let seen = ProviderResource {
                id: ResourceId::new("shop/firewall.a/fsn1"),
                kind: Kind::Firewall,
                provider_id: String::new(),
                fingerprint: wanted.fingerprint(),
                state: MachineState::Running,
                address: None,
                private: None,
                powered_off: false,
                host_key: None,
                fields: [(RULES.to_owned(), shown)].into(),
            };
            let found: Vec<_> = drift(&wanted, &seen).iter().map(Drift::to_string).collect();
            assert_eq!(found, expected, "{ports:?}");
            assert_eq!(is_only_closed(&wanted, &seen), only_closed, "{ports:?}");
        }
    }
}
