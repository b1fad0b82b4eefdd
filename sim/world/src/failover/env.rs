//! The failover agents' env, and the notes in which they report their decisions. Machines are identified by endpoints.

use crate::ids::EndpointId;
use quorate_failover::PingKind;
use quorate_manifest::time::{Span, Time};
use std::collections::BTreeSet;

/// The services that the agents need from the rest of the world.
pub trait FailoverEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// The current time, including idle time that was skipped.
    fn date(&self) -> Time;
    /// Whether the machine is running.
    fn is_running(&self, machine: EndpointId) -> bool;
    /// Whether any link or machine may have a fault.
    fn is_disturbed(&self) -> bool;
    /// Whether measurements vary randomly, so that the agents may make a new decision at any time.
    fn is_unsteady(&self) -> bool;
    /// How long a busy CPU delays the agent at this tick.
    fn cpu_delay(&mut self, machine: EndpointId) -> Span;
    /// The round-trip time of a packet that is sent once, or `None` if it is lost. A `direct` packet bypasses the
    /// relay.
    fn ping(
        &mut self,
        ends: (EndpointId, EndpointId),
        kind: PingKind,
        direct: bool,
    ) -> Option<Span>;
}

/// A new decision of an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailoverNote {
    /// All relays of a machine, each as receiver and relay node.
    Relays(EndpointId, Vec<(EndpointId, EndpointId)>),
    /// The first machine considers the second one gone, and closes its connections to it.
    Gone(EndpointId, EndpointId),
    /// The set of machines or the provider that a machine avoids has changed.
    Avoids(EndpointId, SimAvoidance),
}

/// A [`quorate_failover::Avoidance`] with endpoints instead of addresses.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SimAvoidance {
    /// The avoided provider.
    pub provider: Option<String>,
    /// All avoided machines, including those of the provider.
    pub machines: BTreeSet<EndpointId>,
    /// Whether clients may still connect to the provider's load balancers.
    pub is_draining: bool,
}
