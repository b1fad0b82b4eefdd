//! Interprets the output of `scripts/probe.sh`: which resources are installed on a machine.
//!
//! A resource that has drifted or is not running is reported with the fingerprint 0.

use crate::links::{self, ActivePeer};
use crate::routes::{MeshRoutes, parse_relay};
use quorate_model::call::{MachineReport, StateSerial};
use quorate_model::resource::{Kind, NodeSettings};
use std::collections::BTreeMap;

/// Limits on the number and length of settings. No manifest reaches them, so excess settings are not from Quorate.
const MAX_SETTINGS: usize = 1_000;
const MAX_SETTING_BYTES: usize = 1_000;

/// Parses the resources on a machine. The report is empty unless the machine's owner marker (a file) contains `owner`.
pub(crate) fn parse_probe(probe: &str, owner: &str) -> MachineReport {
    let facts = ProbeFacts::read(probe);
    let mut report = MachineReport::default();
    if facts.first("owner") != Some(owner) {
        return report;
    }
    report.marked = true;
    report.serial = facts.first("serial").and_then(parse_serial).map(Box::new);
    if let Some(host) = facts.first("host") {
        let fingerprint = if facts.kubernetes_is_valid() {
            host_fingerprint(host)
        } else {
            0
        };
        report.installed.push((Kind::Host, fingerprint));
    }
    if let Some(fingerprint) = facts.stored_peer("fingerprint") {
        let is_valid = facts.peer_is_valid();
        report.installed.push((
            Kind::Peer,
            if is_valid {
                parse_fingerprint(fingerprint)
            } else {
                0
            },
        ));
        report.unfiltered = facts.has("unfiltered");
        report.mesh_key = facts.first("live-key").and_then(|key| key.parse().ok());
        report.mesh_address = facts.stored_peer("address").and_then(|at| at.parse().ok());
    }
    if facts.has("links") {
        report
            .installed
            .push((Kind::Links, facts.links_fingerprint()));
    }
    report
        .installed
        .extend(facts.all("node").iter().filter_map(|line| parse_node(line)));
    report.installed.extend(
        facts
            .all("proxy")
            .iter()
            .chain(facts.all("agent"))
            .filter_map(|line| parse_service(line)),
    );
    report.installed.sort_unstable();
    report.software.reboot_required = facts.all("reboot").contains(&"due");
    report.software.reload_required = facts
        .all("reload")
        .iter()
        .map(ToString::to_string)
        .collect();
    let settings = facts.all("setting").iter().copied();
    let settings =
        settings.filter(|line| line.len() <= MAX_SETTING_BYTES && !line.contains(char::is_control));
    report.settings = NodeSettings::parse(settings.take(MAX_SETTINGS));
    report
}

/// Returns the UID of the cluster that owns a machine, if that cluster has this name.
pub(crate) fn cluster_identity(probe: &str, cluster: &str) -> Option<u64> {
    let facts = ProbeFacts::read(probe);
    let (name, rest) = facts.first("owner")?.split_once(' ')?;
    let (uid, _machine) = rest.split_once(' ')?;
    u64::from_str_radix(uid, 16)
        .ok()
        .filter(|_| name == cluster)
}

/// Parses a line with the number of a run and the fingerprint of its plan.
fn parse_serial(fact: &str) -> Option<StateSerial> {
    let (run, plan) = fact.split_once(' ')?;
    Some(StateSerial {
        run: run.parse().ok()?,
        plan: u64::from_str_radix(plan, 16).ok()?,
    })
}

/// Parses a line with the fingerprint and whether the kernel forwards packets.
fn host_fingerprint(fact: &str) -> u64 {
    match fact.split_once(' ') {
        Some((fingerprint, "1")) => parse_fingerprint(fingerprint),
        _ => 0,
    }
}

