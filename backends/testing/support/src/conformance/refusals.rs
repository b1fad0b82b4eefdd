//! The rules for what a provider must not do: change the resources of other owners, or execute an invalid call.

use super::{ConformanceRun, error_class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{ErrorClass, Reply, Verb};

impl ConformanceRun<'_> {
    /// Resources of another owner are never listed as the cluster's and never changed, even with the same names.
    pub(super) async fn leaves_other_owners_alone(&mut self, provider: &dyn ProviderAdapter) {
        let Some((other, theirs)) = self.sample.other_owner.take() else {
            return;
        };
        let mut before = Vec::new();
        for resource in &theirs {
            let id = &resource.id;
            let key = self.new_key();
            let created = self.request(other, Verb::Create, resource, key).await;
            self.expect(created.is_ok(), || {
                format!("another owner cannot create {id}: {created:?}")
            });
            before.push(self.until_running(other, resource).await);
        }
        let problems = provider.preflight(&self.sample.resources).await.problems;
        self.expect(!problems.is_empty(), || {
            "preflight does not find taken names".to_owned()
        });
        for resource in &theirs {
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
        for resource in theirs.iter().rev() {
            let id = &resource.id;
            let key = self.new_key();
            let deleted = self.request(provider, Verb::Delete, resource, key).await;
            self.expect(deleted == Ok(Reply::Done), || {
                format!("{id} is not ours, but its deletion answers {deleted:?}")
            });
        }
        for (resource, before) in theirs.iter().zip(before) {
            let after = self.until_running(other, resource).await;
            let same = after.as_ref() == before.as_ref();
            self.expect(same, || {
                format!("another owner's resource changed from {before:?} to {after:?}")
            });
        }
        for resource in theirs.iter().rev() {
            self.delete_and_wait(other, resource).await;
        }
    }

    /// Every refusal has its error class and creates nothing.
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
