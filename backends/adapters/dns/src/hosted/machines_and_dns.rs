//! Combines a provider's machine adapter and DNS adapter, which know nothing of each other.

use quorate_adapter_contract::{BoxFuture, NoteHandler, Owner, PreflightReport, ProviderAdapter};
use quorate_model::call::{AdapterLimits, ApiError, Call, CallResult, Reply, Verb};
use quorate_model::resource::{Kind, Resource};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Sends each call to the adapter for its kind of resource.
pub struct MachinesAndDns {
    machines: Arc<dyn ProviderAdapter>,
    dns: Arc<dyn ProviderAdapter>,
}

impl MachinesAndDns {
    /// Combines the two adapters of one provider instance.
    #[must_use]
    pub fn new(machines: Arc<dyn ProviderAdapter>, dns: Arc<dyn ProviderAdapter>) -> Self {
        Self { machines, dns }
    }

    async fn execute(&self, call: &Call) -> CallResult {
        match (call.verb, call.kind) {
            (Verb::List, _) => {
                let (mut all, records) =
                    (self.machines.call(call).await?, self.dns.call(call).await?);
                if let (Reply::List(all), Reply::List(records)) = (&mut all, records) {
                    all.extend(records);
                }
                Ok(all)
            }
            (_, Kind::RecordSet) => self.dns.call(call).await,
            _ => self.machines.call(call).await,
        }
    }
}

impl ProviderAdapter for MachinesAndDns {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(self.execute(call))
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            let is_record = |it: &&Arc<Resource>| it.spec.kind() == Kind::RecordSet;
            let records: Vec<_> = desired.iter().filter(is_record).cloned().collect();
            let others = desired.iter().filter(|it| !is_record(it));
            let others: Vec<_> = others.cloned().collect();
            let mut report = self.machines.preflight(&others).await;
            report.merge(self.dns.preflight(&records).await);
            report
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            let mut owners = BTreeSet::from_iter(self.machines.owners().await?);
            owners.extend(self.dns.owners().await?);
            Ok(owners.into_iter().collect())
        })
    }

    fn account(&self) -> BoxFuture<'_, Result<Option<String>, ApiError>> {
        self.machines.account()
    }

    /// Watches only DNS records, because the engine watches the machines.
    fn watch(self: Arc<Self>, note: NoteHandler) -> BoxFuture<'static, ()> {
        Arc::clone(&self.dns).watch(note)
    }

    /// DNS calls are few, so only the machine adapter's limits apply.
    fn limit(&self) -> Option<AdapterLimits> {
        self.machines.limit()
    }
}
