//! Stable ids of resources.

use crate::random::hash_name;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The last part of the id of a control plane's certificates.
const CERTIFICATES: &str = "certificates";

/// The last part of the id of a machine's operating system.
const SYSTEM: &str = "system";
const MONITOR: &str = "monitor";
const KUBELET_CERTIFICATE: &str = "kubelet-certificate";
const AGENTS: &str = "agents";
const ROOK_OPERATOR: &str = "rook-operator";

/// The prefix of an add-on's name in its id.
const ADDON: &str = "addon.";

/// One step of a node in a CA rotation. No node takes a step until all nodes have taken the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CaRotationStep {
    /// Create the new CAs, on one control plane node.
    Make,
    /// Trust the new CAs in addition to the old ones.
    Trust,
    /// Reissue all certificates from the new CAs.
    Use,
    /// Stop trusting the old CAs.
    Forget,
}

impl CaRotationStep {
    const ALL: [Self; 4] = [Self::Make, Self::Trust, Self::Use, Self::Forget];

    /// Returns the last segment of the step's resource id.
    fn segment(self) -> &'static str {
        match self {
            Self::Make => "make-authorities",
            Self::Trust => "trust-authorities",
            Self::Use => "use-authorities",
            Self::Forget => "forget-authorities",
        }
    }
}

/// A stable path: `shop/htz-cp/1` is a machine, `shop/htz-cp/1/etcd` the etcd member on it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ResourceId(Arc<str>);

impl ResourceId {
    /// Creates an id from a path.
    #[must_use]
    pub fn new(path: impl AsRef<str>) -> Self {
        Self(Arc::from(path.as_ref()))
    }

    /// Returns this id with `name` appended as another segment.
    #[must_use]
    pub fn child(&self, name: &str) -> Self {
        let mut path = String::with_capacity(self.0.len() + 1 + name.len());
        path.push_str(&self.0);
        path.push('/');
        path.push_str(name);
        Self(path.into())
    }

    /// Returns the id of this machine's control plane certificates. They have no spec; an update renews them.
    #[must_use]
    pub fn certificates(&self) -> Self {
        self.child(CERTIFICATES)
    }

    /// Whether this is the id of control plane certificates.
    #[must_use]
    pub fn is_certificates(&self) -> bool {
        self.0.rsplit('/').next() == Some(CERTIFICATES)
    }

    /// Returns the id of a CA rotation step of this machine's node. It has no spec; an update performs the step.
    #[must_use]
    pub fn ca_rotation(&self, step: CaRotationStep) -> Self {
        self.child(step.segment())
    }

    /// Returns the CA rotation step that this id names, if any.
    #[must_use]
    pub fn ca_rotation_step(&self) -> Option<CaRotationStep> {
        let last = self.0.rsplit('/').next();
        let mut steps = CaRotationStep::ALL.into_iter();
        steps.find(|step| last == Some(step.segment()) && *self != self.machine())
    }

    /// Returns the id of this machine's operating system. It has no spec; an update reboots the machine.
    #[must_use]
    pub fn system(&self) -> Self {
        self.child(SYSTEM)
    }

    /// Whether this is the id of a machine's operating system.
    #[must_use]
    pub fn is_system(&self) -> bool {
        self.0.rsplit('/').next() == Some(SYSTEM) && *self != self.machine()
    }

    /// The `providerID` of this machine's Node. A cloud controller manager deletes a NotReady Node that is not in its
    /// own account and region. It cannot look up an ID with the scheme `quorate://`, so it keeps the Node.
    #[must_use]
    pub fn provider_id(&self) -> String {
        format!("quorate://{self}")
    }

    /// Returns the id of the update that adds the `providerID` and the instance type label to this machine's Node. The
    /// step's spec is that of the machine, with its actual type.
    #[must_use]
    pub fn node_identity(&self) -> Self {
        self.child("node-identity")
    }

    /// Returns the id of the serving certificate of this machine's kubelet. It has no spec; an update renews it.
    #[must_use]
    pub fn kubelet_certificate(&self) -> Self {
        self.child(KUBELET_CERTIFICATE)
    }

    /// Whether this is the id of a kubelet's serving certificate.
    #[must_use]
    pub fn is_kubelet_certificate(&self) -> bool {
        self.0.rsplit('/').next() == Some(KUBELET_CERTIFICATE) && *self != self.machine()
    }

    /// Returns the id of this machine's agent binaries, which an update replaces. The step's spec is that of the
    /// failover agent, if the machine has one.
    #[must_use]
    pub fn agents(&self) -> Self {
        self.child(AGENTS)
    }

