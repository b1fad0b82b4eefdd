//! Drift: differences between a resource at its provider and the spec it was created from.
//!
//! Fields are compared as text, and firewall rules are compared one by one.

use crate::call::ProviderResource;
use crate::resource::{FirewallRules, ResourceSpec};
use serde::{Deserialize, Serialize};
use std::fmt;

/// One field that differs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drift {
    /// The name of the spec's field or, for a firewall, of the rule.
    pub field: String,
    /// The value in the manifest.
    #[serde(rename = "wanted")]
    pub desired: String,
    /// The value that the provider reports.
    #[serde(rename = "seen")]
    pub observed: String,
}

/// Formats as `public_ports is [22], should be [80]`.
impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} is {}, should be {}",
            self.field, self.observed, self.desired
        )
    }
}

/// The name of the field with the rules of a firewall, as [`FirewallRules::to_text`] writes them.
pub const RULES: &str = "rules";

/// Returns the fields in which a resource differs from its spec, sorted by name. Ignores fields that the provider does
/// not report, and an alternative machine type that the spec allows.
///
/// # Panics
/// Never: a spec is plain data.
#[must_use]
pub fn drift(spec: &ResourceSpec, resource: &ProviderResource) -> Vec<Drift> {
    if let Some((desired, observed)) = firewall_rules(spec, resource) {
        let differences = desired.differences(&observed);
        let drift = differences.map(|(rule, desired, observed)| Drift {
            field: rule.to_owned(),
            desired,
            observed,
        });
        return drift.collect();
    }
    let desired = serde_json::to_value(spec).expect("a spec is plain data");
    let text = |value: &serde_json::Value| match value {
        serde_json::Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let further_types = spec.creation().map_or(&[][..], |it| &it.further_types);
    let differs = |(field, observed): (&String, &String)| {
        let desired = text(desired.get(field)?);
        let is_allowed = field == "machine_type" && further_types.contains(observed);
        (desired != *observed && !is_allowed).then(|| Drift {
            field: field.clone(),
            desired,
            observed: observed.clone(),
        })
    };
    resource.fields.iter().filter_map(differs).collect()
}

/// Whether a firewall allows a strict subset of what its spec allows. Someone who closed a port at the provider had a
/// reason, so the port stays closed.
#[must_use]
pub fn is_stricter_than_spec(spec: &ResourceSpec, resource: &ProviderResource) -> bool {
    let rules = firewall_rules(spec, resource);
    rules.is_some_and(|(desired, observed)| observed != desired && observed.is_within(&desired))
}

/// Returns the TCP ports, such as `tcp 22`, that a firewall opens on all machines but that are not in its spec.
#[must_use]
pub fn ports_to_close(spec: &ResourceSpec, resource: &ProviderResource) -> Vec<String> {
    let rules = firewall_rules(spec, resource);
    rules.map_or_else(Vec::new, |(desired, observed)| {
        observed.tcp_ports_missing_in(&desired)
    })
}

/// Returns a firewall's desired and observed rules, if the provider reports them.
fn firewall_rules(
    spec: &ResourceSpec,
    resource: &ProviderResource,
) -> Option<(FirewallRules, FirewallRules)> {
    let observed = resource.fields.get(RULES)?;
    FirewallRules::of(spec).zip(FirewallRules::from_text(observed))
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
        let observed = ProviderResource {
            id: ResourceId::new("shop/firewall.a/fsn1"),
            kind: Kind::Firewall,
            provider_id: String::new(),
            fingerprint: spec.fingerprint(),
            state: MachineState::Running,
            address: None,
            private: None,
            powered_off: false,
            partly_deleted: false,
            host_key: None,
            fields: fields.into(),
        };
        let found: Vec<_> = drift(&spec, &observed)
            .iter()
            .map(Drift::to_string)
            .collect();
        assert_eq!(found, ["public_ports is [80,443,8080], should be [80,443]"]);
    }

    #[test]
    fn closed_ports_of_a_firewall_are_distinguished_from_opened_ones() {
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
        let desired = spec(&[80, 443]);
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
            let observed = ProviderResource {
                id: ResourceId::new("shop/firewall.a/fsn1"),
                kind: Kind::Firewall,
                provider_id: String::new(),
                fingerprint: desired.fingerprint(),
                state: MachineState::Running,
                address: None,
                private: None,
                powered_off: false,
                partly_deleted: false,
                host_key: None,
                fields: [(RULES.to_owned(), shown)].into(),
            };
            let found: Vec<_> = drift(&desired, &observed)
                .iter()
                .map(Drift::to_string)
                .collect();
            assert_eq!(found, expected, "{ports:?}");
            assert_eq!(
                is_stricter_than_spec(&desired, &observed),
                only_closed,
                "{ports:?}"
            );
        }
    }
}
