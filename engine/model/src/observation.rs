//! The last observed state of providers, machines and the cluster. It may be outdated.
//!
//! Errors are part of an observation, and an error never means that a resource is absent.

mod as_desired;
mod assumed_data;
mod assumed_pods;
mod new_taints;

pub use new_taints::NewTaints;

use crate::call::{
    AddonView, ApiError, CertificateReport, ClusterView, ErrorClass, MachineReport, MachineState,
    ProviderResource,
};
use crate::mesh::PeerTable;
use crate::resource::{Kind, ResourceId};
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// One complete observation.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
pub struct Observation {
    /// Each provider's list of resources, or its error, keyed by the provider's name.
    pub providers: BTreeMap<String, Result<Vec<ProviderResource>, ApiError>>,
    /// The report of each machine that was queried, or its error.
    #[serde(with = "pairs")]
    #[serde(rename = "hosts")]
    pub machines: BTreeMap<ResourceId, Result<MachineReport, ApiError>>,
    /// The state of the cluster, or its error; `None` if there is no cluster yet.
    pub cluster: Option<Result<ClusterView, ApiError>>,
    /// Signs of life of the machines that have failed to respond over SSH twice in a row.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub life_signs: BTreeMap<ResourceId, LifeSign>,
    /// Additional facts from the journal.
    pub history: History,
}

/// A sign of life that needs neither SSH nor Kubernetes. More recent signs sort first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LifeSign {
    /// The machine's load balancer accepts connections.
    HealthCheck,
    /// A peer had a WireGuard handshake with the machine this long ago.
    Handshake(Span),
    /// The signs of life could not be read, for the given reason, so the machine may be alive.
    Unknown(String),
}

/// Facts that the journal records and that cannot be observed.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct History {
    /// Machines that Quorate has set up. If one is unreachable, it has failed, and is not merely still booting.
    pub prepared: BTreeSet<ResourceId>,
    /// Machines that have shown no sign of life for longer than the repair timeout.
    pub lost: BTreeSet<ResourceId>,
    /// Machines that have been unreachable for half of the repair timeout, with the status of their restart.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub revivals: BTreeMap<ResourceId, Revival>,
    /// Stopped machines that their provider has recently refused to start, with the provider's reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refused_starts: BTreeMap<ResourceId, String>,
    /// Add-ons that have failed, and are not retried for now.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_addons: BTreeMap<ResourceId, AddonFailure>,
    /// The run in which the renewal of each kubelet serving certificate last failed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_renewals: BTreeMap<ResourceId, u32>,
    /// Resources that Quorate has created and not removed since.
    #[serde(default)]
    #[serde(rename = "made")]
    pub created: BTreeSet<ResourceId>,
    /// The known peers of the mesh.
    #[serde(default)]
    pub peers: PeerTable,
    /// The machine on which `kubeadm init` was started.
    #[serde(rename = "founder")]
    pub first_control_plane: Option<ResourceId>,
    /// Whether `kubeadm init` is known to have succeeded. It must then never run again.
    #[serde(rename = "founded")]
    pub initialised: bool,
}

/// A failure that stops an add-on from being retried with the same spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddonFailure {
    /// The fingerprint of that spec.
    pub fingerprint: u64,
    /// What went wrong.
    pub reason: String,
}

/// The status of the attempt to recover an unreachable machine, with its disks, by restarting it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Revival {
    /// The machine is due for a restart.
    Due,
    /// The machine was started or restarted, and may still be booting.
    Booting,
    /// The restart did not help, or the provider does not allow a restart.
    Failed,
}

/// Existing hosts, keyed by their recorded addresses. Hosts are numbered by their position in the manifest, so
/// reordering them changes their ids.
#[derive(Debug, Default)]
pub struct HostAddresses<'a>(BTreeMap<Ipv4Addr, Vec<&'a ResourceId>>);

impl<'a> HostAddresses<'a> {
    /// Indexes the existing hosts that were prepared.
    #[must_use]
    pub fn of(history: &'a History) -> Self {
        let mut hosts = Self::default();
        for id in history.prepared.difference(&history.created) {
            if let Some(address) = history.peers.get(id).and_then(|peer| peer.public) {
                hosts.0.entry(address).or_default().push(id);
            }
        }
        hosts
    }

    /// Returns a host other than `machine` that is recorded with this address.
    #[must_use]
    pub fn other_at(&self, machine: &ResourceId, address: &str) -> Option<&'a ResourceId> {
        let address: Ipv4Addr = address.parse().ok()?;
        let hosts = self.0.get(&address)?;
        hosts.iter().copied().find(|id| *id != machine)
    }
}

/// Serializes maps as lists of pairs, because the keys of JSON objects must be strings.
mod pairs {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::collections::BTreeMap;

    pub(super) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(super) fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        Ok(Vec::<(K, V)>::deserialize(deserializer)?
            .into_iter()
            .collect())
    }
}

