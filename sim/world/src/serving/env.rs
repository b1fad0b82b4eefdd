//! The interface through which pods use the rest of the world to serve requests.

use super::ServingNeed;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// A pod with its running container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServingPod {
    /// The pod's number.
    pub number: u32,
    /// How often the pod's container has started. A new container has an empty queue.
    pub start_count: u32,
    /// The pod's machine.
    pub machine: EndpointId,
}

/// The kind of caller that connects to a Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestOrigin {
    /// A load balancer, whose connection through a node port is already established.
    NodePort,
    /// A pod, which opens a new connection for each call.
    Pod,
}

/// Where a request for a workload goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestRoute {
    /// To this pod.
    To {
        /// The pod.
        pod: ServingPod,
        /// The latency from the sender to the pod.
        outbound: Span,
        /// The latency from the pod back to the sender.
        inbound: Span,
    },
    /// There is no pod, or its machine's kernel refuses the connection.
    Refused,
    /// The pod's machine is unreachable.
    Unreachable,
}

/// The state of a container that has responded to a request or is working on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerState {
    /// The container is running.
    Running,
    /// The container has exited, and its machine resets the connection.
    Gone,
    /// The container's machine is unreachable.
    Unreachable,
}

/// The state of a read from the API or from etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadState {
    /// The read succeeds after this time.
    After(Span),
    /// There is no response yet.
    Waits,
    /// The read fails.
    Fails,
}

/// The completion of one step of a request, identified by the request's index in the serving model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServingEvent(pub u32);

/// The services that pods need from the rest of the world.
pub trait ServingEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// Passes `event` to [`SimServing::handle`](super::SimServing::handle) after `delay`.
    fn after(&mut self, delay: Span, event: ServingEvent);
    /// Chooses the pod for a request from this machine, by the random bits in `pick`.
    fn route(
        &mut self,
        from: EndpointId,
        origin: RequestOrigin,
        workload: u16,
        pick: u64,
    ) -> RequestRoute;
    /// The state of a pod's container, for a request from this machine.
    fn container(&self, pod: ServingPod, from: EndpointId) -> ContainerState;
    /// Attempts a read from the API or from etcd on this machine. The pod has already waited for `waited`.
    fn read(&mut self, from: EndpointId, need: ServingNeed, pick: u64, waited: Span) -> ReadState;
    /// How long a pod on this machine works on a request: random around `mean`, or else around the default mean.
    fn work(&mut self, machine: EndpointId, mean: Option<Span>) -> Span;
    /// Reports that the response to a client's request is back at the machine where the request arrived.
    fn respond(&mut self, request: u64, ok: bool);
}
