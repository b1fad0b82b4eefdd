//! The time that a client's request spends on the cluster's network, from the load balancer to its pod and through all
//! calls. The work of pods is not included.
//!
//! The number of possible paths grows exponentially with the calls, so the figures come from a fixed random sample.

use super::Latency;
use super::etcd::consistent_reads;
use super::regions::round_trip;
use crate::design::Design;
use crate::placement::PodPlacement;
use crate::routing::{RequestHop, RequestRoutes, ServiceEndpoints, preferring_same_provider};
use quorate_model::random::{Seed, SeededRng};
use quorate_world::net::call_round_trips;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// The number of requests in the sample of a workload.
const SAMPLE_SIZE: f64 = 2_000.0;

/// The latency of a request that causes more calls than this is unknown.
pub(super) const MAX_CALLS: usize = 1_000;

/// The network latency of the requests to one workload.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct RequestLatency {
    /// The workload.
    pub workload: String,
    /// The latency of the design; null if some requests reach no pod, or cause more than 1,000 calls.
    pub latency: Option<RequestTimes>,
    /// The latency with `trafficDistribution: PreferSameProvider`; null if that is set already, or does not apply.
    pub with_same_provider: Option<RequestTimes>,
}

/// The distribution of request latency. Unless stated otherwise, each call opens a new connection without TLS.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, JsonSchema)]
pub struct RequestTimes {
    /// The mean.
    pub mean: Latency,
    /// The median.
    pub p50: Latency,
    /// The 99th percentile.
    pub p99: Latency,
    /// The mean if all connections are reused, so that each call takes one round trip.
    pub mean_reused: Latency,
    /// The share of requests that use more than one provider, from 0 to 1.
    pub cross_provider_share: f64,
}

/// Returns a row for each workload that has clients.
pub(super) fn request_latencies(design: &Design, placement: &PodPlacement) -> Vec<RequestLatency> {
    let same_provider = preferring_same_provider(design).map(|it| request_times(&it, placement));
    let rows = request_times(design, placement).into_iter();
    rows.map(|(at, latency)| RequestLatency {
        workload: design.manifest.spec.workloads[at].name.clone(),
        latency,
        with_same_provider: same_provider.as_ref().and_then(|all| all[&at]),
    })
    .collect()
}

fn request_times(
    design: &Design,
    placement: &PodPlacement,
) -> BTreeMap<usize, Option<RequestTimes>> {
    let (workloads, routes) = (
        &design.manifest.spec.workloads,
        RequestRoutes::of(design, placement),
    );
    let needs = workloads.iter().map(|it| {
        it.needs()
            .map(|need| workloads.iter().position(|it| it.satisfies(need)))
            .collect()
    });
    let graph = CallGraph {
        design,
        needs: needs.collect(),
        services: (0..workloads.len()).map(|at| routes.internal(at)).collect(),
        reads: consistent_reads(design),
    };
    let times = (0..workloads.len()).filter_map(|at| {
        let hops = routes.ingress(at).filter(|it| !it.is_empty())?;
        Some((
            at,
            graph
                .sample(at, &hops, &routes.external(at))
                .and_then(summarize),
        ))
    });
    times.collect()
}

/// The calls between the workloads of a design.
struct CallGraph<'a> {
    design: &'a Design,
    /// The dependencies of each workload, by index. `None` stands for the Kubernetes API or etcd.
    needs: Vec<Vec<Option<usize>>>,
    services: Vec<ServiceEndpoints<'a>>,
    /// Each control plane node, with the latency of a consistent read there.
    reads: Vec<(usize, Latency)>,
}

/// One request of a sample.
struct SampledRequest {
    with_new_connections: Latency,
    with_reused_connections: Latency,
    crosses_providers: bool,
}

/// A part of a request's path: two nodes, and the number of round trips between them on a new connection.
type PathLeg = ([usize; 2], u64);