    /// Whether this is the id of a machine's agent binaries.
    #[must_use]
    pub fn is_agents(&self) -> bool {
        self.0.rsplit('/').next() == Some(AGENTS) && *self == self.machine().agents()
    }

    /// Returns the id of this machine's Ceph monitor. It has no spec; an update moves it to another machine.
    #[must_use]
    pub fn monitor(&self) -> Self {
        self.child(MONITOR)
    }

    /// Whether this is the id of a Ceph monitor.
    #[must_use]
    pub fn is_monitor(&self) -> bool {
        *self == self.machine().monitor()
    }

    /// Returns the id of a local PersistentVolume on this machine. It has no spec; its step moves the volume group.
    #[must_use]
    pub fn volume(&self, name: &str) -> Self {
        self.child(&format!("volume-{name}"))
    }

    /// Returns the name of the PersistentVolume, if this id was made by [`Self::volume`].
    #[must_use]
    pub fn moved_volume(&self) -> Option<&str> {
        self.0[self.slashes().nth(2)?..].strip_prefix("/volume-")
    }

    /// Returns the id of this machine's database replicas. They have no spec; an update rolls back their removal.
    #[must_use]
    pub fn replicas(&self) -> Self {
        self.child("replicas")
    }

    /// Returns the id of this machine's retained replica volumes. They have no spec; an update releases them.
    #[must_use]
    pub fn retained_volumes(&self) -> Self {
        self.child("retained-volumes")
    }

    /// Whether this is the id of a machine's database replicas or of their retained volumes.
    #[must_use]
    pub fn is_of_databases(&self) -> bool {
        *self == self.machine().replicas() || *self == self.machine().retained_volumes()
    }

    /// Returns the id of a cluster's Rook operator. It has no spec; an update restarts it.
    #[must_use]
    pub fn rook_operator(cluster: &str) -> Self {
        Self::new(cluster).child(ROOK_OPERATOR)
    }

    /// Whether this is the id of the Rook operator.
    #[must_use]
    pub fn is_rook_operator(&self) -> bool {
        self.0.split_once('/').map(|(_, part)| part) == Some(ROOK_OPERATOR)
    }

    /// Returns the id of a cluster's add-on.
    #[must_use]
    pub fn addon(cluster: &str, name: &str) -> Self {
        Self::new(format!("{cluster}/{ADDON}{name}"))
    }

    /// Returns the name of the add-on, if this is the id of one.
    #[must_use]
    pub fn addon_name(&self) -> Option<&str> {
        self.0.split_once('/')?.1.strip_prefix(ADDON)
    }

    /// The path.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A hash that is equal in every run and on every machine.
    #[must_use]
    pub fn stable_hash(&self) -> u64 {
        hash_name(&self.0)
    }

    /// Whether this is the id of a resource that providers list. Such ids have three segments, such as `shop/htz-cp/1`
    /// and `shop/dns.cf/example.com`. Resources on a machine have four, and cluster-wide resources have two.
    #[must_use]
    pub fn at_provider(&self) -> bool {
        self.slashes().count() == 2
    }

    /// Returns the pool of a machine or of a resource on it: `htz-cp` for `shop/htz-cp/1`.
    #[must_use]
    pub fn pool(&self) -> &str {
        let mut slashes = self.slashes();
        let start = slashes.next().map_or(self.0.len(), |at| at + 1);
        &self.0[start..slashes.next().unwrap_or(self.0.len())]
    }

    /// The machine of a resource: `shop/htz-cp/1` for `shop/htz-cp/1/etcd` and for itself.
    #[must_use]
    pub fn machine(&self) -> Self {
        match self.slashes().nth(2) {
            Some(end) => Self::new(&self.0[..end]),
            None => self.clone(),
        }
    }

    /// Returns the byte positions of the slashes in the path.
    fn slashes(&self) -> impl Iterator<Item = usize> {
        let bytes = self.0.bytes().enumerate();
        bytes.filter_map(|(at, byte)| (byte == b'/').then_some(at))
    }
}

impl fmt::Display for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_of_a_resource_id() {
        let machine = ResourceId::new("shop/htz-cp/1");
        assert_eq!(machine.child("etcd").machine(), machine);
        assert_eq!(machine.machine(), machine);
        assert!(machine.certificates().is_certificates() && !machine.is_certificates());
        assert!(machine.system().is_system() && !machine.is_system());
        assert!(!ResourceId::new("shop/dns.cf/system").is_system());
        for step in CaRotationStep::ALL {
            assert_eq!(machine.ca_rotation(step).ca_rotation_step(), Some(step));
        }
        assert_eq!(machine.certificates().ca_rotation_step(), None);
    }
}
