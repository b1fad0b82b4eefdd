//! The rules for what a provider must not do: change the resources of other owners, or execute an invalid call.

use super::{ConformanceRun, error_class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{ErrorClass, Reply, Verb};

impl ConformanceRun<'_> {
    /// Checks that another owner's resources are neither listed nor changed, even if their names match the cluster's.
    pub(super) async fn leaves_other_owners_alone(&mut self, provider: &dyn ProviderAdapter) {
        let Some((other_adapter, other_resources)) = self.sample.other_owner.take() else {
            return;
        };
        let mut before = Vec::new();
        for resource in &other_resources {
            let id = &resource.id;
            let key = self.new_key();
            let created = self
                .request(other_adapter, Verb::Create, resource, key)
                .await;
            self.expect(created.is_ok(), || {
                format!("another owner cannot create {id}: {created:?}")
            });
            before.push(self.until_running(other_adapter, resource).await);
        }
        let problems = provider.preflight(&self.sample.resources).await.problems;
        self.expect(!problems.is_empty(), || {
            "preflight does not find taken names".to_owned()
        });
        for resource in &other_resources {
            let id = &resource.id;
            let key = self.new_key();
            let created = self.request(provider, Verb::Create, resource, key).await;
            self.expect(error_class(&created) == Some(ErrorClass::Exists), || {
                format!("the name of {id} is taken, but its creation answers {created:?}")
            });
            let observed = self.read(provider, resource).await;
            self.expect(observed == Ok(Reply::Absent), || {
                format!("{id} belongs to another owner, but is shown: {observed:?}")
            });
        }
        self.check_cannot_start(provider, "belongs to another owner")
            .await;
        let list = self.list(provider).await;
        self.expect(list.is_empty(), || {
            format!("resources of another owner are listed: {list:?}")
        });
        for resource in other_resources.iter().rev() {
            let id = &resource.id;
            let key = self.new_key();
            let deleted = self.request(provider, Verb::Delete, resource, key).await;
            self.expect(deleted == Ok(Reply::Done), || {
                format!("{id} is not ours, but its deletion answers {deleted:?}")
            });
        }
        for (resource, before) in other_resources.iter().zip(before) {
            let after = self.until_running(other_adapter, resource).await;
            let is_unchanged = after.as_ref() == before.as_ref();
            self.expect(is_unchanged, || {
                format!("another owner's resource changed from {before:?} to {after:?}")
            });
        }
        for resource in other_resources.iter().rev() {
            self.delete_and_wait(other_adapter, resource).await;
        }
    }

    /// Checks that each invalid call fails with the expected error class, and that a refused creation creates nothing.
    pub(super) async fn check_refusals(&mut self, provider: &dyn ProviderAdapter) {
        for (resource, expected) in self.sample.refused.clone() {
            let key = self.new_key();
            let created = self.request(provider, Verb::Create, &resource, key).await;
            self.expect(error_class(&created) == Some(expected), || {
                format!("{} must be refused as {expected}: {created:?}", resource.id)
            });
            let observed = self.read(provider, &resource).await;
            self.expect(observed == Ok(Reply::Absent), || {
                format!("{} was refused, but reads as {observed:?}", resource.id)
            });
        }
        let Some(resource) = self.sample.resources.first().cloned() else {
            return;
        };
        let other_verbs = [
            Verb::Probe,
            Verb::Read,
            Verb::Init,
            Verb::AddLearner,
            Verb::Promote,
            Verb::MoveLeader,
            Verb::RemoveMember,
            Verb::Drain,
            Verb::Evacuate,
        ];
        for verb in other_verbs {
            let key = self.new_key();
            let outcome = self.request(provider, verb, &resource, key).await;
            self.expect(error_class(&outcome) == Some(ErrorClass::Invalid), || {
                format!("{verb} is not for providers, but answers {outcome:?}")
            });
        }
    }
}
