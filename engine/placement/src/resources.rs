//! Amounts of resources, keyed by their Kubernetes names.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// CPU in millicores, and every other resource in its own unit: bytes, pods, GPUs.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ResourceList(pub BTreeMap<String, u64>);

impl ResourceList {
    /// The name of CPU.
    pub const CPU: &str = "cpu";
    /// The name of memory.
    pub const MEMORY: &str = "memory";
    /// The name of the space for logs, writable layers and `emptyDir` volumes.
    pub const EPHEMERAL_STORAGE: &str = "ephemeral-storage";
    /// The name of a node's pod limit.
    pub const PODS: &str = "pods";

    /// Creates a list with CPU in millicores and memory in bytes.
    #[must_use]
    pub fn new(cpu: u64, memory: u64) -> Self {
        let list = Self::default().with(Self::CPU, cpu);
        list.with(Self::MEMORY, memory)
    }

    /// Returns the list with a resource set to this amount.
    #[must_use]
    pub fn with(mut self, name: &str, amount: u64) -> Self {
        self.0.insert(name.to_owned(), amount);
        self
    }

    /// The amount of a resource; 0 if it is not listed.
    #[must_use]
    pub fn get(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }
}
