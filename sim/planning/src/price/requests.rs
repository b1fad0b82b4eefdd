//! The traffic that clients cause: responses, and calls between workloads.
//!
//! A response retraces its request's path: from the pod through the node that the load balancer chose.

use super::flows::TrafficModel;
use super::traffic::{TrafficPurpose, TrafficVolumes};
use super::zone::ProviderZone;
use crate::routing::{NodeRates, RequestRoutes};
use quorate_manifest::units::Bytes;
use std::cmp::Reverse;

impl TrafficModel<'_> {
    /// Adds the traffic of all client requests, following their calls through the workloads.
    pub(super) fn add_requests(&self, flows: &mut TrafficVolumes) {
        let workloads = &self.design.manifest.spec.workloads;
        if workloads.iter().all(|it| it.traffic.is_none()) {
            return;
        }
        let routes = RequestRoutes::of(self.design, &self.placement);
        let mut received: Vec<_> = (0..workloads.len())
            .map(|at| self.add_responses(&routes, at, flows))
            .collect();
        // Process callers before the workloads that they call. A caller has more transitive dependencies than any of
        // those workloads, so sorting by that number gives this order.
        let mut order: Vec<usize> = (0..workloads.len()).collect();
        order.sort_by_cached_key(|at| Reverse(workloads[*at].all_needs(workloads).len()));
        for caller in order {
            let caller_rates = std::mem::take(&mut received[caller]);
            let needs = workloads[caller]
                .needs()
                .filter(|_| !caller_rates.is_empty());
            for callee in
                needs.filter_map(|need| workloads.iter().position(|it| it.satisfies(need)))
            {
                let size = workloads[callee].call_size;
                if size.is_none() {
                    let what = format!("calls to `{}`", workloads[callee].name);
                    flows.add_unknown(what, "their size", "`callSize` in the manifest");
                }
                let bytes = size.map_or([0.0; 2], |it| {
                    [it.request, it.response].map(|it| self.mesh_bytes(it))
                });
                for hop in routes.internal(callee).hops(&caller_rates) {
                    self.add_hop(&hop, TrafficPurpose::Calls, bytes, flows);
                    hop.deliver(&mut received[callee]);
                }
            }
        }
    }

    /// Adds the responses to the clients of a workload, and returns the requests that its pods receive from them.
    fn add_responses(
        &self,
        routes: &RequestRoutes<'_>,
        at: usize,
        flows: &mut TrafficVolumes,
    ) -> NodeRates {
        let workload = &self.design.manifest.spec.workloads[at];
        let (mut at_nodes, mut at_pods) = (NodeRates::new(), NodeRates::new());
        let Some(traffic) = &workload.traffic else {
            return at_pods;
        };
        if traffic.response.is_none() {
            let what = format!("traffic of `{}`", workload.name);
            flows.add_unknown(
                what,
                "the size of its responses",
                "`traffic.response` in the manifest",
            );
        }
        let size = traffic.response.unwrap_or(Bytes(0));
        let bytes = [0.0, self.mesh_bytes(size)];
        for hop in routes.ingress(at).unwrap_or_default() {
            for (entry, rate) in &hop.senders {
                let entry = &self.design.nodes()[*entry];
                let sender = (entry.id.as_str(), &ProviderZone::of(entry));
                flows.add(
                    sender,
                    None,
                    TrafficPurpose::Responses,
                    self.gb(rate * size.0 as f64),
                );
            }
            self.add_hop(&hop, TrafficPurpose::Pods, bytes, flows);
            hop.deliver(&mut at_nodes);
        }
        for hop in routes.external(at).hops(&at_nodes) {
            self.add_hop(&hop, TrafficPurpose::Pods, bytes, flows);
            hop.deliver(&mut at_pods);
        }
        at_pods
    }
}
