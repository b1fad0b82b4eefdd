//! Rejects counts, rates, sizes and durations far beyond real use. They are typos, and a simulation of them would
//! overflow, exhaust the memory or never finish. The rules for scenarios use the same limits.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{ProviderKind, Resources};
use quorate_manifest::time::Span;
use quorate_manifest::units::{Bytes, Cpu, Duration, Rate};
use std::fmt::Display;

/// The finding code for a value above its limit.
pub const TOO_LARGE: &str = "too-large";

/// More nodes than any published Kubernetes cluster has.
pub const NODES_MAX: u64 = 20_000;
/// The most pods that Kubernetes supports in a cluster.
pub const PODS_MAX: u64 = 150_000;
/// The maximum round-trip time.
pub const RTT_MAX: Duration = Duration(Span::from_secs(60));
/// The maximum time that anything waits for a response.
pub const WAIT_MAX: Duration = Duration(Span::from_secs(86_400));
/// The maximum of any duration: 100 years.
pub const DURATION_MAX: Duration = Duration(WAIT_MAX.0.times(36_500));

const RATE_MAX: Rate = Rate(100_000_000 * 1_000);
const CPU_MAX: Cpu = Cpu(100_000 * 1_000);
/// The limit for memory, and for the size of one response or write.
const MEMORY_MAX: Bytes = Bytes(256 << 40);
const DISK_MAX: Bytes = Bytes(1 << 50);
/// The most block storage volumes that Exoscale attaches to an instance.
const EXOSCALE_DISKS_MAX: u64 = 5;
const DNS_CHECK_MIN: Duration = Duration(Span::from_ms(100));
const BACKEND_CHECK_MIN: Duration = Duration(Span::from_ms(10));

/// Compares values with their limits, and collects the errors.
pub struct LimitCheck<'a>(pub &'a mut Vec<Finding>);

