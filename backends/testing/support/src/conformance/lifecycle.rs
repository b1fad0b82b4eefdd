//! The rules for a resource's lifecycle: it is created once, matches its spec, is updated in place, and is deleted
//! unless it is in use.
//!
//! Each phase leaves the provider as the next phase expects it, even if a rule was violated.

use super::{ConformanceRun, error_class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{CallResult, ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::drift::RULES;
use quorate_model::resource::{FirewallRules, Kind, Resource};
use std::collections::BTreeMap;

fn provider_id(outcome: &CallResult) -> Option<&str> {
    match outcome {
        Ok(Reply::Exists(observed)) => Some(&observed.provider_id),
        Ok(_) | Err(_) => None,
    }
}

/// Returns the fields of a spec in the form in which a provider shows them.
fn fields(resource: &Resource) -> BTreeMap<String, String> {
    let spec = serde_json::to_value(&resource.spec).expect("a spec is plain data");
    let serde_json::Value::Object(map) = spec else {
        panic!("a spec is an object");
    };
    let text = |value: serde_json::Value| match value {
        serde_json::Value::String(text) => text,
        other => other.to_string(),
    };
    let mut fields: BTreeMap<_, _> = map
        .into_iter()
        .map(|(name, value)| (name, text(value)))
        .collect();
    if let Some(rules) = FirewallRules::of(&resource.spec) {
        fields.insert(RULES.to_owned(), rules.to_text());
    }
    fields
}

impl ConformanceRun<'_> {
    /// Checks that creation is idempotent: retries with the same key return the same resource.
    pub(super) async fn check_creation(
        &mut self,
        provider: &dyn ProviderAdapter,
    ) -> Vec<ProviderResource> {
        let mut created = Vec::new();
        for resource in self.sample.resources.clone() {
            let id = &resource.id;
            let key = self.new_key();
            let first = self.request(provider, Verb::Create, &resource, key).await;
            let again = self.request(provider, Verb::Create, &resource, key).await;
            let is_idempotent =
                provider_id(&first).is_some() && provider_id(&first) == provider_id(&again);
            self.expect(is_idempotent, || {
                format!("{id} was created twice with one key: {first:?}, then {again:?}")
            });
            let Some(observed) = self.until_running(provider, &resource).await else {
                continue;
            };
            let later = self.request(provider, Verb::Create, &resource, key).await;
            let is_stable = provider_id(&later) == Some(observed.provider_id.as_str());
            let is_stable = is_stable && provider_id(&first) == provider_id(&later);
            self.expect(!is_idempotent || is_stable, || {
                format!("{id} changed its id: {observed:?}, {later:?}")
            });
            self.check_matches_spec(&resource, &observed);
            created.push(observed);
        }
        created
    }

    /// Checks that the observed resource matches its spec.
    fn check_matches_spec(&mut self, resource: &Resource, observed: &ProviderResource) {
        let fingerprint = resource.spec.fingerprint_with(&self.sample.addresses);
        let shown = (&observed.id, observed.kind, observed.fingerprint);
        let expected = (&resource.id, resource.spec.kind(), fingerprint);
        self.expect(shown == expected, || {
            format!("{expected:?} is shown as {shown:?}")
        });
        let desired = fields(resource);
        for (name, value) in &observed.fields {
            let (id, wanted) = (&resource.id, desired.get(name));
            self.expect(wanted == Some(value), || {
                format!("{id}: {name} is shown as {value}, not {wanted:?}")
            });
        }
        if observed.kind == Kind::Machine {
            self.expect(observed.address.is_some(), || {
                format!("{} runs and has no address", resource.id)
            });
        }
    }

    /// Checks that the list shows each created resource once, as a read shows it, and that the owner is reported.
    pub(super) async fn check_listing(
        &mut self,
        provider: &dyn ProviderAdapter,
        created: &[ProviderResource],
    ) {
        let mut list = self.list(provider).await;
        for listed in &mut list {
            listed.fields.remove(ProviderResource::DISKS);
        }
        let mut created = created.to_vec();
        list.sort_by(|a, b| a.id.cmp(&b.id));
        created.sort_by(|a, b| a.id.cmp(&b.id));
        self.expect(list == created, || {
            format!("the list shows {list:?} instead of {created:?}")
        });
        let owners = provider.owners().await;
        let is_owner_listed = matches!(&owners, Ok(owners) if owners.contains(&self.sample.owner));
        self.expect(is_owner_listed, || {
            format!("resources exist, but their owners are {owners:?}")
        });
    }

    /// Checks that an update changes the resource in place, and can be repeated.
    pub(super) async fn check_updates(
        &mut self,
        provider: &dyn ProviderAdapter,
        created: &[ProviderResource],
    ) {
        for resource in self.sample.updates.clone() {
            let id = &resource.id;
            let key = self.new_key();
            for round in ["", " again"] {
                let updated = self.request(provider, Verb::Update, &resource, key).await;
                let is_accepted = matches!(updated, Ok(Reply::Done | Reply::Exists(_)));
                self.expect(is_accepted, || {
                    format!("{id} cannot be updated{round}: {updated:?}")
                });
            }
            let before = created.iter().find(|observed| observed.id == resource.id);
            let after = self.until_running(provider, &resource).await;
            let (Some(before), Some(after)) = (before, after) else {
                continue;
            };
            self.expect(before.provider_id == after.provider_id, || {
                format!("{id} was replaced by an update: {before:?}, {after:?}")
            });
            self.check_matches_spec(&resource, &after);
        }
    }

    /// Checks that a resource cannot be deleted while it is in use, then deletes all resources in reverse order, and
    /// checks that deletion is idempotent.
    pub(super) async fn check_deletion(&mut self, provider: &dyn ProviderAdapter) {
        let resources = self.sample.resources.clone();
        for resource in &resources {
            let id = &resource.id;
            if !self.sample.in_use.contains(id) {
                continue;
            }
            let key = self.new_key();
            let deleted = self.request(provider, Verb::Delete, resource, key).await;
            self.expect(error_class(&deleted) == Some(ErrorClass::Busy), || {
                format!("{id} is in use, but its deletion answers {deleted:?}")
            });
            self.until_running(provider, resource).await;
        }
        for resource in resources.iter().rev() {
            let id = &resource.id;
            self.delete_and_wait(provider, resource).await;
            let key = self.new_key();
            let again = self.request(provider, Verb::Delete, resource, key).await;
            self.expect(again == Ok(Reply::Done), || {
                format!("{id} is gone, but a second deletion answers {again:?}")
            });
        }
    }
}