/// A provider's view of one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProviderView<'a> {
    /// The provider lists the resource.
    Listed(&'a ProviderResource),
    /// The provider does not list the resource.
    Absent,
    /// The provider's list could not be read.
    Unreachable(&'a ApiError),
}

impl Observation {
    /// The add-on with this id, if the cluster shows it.
    #[must_use]
    pub fn addon(&self, id: &ResourceId) -> Option<&AddonView> {
        self.cluster()?.addons.installed.get(id.addon_name()?)
    }

    /// All listed resources, each with the name of its provider.
    pub fn listed(&self) -> impl Iterator<Item = (&str, &ProviderResource)> {
        self.providers.iter().flat_map(|(name, list)| {
            list.iter()
                .flatten()
                .map(move |observed| (name.as_str(), observed))
        })
    }

    /// Returns the providers whose list could not be read, each with its error.
    pub fn unreachable_providers(&self) -> impl Iterator<Item = (&str, &ApiError)> {
        let providers = self.providers.iter();
        providers.filter_map(|(name, list)| Some((name.as_str(), list.as_ref().err()?)))
    }

    /// Returns a provider's view of one resource, or `None` if the provider was not queried.
    #[must_use]
    pub fn provider_view(&self, provider: &str, id: &ResourceId) -> Option<ProviderView<'_>> {
        Some(match self.providers.get(provider)? {
            Err(error) => ProviderView::Unreachable(error),
            Ok(list) => match list.iter().find(|observed| observed.id == *id) {
                Some(observed) => ProviderView::Listed(observed),
                None => ProviderView::Absent,
            },
        })
    }

    /// Returns the state of the cluster, if it responded.
    #[must_use]
    pub fn cluster(&self) -> Option<&ClusterView> {
        self.cluster.as_ref()?.as_ref().ok()
    }

    /// Whether a machine responded.
    #[must_use]
    pub fn responds(&self, machine: &ResourceId) -> bool {
        matches!(self.machines.get(machine), Some(Ok(_)))
    }

    /// Returns the error if logging in failed for a reason other than an unreachable machine: the login was refused,
    /// the host key has changed, or SSH fails on this computer.
    #[must_use]
    pub fn login_error(&self, machine: &ResourceId) -> Option<&ApiError> {
        let error = self.machines.get(machine)?.as_ref().err();
        error.filter(|it| matches!(it.class, ErrorClass::Auth | ErrorClass::Invalid))
    }

    /// The machines on which the cluster reports a ready node or a healthy etcd member.
    #[must_use]
    pub fn healthy_machines(&self) -> BTreeSet<&ResourceId> {
        let Some(cluster) = self.cluster() else {
            return BTreeSet::new();
        };
        let ready = cluster.nodes.iter().filter(|node| node.ready);
        let healthy = cluster.members.iter().filter(|member| member.healthy);
        ready
            .map(|node| &node.machine)
            .chain(healthy.map(|member| &member.machine))
            .collect()
    }

    /// Whether a machine is unreachable, and its provider reports it as not running or no longer lists it. Kubernetes
    /// still reports such a node as ready for most of a minute.
    #[must_use]
    pub fn is_off(&self, machine: &ResourceId) -> bool {
        if self.responds(machine) {
            return false;
        }
        match self.listed().find(|(_, listed)| listed.id == *machine) {
            Some((_, listed)) => listed.state != MachineState::Running,
            None => {
                self.history.created.contains(machine) && self.providers.values().all(Result::is_ok)
            }
        }
    }

    /// Whether a provider has running, prepared machines, and all of them are unreachable.
    #[must_use]
    pub fn is_all_unreachable_at(&self, provider: &str) -> bool {
        let listed = self.providers.get(provider).into_iter().flatten().flatten();
        let running = listed.filter(|it| it.state == MachineState::Running);
        let mut prepared = running
            .filter(|it| self.history.prepared.contains(&it.id))
            .peekable();
        prepared.peek().is_some() && !prepared.any(|machine| self.responds(&machine.id))
    }

    /// Returns the fingerprint of the spec of this kind that is installed on a machine.
    #[must_use]
    pub fn installed(&self, machine: &ResourceId, kind: Kind) -> Option<u64> {
        let Some(Ok(report)) = self.machines.get(machine) else {
            return None;
        };
        report
            .installed
            .iter()
            .find(|(installed, _)| *installed == kind)
            .map(|(_, fingerprint)| *fingerprint)
    }

    /// Returns the combined certificate report of all control plane nodes, or `None` if no machine reports one.
    #[must_use]
    pub fn certificates(&self) -> Option<CertificateReport> {
        let reports = self.machines.values().flatten();
        let reports = reports.filter_map(|report| report.certificates);
        reports.reduce(CertificateReport::merge)
    }

    /// Public addresses of machines.
    #[must_use]
    pub fn addresses(&self) -> BTreeMap<ResourceId, Ipv4Addr> {
        let machines = self
            .listed()
            .filter(|(_, observed)| observed.kind == Kind::Machine);
        machines
            .filter_map(|(_, observed)| Some((observed.id.clone(), observed.address?)))
            .collect()
    }

    /// The ranges of networks, where providers show them.
    #[must_use]
    pub fn networks(&self) -> BTreeMap<ResourceId, Ipv4Net> {
        let networks = self
            .listed()
            .filter(|(_, observed)| observed.kind == Kind::Network);
        networks
            .filter_map(|(_, observed)| Some((observed.id.clone(), observed.range()?)))
            .collect()
    }

    /// Listed machines that have not failed or stopped.
    pub fn usable_machines(&self) -> impl Iterator<Item = &ProviderResource> {
        self.listed()
            .map(|(_, observed)| observed)
            .filter(|observed| {
                let usable = matches!(
                    observed.state,
                    MachineState::Building | MachineState::Running
                );
                observed.kind == Kind::Machine && usable
            })
    }
}
