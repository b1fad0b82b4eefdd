//! The dependencies of a workload: the Services that it calls, cluster DNS, and storage in the cluster.

use super::builder::{Builder, parse_name};
use super::graph::Edge;
use crate::dependency::{Certainty, Relation};
use quorate_kubernetes::Name;
use quorate_placement::LabelSelector;

/// The Service of cluster DNS in kubeadm and the managed services, in Kubespray, in RKE2 and in OpenShift.
const DNS_SERVICES: [&str; 4] = [
    "kube-system/kube-dns",
    "kube-system/coredns",
    "kube-system/rke2-coredns-rke2-coredns",
    "openshift-dns/dns-default",
];

/// Words that mark a Service as telemetry, in its name or in the name of its setting. A program is assumed to keep
/// serving while such a Service is down.
const TELEMETRY: [&str; 9] = [
    "otel",
    "otlp",
    "telemetry",
    "tracing",
    "jaeger",
    "zipkin",
    "statsd",
    "metrics",
    "sentry",
];

impl Builder<'_, '_> {
    pub(super) fn add_workload_edges(&mut self) {
        let mut names = DNS_SERVICES.into_iter().filter_map(parse_name);
        let dns = names.find_map(|it| self.service(&it));
        if dns.is_none() {
            let note = "The dump shows no pods of cluster DNS, so it is assumed to survive.";
            self.graph.notes.push(note.to_owned());
        }
        let (model, groups) = (self.model, self.groups);
        for (id, group) in groups.all.iter().enumerate() {
            let workloads = group.workloads.iter().map(|it| &model.workloads[*it]);
            let mut pods = Vec::from_iter(workloads.flat_map(|it| model.serving_pods(&it.pods)));
            pods.dedup_by_key(|it| model.pods[*it].template);
            let mut edges = Vec::new();
            for pod in &pods {
                edges.extend(self.storage_edges(*pod));
                edges.extend(self.call_edges(*pod, dns));
            }
            if !pods.is_empty() {
                self.connect(id, &group.name.namespace, &group.declared, edges);
            }
        }
    }

    /// Returns the edges to called Services and to DNS. Even a pod without known calls gets an inferred edge to DNS,
    /// because a Secret or its image may name hosts.
    fn call_edges(&mut self, pod: usize, dns: Option<usize>) -> Vec<Edge> {
        let (spec, mut edges) = (self.model.spec(pod), Vec::new());
        let mut dns_certainty = Certainty::Inferred;
        for call in self.resolver.calls(spec) {
            let text = format!("{} {}", call.evidence, call.service.name).to_lowercase();
            let mut words = text.split(|it: char| !it.is_alphanumeric());
            let is_telemetry = words.any(|word| TELEMETRY.contains(&word));
            if call.is_by_name && !is_telemetry {
                dns_certainty = Certainty::Certain;
            }
            edges.extend(self.service(call.service).map(|to| Edge {
                to,
                relation: Relation::Calls,
                certainty: if is_telemetry {
                    Certainty::Optional
                } else {
                    Certainty::Inferred
                },
                evidence: call.evidence.to_owned(),
            }));
        }
        edges.extend(dns.filter(|_| !spec.has_own_dns).map(|to| Edge {
            to,
            relation: Relation::Dns,
            certainty: dns_certainty,
            evidence: String::new(),
        }));
        edges
    }

    fn storage_edges(&mut self, pod: usize) -> Vec<Edge> {
        let (model, name) = (self.model, self.model.pods[pod].name);
        let mut servers = Vec::new();
        for (volume, host) in &model.spec(pod).nfs_servers {
            servers.push((volume, self.file_server(host, name)));
        }
        for (claim, volume) in model.volumes(pod) {
            let driver = volume.driver.as_deref().unwrap_or_default();
            let server = if let Some(host) = &volume.server {
                self.file_server(host, name)
            } else if driver.ends_with(".csi.ceph.com") {
                self.ceph_monitors(driver)
            } else if driver == "driver.longhorn.io" && volume.is_shared {
                // Longhorn shares a volume through an NFS server, whose Service has the volume's name.
                let pv_name = model.objects.claims[&name.sibling(claim)].volume.as_deref();
                parse_name(&format!("longhorn-system/{}", pv_name.unwrap_or_default()))
                    .and_then(|it| self.service(&it))
            } else {
                None
            };
            servers.push((claim, server));
        }
        let edge = |(volume, to): (&String, Option<usize>)| {
            Some(Edge::certain(
                to?,
                Relation::Storage,
                format!("volume {volume}"),
            ))
        };
        servers.into_iter().filter_map(edge).collect()
    }

    fn file_server(&mut self, host: &str, client: &Name) -> Option<usize> {
        let service = self.resolver.resolve(host, &client.namespace)?;
        self.service(service)
    }

    /// Finds the Ceph monitors of a CSI driver. Rook prefixes the names of its drivers with its namespace.
    fn ceph_monitors(&mut self, driver: &str) -> Option<usize> {
        let selector = LabelSelector::of([("app".to_owned(), "rook-ceph-mon".to_owned())].into());
        let pods = self
            .model
            .serving_pods(&self.model.select(driver.split('.').next()?, &selector));
        let workload = self.model.pods[*pods.first()?].workload;
        Some(self.target(self.groups.of_workload[workload]))
    }
}
