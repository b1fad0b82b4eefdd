//! Finds *ties*: dependencies of a cluster's objects on its current cloud, each with advice for a migration.
//!
//! Ties are found while objects are read, because most are in fields that are discarded afterwards. This module does
//! not depend on the new cluster, and never reads the content of a Secret.

mod addresses;
mod collector;
mod fields;
mod found;
mod object;
#[cfg(test)]
mod tests;
mod text;
mod vendors;

pub use collector::Collector;
pub use vendors::is_tied_label;
pub(crate) use vendors::unknown_vendor;

use crate::kind::Kind;
use serde::Serialize;

/// The built-in kinds that are read only to find ties, each with its API path and its plural resource name.
pub const EXTRA_KINDS: [(&str, &str, &str); 4] = [
    ("ServiceAccount", "/api/v1", "serviceaccounts"),
    ("ConfigMap", "/api/v1", "configmaps"),
    ("Ingress", "/apis/networking.k8s.io/v1", "ingresses"),
    (
        "IngressClass",
        "/apis/networking.k8s.io/v1",
        "ingressclasses",
    ),
];

/// The kubectl command that prints all built-in kinds that can have ties.
#[must_use]
pub fn dump_command() -> String {
    Kind::dump_command().replacen(",configmaps", ",serviceaccounts,configmaps", 1)
}

/// The result of a search for ties. No text in it has control characters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Ties {
    /// The ties, sorted by kind and object.
    pub ties: Vec<Tie>,
    /// The workloads that are active in both clusters during a migration.
    pub runs_twice: Vec<RunsTwice>,
    /// The things that were not checked and could have more ties, as noun phrases.
    pub not_checked: Vec<String>,
}

/// A dependency on the current cloud, which does not work unchanged in another cloud.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Tie {
    /// The kind of the tie.
    pub kind: TieKind,
    /// The object to change, such as `Deployment shop/web`.
    pub object: String,
    /// The part of the object that is tied.
    pub detail: String,
    /// The recommended action.
    pub action: &'static str,
}

/// A workload that is active without receiving traffic, and so runs in both clusters during a migration.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct RunsTwice {
    /// The object, such as `CronJob shop/invoices`.
    pub object: String,
    /// The reason why the workload is active.
    pub detail: String,
    /// The recommended action.
    pub action: &'static str,
}

/// The kinds of ties. Those that concern data come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum TieKind {
    /// Data that stays in the old cloud.
    Volume,
    /// A StorageClass that needs the old infrastructure, or a reference to one.
    StorageClass,
    /// A service outside of the cluster.
    ManagedService,
    /// Credentials that the vendor gives to pods.
    Identity,
    /// An image in the vendor's registry.
    Image,
    /// A scheduling constraint that names old nodes.
    Placement,
    /// A load balancer, or its settings.
    LoadBalancer,
    /// The vendor's implementation of Ingress or of the Gateway API.
    Ingress,
    /// A component or a custom resource of the old platform.
    VendorResource,
}

impl TieKind {
    /// The heading for ties of this kind.
    #[must_use]
    pub fn title(self) -> &'static str {
        match self {
            Self::Volume => "Volumes",
            Self::StorageClass => "Storage classes",
            Self::ManagedService => "Managed services",
            Self::Identity => "Workload identities",
            Self::Image => "Images",
            Self::Placement => "Node selection",
            Self::LoadBalancer => "Load balancers",
            Self::Ingress => "Ingress",
            Self::VendorResource => "Platform components",
        }
    }
}
