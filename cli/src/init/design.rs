//! The model of a starter cluster: how its machines are spread, and which losses it survives.

use super::answers::distinct;
use super::locations::StarterLocation;
use super::quotas::{self, MachineGroup};
use crate::args::StarterSize;
use crate::exit::Exit;
use quorate_manifest::manifest::{ProviderKind, Resources, Role};
use quorate_manifest::quorum::quorum;
use quorate_manifest::units::Money;
use quorate_model::catalog;
use quorate_pages::terminal::wrapped;
use std::path::PathBuf;

/// Monthly prices of the user's own machines, if the user states none. They are placeholders, not a vendor's prices.
pub(super) const ASSUMED_HOST_PRICE: &str = "50 EUR";
pub(super) const ASSUMED_LIBVIRT_PRICE: &str = "10 EUR";

/// The cluster that a starter manifest describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StarterCluster {
    pub(super) name: String,
    /// The locations, in the order in which they get machines.
    pub(super) locations: Vec<StarterLocation>,
    /// The addresses of existing hosts.
    pub(super) hosts: Vec<String>,
    /// The monthly price of an existing host or a libvirt machine, if the user has stated it.
    pub(super) host_price: Option<Money>,
    pub(super) control_planes: u32,
    /// How many of the control plane nodes are existing hosts.
    pub(super) control_hosts: u32,
    pub(super) workers: u32,
    pub(super) size: StarterSize,
    pub(super) load_balancers: u32,
    /// The DNS zone of the load balancers' record, and the provider that hosts it.
    pub(super) zone: Option<(String, ProviderKind)>,
    pub(super) kubernetes: String,
    pub(super) ssh_user: Option<String>,
    /// The libvirt connection URI.
    pub(super) libvirt: String,
    pub(super) sized: Option<SizedParts>,
}

/// The parts of a *sized* starter manifest: one that is dimensioned for the workloads of an existing cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SizedParts {
    pub(super) workloads_file: String,
    /// The entries of `nodePools` for the worker nodes, once they are chosen.
    pub(super) worker_pools: Option<String>,
    /// The number of volume replicas, and the failure domain across which they are spread.
    pub(super) storage: Option<(usize, &'static str)>,
    /// Whether the replicated databases have local volumes.
    pub(super) has_local_databases: bool,
    /// The entries of `workloads` for the replicated databases.
    pub(super) databases: String,
    /// The minimum capacity that each existing host needs, once it is known.
    pub(super) host_capacity: Option<Resources>,
    /// Whether the existing cluster has several availability zones, and so may survive the loss of one.
    pub(super) had_zones: bool,
    /// Whether any worker nodes are ARM machines, unlike the control plane nodes.
    pub(super) has_arm: bool,
}

/// The files that `quorate init` writes, and the summary that it prints.
pub(super) struct StarterFiles {
    pub(super) manifest: String,
    /// The path and the content of the file that `workloadsFrom` names.
    pub(super) workloads: Option<(PathBuf, String)>,
    pub(super) summary: String,
    pub(super) exit: Exit,
}

/// Returns how many existing hosts run etcd. Existing hosts run etcd if there is no other provider, or if there are
/// exactly two others, so that etcd keeps quorum after the loss of one provider.
pub(super) fn control_hosts(locations: &[StarterLocation], hosts: u32, control_planes: u32) -> u32 {
    match distinct(locations.iter().map(|location| location.kind)).len() {
        0 => control_planes,
        2 => hosts.min(control_planes / 3),
        _ => 0,
    }
}

impl StarterCluster {
    /// Returns the number of control plane nodes that providers create.
    pub(super) fn created_control_planes(&self) -> u32 {
        self.control_planes - self.control_hosts
    }

