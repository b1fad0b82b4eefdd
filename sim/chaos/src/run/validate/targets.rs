//! Checks that a fault targets machines, DNS records or an API of the manifest. A run in which the fault hits nothing
//! proves nothing, so such a fault is rejected in advance.
//!
//! Which machines exist at the time of a fault is known only during a run. This check therefore assumes that autoscaled
//! pools have their maximum size, and that a pool without a zone matches any zone.

use super::ScenarioValidator;
use quorate_manifest::diagnostic::Path;
use quorate_manifest::manifest::{NodePool, Provider, ProviderKind};
use quorate_model::domains::{LostServices, OutageArea};
use quorate_world::fault::{
    Fault, FaultProcess, FaultTarget, FaultVerb, TargetCandidate, TargetPick,
};
use std::collections::BTreeSet;

const CODE: &str = "no-target";

/// A set of machines, each identified by its pool and number.
type Machines<'a> = BTreeSet<(&'a str, u32)>;

impl ScenarioValidator<'_> {
    /// Reports a fault that cannot hit anything in any run. The fault's fields have already been validated.
    pub(super) fn check_has_target(&mut self, fault: &Fault, path: &Path) {
        let mut changes = self.scenario.phases.iter().flat_map(|phase| &phase.changes);
        if changes.any(|change| change.apply.is_some()) {
            return; // a manifest that is applied later may add the target
        }
        match fault.verb {
            FaultVerb::ProviderOutage
            | FaultVerb::ApiThrottle
            | FaultVerb::ApiError
            | FaultVerb::LostReply
            | FaultVerb::ApiSlow
            | FaultVerb::Quota
            | FaultVerb::ApiLoginRefused
            | FaultVerb::WrongAccount
            | FaultVerb::StockOut => self.check_provider_is_used(fault, path),
            FaultVerb::DnsOutage => self.check_provider_serves_dns(fault, path),
            FaultVerb::ProcessKill | FaultVerb::ProcessPause
                if fault.process == Some(FaultProcess::NameServer) => {}
            FaultVerb::RebootRequired if self.manifest.spec.maintenance.is_none() => {
                let message =
                    "the manifest has no maintenance window, so the machine is never rebooted";
                let fix = "add `spec.maintenance` to the manifest, or use `do: node.reboot`";
                self.error(CODE, path, message, fix);
            }
            FaultVerb::NodeKill
            | FaultVerb::RebootRequired
            | FaultVerb::NodeStop
            | FaultVerb::NodePause
            | FaultVerb::NodeReboot
            | FaultVerb::NodeDestroy
            | FaultVerb::ProcessKill
            | FaultVerb::ProcessPause
            | FaultVerb::CpuSlow
            | FaultVerb::CertificateExpire
            | FaultVerb::Partition
            | FaultVerb::Delay
            | FaultVerb::LoginRefused
            | FaultVerb::SshDown
            | FaultVerb::DropPool
            | FaultVerb::Loss => self.check_targets_match(fault, path),
            FaultVerb::DiskSlow => {
                let message = "no machine with an etcd member matches this target, and only etcd waits for \
                     synced writes";
                self.check_target_runs(fault, FaultProcess::Etcd, path, message);
            }
            FaultVerb::PodsPartition | FaultVerb::NoForwarding => {
                let message = "no node matches this target, and only nodes run pods";
                self.check_target_runs(fault, FaultProcess::Kubelet, path, message);
            }
            FaultVerb::PodKill
            | FaultVerb::OrchestratorCrash
            | FaultVerb::ProcedureCrash
            | FaultVerb::Interrupt
            | FaultVerb::Apply
            | FaultVerb::OldState
            | FaultVerb::ProcedureReboot => {}
        }
    }

    /// Returns the target's provider, if the manifest has it.
    fn provider_of(&self, target: &FaultTarget) -> Option<&Provider> {
        let name = target.provider.as_ref()?;
        let mut providers = self.manifest.spec.providers.iter();
        providers.find(|provider| provider.name == *name)
    }

    fn serves_dns(&self, provider: &str) -> bool {
        let mut records = self.manifest.spec.dns.iter();
        records.any(|dns| dns.provider == provider)
    }

    fn check_provider_is_used(&mut self, fault: &Fault, path: &Path) {
        let target = fault.target.clone().unwrap_or_default();
        let Some(provider) = self.provider_of(&target) else {
            return;
        };
        let (name, kind) = (provider.name.clone(), provider.kind);
        let (_, data_plane) = fault.planes_down();
        let only_api = fault.verb != FaultVerb::ProviderOutage || !data_plane;
        let affects_creation = matches!(fault.verb, FaultVerb::Quota | FaultVerb::StockOut);
        let has_machines = !self.machines(&target).is_empty();
        let is_whole_provider = target.region.is_none() && target.zone.is_none();
        let has_dns = is_whole_provider && !affects_creation && self.serves_dns(&name);
        let area = OutageArea::new(&name, target.region.as_deref(), target.zone.as_deref());
        let has_services = !only_api
            && !LostServices::within(&self.manifest.spec, [&area])
                .0
                .is_empty();
        let path = path.field("where");
        if kind == ProviderKind::Static && only_api {
            let message = format!("`{name}` has no API, because it consists of existing hosts");
            let fix = "name another provider, or target the machines: `do: node.kill`";
            self.error(CODE, &path, message, fix);
        } else if !has_machines && !has_dns && !has_services {
            let what = if affects_creation { "machines" } else { "part" };
            let message = format!("this location of `{name}` has no {what} of the cluster");
            let fix = "name a provider, region and zone that the manifest uses";
            self.error(CODE, &path, message, fix);
        }
    }

    fn check_provider_serves_dns(&mut self, fault: &Fault, path: &Path) {
        let target = fault.target.clone().unwrap_or_default();
        let Some(name) = self.provider_of(&target).map(|it| it.name.clone()) else {
            return;
        };
        if !self.serves_dns(&name) {
            let fix = match self.manifest.spec.dns.first() {
                None => "remove the fault: the manifest has no DNS records".to_owned(),
                Some(dns) => format!("name the provider that serves them: `{}`", dns.provider),
            };
            let message = format!("`{name}` serves none of the cluster's DNS records");
            self.error(CODE, &path.field("where"), message, fix);
        }
    }

    fn check_targets_match(&mut self, fault: &Fault, path: &Path) {
        let sides = fault.between.iter().enumerate();
        let sides = sides.map(|(index, side)| (side, path.field("between").index(index)));
        let single = fault
            .target
            .iter()
            .map(|target| (target, path.field("where")));
        for (target, path) in sides.chain(single) {
            let hits = !self.machines(target).is_empty() || self.hits_clients(fault, target);
            if hits || !self.is_known(target) {
                continue;
            }
            let dns_provider = target.provider.as_deref();
            let dns_provider = dns_provider.filter(|provider| self.serves_dns(provider));
            let fix = match dns_provider {
                Some(_) => "a DNS provider has no machines: use `do: dns.outage`",
                None => "use values that match a machine in the manifest, or remove some fields",
            };
            let message = "no machine of the cluster matches this target";
            self.error(CODE, &path, message, fix);
        }
        if let [first, second] = fault.between.as_slice()
            && self.covers_second(first, second)
        {
            let message = "every machine of the second side is on the first side, too";
            let fix = "name other machines, or let the first side `pick` some of them: `minority`";
            self.error(CODE, &path.field("between"), message, fix);
        }
    }

    /// Whether a network fault hits clients that are near the target's region.
    fn hits_clients(&self, fault: &Fault, target: &FaultTarget) -> bool {
        let network = [FaultVerb::Partition, FaultVerb::Delay, FaultVerb::Loss];
        let mut locations = self
            .scenario
            .clients
            .iter()
            .filter_map(|clients| clients.near.as_ref());
        network.contains(&fault.verb)
            && locations.any(|it| target.covers_region((it.kind, &it.region), self.manifest))
    }

    /// Reports a target that matches no machine that runs `process`.
    fn check_target_runs(
        &mut self,
        fault: &Fault,
        process: FaultProcess,
        path: &Path,
        message: &str,
    ) {
        let target = fault.target.clone().unwrap_or_default();
        let pools = self.manifest.spec.node_pools.iter();
        let mut matching =
            pools.filter(|pool| machine_numbers(pool).any(|n| may_match(&target, pool, n)));
        let pool_runs_process =
            |pool: &NodePool| pool.roles.iter().any(|role| process.runs_on(*role));
        let (count, runs_process) = (
            self.machines(&target).len(),
            matching.any(pool_runs_process),
        );
        if count == 0 {
            self.check_targets_match(fault, path);
        } else if !runs_process {
            let fix = "name other machines, or remove fields to match more machines";
            self.error(CODE, &path.field("where"), message, fix);
        }
    }

    /// Whether the first side selects every machine that the second side matches. A machine that matches both sides
    /// belongs to the first.
    fn covers_second(&self, first: &FaultTarget, second: &FaultTarget) -> bool {
        let (first_machines, second_machines) = (self.machines(first), self.machines(second));
        let picks_all = match first.pick {
            TargetPick::All => true,
            TargetPick::One | TargetPick::Majority | TargetPick::Leader | TargetPick::Primary => {
                first_machines.len() == 1
            }
            TargetPick::Minority => false,
        };
        let has_no_zones = first.zone.is_none() && second.zone.is_none();
        first.workload.is_none()
            && has_no_zones
            && picks_all
            && !second_machines.is_empty()
            && second_machines.is_subset(&first_machines)
    }

    /// Whether the target's provider and pool exist. Unknown names have already been reported.
    fn is_known(&self, target: &FaultTarget) -> bool {
        let mut pools = self.manifest.spec.node_pools.iter();
        let pool = target.pool.as_ref();
        (target.provider.is_none() || self.provider_of(target).is_some())
            && pool.is_none_or(|name| pools.any(|pool| pool.name == *name))
    }

    /// Returns the machines that a target can match, regardless of how many it picks.
    fn machines(&self, target: &FaultTarget) -> Machines<'_> {
        let pools = self.manifest.spec.node_pools.iter();
        let machines = pools.flat_map(|pool| {
            let matching = machine_numbers(pool).filter(|number| may_match(target, pool, *number));
            let matching: Vec<u32> = matching.collect();
            matching
                .into_iter()
                .map(move |number| (pool.name.as_str(), number))
        });
        machines.collect()
    }
}

fn machine_numbers(pool: &NodePool) -> impl Iterator<Item = u32> {
    let hosts: Vec<u32> = pool.numbered_hosts().map(|(number, _)| number).collect();
    let created = if hosts.is_empty() {
        pool.node_range().1 as u32
    } else {
        0
    };
    hosts.into_iter().chain(1..=created)
}

fn may_match(target: &FaultTarget, pool: &NodePool, number: u32) -> bool {
    let zone = pool.zone.as_deref().or(target.zone.as_deref());
    target.without_workload().matches(&TargetCandidate {
        provider: &pool.provider,
        region: pool.region.as_ref().unwrap_or(&pool.provider),
        zone: zone.unwrap_or_default(),
        pool: &pool.name,
        name: &format!("{}/{number}", pool.name),
        roles: &pool.roles,
        labels: &pool.labels,
    })
}
