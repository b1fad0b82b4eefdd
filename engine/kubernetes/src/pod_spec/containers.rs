//! The combined needs of a pod's containers: requests, ports, and probe delays.

use super::resources::{ContainerLifetime, PodResources, Resources};
use super::security::SecurityContext;
use super::{RawPodSpec, seconds};
use crate::quantity::Quantities;
use quorate_manifest::time::Span;
use quorate_placement::{HostPort, Labels, Protocol};
use serde::Deserialize;
use std::mem::take;

/// A container of a pod.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContainerImage {
    /// Its name.
    pub name: String,
    /// Its image.
    pub image: String,
}

/// A registry that an image names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ImagePull {
    /// Its host, without a port.
    pub host: String,
    /// Whether the kubelet contacts the registry even if the node has the image.
    pub is_always: bool,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Container {
    name: String,
    resources: Resources,
    restart_policy: String,
    ports: Vec<Port>,
    startup_probe: Probe,
    readiness_probe: Probe,
    image: String,
    image_pull_policy: String,
    command: Vec<String>,
    args: Vec<String>,
    volume_mounts: Vec<Mount>,
    pub(super) security_context: SecurityContext,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Mount {
    name: String,
    read_only: bool,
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
    /// A missing request defaults to the limit.
    fn take_resources(&mut self) -> Resources {
        let mut resources = take(&mut self.resources);
        resources.requests.fill_from(&resources.limits);
        resources
    }

    pub(super) fn into_image(self) -> ContainerImage {
        let Self { name, image, .. } = self;
        ContainerImage { name, image }
    }

    /// The registry that the image is pulled from, or `None` for Docker Hub and for an image that is never pulled.
    fn pull(&self) -> Option<ImagePull> {
        let (registry, path) = self
            .image
            .split_once('/')
            .filter(|it| it.0.contains(['.', ':']))?;
        let is_always = match self.image_pull_policy.as_str() {
            "Never" => return None,
            "" => path.ends_with(":latest") || !path.contains(':'),
            policy => policy == "Always",
        };
        let host = registry.split(':').next()?.to_owned();
        Some(ImagePull { host, is_always })
    }

    pub(super) fn has_host_port(&self) -> bool {
        self.ports.iter().any(|it| it.host_port != 0)
    }

    /// For each of the container's mounts of a volume, whether the mount is writable.
    pub(super) fn mounts_of(&self, volume: &str) -> impl Iterator<Item = bool> {
        let mounts = self
            .volume_mounts
            .iter()
            .filter(move |it| it.name == volume);
        mounts.map(|it| !it.read_only)
    }

    fn is_sidecar(&self) -> bool {
        self.restart_policy == "Always"
    }
}

impl RawPodSpec {
    /// Raises requests to those in `statuses`: a container that is being shrunk in place still uses its allocation.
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

    pub(super) fn take_resources(&mut self) -> PodResources {
        let init = self.init_containers.iter_mut().map(|it| {
            if it.is_sidecar() {
                (ContainerLifetime::Pod, it.take_resources())
            } else {
                (ContainerLifetime::Init, it.take_resources())
            }
        });
        let main = self
            .containers
            .iter_mut()
            .map(|it| (ContainerLifetime::Pod, it.take_resources()));
        PodResources {
            containers: init.chain(main).collect(),
            pod_level: take(&mut self.resources),
            overhead: take(&mut self.overhead),
        }
    }

    /// The modeled flags of the component that the pod's name identifies, such as `kube-apiserver`. The name is checked
    /// because other programs have flags with the same names.
    pub(crate) fn flags(&self, pod_name: &str) -> Labels {
        let arguments = self
            .containers
            .iter()
            .flat_map(|it| it.command.iter().chain(&it.args));
        let mut flags = Labels::new();
        for (name, value) in arguments.filter_map(|it| it.strip_prefix("--")?.split_once('=')) {
            let applies = match name {
                "nodes" | "max-nodes-total" => pod_name.contains("autoscaler"),
                "default-unreachable-toleration-seconds" => pod_name.starts_with("kube-apiserver"),
                "kube-api-qps" | "kube-api-burst" if pod_name.starts_with("kube-scheduler") => true,
                _ => pod_name.starts_with("kube-controller-manager"),
            };
            if applies {
                let earlier = flags.get(name).filter(|_| name == "nodes");
                let value = earlier.map_or(value.to_owned(), |it| format!("{it},{value}"));
                flags.insert(name.to_owned(), value);
            }
        }
        flags
    }

    pub(super) fn pulls(&self) -> Vec<ImagePull> {
        let containers = self.init_containers.iter().chain(&self.containers);
        containers.filter_map(Container::pull).collect()
    }

    pub(super) fn host_ports(&self) -> Vec<HostPort> {
        let ports = self.long_running().flat_map(|container| &container.ports);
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
        let probes = self.long_running();
        let probes = probes.flat_map(|one| [&one.startup_probe, &one.readiness_probe]);
        let delays = probes.map(|probe| probe.initial_delay_seconds);
        seconds(delays.max().unwrap_or(0))
    }

    fn long_running(&self) -> impl Iterator<Item = &Container> {
        let sidecars = self.init_containers.iter().filter(|one| one.is_sidecar());
        sidecars.chain(&self.containers)
    }
}
