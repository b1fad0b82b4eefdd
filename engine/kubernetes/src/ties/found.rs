//! The ties to the old cloud that one object may have, and the advice for each case.

use super::TieKind;
use std::collections::BTreeSet;

/// A kind of tie, and the recommended action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Advice(pub(super) TieKind, pub(super) &'static str);

pub(super) const DATA: Advice = Advice(
    TieKind::Volume,
    "Copy or replicate the data to a volume of the new cluster before you shift traffic.",
);
pub(super) const STORAGE_CLASS: Advice = Advice(
    TieKind::StorageClass,
    "Use a StorageClass of the new cluster, or create one with this name there.",
);
pub(super) const SERVICE: Advice = Advice(
    TieKind::ManagedService,
    "Replace the service and move its data, or keep it and give the new nodes access to it.",
);
pub(super) const PRIVATE_HOST: Advice = Advice(
    TieKind::ManagedService,
    "Move what is behind this address, or give it an address that the new nodes can reach.",
);
pub(super) const ENDPOINTS: Advice = Advice(
    TieKind::ManagedService,
    "If you maintain its EndpointSlices yourself, recreate them with addresses that the new nodes can reach.",
);
pub(super) const PROVISIONED: Advice = Advice(
    TieKind::ManagedService,
    "Let only one cluster manage this cloud resource. Deleting the object can delete the resource and its data.",
);
pub(super) const IDENTITY: Advice = Advice(
    TieKind::Identity,
    "The new cluster has no cloud identity. Grant access in another way, such as credentials in a Secret.",
);
pub(super) const IMAGE: Advice = Advice(
    TieKind::Image,
    "Copy the image to an independent registry, or add credentials to `spec.kubernetes.registries`.",
);
pub(super) const PLACEMENT: Advice = Advice(
    TieKind::Placement,
    "Remove the constraint, or use a label and a value that the new nodes have.",
);
pub(super) const STATIC_POD: Advice = Advice(
    TieKind::Placement,
    "Its manifest is a file on the old node. Run it as a Deployment or a DaemonSet.",
);
pub(super) const LB_ADDRESS: Advice = Advice(
    TieKind::LoadBalancer,
    "The address changes. Add a listener with `service: true` for each port, and update DNS records and allowlists.",
);
pub(super) const NODE_PORT: Advice = Advice(
    TieKind::LoadBalancer,
    "If clients connect to the old nodes, add a listener with the node port as its `targetPort`, and send them there.",
);
pub(super) const LB_SETTING: Advice = Advice(
    TieKind::LoadBalancer,
    "Remove the setting. If it provides TLS or keeps the Service private, set that up again before you expose it.",
);
pub(super) const INGRESS: Advice = Advice(
    TieKind::Ingress,
    "Install an ingress or Gateway controller, and move routes, certificates and access rules to it.",
);
pub(super) const RESOURCE: Advice = Advice(
    TieKind::VendorResource,
    "Only the old platform acts on this. Leave it out, and replace its function if you need it.",
);
pub(super) const COMPONENT: Advice = Advice(
    TieKind::VendorResource,
    "This workload is part of the old platform. Do not move it.",
);

/// The condition under which a finding is a tie. It can depend on other objects, which may be read later.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Condition {
    Always,
    /// The named object is missing from the input. If it were present, it would be reported instead.
    Missing(String),
    /// The named object is in the input, and has a tie itself.
    Tied(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ObjectFindings {
    /// The controller for which the findings are reported.
    pub(super) owner: Option<String>,
    /// The possible ties, each with its advice, the tied part of the object, and the condition under which it counts.
    pub(super) ties: BTreeSet<(Advice, String, Condition)>,
    /// Why the object is active in both clusters, and the recommended action.
    pub(super) runs_twice: Option<(String, &'static str)>,
}

impl ObjectFindings {
    pub(super) fn add(&mut self, advice: Advice, detail: String) {
        self.ties.insert((advice, detail, Condition::Always));
    }
}
