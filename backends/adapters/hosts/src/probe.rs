//! Interprets the output of `scripts/probe.sh`: which resources are installed on a machine.
//!
//! A resource that does not work as it was installed has the fingerprint 0.

use crate::links::{self, ActivePeer};
use crate::routes::{MeshRoutes, parse_relay};
use quorate_model::call::{MachineReport, StateSerial};
use quorate_model::resource::{Kind, NodeSettings};
use std::collections::BTreeMap;

/// More settings than a manifest has, and longer lines than it leads to, are not from Quorate.
const MAX_SETTINGS: usize = 1_000;
const SETTING_BYTES: usize = 1_000;

/// The resources on a machine; none if it is not marked with `owner`.
pub(crate) fn parse_probe(probe: &str, owner: &str) -> MachineReport {
    let facts = ProbeFacts::read(probe);
    let mut view = MachineReport::default();
    if facts.first("owner") != Some(owner) {
        return view;
    }
    view.marked = true;
    view.serial = facts.first("serial").and_then(parse_serial).map(Box::new);
    if let Some(host) = facts.first("host") {
        let fingerprint = if facts.kubernetes_is_sound() {
            host_print(host)
        } else {
            0
        };
        view.installed.push((Kind::Host, fingerprint));
    }
    if let Some(fingerprint) = facts.stored_peer("fingerprint") {
        let sound = facts.peer_is_sound();
        view.installed
            .push((Kind::Peer, if sound { hex(fingerprint) } else { 0 }));
        view.unfiltered = facts.has("unfiltered");
        view.mesh_key = facts.first("live-key").and_then(|key| key.parse().ok());
        view.mesh_address = facts.stored_peer("address").and_then(|at| at.parse().ok());
    }
    if facts.has("links") {
        view.installed.push((Kind::Links, facts.links_print()));
    }
    view.installed
        .extend(facts.all("node").iter().filter_map(|line| parse_node(line)));
    view.installed.extend(
        facts
            .all("proxy")
            .iter()
            .chain(facts.all("agent"))
            .filter_map(|line| parse_service(line)),
    );
    view.installed.sort_unstable();
    view.software.reboot_required = facts.all("reboot").contains(&"due");
    view.software.reload_required = facts
        .all("reload")
        .iter()
        .map(ToString::to_string)
        .collect();
    let settings = facts.all("setting").iter().copied();
    let settings =
        settings.filter(|line| line.len() <= SETTING_BYTES && !line.contains(char::is_control));
    view.settings = NodeSettings::parse(settings.take(MAX_SETTINGS));
    view
}

/// The identity of the cluster that a machine belongs to, if that has this name.
pub(crate) fn cluster_identity(probe: &str, cluster: &str) -> Option<u64> {
    let facts = ProbeFacts::read(probe);
    let (name, rest) = facts.first("owner")?.split_once(' ')?;
    let (uid, _machine) = rest.split_once(' ')?;
    u64::from_str_radix(uid, 16)
        .ok()
        .filter(|_| name == cluster)
}

/// From a line with the number of a run, and the fingerprint of its plan.
fn parse_serial(fact: &str) -> Option<StateSerial> {
    let (run, plan) = fact.split_once(' ')?;
    Some(StateSerial {
        run: run.parse().ok()?,
        plan: u64::from_str_radix(plan, 16).ok()?,
    })
}

/// From a line with the fingerprint, and whether the kernel forwards packets.
fn host_print(fact: &str) -> u64 {
    match fact.split_once(' ') {
        Some((fingerprint, "1")) => hex(fingerprint),
        _ => 0,
    }
}

/// From a line about a part that kubeadm has set up: name, fingerprint, whether kubeadm's file for
/// it exists, whether kubelet runs.
fn parse_node(line: &str) -> Option<(Kind, u64)> {
    let (name, rest) = line.split_once(' ')?;
    let kind = match name {
        "etcd" => Kind::EtcdMember,
        "control-plane" => Kind::ControlPlane,
        "worker" => Kind::Worker,
        _ => return None,
    };
    let fingerprint = match rest.split(' ').collect::<Vec<_>>()[..] {
        [fingerprint, "yes", "yes"] => hex(fingerprint),
        _ => 0,
    };
    Some((kind, fingerprint))
}

