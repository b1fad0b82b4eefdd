//! Adapters as the driver sees them: functions that respond to the engine's calls. The driver's caller builds them from
//! the crates that talk to providers, machines and the cluster.

use quorate_model::call::{AdapterId, Call, CallResult};
use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

/// Executes one call. The driver may drop the future at any await point; the next observation finds out what the call
/// had done by then.
pub type Adapter =
    Arc<dyn Fn(Arc<Call>) -> Pin<Box<dyn Future<Output = CallResult> + Send>> + Send + Sync>;

/// All adapters of a run.
#[derive(Clone)]
pub struct Adapters {
    /// The adapters for providers, by provider name.
    pub providers: BTreeMap<Arc<str>, Adapter>,
    /// The adapter that reaches machines over SSH.
    pub machines: Adapter,
    /// The adapter for the Kubernetes API and etcd, if the manifest has Kubernetes.
    pub cluster: Option<Adapter>,
}

impl fmt::Debug for Adapters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let providers: Vec<_> = self.providers.keys().collect();
        f.debug_struct("Adapters")
            .field("providers", &providers)
            .field("cluster", &self.cluster.is_some())
            .finish_non_exhaustive()
    }
}

impl Adapters {
    /// The adapter with this id.
    ///
    /// # Panics
    /// If there is no such adapter. The driver rules that out before it starts the engine.
    pub(super) fn get(&self, id: &AdapterId) -> &Adapter {
        let adapter = match id {
            AdapterId::Provider(name) => self.providers.get(name),
            AdapterId::Machines => Some(&self.machines),
            AdapterId::Cluster => self.cluster.as_ref(),
        };
        adapter.unwrap_or_else(|| panic!("the driver has an adapter for {id}"))
    }
}
