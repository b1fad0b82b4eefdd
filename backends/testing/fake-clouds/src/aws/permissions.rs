//! The permissions of security groups: the peers for each protocol and port range. Each request is atomic.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::store::GROUP;
use serde_json::{Value, json};

/// For each kind of peer: its list's name in requests and in responses, then its ID field's name in both.
const PEERS: [(&str, &str, &str, &str); 3] = [
    ("IpRanges", "ipRanges", "CidrIp", "cidrIp"),
    ("Ipv6Ranges", "ipv6Ranges", "CidrIpv6", "cidrIpv6"),
    ("Groups", "groups", "GroupId", "groupId"),
];

/// The fields of a group that hold its permissions.
const DIRECTIONS: [&str; 2] = ["ipPermissions", "ipPermissionsEgress"];

/// One peer of a permission.
struct Grant {
    /// A permission with this protocol and these ports, and without peers.
    traffic: Value,
    peer_list: &'static str,
    id_field: &'static str,
    peer: Value,
}

/// Returns a permission without peers. Responses include all peer lists, even empty ones.
fn empty_permission(protocol: &str) -> Value {
    json!({"ipProtocol": protocol, "ipRanges": [], "ipv6Ranges": [], "groups": [],
        "prefixListIds": []})
}

/// Returns the egress permissions that every new group has, which allow all traffic.
pub(super) fn default_egress() -> Value {
    let mut all = empty_permission("-1");
    all["ipRanges"] = json!([{"cidrIp": "0.0.0.0/0"}]);
    json!([all])
}

/// Returns whether a permission of `group` refers to the group `other`.
pub(super) fn references_group(group: &Value, other: &str) -> bool {
    let rules = DIRECTIONS
        .iter()
        .filter_map(|field| group[field].as_array());
    let peers = rules.flatten().filter_map(|rule| rule["groups"].as_array());
    peers.flatten().any(|peer| peer["groupId"] == other)
}

fn grants(form: &Form) -> Ec2Result<Vec<Grant>> {
    let mut all = Vec::new();
    for number in 1.. {
        let entry = format!("IpPermissions.{number}");
        let Some(protocol) = form.get(&format!("{entry}.IpProtocol")) else {
            break;
        };
        let mut traffic = empty_permission(protocol);
        if protocol != "-1" {
            for (parameter, field) in [("FromPort", "fromPort"), ("ToPort", "toPort")] {
                traffic[field] = json!(form.require(&format!("{entry}.{parameter}"))?);
            }
        }
        for (parameter, peer_list, peer_parameter, id_field) in PEERS {
            for number in 1.. {
                let prefix = format!("{entry}.{parameter}.{number}");
                let Some(peer) = form.get(&format!("{prefix}.{peer_parameter}")) else {
                    break;
                };
                let mut peer = json!({ (id_field): peer });
                if let Some(text) = form.get(&format!("{prefix}.Description")) {
                    peer["description"] = json!(text);
                }
                all.push(Grant {
                    traffic: traffic.clone(),
                    peer_list,
                    id_field,
                    peer,
                });
            }
        }
    }
    Ok(all)
}

impl Grant {
    /// Adds the peer to the permission for its protocol and ports if `authorize` is set, and removes it otherwise.
    fn change(self, rules: &mut Vec<Value>, authorize: bool) -> Ec2Result<()> {
        let traffic_fields = ["ipProtocol", "fromPort", "toPort"];
        let is_same = |rule: &Value| {
            traffic_fields
                .iter()
                .all(|name| rule[name] == self.traffic[name])
        };
        let rule_index = rules.iter().position(is_same);
        let peers =
            rule_index.and_then(|rule_index| rules[rule_index][self.peer_list].as_array().cloned());
        let mut peers = peers.unwrap_or_default();
        let peer_index = peers
            .iter()
            .position(|peer| peer[self.id_field] == self.peer[self.id_field]);
        match (peer_index, authorize) {
            (None, true) => peers.push(self.peer),
            (Some(peer_index), false) => drop(peers.remove(peer_index)),
            (Some(_), true) => {
                let message = "the specified rule already exists";
                return Err(Ec2Refusal::new("InvalidPermission.Duplicate", message));
            }
            (None, false) => {
                let message = "The specified rule does not exist in this security group.";
                return Err(Ec2Refusal::new("InvalidPermission.NotFound", message));
            }
        }
        let rule_index = rule_index.unwrap_or(rules.len());
        if rule_index == rules.len() {
            rules.push(self.traffic);
        }
        rules[rule_index][self.peer_list] = json!(peers);
        let has_peers =
            |rule: &Value, list: &str| rule[list].as_array().is_some_and(|it| !it.is_empty());
        rules.retain(|rule| PEERS.iter().any(|(_, list, ..)| has_peers(rule, list)));
        Ok(())
    }
}

impl FakeAws {
    /// Authorizes or revokes permissions. `field` is one of [`DIRECTIONS`].
    pub(super) fn change_rules(
        &mut self,
        region: &str,
        form: &Form,
        field: &str,
        authorize: bool,
    ) -> Ec2Result<Value> {
        let id = form.require("GroupId")?;
        let group = self.store.get(region, GROUP, id)?;
        let mut rules = group.body[field].as_array().cloned().unwrap_or_default();
        for grant in grants(form)? {
            if let Some(other) = grant.peer["groupId"].as_str() {
                self.store.get(region, GROUP, other)?;
            }
            grant.change(&mut rules, authorize)?;
        }
        let group = self.store.objects.get_mut(id).expect("it was found");
        group.body[field] = json!(rules);
        Ok(json!({"return": true}))
    }
}
