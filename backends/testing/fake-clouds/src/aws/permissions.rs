//! What a security group lets in and out: for each traffic, the peers. A request changes all or nothing.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::store::GROUP;
use serde_json::{Value, json};

/// A list of peers: the parameter, the field of answers, and the name of a peer in both.
const PEERS: [(&str, &str, &str, &str); 3] = [
    ("IpRanges", "ipRanges", "CidrIp", "cidrIp"),
    ("Ipv6Ranges", "ipv6Ranges", "CidrIpv6", "cidrIpv6"),
    ("Groups", "groups", "GroupId", "groupId"),
];

/// Where a group has its permissions.
const DIRECTIONS: [&str; 2] = ["ipPermissions", "ipPermissionsEgress"];

/// One peer of a permission.
struct Grant {
    /// A permission with these ports, and without peers.
    traffic: Value,
    list: &'static str,
    /// The field of a peer that tells it from others.
    name: &'static str,
    peer: Value,
}

/// A permission for nobody. Answers have all lists, also empty ones.
fn traffic(protocol: &str) -> Value {
    json!({"ipProtocol": protocol, "ipRanges": [], "ipv6Ranges": [], "groups": [],
        "prefixListIds": []})
}

/// The permissions for outgoing traffic that every new group has.
pub(super) fn free() -> Value {
    let mut all = traffic("-1");
    all["ipRanges"] = json!([{"cidrIp": "0.0.0.0/0"}]);
    json!([all])
}

/// Whether a group has a permission for another one.
pub(super) fn names_group(group: &Value, other: &str) -> bool {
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
        let mut traffic = traffic(protocol);
        if protocol != "-1" {
            for (parameter, field) in [("FromPort", "fromPort"), ("ToPort", "toPort")] {
                traffic[field] = json!(form.need(&format!("{entry}.{parameter}"))?);
            }
        }
        for (parameter, list, given, name) in PEERS {
            for number in 1.. {
                let one = format!("{entry}.{parameter}.{number}");
                let Some(peer) = form.get(&format!("{one}.{given}")) else {
                    break;
                };
                let mut peer = json!({ (name): peer });
                if let Some(text) = form.get(&format!("{one}.Description")) {
                    peer["description"] = json!(text);
                }
                all.push(Grant {
                    traffic: traffic.clone(),
                    list,
                    name,
                    peer,
                });
            }
        }
    }
    Ok(all)
}

impl Grant {
    /// Adds the peer to the permission for its traffic, or removes it from there.
    fn change(self, rules: &mut Vec<Value>, open: bool) -> Ec2Result<()> {
        let ports = ["ipProtocol", "fromPort", "toPort"];
        let is_same = |rule: &Value| ports.iter().all(|name| rule[name] == self.traffic[name]);
        let at = rules.iter().position(is_same);
        let peers = at.and_then(|at| rules[at][self.list].as_array().cloned());
        let mut peers = peers.unwrap_or_default();
        let mut known = peers.iter();
        let known = known.position(|peer| peer[self.name] == self.peer[self.name]);
        match (known, open) {
            (None, true) => peers.push(self.peer),
            (Some(known), false) => drop(peers.remove(known)),
            (Some(_), true) => {
                let message = "the specified rule already exists";
                return Err(Ec2Refusal::new("InvalidPermission.Duplicate", message));
            }
            (None, false) => {
                let message = "The specified rule does not exist in this security group.";
                return Err(Ec2Refusal::new("InvalidPermission.NotFound", message));
            }
        }
        let at = at.unwrap_or(rules.len());
        if at == rules.len() {
            rules.push(self.traffic);
        }
        rules[at][self.list] = json!(peers);
        let has = |rule: &Value, list: &str| rule[list].as_array().is_some_and(|it| !it.is_empty());
        rules.retain(|rule| PEERS.iter().any(|(_, list, ..)| has(rule, list)));
        Ok(())
    }
}

impl FakeAws {
    /// `field` has the permissions for one direction; `open` adds to them.
    pub(super) fn change_rules(
        &mut self,
        region: &str,
        form: &Form,
        field: &str,
        open: bool,
    ) -> Ec2Result<Value> {
        let id = form.need("GroupId")?;
        let group = self.store.get(region, GROUP, id)?;
        let mut rules = group.body[field].as_array().cloned().unwrap_or_default();
        for grant in grants(form)? {
            if let Some(other) = grant.peer["groupId"].as_str() {
                self.store.get(region, GROUP, other)?;
            }
            grant.change(&mut rules, open)?;
        }
        let group = self.store.objects.get_mut(id).expect("it was found");
        group.body[field] = json!(rules);
        Ok(json!({"return": true}))
    }
}
