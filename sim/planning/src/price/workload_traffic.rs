//! Traffic between pods: the replication of databases, and calls between workloads.
//!
//! A Service spreads calls evenly over its pods, and each pod of a database is the primary equally often.

use super::flows::{PodMachine, TrafficModel};
use super::traffic::{TrafficPurpose, TrafficVolumes};
use super::zone::ProviderZone;
use quorate_manifest::manifest::Workload;
use std::collections::BTreeMap;

impl TrafficModel<'_> {
    /// Adds the writes that the primary of a database sends to each other one of its `pods`.
    pub(super) fn database_replication(
        &self,
        workload: &Workload,
        homes: &[PodMachine<'_>],
        pods: u32,
        flows: &mut TrafficVolumes,
    ) {
        let data = workload.data.filter(|_| workload.is_database() && pods > 1);
        if let Some(gb) = data.and_then(|data| self.written(workload, data, flows)) {
            // This counts the primary as a receiver, but its share stays in its zone and is dropped.
            let gb = gb * f64::from(pods);
            add_evenly(homes, homes, TrafficPurpose::Database, gb, flows);
        }
    }

    /// Adds the requests and responses of all calls along `needs`.
    pub(super) fn calls(&self, flows: &mut TrafficVolumes) {
        let all = &self.topology().manifest.spec.workloads;
        let machines = |workload: &Workload| {
            let at = all.iter().position(|it| it.name == workload.name);
            self.pod_machines(at.expect("the manifest has the workload"))
        };
        let callers = Workload::callers(all).into_iter();
        for (caller, rate) in callers.filter(|(_, rate)| rate.0 > 0) {
            let here = machines(caller);
            let needs = caller.needs();
            for called in needs.filter_map(|need| all.iter().find(|it| it.is(need))) {
                let Some(size) = called.call_size else {
                    let what = format!("calls to `{}`: their size", called.name);
                    flows.unknown(what, "`callSize` in the manifest");
                    continue;
                };
                let there = machines(called);
                let [sent, received] =
                    [size.request, size.response].map(|it| self.mesh_gb(rate, it));
                add_evenly(&here, &there, TrafficPurpose::Calls, sent, flows);
                add_evenly(&there, &here, TrafficPurpose::Calls, received, flows);
            }
        }
    }
}

/// Adds traffic that is split evenly over all pairs of a sending and a receiving pod.
fn add_evenly(
    senders: &[PodMachine<'_>],
    receivers: &[PodMachine<'_>],
    purpose: TrafficPurpose,
    gb: f64,
    flows: &mut TrafficVolumes,
) {
    let mut zones: BTreeMap<&ProviderZone, f64> = BTreeMap::new();
    for (_, zone, share) in receivers {
        *zones.entry(zone).or_default() += share;
    }
    for (id, home, sent) in senders {
        for (there, received) in &zones {
            flows.add((*id, home), Some(*there), purpose, gb * sent * received);
        }
    }
}
