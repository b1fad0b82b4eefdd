//! A network fault: its scope, its cause, and its effect on traffic.

use quorate_failover::Obstacle;
use quorate_model::resource::ResourceId;
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt;

/// The part of a cluster that is at fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum IncidentScope {
    /// All machines at a provider.
    Provider(String),
    /// All machines of a provider in one of its regions.
    Region(String, String),
    /// One machine.
    Node(ResourceId),
    /// The tunnels between two providers.
    Path(String, String),
    /// All tunnels between providers.
    AllPaths,
}

/// The symptom of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// No ping gets a reply.
    Unreachable,
    /// Pings get replies only through a relay node.
    Relayed,
    /// Some pings are lost.
    Loss,
    /// Small pings get replies, but full-size pings do not.
    LargePackets,
    /// Every round trip is slow.
    Delay,
    /// Machines reply, but their pods do not.
    Pods,
    /// Machines were lost several times within minutes.
    Flapping,
}

/// How the cluster routes traffic in response to a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TrafficResponse {
    /// The witnesses route traffic away from the fault.
    Avoided,
    /// The fault has ended, but the witnesses keep traffic away for this many more seconds.
    ReturnsIn(u64),
    /// The manifest has `avoid: true` for the provider.
    AvoidedByManifest,
    /// Traffic is relayed around the fault.
    Relayed,
    /// The witnesses do not act, for this reason.
    Refused(Obstacle),
    /// The witnesses do not act, and give no reason.
    Undecided,
    /// The manifest does not enable failover.
    NoFailover,
    /// No witness reports its status.
    Unknown,
}

/// One fault, which explains the problems of many tunnels.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Incident {
    /// The part of the cluster that is affected.
    pub scope: IncidentScope,
    /// The symptom.
    pub cause: Cause,
    /// The machines that are at fault. Empty for a path.
    pub machines: BTreeSet<ResourceId>,
    /// The share of pings that are lost in either direction, from 0 to 1.
    pub loss: Option<f64>,
    /// The shortest round-trip time, in milliseconds.
    pub rtt_ms: Option<f64>,
    /// The seconds since the fault started. `None` unless witnesses report it.
    pub age_s: Option<u64>,
    /// The effect on traffic.
    pub traffic: TrafficResponse,
}

impl Incident {
    /// Whether the fault still exists.
    pub fn is_active(&self) -> bool {
        !matches!(self.traffic, TrafficResponse::ReturnsIn(_))
    }

    /// Describes the incident in two sentences. `since` is the time at which it started.
    pub fn summary(&self, since: Option<&str>) -> String {
        if !self.is_active() {
            return format!("{} has recovered. {}.", self.scope, self.traffic_text());
        }
        let since = since.map(|it| format!(" since {it}")).unwrap_or_default();
        let cause = match (self.cause, self.loss.filter(|it| *it >= 0.01), self.rtt_ms) {
            (Cause::Unreachable, ..) if self.machines.is_empty() => format!("has been down{since}"),
            (Cause::Unreachable, ..) => format!("has been unreachable{since}"),
            (Cause::Relayed, ..) => format!("has been failing{since}"),
            (Cause::Loss, Some(loss), _) => format!(
                "has lost {:.0}% of its packets{since} (round trip)",
                loss * 100.0
            ),
            (Cause::Loss, None, _) => format!("has lost packets{since}"),
            (Cause::LargePackets, ..) => format!("has lost its large packets{since}"),
            (Cause::Delay, _, Some(ms)) => format!("has been slow{since} ({ms:.0} ms round trip)"),
            (Cause::Delay, _, None) => format!("has been slow{since}"),
            (Cause::Pods, ..) => format!("has not forwarded packets to its pods{since}"),
            (Cause::Flapping, ..) => format!("has failed repeatedly{since}"),
        };
        format!("{} {cause}. {}.", self.scope, self.traffic_text())
    }

    fn traffic_text(&self) -> String {
        let not_avoided = |why| format!("Traffic does not avoid it: {why}");
        match self.traffic {
            TrafficResponse::Avoided => "Traffic avoids it".to_owned(),
            TrafficResponse::ReturnsIn(seconds) => format!("Traffic returns in {seconds} s"),
            TrafficResponse::AvoidedByManifest => {
                "The manifest tells traffic to avoid it".to_owned()
            }
            TrafficResponse::Relayed => "Traffic is relayed around it".to_owned(),
            TrafficResponse::Refused(obstacle) => not_avoided(obstacle_text(obstacle)),
            TrafficResponse::Undecided => {
                not_avoided("no majority of the witnesses has decided to act")
            }
            // Load balancers and Kubernetes notice unreachable machines by themselves.
            TrafficResponse::NoFailover
                if self.cause == Cause::Unreachable && !self.machines.is_empty() =>
            {
                "Fast failover is not enabled".to_owned()
            }
            TrafficResponse::NoFailover => not_avoided("fast failover is not enabled"),
            TrafficResponse::Unknown => {
                "It is unknown whether traffic avoids it: no witness reports its status".to_owned()
            }
        }
    }
}

fn obstacle_text(obstacle: Obstacle) -> &'static str {
    match obstacle {
        Obstacle::Disabled => "`spec.failover.degraded` is false",
        Obstacle::TooFewProviders => "that requires three providers",
        Obstacle::AvoidedByManifest => "the manifest already avoids another provider",
        Obstacle::OthersUnhealthy => "the other providers are not healthy either",
        Obstacle::TooFewPods => "the other providers have too few ready pods",
        Obstacle::TooManySwitches => "it was already avoided twice in ten minutes",
        Obstacle::Relayed => "the witnesses relay one of its paths instead",
    }
}

impl fmt::Display for IncidentScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Provider(name) => write!(f, "Provider {name}"),
            Self::Region(provider, region) => write!(f, "Region {region} of provider {provider}"),
            Self::Node(id) => {
                let id = id.as_str();
                write!(
                    f,
                    "Node {}",
                    id.split_once('/').map_or(id, |(_, rest)| rest)
                )
            }
            Self::Path(one, other) => write!(f, "The path between providers {one} and {other}"),
            Self::AllPaths => f.write_str("Every path between providers"),
        }
    }
}
