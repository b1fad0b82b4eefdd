//! One provider for machines and names, whose adapters know nothing of each other.

use quorate_adapter_contract::{BoxFuture, NoteHandler, Owner, PreflightReport, ProviderAdapter};
use quorate_model::call::{AdapterLimits, ApiError, Call, CallResult, Reply, Verb};
use quorate_model::resource::{Kind, Resource};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Sends each call to the adapter for its kind of resource.
pub struct MachinesAndDns {
    machines: Arc<dyn ProviderAdapter>,
    names: Arc<dyn ProviderAdapter>,
}

impl MachinesAndDns {
    /// From both adapters of one provider instance.
    #[must_use]
    pub fn new(machines: Arc<dyn ProviderAdapter>, names: Arc<dyn ProviderAdapter>) -> Self {
        Self { machines, names }
    }

    async fn answer(&self, call: &Call) -> CallResult {
        match (call.verb, call.kind) {
            (Verb::List, _) => {
                let (mut all, names) = (
                    self.machines.call(call).await?,
                    self.names.call(call).await?,
                );
                if let (Reply::List(all), Reply::List(names)) = (&mut all, names) {
                    all.extend(names);
                }
                Ok(all)
            }
            (_, Kind::RecordSet) => self.names.call(call).await,
            _ => self.machines.call(call).await,
        }
    }
}

impl ProviderAdapter for MachinesAndDns {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.answer(call))
    }

    fn preflight<'a>(&'a self, wanted: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            let is_name = |it: &&Arc<Resource>| it.spec.kind() == Kind::RecordSet;
            let names: Vec<_> = wanted.iter().filter(is_name).cloned().collect();
            let others = wanted.iter().filter(|it| !is_name(it));
            let others: Vec<_> = others.cloned().collect();
            let mut report = self.machines.preflight(&others).await;
            report.merge(self.names.preflight(&names).await);
            report
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            let mut owners = BTreeSet::from_iter(self.machines.owners().await?);
            owners.extend(self.names.owners().await?);
            Ok(owners.into_iter().collect())
        })
    }

    fn account(&self) -> BoxFuture<'_, Result<Option<String>, ApiError>> {
        self.machines.account()
    }

    /// Machines are watched by the engine.
    fn watch(self: Arc<Self>, note: NoteHandler) -> BoxFuture<'static, ()> {
        Arc::clone(&self.names).watch(note)
    }

    /// Calls for names are few.
    fn limit(&self) -> Option<AdapterLimits> {
        self.machines.limit()
    }
}
