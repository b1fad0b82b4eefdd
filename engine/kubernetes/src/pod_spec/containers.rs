//! What the containers of a pod need together: requests, ports, and time for probes.

use super::{RawPodSpec, seconds};
use crate::quantity::Quantities;
use quorate_manifest::time::Span;
use quorate_placement::{HostPort, Protocol};
use serde::Deserialize;

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Container {
    name: String,
    resources: Resources,
    restart_policy: String,
    ports: Vec<Port>,
    startup_probe: Probe,
    readiness_probe: Probe,
}

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Resources {
    requests: Quantities,
    limits: Quantities,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Port {
    container_port: u16,
    host_port: u16,
    #[serde(rename = "hostIP")]
    host_ip: String,
    protocol: Protocol,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Probe {
    initial_delay_seconds: i32,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ContainerStatus {
    name: String,
    pub(crate) restart_count: u32,
    allocated_resources: Quantities,
    resources: Resources,
}

impl Container {
    /// A limit without a request is the request, too.
    fn requests(&self) -> Quantities {
        let mut requests = self.resources.requests.clone();
        requests.fill_from(&self.resources.limits);
        requests
    }

    /// Of an init container: whether it keeps running.
    fn is_sidecar(&self) -> bool {
        self.restart_policy == "Always"
    }
}

impl RawPodSpec {
    /// A container that is being made smaller in place still takes what it has.
    pub(crate) fn take_resizes(&mut self, statuses: &[ContainerStatus]) {
        for status in statuses {
            let mut all = self.containers.iter_mut().chain(&mut self.init_containers);
            if let Some(container) = all.find(|one| one.name == status.name) {
                let requests = &mut container.resources.requests;
                requests.raise_to(&status.allocated_resources);
                requests.raise_to(&status.resources.requests);
            }
        }
    }

    /// The most that the pod needs at any time. An init container runs beside the sidecars that
    /// stand before it. Requests of the pod itself replace those of its containers.
    pub(super) fn requests(&self) -> Quantities {
        let (mut running, mut starting) = (Quantities::default(), Quantities::default());
        for container in &self.init_containers {
            let mut now = running.clone();
            now.add(&container.requests());
            starting.raise_to(&now);
            if container.is_sidecar() {
                running = now;
            }
        }
        for container in &self.containers {
            running.add(&container.requests());
        }
        running.raise_to(&starting);
        let mut requests = self.resources.requests.clone();
        requests.fill_from(&running);
        requests.fill_from(&self.resources.limits);
        requests.add(&self.overhead);
        requests
    }

    pub(super) fn host_ports(&self) -> Vec<HostPort> {
        let ports = self.running().flat_map(|container| &container.ports);
        let ports = ports.map(|port| HostPort {
            port: match port.host_port {
                0 if self.host_network => port.container_port,
                number => number,
            },
            protocol: port.protocol,
            ip: Some(port.host_ip.clone()).filter(|ip| !matches!(ip.as_str(), "" | "0.0.0.0")),
        });
        ports.filter(|port| port.port != 0).collect()
    }

    pub(super) fn probe_delay(&self) -> Span {
        let probes = self.running();
        let probes = probes.flat_map(|one| [&one.startup_probe, &one.readiness_probe]);
        let delays = probes.map(|probe| probe.initial_delay_seconds);
        seconds(delays.max().unwrap_or(0))
    }

    fn running(&self) -> impl Iterator<Item = &Container> {
        let sidecars = self.init_containers.iter().filter(|one| one.is_sidecar());
        sidecars.chain(&self.containers)
    }
}
