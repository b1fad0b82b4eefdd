//! Which pods a drain evicts, and which it leaves on their node.

/// The properties of a pod that matter for a drain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DrainedPod {
    /// The pod belongs to a DaemonSet, whose controller would recreate it on the cordoned node.
    pub is_daemon: bool,
    /// The pod is a static pod, which cannot be deleted through the API.
    pub is_static: bool,
    /// The pod has succeeded or failed.
    pub is_finished: bool,
}

impl DrainedPod {
    /// Whether a drain evicts the pod and waits until it is gone.
    #[must_use]
    pub fn is_evicted(self) -> bool {
        !(self.is_daemon || self.is_static || self.is_finished)
    }
}
