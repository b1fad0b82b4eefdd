//! What was last observed of providers, machines and the cluster. It may be outdated.
//!
//! An error is part of an observation: it never means that something is absent.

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
    /// The list of each provider, or its error, by the provider's name.
    pub providers: BTreeMap<String, Result<Vec<ProviderResource>, ApiError>>,
    /// The report of each machine that was asked, or its error.
    #[serde(with = "pairs")]
    #[serde(rename = "hosts")]
    pub machines: BTreeMap<ResourceId, Result<MachineReport, ApiError>>,
    /// The state of the cluster, or its error; none if there is no cluster yet.
    pub cluster: Option<Result<ClusterView, ApiError>>,
    /// Other signs of life of machines that have not answered twice in a row.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub life_signs: BTreeMap<ResourceId, LifeSign>,
    /// What the journal adds.
    pub history: History,
}

/// A sign of life that needs neither ssh nor Kubernetes. The most recent one is the least.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LifeSign {
    /// Its load balancer accepts connections.
    HealthCheck,
    /// A peer has had a WireGuard handshake with it, so long ago.
    Handshake(Span),
    /// The machine may have one of these signs, but they could not be read, for this reason.
    Unknown(String),
}

/// What the journal knows, and an observation cannot show.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct History {
    /// Machines that were prepared. If one does not answer, it is not just new.
    pub prepared: BTreeSet<ResourceId>,
    /// Machines that have shown no sign of life for too long.
    pub lost: BTreeSet<ResourceId>,
    /// Machines that have not answered for half of that time, and what was done about them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub revivals: BTreeMap<ResourceId, Revival>,
    /// Stopped machines that their provider has lately refused to start, with its reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refused_starts: BTreeMap<ResourceId, String>,
    /// Add-ons that have failed, and are not tried again for now.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_addons: BTreeMap<ResourceId, AddonFailure>,
    /// The run in which the renewal of each kubelet serving certificate last failed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failed_renewals: BTreeMap<ResourceId, u32>,
    /// Resources that we have created and not removed since.
    #[serde(default)]
    #[serde(rename = "made")]
    pub created: BTreeSet<ResourceId>,
    /// The known peers of the mesh.
    #[serde(default)]
    pub peers: PeerTable,
    /// The machine on which `kubeadm init` was started.
    #[serde(rename = "founder")]
    pub first_control_plane: Option<ResourceId>,
    /// `kubeadm init` has certainly succeeded, and must never run again.
    #[serde(rename = "founded")]
    pub initialised: bool,
}

/// Why an add-on is not tried again with the same spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddonFailure {
    /// The fingerprint of that spec.
    pub fingerprint: u64,
    /// What went wrong.
    pub reason: String,
}

/// How far the attempt has come to bring a silent machine back with its disks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Revival {
    /// It is time to restart it.
    Due,
    /// It was started or restarted, and may still be booting.
    Booting,
    /// Its restart has not helped, or the provider does not allow one.
    Failed,
}

/// Static hosts by the address that they had before. Hosts are numbered by their order in the
/// manifest, so a changed order gives them other numbers.
#[derive(Debug, Default)]
pub struct HostAddresses<'a>(BTreeMap<Ipv4Addr, Vec<&'a ResourceId>>);

impl<'a> HostAddresses<'a> {
    /// The static hosts that were prepared.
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

    /// Another static host that had this address.
    #[must_use]
    pub fn other_at(&self, machine: &ResourceId, address: &str) -> Option<&'a ResourceId> {
        let address: Ipv4Addr = address.parse().ok()?;
        let hosts = self.0.get(&address)?;
        hosts.iter().copied().find(|id| *id != machine)
    }
}

/// Writes maps as lists of pairs, because keys of JSON objects are always text.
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

/// What a provider says about one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProviderView<'a> {
    /// It lists the resource.
    Listed(&'a ProviderResource),
    /// It does not list the resource.
    Absent,
    /// It did not answer.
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

    /// Providers that gave no list, each with its error.
    pub fn unreachable_providers(&self) -> impl Iterator<Item = (&str, &ApiError)> {
        let providers = self.providers.iter();
        providers.filter_map(|(name, list)| Some((name.as_str(), list.as_ref().err()?)))
    }

    /// What a provider says about one resource. None if the provider was not asked.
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

    /// The state of the cluster, if it answered.
    #[must_use]
    pub fn cluster(&self) -> Option<&ClusterView> {
        self.cluster.as_ref()?.as_ref().ok()
    }

    /// Whether a machine answered.
    #[must_use]
    pub fn answers(&self, machine: &ResourceId) -> bool {
        matches!(self.machines.get(machine), Some(Ok(_)))
    }

    /// Why Quorate cannot log in to a machine, if the cause is not the machine's silence: the login is refused, the host
    /// key has changed, or ssh fails on this computer.
    #[must_use]
    pub fn login_error(&self, machine: &ResourceId) -> Option<&ApiError> {
        let error = self.machines.get(machine)?.as_ref().err();
        error.filter(|it| matches!(it.class, ErrorClass::Auth | ErrorClass::Invalid))
    }

    /// The machines on which the cluster reports a ready node or a healthy etcd member.
    #[must_use]
    pub fn working_machines(&self) -> BTreeSet<&ResourceId> {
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

    /// Whether a machine does not answer, and its provider shows that it does not run. Kubernetes goes on
    /// showing its node as ready for most of a minute.
    #[must_use]
    pub fn is_off(&self, machine: &ResourceId) -> bool {
        if self.answers(machine) {
            return false;
        }
        match self.listed().find(|(_, listed)| listed.id == *machine) {
            Some((_, listed)) => listed.state != MachineState::Running,
            None => {
                self.history.created.contains(machine) && self.providers.values().all(Result::is_ok)
            }
        }
    }

    /// Whether prepared machines run at a provider, and none of them answers.
    #[must_use]
    pub fn is_silent_at(&self, provider: &str) -> bool {
        let listed = self.providers.get(provider).into_iter().flatten().flatten();
        let running = listed.filter(|it| it.state == MachineState::Running);
        let mut prepared = running
            .filter(|it| self.history.prepared.contains(&it.id))
            .peekable();
        prepared.peek().is_some() && !prepared.any(|machine| self.answers(&machine.id))
    }

    /// The fingerprint of what is installed on a machine.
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

    /// The certificates of all control planes together. None if no machine reports any.
    #[must_use]
    pub fn certificates(&self) -> Option<CertificateReport> {
        let reports = self.machines.values().flatten();
        let reports = reports.filter_map(|report| report.certificates);
        reports.reduce(CertificateReport::and)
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