    /// Distributes the machines with this role over the locations. The first locations get the remainder.
    pub(super) fn machine_groups(&self, role: Role) -> Vec<MachineGroup<'_>> {
        let in_order = Vec::from_iter(&self.locations);
        let (locations, size, nodes) = match role {
            Role::ControlPlane => (in_order, self.size, self.created_control_planes()),
            Role::Worker => (self.worker_locations(), self.size, self.workers),
            Role::LoadBalancer => (
                self.load_balancer_locations(),
                StarterSize::Small,
                self.load_balancers,
            ),
        };
        let total = locations.len() as u32;
        let counts = (0..total).map(|at| nodes / total + u32::from(at < nodes % total));
        let groups = locations.into_iter().zip(counts).filter(|it| it.1 > 0);
        groups
            .map(|(location, count)| (location, size, count))
            .collect()
    }

    /// Orders the locations for worker nodes: those whose quota also allows a load balancer come first.
    fn worker_locations(&self) -> Vec<&StarterLocation> {
        self.locations_by(|location| {
            let mut machines = self.machine_groups(Role::ControlPlane);
            machines.extend([(location, self.size, 1), (location, StarterSize::Small, 1)]);
            self.load_balancers > 0 && quotas::exceeded(location, &machines).is_some()
        })
    }

    /// Orders the locations for load balancers: providers whose quota for new accounts suffices come first. Among
    /// those, providers with worker nodes come first, because other load balancers send all traffic across providers.
    fn load_balancer_locations(&self) -> Vec<&StarterLocation> {
        let workers = self.machine_groups(Role::Worker);
        self.locations_by(|location| {
            let mut machines = [self.machine_groups(Role::ControlPlane), workers.clone()].concat();
            machines.push((location, StarterSize::Small, 1));
            let has_no_workers = workers.iter().all(|it| it.0 != location);
            (
                quotas::exceeded(location, &machines).is_some(),
                has_no_workers,
            )
        })
    }

    /// Returns all locations. Only the leading ones, which are the first region of each provider, are sorted by `key`.
    fn locations_by<K: Ord>(&self, key: impl Fn(&StarterLocation) -> K) -> Vec<&StarterLocation> {
        let mut locations = Vec::from_iter(&self.locations);
        // A sized cluster is ordered by price, and its worker pools are chosen later.
        if self.sized.is_none() {
            let providers = distinct(locations.iter().map(|it| it.kind)).len();
            locations[..providers].sort_by_key(|location| key(location));
        }
        locations
    }

    /// Returns a sentence for each new-account quota that the cluster exceeds.
    pub(super) fn exceeded_quotas(&self) -> Vec<String> {
        let roles = [Role::ControlPlane, Role::Worker, Role::LoadBalancer];
        let machines = roles.map(|it| self.machine_groups(it)).concat();
        distinct(
            self.locations
                .iter()
                .filter_map(|it| quotas::exceeded(it, &machines)),
        )
    }

    /// Whether to enable failover. Failover needs three control plane nodes as witnesses, and a single CPU
    /// architecture, because a build from source has only one agent.
    pub(super) fn has_failover(&self) -> bool {
        let machines = self.created_control_planes()
            + self.workers
            + self.load_balancers
            + self.hosts.len() as u32;
        self.control_planes >= 3
            && self.sized.as_ref().is_none_or(|it| !it.has_arm)
            && u64::from(machines) <= quorate_validate::MAX_FAILOVER_MACHINES
    }

    pub(super) fn has_several_providers(&self) -> bool {
        let clouds = distinct(self.locations.iter().map(|it| it.kind)).len();
        clouds + usize::from(!self.hosts.is_empty()) > 1
    }

    /// Lists the single machines whose loss the cluster does not survive, each with a remedy.
    pub(super) fn weak_points(&self) -> Vec<&'static str> {
        let workers = self.workers as usize + self.hosts.len();
        let checks = [
            (
                self.control_planes < 3,
                "a control plane node: etcd needs three members to tolerate a failure",
            ),
            (workers < 2, "its only worker node: add a second one"),
            (
                self.load_balancers == 1,
                "its only load balancer: add a second one",
            ),
            (
                self.load_balancers > 1 && self.zone.is_none(),
                "a load balancer: clients need a DNS record that points to all (`--zone`)",
            ),
        ];
        checks
            .into_iter()
            .filter(|it| it.0)
            .map(|it| it.1)
            .collect()
    }

    /// Returns the largest kind of failure domain whose loss the cluster survives, as in `resilience.survive`.
    pub(super) fn survives(&self) -> Option<&'static str> {
        if !self.weak_points().is_empty() {
            return None;
        }
        let hosts_dns =
            |location: &StarterLocation| self.zone.as_ref().is_some_and(|it| it.1 == location.kind);
        let survives_each = |same: fn(&StarterLocation, &StarterLocation) -> bool| {
            let mut locations = self.locations.iter();
            !self.locations.is_empty()
                && locations.all(|lost| self.works_without(&|it| same(it, lost)))
        };
        if survives_each(|a, b| a.kind == b.kind) && !self.locations.iter().any(hosts_dns) {
            Some("provider")
        } else if survives_each(|a, b| a == b) {
            Some("region")
        } else if self.sized.as_ref().is_some_and(|it| it.had_zones) && self.can_lose_zone() {
            Some("zone")
        } else {
            Some("node")
        }
    }

    /// Whether the cluster is in one region, with pools spread over its zones, and etcd keeps quorum without a zone.
    fn can_lose_zone(&self) -> bool {
        let ([location], []) = (self.locations.as_slice(), self.hosts.as_slice()) else {
            return false;
        };
        let zones = catalog::region(location.kind, &location.region).map_or(0, |it| it.zones.len());
        let most_lost = self.control_planes.div_ceil(zones.max(1) as u32);
        self.control_planes - most_lost >= quorum(self.control_planes)
    }

    /// Whether etcd keeps quorum, and a worker node and a load balancer (if any) remain, without the lost locations.
    fn works_without(&self, is_lost: &dyn Fn(&StarterLocation) -> bool) -> bool {
        let remaining = |role: Role| -> u32 {
            let groups = self
                .machine_groups(role)
                .into_iter()
                .filter(|it| !is_lost(it.0));
            groups.map(|(_, _, count)| count).sum()
        };
        remaining(Role::ControlPlane) + self.control_hosts >= quorum(self.control_planes)
            && (remaining(Role::Worker) > 0 || !self.hosts.is_empty())
            && (self.load_balancers == 0 || remaining(Role::LoadBalancer) > 0)
    }

    /// Describes which losses the cluster survives, in lines of at most 80 columns.
    pub(super) fn survival_lines(&self) -> Vec<String> {
        let Some(domain) = self.survives() else {
            let first = "This cluster does not survive the loss of:".to_owned();
            let weak = self.weak_points().into_iter().map(|it| format!("- {it}"));
            return [first].into_iter().chain(weak).collect();
        };
        let mut sentences = vec![format!(
            "This cluster survives the loss of any one {domain}."
        )];
        sentences.extend(match (domain, &self.zone) {
            ("provider", None) => None,
            ("provider", Some((_, dns))) => Some(format!(
                "The exception is the DNS provider: the cluster's hostname does not resolve while {dns} is down."
            )),
            _ => Some(
                "To survive the loss of a provider, it needs three providers. None of them may host \
                 half of the control plane nodes or more, or the DNS zone.".to_owned()
            ),
        });
        if self.load_balancers == 0 {
            sentences.push(
                "It has no load balancers, so external clients lose access if they use the address \
                 of a failed node.".to_owned()
            );
        }
        sentences.iter().flat_map(|it| wrapped(it, 78)).collect()
    }
}