/// From a line about a HAProxy or an agent: name, fingerprint, stored and current digest of its files, whether
/// it runs.
fn parse_service(line: &str) -> Option<(Kind, u64)> {
    let (name, rest) = line.split_once(' ')?;
    let kind = match name {
        "balancer" => Kind::LoadBalancer,
        "api-proxy" => Kind::ApiProxy,
        "failover" => Kind::FailoverAgent,
        "standby" => Kind::Standby,
        _ => return None,
    };
    let fingerprint = match rest.split(' ').collect::<Vec<_>>()[..] {
        [fingerprint, stored, found, "yes"] if stored == found => hex(fingerprint),
        _ => 0,
    };
    Some((kind, fingerprint))
}

/// A fingerprint; 0 for an invalid one.
fn hex(text: &str) -> u64 {
    u64::from_str_radix(text, 16).unwrap_or(0)
}

/// The lines of a probe by their first word.
struct ProbeFacts<'a>(BTreeMap<&'a str, Vec<&'a str>>);

impl<'a> ProbeFacts<'a> {
    fn read(probe: &'a str) -> Self {
        let mut facts = BTreeMap::<_, Vec<_>>::new();
        for line in probe.lines() {
            let (name, value) = line.split_once(' ').unwrap_or((line, ""));
            facts.entry(name).or_default().push(value);
        }
        Self(facts)
    }

    fn all(&self, name: &str) -> &[&'a str] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    fn first(&self, name: &str) -> Option<&'a str> {
        self.all(name).first().copied()
    }

    fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// A value from the stored settings of the mesh peer.
    fn stored_peer(&self, name: &str) -> Option<&'a str> {
        let mut lines = self
            .all("peer")
            .iter()
            .filter_map(|line| line.split_once(' '));
        lines
            .find(|(word, _)| *word == name)
            .map(|(_, value)| value)
    }

    /// Checks the line with the stored and current digest of the files, and whether kubeadm,
    /// kubelet and a running containerd are there. A machine without Kubernetes has no such line.
    fn kubernetes_is_sound(&self) -> bool {
        self.first("kubernetes").is_none_or(|fact| {
            let words: Vec<_> = fact.split(' ').collect();
            matches!(words[..], [stored, found, "yes", "yes", "yes"] if stored == found)
        })
    }

    /// Whether the interface has the stored settings, and starts at boot if there is systemd; and
    /// whether packet filter and keys are as they were confirmed.
    fn peer_is_sound(&self) -> bool {
        let connection: Vec<_> = self
            .first("live-link")
            .unwrap_or_default()
            .split_whitespace()
            .collect();
        let after = |word| {
            connection
                .iter()
                .position(|w| *w == word)
                .and_then(|at| connection.get(at + 1))
        };
        let flags = connection
            .iter()
            .find_map(|w| w.strip_prefix('<')?.strip_suffix('>'));
        let up = flags.is_some_and(|flags| flags.split(',').any(|flag| flag == "UP"));
        let address = self
            .stored_peer("address")
            .map(|address| format!("{address}/32"));
        let key = self.first("live-key");
        up && key.is_some()
            && key == self.first("pubkey")
            && self.first("live-port") == self.stored_peer("port")
            && after("mtu").copied() == self.stored_peer("mtu")
            && self.all("live-address") == [address.unwrap_or_default()]
            && self.first("boot").is_none_or(|boot| boot == "enabled")
            && self.first("access").is_none_or(|access| access == "yes")
    }

    /// The fingerprint of the stored list, if the interface has exactly its peers and routes, with the
    /// relays of the failover agent.
    fn links_print(&self) -> u64 {
        let list = self.all("links").join("\n");
        let Some((fingerprint, mut wanted)) = links::read_links(&list) else {
            return 0;
        };
        let live: Option<Vec<ActivePeer>> = self
            .all("live-peer")
            .iter()
            .map(|l| links::parse_active_peer(l))
            .collect();
        let Some(live) = live else { return 0 };
        let routes = self.all("live-route");
        let routed = |net: &String| routes.contains(&net.strip_suffix("/32").unwrap_or(net));
        let is_routed = wanted.values().flat_map(|peer| &peer.allowed).all(routed);
        let relays = self
            .all("detour")
            .iter()
            .filter_map(|line| parse_relay(line));
        let allowed = MeshRoutes::read(&list).map(|routes| routes.allowed(&relays.collect()));
        for (key, allowed) in allowed.into_iter().flatten() {
            wanted.entry(key).and_modify(|peer| peer.allowed = allowed);
        }
        let equal = live.len() == wanted.len()
            && self.has("live-key")
            && live.iter().all(|live| {
                !live.preshared && wanted.get(&live.key).is_some_and(|peer| *peer == live.peer)
            })
            && is_routed;
        if equal { fingerprint } else { 0 }
    }
}

#[cfg(test)]
mod tests;