impl CallGraph<'_> {
    /// Samples the requests to a workload. Returns `None` if a request reaches no pod, or causes too many calls.
    fn sample(
        &self,
        workload: usize,
        hops: &[RequestHop],
        node_port: &ServiceEndpoints<'_>,
    ) -> Option<Vec<SampledRequest>> {
        let traffic = self.design.manifest.spec.workloads[workload]
            .traffic
            .as_ref()?;
        let trips = call_round_trips(0, traffic.response.map_or(0, |it| it.0));
        let total: f64 = hops.iter().map(RequestHop::rate).sum();
        let mut rng = Seed(1).stream("report", "requests");
        let (mut sample, mut round_trips) = (Vec::new(), BTreeMap::new());
        for hop in hops {
            let (entry, rate) = hop.senders.first_key_value()?;
            for _ in 0..(SAMPLE_SIZE * rate / total).round() as usize {
                let node = pick(&hop.targets, &mut rng)?;
                let pod = pick(node_port.used_by(node), &mut rng)?;
                let (mut legs, reads) = self.calls(workload, pod, &mut rng)?;
                // A node port only translates addresses, so the load balancer's connection ends at the pod.
                legs.extend([([*entry, node], trips), ([node, pod], trips)]);
                sample.push(self.measure(&legs, reads, &mut round_trips));
            }
        }
        Some(sample)
    }

    /// Returns the calls that one request causes at the pod on `node`, and the time that etcd needs for their reads.
    fn calls(
        &self,
        workload: usize,
        node: usize,
        rng: &mut SeededRng,
    ) -> Option<(Vec<PathLeg>, Latency)> {
        let (mut legs, mut reads, mut callers) =
            (Vec::new(), Latency::NONE, vec![(workload, node)]);
        while let Some((caller, from)) = callers.pop().filter(|_| legs.len() <= MAX_CALLS) {
            for need in &self.needs[caller] {
                if let Some(called) = *need {
                    let to = pick(self.services[called].used_by(from), rng)?;
                    let size = self.design.manifest.spec.workloads[called].call_size;
                    let (request, response) =
                        size.map_or((0, 0), |it| (it.request.0, it.response.0));
                    legs.push(([from, to], call_round_trips(request, response)));
                    callers.push((called, to));
                } else {
                    // Clients of the Kubernetes API and etcd keep their connections open, so a call takes one round
                    // trip.
                    let (server, read) = pick(&self.reads, rng)?;
                    legs.push(([from, server], 1));
                    reads = reads.then(read);
                }
            }
        }
        (legs.len() <= MAX_CALLS).then_some((legs, reads))
    }

    fn measure(
        &self,
        legs: &[PathLeg],
        reads: Latency,
        cache: &mut BTreeMap<[usize; 2], Latency>,
    ) -> SampledRequest {
        let mut request = SampledRequest {
            with_new_connections: reads,
            with_reused_connections: reads,
            crosses_providers: false,
        };
        for (ends, trips) in legs {
            let [from, to] = ends.map(|at| &self.design.nodes()[at]);
            let one_round_trip = *cache
                .entry(*ends)
                .or_insert_with(|| round_trip(self.design, from, to));
            let total = Latency {
                ms: one_round_trip.ms * *trips as f64,
                ..one_round_trip
            };
            request.with_new_connections = request.with_new_connections.then(total);
            request.with_reused_connections = request.with_reused_connections.then(one_round_trip);
            request.crosses_providers |= from.provider != to.provider;
        }
        request
    }
}

fn pick<T: Copy>(items: &[T], rng: &mut SeededRng) -> Option<T> {
    (!items.is_empty()).then(|| items[rng.below(items.len() as u64) as usize])
}

fn summarize(sample: Vec<SampledRequest>) -> Option<RequestTimes> {
    let crossing = sample.iter().filter(|it| it.crosses_providers).count();
    let times = sample
        .into_iter()
        .map(|it| (it.with_new_connections, it.with_reused_connections));
    let (mut new, reused): (Vec<_>, Vec<_>) = times.unzip();
    new.sort_by(Latency::order);
    Some(RequestTimes {
        mean: Latency::mean(&new)?,
        p50: new[new.len() / 2],
        p99: new[new.len() * 99 / 100],
        mean_reused: Latency::mean(&reused)?,
        cross_provider_share: crossing as f64 / new.len() as f64,
    })
}