impl LimitCheck<'_> {
    /// Checks that the value of `field` under `path`, if it is set, is not above `max`.
    pub fn at_most<T: PartialOrd + Display>(
        &mut self,
        (path, field): (&Path, &str),
        value: impl Into<Option<T>>,
        max: T,
    ) {
        if let Some(value) = value.into().filter(|value| *value > max) {
            let message = format!("{value} is unrealistically large");
            let finding = Finding::error(TOO_LARGE, &path.field(field), message);
            self.0.push(finding.fix(format!("write at most {max}")));
        }
    }

    /// Checks that the `interval` under `path` is not below `min`. Zero is checked by the field's own rules.
    pub fn check_interval(&mut self, path: &Path, value: Duration, min: Duration) {
        if value.0 > Span::ZERO && value < min {
            let message = format!("every {value} is too often");
            let finding = Finding::error("too-often", &path.field("interval"), message);
            self.0.push(finding.fix(format!("write at least {min}")));
        }
    }

    /// Checks that a sum of several values is not above `max`. `what` follows the number in the message.
    pub fn check_total(&mut self, path: &Path, (sum, what): (u64, &str), max: u64) {
        if sum > max {
            let message = format!("{sum} {what} are too many");
            let finding = Finding::error(TOO_LARGE, path, message);
            self.0.push(finding.fix(format!("stay within {max}")));
        }
    }

    fn check_resources(&mut self, path: &Path, resources: Resources) {
        self.at_most((path, "cpu"), resources.cpu, CPU_MAX);
        self.at_most((path, "memory"), resources.memory, MEMORY_MAX);
    }

    fn check_pools(&mut self, view: ManifestView<'_>) {
        let mut nodes = 0;
        for (path, pool) in view.pools() {
            // A pool that exceeds the limit by itself gets its own error, so it is left out of the total.
            let size = pool.node_range().1;
            nodes += if size <= NODES_MAX { size } else { 0 };
            if let Some(capacity) = pool.capacity {
                self.check_resources(&path.field("capacity"), capacity);
            }
            if let Some(size) = pool.system_disk {
                self.at_most((&path, "systemDisk"), size, DISK_MAX);
            }
            if view.kind(pool) == Some(ProviderKind::Exoscale) {
                let disks = (pool.disks.len() as u64, "disks for a machine at Exoscale");
                self.check_total(&path.field("disks"), disks, EXOSCALE_DISKS_MAX);
            }
            for (path, disk) in with_paths(path.field("disks"), &pool.disks) {
                self.at_most((&path, "size"), disk.size, DISK_MAX);
            }
        }
        let path = view.spec_path("nodePools");
        self.check_total(&path, (nodes, "nodes in all pools"), NODES_MAX);
    }

    fn check_workloads(&mut self, view: ManifestView<'_>) {
        let (list_path, mut pods) = (view.spec_path("workloads"), 0);
        for (path, workload) in with_paths(list_path.clone(), &view.spec.workloads) {
            let replicas = u64::from(workload.replicas);
            self.at_most((&path, "replicas"), replicas, PODS_MAX);
            pods += Some(replicas).filter(|own| *own <= PODS_MAX).unwrap_or(0);
            self.check_resources(&path.field("requests"), workload.requests);
            if let Some(traffic) = &workload.traffic {
                let path = path.field("traffic");
                self.at_most((&path, "rate"), traffic.rate, RATE_MAX);
                self.at_most((&path, "perPod"), traffic.per_pod, RATE_MAX);
                self.at_most((&path, "response"), traffic.response, MEMORY_MAX);
            }
            if let Some(size) = workload.call_size {
                let path = path.field("callSize");
                self.at_most((&path, "request"), size.request, MEMORY_MAX);
                self.at_most((&path, "response"), size.response, MEMORY_MAX);
            }
            let (Some(data), path) = (workload.data, path.field("data")) else {
                continue;
            };
            self.at_most((&path, "size"), data.size, DISK_MAX);
            self.at_most((&path, "writes"), data.writes, RATE_MAX);
            self.at_most((&path, "writeSize"), data.write_size, MEMORY_MAX);
            if let Some(replication) = data.replication {
                let path = path.field("replication");
                self.at_most((&path, "lag"), replication.lag, DURATION_MAX);
                self.at_most((&path, "failover"), replication.failover, DURATION_MAX);
            }
        }
        self.check_total(&list_path, (pods, "pods in all workloads"), PODS_MAX);
    }

    fn check_health_checks(&mut self, view: ManifestView<'_>) {
        for (path, balancer) in view.load_balancers() {
            let (path, check) = (path.field("healthCheck"), balancer.health_check);
            self.check_interval(&path, check.interval, BACKEND_CHECK_MIN);
            self.at_most((&path, "interval"), check.interval, WAIT_MAX);
            self.at_most((&path, "timeout"), check.timeout, WAIT_MAX);
            self.at_most((&path, "connectTimeout"), check.connect_timeout, WAIT_MAX);
        }
        for (path, dns) in view.dns() {
            if let Some(check) = dns.health_check {
                let path = path.field("healthCheck");
                self.check_interval(&path, check.interval, DNS_CHECK_MIN);
                self.at_most((&path, "interval"), check.interval, WAIT_MAX);
            }
        }
    }
}

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut check = LimitCheck(found);
    check.check_pools(view);
    check.check_workloads(view);
    check.check_health_checks(view);
    for (path, distance) in with_paths(view.spec_path("distances"), &view.spec.distances) {
        check.at_most((&path, "rtt"), distance.rtt, RTT_MAX);
        check.at_most((&path, "jitter"), distance.jitter, RTT_MAX);
    }
    let (path, resilience) = (view.spec_path("resilience"), &view.spec.resilience);
    check.at_most((&path, "rto"), resilience.rto, DURATION_MAX);
    check.at_most((&path, "rpo"), resilience.rpo, DURATION_MAX);
}

#[cfg(test)]
pub(crate) mod tests;
