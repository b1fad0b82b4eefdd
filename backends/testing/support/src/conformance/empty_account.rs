//! The rules for an empty account, before the first creation and after the last deletion.

use super::{ConformanceRun, error_class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{ErrorClass, Reply, Verb};
use quorate_model::resource::Resource;
use std::sync::Arc;

impl ConformanceRun<'_> {
    /// Checks that the account is empty, preflight finds no problem, and missing resources are reported as missing.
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
            let id = &resource.id;
            let observed = self.read(provider, &resource).await;
            self.expect(observed == Ok(Reply::Absent), || {
                format!("{id} was never created, but reads as {observed:?}")
            });
        }
        for resource in self.sample.updates.clone() {
            let id = &resource.id;
            let key = self.new_key();
            let updated = self.request(provider, Verb::Update, &resource, key).await;
            self.expect(error_class(&updated) == Some(ErrorClass::NotFound), || {
                format!("{id} does not exist, but its update answers {updated:?}")
            });
        }
    }

    /// Checks that no resource is left, and that a deleted resource's name can be reused.
    pub(super) async fn leaves_nothing_behind(&mut self, provider: &dyn ProviderAdapter) {
        self.check_nothing_left(provider).await;
        let Some(resource) = self.sample.resources.first().cloned() else {
            return;
        };
        self.creates_again(provider, &resource).await;
        self.check_nothing_left(provider).await;
    }

    async fn creates_again(&mut self, provider: &dyn ProviderAdapter, resource: &Arc<Resource>) {
        let key = self.new_key();
        let created = self.request(provider, Verb::Create, resource, key).await;
        self.expect(matches!(created, Ok(Reply::Exists(_))), || {
            format!("{} cannot be created again: {created:?}", resource.id)
        });
        self.until_running(provider, resource).await;
        self.delete_and_wait(provider, resource).await;
    }

    async fn check_nothing_left(&mut self, provider: &dyn ProviderAdapter) {
        let list = self.list(provider).await;
        self.expect(list.is_empty(), || {
            format!("resources are left at the end: {list:?}")
        });
        let owners = provider.owners().await;
        let has_no_owner = matches!(&owners, Ok(owners) if !owners.contains(&self.sample.owner));
        self.expect(has_no_owner, || {
            format!("nothing is left, but there are owners: {owners:?}")
        });
    }
}
