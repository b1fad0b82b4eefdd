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

/// What precedes the name of an add-on in its id.
const ADDON: &str = "addon.";

/// One step of a node towards new certificate authorities. No node takes one before all others have taken
/// the one before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CaRotationStep {
    /// Make them, on one control plane.
    Make,
    /// Trust them beside the old ones.
    Trust,
    /// Get all certificates from them.
    Use,
    /// No longer trust the old ones.
    Forget,
}

impl CaRotationStep {
    const ALL: [Self; 4] = [Self::Make, Self::Trust, Self::Use, Self::Forget];

    /// The last part of its ids.
    fn part(self) -> &'static str {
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
    /// The id with this path.
    #[must_use]
    pub fn new(path: impl AsRef<str>) -> Self {
        Self(Arc::from(path.as_ref()))
    }

    /// The resource `name` below this one.
    #[must_use]
    pub fn child(&self, name: &str) -> Self {
        let mut path = String::with_capacity(self.0.len() + 1 + name.len());
        path.push_str(&self.0);
        path.push('/');
        path.push_str(name);
        Self(path.into())
    }

    /// The certificates of the control plane on this machine: a part without a spec, which an update
    /// renews.
    #[must_use]
    pub fn certificates(&self) -> Self {
        self.child(CERTIFICATES)
    }

    /// Whether it names such certificates.
    #[must_use]
    pub fn is_certificates(&self) -> bool {
        self.0.rsplit('/').next() == Some(CERTIFICATES)
    }

    /// A step of the node on this machine towards new certificate authorities: a part without a spec,
    /// which an update takes.
    #[must_use]
    pub fn authorities(&self, step: CaRotationStep) -> Self {
        self.child(step.part())
    }

    /// The step, if it names one.
    #[must_use]
    pub fn ca_rotation_step(&self) -> Option<CaRotationStep> {
        let part = self.0.rsplit('/').next();
        let mut steps = CaRotationStep::ALL.into_iter();
        steps.find(|step| part == Some(step.part()) && *self != self.machine())
    }

    /// The operating system of this machine: a part without a spec, which an update reboots.
    #[must_use]
    pub fn system(&self) -> Self {
        self.child(SYSTEM)
    }

    /// Whether it names such a system.
    #[must_use]
    pub fn is_system(&self) -> bool {
        self.0.rsplit('/').next() == Some(SYSTEM) && *self != self.machine()
    }

    /// The `providerID` of this machine's Node. A cloud controller manager deletes a Node that is not ready and that it does
    /// not find in its own account and region. It cannot look up an ID with this scheme, so it keeps the Node.
    #[must_use]
    pub fn provider_id(&self) -> String {
        format!("quorate://{self}")
    }

    /// The provider ID and the instance type label of this machine's Node: a part that an update adds. The spec of its
    /// step is that of the machine, with the type that it really has.
    #[must_use]
    pub fn node_identity(&self) -> Self {
        self.child("node-identity")
    }

    /// The serving certificate of this machine's kubelet: a part without a spec, which an update renews.
    #[must_use]
    pub fn kubelet_certificate(&self) -> Self {
        self.child(KUBELET_CERTIFICATE)
    }

    /// Whether it names such a certificate.
    #[must_use]
    pub fn is_kubelet_certificate(&self) -> bool {
        self.0.rsplit('/').next() == Some(KUBELET_CERTIFICATE) && *self != self.machine()
    }

    /// The binaries of this machine's agents: a part that an update replaces. The spec of its step is that of the failover
    /// agent, if the machine has one.
    #[must_use]
    pub fn agents(&self) -> Self {
        self.child(AGENTS)
    }

    /// Whether it names such binaries.
    #[must_use]
    pub fn is_agents(&self) -> bool {
        self.0.rsplit('/').next() == Some(AGENTS) && *self == self.machine().agents()
    }

    /// Ceph's monitor on this machine: a part without a spec, which an update moves to another machine.
    #[must_use]
    pub fn monitor(&self) -> Self {
        self.child(MONITOR)
    }

    /// Whether it names such a monitor.
    #[must_use]
    pub fn is_monitor(&self) -> bool {
        *self == self.machine().monitor()
    }

    /// A local PersistentVolume of this machine: a part without a spec, which stands for the volumes that move with it.
    #[must_use]
    pub fn volume(&self, name: &str) -> Self {
        self.child(&format!("volume-{name}"))
    }

    /// The name of that PersistentVolume.
    #[must_use]
    pub fn moved_volume(&self) -> Option<&str> {
        self.0[self.slashes().nth(2)?..].strip_prefix("/volume-")
    }

    /// The database replicas on this machine: a part without a spec. An update rolls their removal back.
    #[must_use]
    pub fn replicas(&self) -> Self {
        self.child("replicas")
    }

    /// The retained volumes of database replicas on this machine: a part without a spec, which an update releases.
    #[must_use]
    pub fn retained_volumes(&self) -> Self {
        self.child("retained-volumes")
    }

    /// Whether it names such replicas or such volumes.
    #[must_use]
    pub fn is_of_databases(&self) -> bool {
        *self == self.machine().replicas() || *self == self.machine().retained_volumes()
    }

    /// Rook's operator in the cluster of this name: a part without a spec, which an update restarts.
    #[must_use]
    pub fn rook_operator(cluster: &str) -> Self {
        Self::new(cluster).child(ROOK_OPERATOR)
    }

    /// Whether it names such an operator.
    #[must_use]
    pub fn is_rook_operator(&self) -> bool {
        self.0.split_once('/').map(|(_, part)| part) == Some(ROOK_OPERATOR)
    }

    /// An add-on of the cluster of this name.
    #[must_use]
    pub fn addon(cluster: &str, name: &str) -> Self {
        Self::new(format!("{cluster}/{ADDON}{name}"))
    }

    /// The name of the add-on, if it names one.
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

    /// Whether it names a resource that providers list. Such ids have three parts, such as
    /// `shop/htz-cp/1` and `shop/dns.cf/example.com`. Parts of a machine have four, and parts of
    /// the whole cluster two.
    #[must_use]
    pub fn at_provider(&self) -> bool {
        self.slashes().count() == 2
    }

    /// The pool of a machine or of its part: `htz-cp` for `shop/htz-cp/1`.
    #[must_use]
    pub fn pool(&self) -> &str {
        let mut slashes = self.slashes();
        let begin = slashes.next().map_or(self.0.len(), |at| at + 1);
        &self.0[begin..slashes.next().unwrap_or(self.0.len())]
    }

    /// The machine of a resource: `shop/htz-cp/1` for `shop/htz-cp/1/etcd` and for itself.
    #[must_use]
    pub fn machine(&self) -> Self {
        match self.slashes().nth(2) {
            Some(end) => Self::new(&self.0[..end]),
            None => self.clone(),
        }
    }

    /// The places of its slashes.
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
            assert_eq!(machine.authorities(step).ca_rotation_step(), Some(step));
        }
        assert_eq!(machine.certificates().ca_rotation_step(), None);
    }
}