/// Parses a line about a component that kubeadm has set up: name, fingerprint, whether kubeadm's file for it exists,
/// and whether the kubelet is running.
fn parse_node(line: &str) -> Option<(Kind, u64)> {
    let (name, rest) = line.split_once(' ')?;
    let kind = match name {
        "etcd" => Kind::EtcdMember,
        "control-plane" => Kind::ControlPlane,
        "worker" => Kind::Worker,
        _ => return None,
    };
    let fingerprint = match rest.split(' ').collect::<Vec<_>>()[..] {
        [fingerprint, "yes", "yes"] => parse_fingerprint(fingerprint),
        _ => 0,
    };
    Some((kind, fingerprint))
}

/// Parses a line about a HAProxy instance or an agent: name, fingerprint, stored and current digest of its files, and
/// whether it is running.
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
        [fingerprint, stored, current, "yes"] if stored == current => {
            parse_fingerprint(fingerprint)
        }
        _ => 0,
    };
    Some((kind, fingerprint))
}

/// Parses a fingerprint. Returns 0 if it is invalid.
fn parse_fingerprint(text: &str) -> u64 {
    u64::from_str_radix(text, 16).unwrap_or(0)
}

/// The lines of a probe's output, grouped by their first word.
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

    /// Checks that the stored and current digests of the files match, and that kubeadm, the kubelet and a running
    /// containerd are present. True for a machine without Kubernetes, which prints no such line.
    fn kubernetes_is_valid(&self) -> bool {
        self.first("kubernetes").is_none_or(|fact| {
            let words: Vec<_> = fact.split(' ').collect();
            matches!(words[..], [stored, current, "yes", "yes", "yes"] if stored == current)
        })
    }

    /// Whether the interface has the stored settings and, under systemd, starts at boot; and whether the packet filter
    /// and keys are unchanged since they were confirmed.
    fn peer_is_valid(&self) -> bool {
        let link_words: Vec<_> = self
            .first("live-link")
            .unwrap_or_default()
            .split_whitespace()
            .collect();
        let word_after = |word| {
            link_words
                .iter()
                .position(|w| *w == word)
                .and_then(|at| link_words.get(at + 1))
        };
        let flags = link_words
            .iter()
            .find_map(|w| w.strip_prefix('<')?.strip_suffix('>'));
        let is_up = flags.is_some_and(|flags| flags.split(',').any(|flag| flag == "UP"));
        let address = self
            .stored_peer("address")
            .map(|address| format!("{address}/32"));
        let key = self.first("live-key");
        is_up
            && key.is_some()
            && key == self.first("pubkey")
            && self.first("live-port") == self.stored_peer("port")
            && word_after("mtu").copied() == self.stored_peer("mtu")
            && self.all("live-address") == [address.unwrap_or_default()]
            && self.first("boot").is_none_or(|boot| boot == "enabled")
            && self.first("access").is_none_or(|access| access == "yes")
    }

    /// Returns the fingerprint of the stored peer list if the interface has exactly the listed peers and routes, taking
    /// the failover agent's relays into account. Otherwise returns 0.
    fn links_fingerprint(&self) -> u64 {
        let list = self.all("links").join("\n");
        let Some((fingerprint, mut desired)) = links::read_links(&list) else {
            return 0;
        };
        let live: Option<Vec<ActivePeer>> = self
            .all("live-peer")
            .iter()
            .map(|l| links::parse_active_peer(l))
            .collect();
        let Some(live) = live else { return 0 };
        let routes = self.all("live-route");
        let has_route = |net: &String| routes.contains(&net.strip_suffix("/32").unwrap_or(net));
        let is_routed = desired
            .values()
            .flat_map(|peer| &peer.allowed)
            .all(has_route);
        let relays = self
            .all("detour")
            .iter()
            .filter_map(|line| parse_relay(line));
        let allowed = MeshRoutes::read(&list).map(|routes| routes.allowed(&relays.collect()));
        for (key, allowed) in allowed.into_iter().flatten() {
            desired.entry(key).and_modify(|peer| peer.allowed = allowed);
        }
        let is_in_sync = live.len() == desired.len()
            && self.has("live-key")
            && live.iter().all(|live| {
                !live.preshared
                    && desired
                        .get(&live.key)
                        .is_some_and(|peer| *peer == live.peer)
            })
            && is_routed;
        if is_in_sync { fingerprint } else { 0 }
    }
}

#[cfg(test)]
mod tests;
