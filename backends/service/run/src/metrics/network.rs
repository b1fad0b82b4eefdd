//! The metrics of providers, of the paths between them, and of how pods are spread across them.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{Call, CallResult, ClusterView, Verb};
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::{Kind, ResourceId};
use quorate_operations::health::{Incident, NetworkView, TrafficResponse, degraded_machines};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, MutexGuard, PoisonError};

type PathLabels = [(&'static str, String); 2];
type ProviderGauge = Family<[(&'static str, String); 1], Gauge>;

/// The name and help text of each per-provider gauge, in the order of the values in `set_providers`.
const PROVIDER_GAUGES: [(&str, &str); 4] = [
    ("provider_machines", "Machines in the mesh, by `provider`"),
    (
        "provider_degraded_machines",
        "Machines that are unreachable or have a degraded network, by `provider`",
    ),
    (
        "provider_degraded",
        "1 if all machines at a `provider` are unreachable or have a degraded network",
    ),
    (
        "provider_avoided",
        "1 if the witnesses or the manifest keep traffic away from a `provider`",
    ),
];

/// Gauges have no series while their value is unknown.
#[derive(Default)]
pub(crate) struct NetworkMetrics {
    loss: Family<PathLabels, Gauge<f64, AtomicU64>>,
    rtt: Family<PathLabels, Gauge<f64, AtomicU64>>,
    sent_bytes: Family<PathLabels, Counter>,
    providers: [ProviderGauge; 4],
    lost_redundancy: Gauge,
    history: Mutex<NetworkHistory>,
}

#[derive(Default)]
struct NetworkHistory {
    /// The last value of WireGuard's counter for each tunnel, by sender and receiver.
    last_sent: BTreeMap<[ResourceId; 2], u64>,
    /// The machines that responded to the last observation, each with the address at which it was reached.
    responding: BTreeMap<ResourceId, Option<Ipv4Addr>>,
}

impl NetworkMetrics {
    pub(super) fn new(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let help = "Share of pings `from` one provider `to` another that get no reply, from 0 to 1";
        registry.register("mesh_loss_ratio", help, metrics.loss.clone());
        let help = "Shortest recent round trip `from` one provider `to` another";
        registry.register("mesh_rtt_seconds", help, metrics.rtt.clone());
        let help = "Bytes sent through the mesh `from` one provider `to` another";
        registry.register("mesh_sent_bytes", help, metrics.sent_bytes.clone());
        for ((name, help), gauge) in PROVIDER_GAUGES.into_iter().zip(&metrics.providers) {
            registry.register(name, help, gauge.clone());
        }
        let help = "Deployments with several pods at one provider, and none at another provider that could run them";
        registry.register(
            "workloads_with_lost_redundancy",
            help,
            metrics.lost_redundancy.clone(),
        );
        metrics
    }

    pub(super) fn record_response(&self, call: &Call, result: &CallResult) {
        let responding = &mut self.history().responding;
        if call.verb == Verb::Probe && result.is_ok() {
            let address = call.addresses.iter().find(|it| it.0 == call.target);
            responding.insert(call.target.clone(), address.map(|it| it.1));
        } else if call.verb == Verb::Probe || (call.kind == Kind::Machine && call.verb.mutates()) {
            responding.remove(&call.target);
        }
    }

    /// Returns the peers that a measurement may log in to. Each machine has one SSH connection, so a login that hangs
    /// or uses an old address would delay the machine's repair.
    pub(crate) fn responding(&self, peers: &[MeshPeer]) -> BTreeSet<ResourceId> {
        let responding = &self.history().responding;
        let responds = |peer: &&MeshPeer| {
            responding
                .get(&peer.machine)
                .is_some_and(|it| it.is_none() || peer.public.is_none() || *it == peer.public)
        };
        peers
            .iter()
            .filter(responds)
            .map(|it| it.machine.clone())
            .collect()
    }

    pub(super) fn observe_pods(&self, view: &ClusterView) {
        self.lost_redundancy
            .set(view.pod_risks.lost_redundancy.len() as i64);
    }

    pub(crate) fn observe(
        &self,
        manifest: &Manifest,
        network: &NetworkView,
        incidents: &[Incident],
    ) {
        self.count_bytes(network);
        let paths = network.provider_paths();
        self.clear();
        if !paths.is_empty() {
            self.set_providers(manifest, network, incidents);
        }
        for (ends, path) in paths {
            let labels = path_labels(ends);
            self.loss.get_or_create(&labels).set(path.loss);
            if let Some(ms) = path.rtt_ms {
                self.rtt.get_or_create(&labels).set(ms / 1e3);
            }
        }
    }

    fn set_providers(&self, manifest: &Manifest, network: &NetworkView, incidents: &[Incident]) {
        let degraded = degraded_machines(incidents);
        let avoided = incidents
            .iter()
            .filter(|it| it.traffic == TrafficResponse::Avoided || !it.is_active());
        let avoided: BTreeSet<_> = avoided.flat_map(|it| it.machines.iter().cloned()).collect();
        let mut providers = BTreeMap::<_, BTreeSet<_>>::new();
        for machine in network.machines.values() {
            providers
                .entry(&machine.provider)
                .or_default()
                .insert(machine.id.clone());
        }
        for (name, machines) in providers {
            let values = [
                machines.len(),
                machines.intersection(&degraded).count(),
                machines.is_subset(&degraded).into(),
                (machines.is_subset(&avoided) || manifest.spec.avoids(name)).into(),
            ];
            for (gauge, value) in self.providers.iter().zip(values) {
                gauge
                    .get_or_create(&[("provider", name.clone())])
                    .set(value as i64);
            }
        }
    }

    /// Adds the increase of each tunnel's byte counter to the metric. A plain sum of the counters would decrease
    /// whenever a machine restarts or is missing.
    fn count_bytes(&self, network: &NetworkView) {
        let last_sent = &mut self.history().last_sent;
        last_sent.retain(|ends, _| ends.iter().all(|it| network.machines.contains_key(it)));
        for from in network.machines.values() {
            for link in network
                .report(&from.id)
                .into_iter()
                .flat_map(|it| &it.links)
            {
                let Some(to) = network.machines.get(&link.machine) else {
                    continue;
                };
                let previous = last_sent.insert([from, to].map(|it| it.id.clone()), link.tx);
                let increase = previous.map_or(0, |it| link.tx.checked_sub(it).unwrap_or(link.tx));
                self.sent_bytes
                    .get_or_create(&path_labels([from, to].map(|it| it.provider.clone())))
                    .inc_by(increase);
            }
        }
    }

    pub(super) fn clear(&self) {
        self.loss.clear();
        self.rtt.clear();
        self.providers.iter().for_each(Family::clear);
    }

    /// Gives each metric a series, for the reference page.
    pub(super) fn add_examples(&self) {
        let path = path_labels(["aws", "gcp"].map(str::to_owned));
        self.loss.get_or_create(&path).set(0.0);
        self.rtt.get_or_create(&path).set(0.02);
        self.sent_bytes.get_or_create(&path).inc();
        for gauge in &self.providers {
            gauge
                .get_or_create(&[("provider", "aws".to_owned())])
                .set(0);
        }
    }

    fn history(&self) -> MutexGuard<'_, NetworkHistory> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn path_labels([from, to]: [String; 2]) -> PathLabels {
    [("from", from), ("to", to)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use prometheus_client::encoding::text::encode;
    use quorate_hosts::{LinkHealth, NetworkReport};
    use quorate_operations::health::diagnose;
    use std::time::Duration;

    #[test]
    fn bytes_never_fall_and_unmeasured_gauges_disappear() {
        let file = include_bytes!("../../../../../scenarios/manifests/three-clouds.yaml");
        let manifest = quorate_manifest::manifest::load(file, None)
            .manifest
            .unwrap();
        let machines = ["shop/lb-htz/1", "shop/lb-aws/1"].map(ResourceId::new);
        let mut registry = Registry::default();
        let metrics = NetworkMetrics::new(&mut registry);
        let after = |tx: Option<u64>| {
            let mut network = NetworkView::new(
                &manifest,
                machines.clone().map(|it| (it, Ipv4Addr::LOCALHOST)),
            );
            network.reports.extend(tx.map(|tx| {
                let link = LinkHealth {
                    tx,
                    pings_sent: 20,
                    pings_lost: 10,
                    min_rtt: Some(Duration::from_millis(20)),
                    ..LinkHealth::unmeasured(machines[1].clone())
                };
                (
                    machines[0].clone(),
                    Ok(NetworkReport {
                        links: vec![link],
                        ..NetworkReport::default()
                    }),
                )
            }));
            metrics.observe(&manifest, &network, &diagnose(&manifest, &network));
            let mut text = String::new();
            encode(&mut text, &registry).unwrap();
            text.replace(r#"{from="htz",to="aws"}"#, "")
        };
        let text = after(Some(1000));
        for line in [
            "mesh_loss_ratio 0.5",
            "mesh_rtt_seconds 0.02",
            r#"provider_degraded{provider="aws"} 1"#,
            r#"provider_degraded{provider="htz"} 0"#,
            r#"provider_avoided{provider="aws"} 0"#,
        ] {
            assert!(text.lines().any(|it| it == line), "{line}: {text}");
        }
        for (tx, total) in [
            (Some(1300), 300),
            (None, 300),
            (Some(1400), 400),
            (Some(50), 450),
        ] {
            let text = after(tx);
            assert!(
                text.contains(&format!("mesh_sent_bytes_total {total}\n")),
                "{text}"
            );
            assert_eq!(text.contains("provider_degraded{"), tx.is_some());
        }
    }
}
