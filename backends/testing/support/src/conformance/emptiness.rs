//! The rules for an account without resources of ours, before the first one and after the last.

use super::{ConformanceRun, class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::resource::Resource;
use std::sync::Arc;

impl ConformanceRun<'_> {
    /// The account is empty, preflight finds no problem, and missing resources are reported as
    /// missing.
    pub(super) async fn starts_empty(&mut self, provider: &dyn ProviderAdapter) {
        let list = self.list(provider).await;
        self.expect(list.is_empty(), || {
            format!("the account is not empty at first: {list:?}")
        });
        let problems = provider.preflight(&self.sample.resources).await.problems;
        self.expect(problems.is_empty(), || {
            format!("preflight reports problems of a valid manifest: {problems:?}")
        });
        for resource in self.sample.resources.clone() {
            let observed = self.read(provider, &resource).await;
            self.expect(observed == Ok(Reply::Absent), || {
                format!(
                    "{} was never created, but reads as {observed:?}",
                    resource.id
                )
            });
        }
        for resource in self.sample.updates.clone() {
            let key = self.key();
            let updated = self.ask(provider, Verb::Update, &resource, key).await;
            self.expect(class(&updated) == Some(ErrorClass::NotFound), || {
                format!(
                    "{} does not exist, but its update answers {updated:?}",
                    resource.id
                )
            });
        }
    }

    /// Nothing is left, and the names can be used again.
    pub(super) async fn leaves_nothing_behind(&mut self, provider: &dyn ProviderAdapter) {
        self.nothing_left(provider).await;
        let Some(resource) = self.sample.resources.first().cloned() else {
            return;
        };
        self.creates_again(provider, &resource).await;
        self.nothing_left(provider).await;
    }

    async fn creates_again(&mut self, provider: &dyn ProviderAdapter, resource: &Arc<Resource>) {
        let key = self.key();
        let made = self.ask(provider, Verb::Create, resource, key).await;
        self.expect(matches!(made, Ok(Reply::Exists(_))), || {
            format!("{} cannot be created again: {made:?}", resource.id)
        });
        self.until_running(provider, resource).await;
        self.until_gone(provider, resource).await;
    }

    async fn nothing_left(&mut self, provider: &dyn ProviderAdapter) {
        let list = self.list(provider).await;
        self.expect(list.is_empty(), || {
            format!("resources are left at the end: {list:?}")
        });
        let owners = provider.owners().await;
        let unknown = matches!(&owners, Ok(owners) if !owners.contains(&self.sample.owner));
        self.expect(unknown, || {
            format!("nothing is left, but there are owners: {owners:?}")
        });
    }
}
