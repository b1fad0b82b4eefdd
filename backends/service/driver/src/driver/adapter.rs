//! Adapters as the driver sees them: functions that answer the engine's calls. Its caller makes
//! them from the crates that talk to providers, machines and the cluster.

use quorate_model::call::{AdapterId, Call, CallResult};
use std::collections::BTreeMap;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

/// Answers one call. The driver may drop the future at any await; the next observation finds out
/// what the call has done by then.
pub type Adapter =
    Arc<dyn Fn(Arc<Call>) -> Pin<Box<dyn Future<Output = CallResult> + Send>> + Send + Sync>;

/// All adapters of a run.
#[derive(Clone)]
pub struct Adapters {
    /// Providers, by the name of the instance.
    pub providers: BTreeMap<Arc<str>, Adapter>,
    /// Machines, over ssh.
    pub machines: Adapter,
    /// The Kubernetes API and etcd, where there is a cluster.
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
    /// If there is none: the driver checks that before it starts the engine.
    pub(super) fn of(&self, id: &AdapterId) -> &Adapter {
        let adapter = match id {
            AdapterId::Provider(name) => self.providers.get(name),
            AdapterId::Machines => Some(&self.machines),
            AdapterId::Cluster => self.cluster.as_ref(),
        };
        adapter.unwrap_or_else(|| panic!("the driver has an adapter for {id}"))
    }
}
