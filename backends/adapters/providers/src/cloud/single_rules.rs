//! Converts firewall rules for vendors whose rules have one peer and a numeric port range each.

use super::FirewallRule;
use serde_json::Value;
use std::collections::BTreeSet;

impl FirewallRule {
    /// Returns a rule with one peer. `ports` are the first and the last port, or null if the rule has none.
    pub(crate) fn single(inbound: bool, protocol: &str, ports: [&Value; 2], peer: String) -> Self {
        Self {
            inbound,
            protocol: protocol.to_owned(),
            port: match ports {
                [Value::Null, _] => None,
                [first, last] if first == last => Some(first.to_string()),
                [first, last] => Some(format!("{first}-{last}")),
            },
            peers: BTreeSet::from([peer]),
        }
    }

    /// Returns the rule's first and last port.
    pub(crate) fn port_bounds(&self) -> Option<[u16; 2]> {
        let port = self.port.as_deref()?;
        let (first, last) = port.split_once('-').unwrap_or((port, port));
        Some([first, last].map(|it| it.parse().expect("a port is a number")))
    }

    /// Merges the rules that differ only in their peers.
    pub(crate) fn with_merged_peers(mut rules: Vec<Self>) -> BTreeSet<Self> {
        rules.sort();
        rules.dedup_by(|next, previous| {
            let same = next.same_traffic(previous);
            if same {
                previous.peers.append(&mut next.peers);
            }
            same
        });
        rules.into_iter().collect()
    }
}
