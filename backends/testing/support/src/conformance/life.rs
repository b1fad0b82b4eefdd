//! The rules for what a provider makes: created once, shown as wanted, updated in place, and deleted unless it
//! is in use.
//!
//! Each phase leaves the provider as the next one expects it, even if a rule was broken.

use super::{ConformanceRun, class};
use quorate_adapter_contract::ProviderAdapter;
use quorate_model::call::{CallResult, ErrorClass, ProviderResource, Reply, Verb};
use quorate_model::drift::RULES;
use quorate_model::resource::{FirewallRules, Kind, Resource};
use std::collections::BTreeMap;

/// The provider's own id.
fn external(outcome: &CallResult) -> Option<&str> {
    match outcome {
        Ok(Reply::Exists(observed)) => Some(&observed.provider_id),
        Ok(_) | Err(_) => None,
    }
}

/// The fields of a spec as a provider shows them.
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
    /// A repeated creation creates one resource, and answers with it.
    pub(super) async fn creation(
        &mut self,
        provider: &dyn ProviderAdapter,
    ) -> Vec<ProviderResource> {
        let mut made = Vec::new();
        for resource in self.sample.resources.clone() {
            let key = self.key();
            let first = self.ask(provider, Verb::Create, &resource, key).await;
            let again = self.ask(provider, Verb::Create, &resource, key).await;
            let same = external(&first).is_some() && external(&first) == external(&again);
            self.expect(same, || {
                format!(
                    "{} was created twice with one key: {first:?}, then {again:?}",
                    resource.id
                )
            });
            let Some(observed) = self.until_running(provider, &resource).await else {
                continue;
            };
            let later = self.ask(provider, Verb::Create, &resource, key).await;
            let still = external(&later) == Some(observed.provider_id.as_str());
            let still = still && external(&first) == external(&later);
            self.expect(!same || still, || {
                format!("{} changed its id: {observed:?}, {later:?}", resource.id)
            });
            self.check_shown(&resource, &observed);
            made.push(observed);
        }
        made
    }

    /// A resource is shown as its spec asked for it.
    fn check_shown(&mut self, resource: &Resource, observed: &ProviderResource) {
        let print = resource.spec.fingerprint_with(&self.sample.addresses);
        let shown = (&observed.id, observed.kind, observed.fingerprint);
        let expected = (&resource.id, resource.spec.kind(), print);
        self.expect(shown == expected, || {
            format!("{expected:?} is shown as {shown:?}")
        });
        let wanted = fields(resource);
        for (name, value) in &observed.fields {
            let same = wanted.get(name) == Some(value);
            self.expect(same, || {
                format!(
                    "{}: {name} is shown as {value}, not {:?}",
                    resource.id,
                    wanted.get(name)
                )
            });
        }
        if observed.kind == Kind::Machine {
            self.expect(observed.address.is_some(), || {
                format!("{} runs and has no address", resource.id)
            });
        }
    }

    /// The list has each of our resources once, with the same content as a read, and its owner is
    /// known.
    pub(super) async fn listing(
        &mut self,
        provider: &dyn ProviderAdapter,
        made: &[ProviderResource],
    ) {
        let mut list = self.list(provider).await;
        for listed in &mut list {
            listed.fields.remove(ProviderResource::DISKS);
        }
        let mut made = made.to_vec();
        list.sort_by(|a, b| a.id.cmp(&b.id));
        made.sort_by(|a, b| a.id.cmp(&b.id));
        self.expect(list == made, || {
            format!("the list shows {list:?} instead of {made:?}")
        });
        let owners = provider.owners().await;
        let known = matches!(&owners, Ok(owners) if owners.contains(&self.sample.owner));
        self.expect(known, || {
            format!("resources exist, but their owners are {owners:?}")
        });
    }

    /// An update changes the resource in place.
    pub(super) async fn updates(
        &mut self,
        provider: &dyn ProviderAdapter,
        made: &[ProviderResource],
    ) {
        for resource in self.sample.updates.clone() {
            let key = self.key();
            for round in ["", " again"] {
                let updated = self.ask(provider, Verb::Update, &resource, key).await;
                let good = matches!(updated, Ok(Reply::Done | Reply::Exists(_)));
                self.expect(good, || {
                    format!("{} cannot be updated{round}: {updated:?}", resource.id)
                });
            }
            let before = made.iter().find(|observed| observed.id == resource.id);
            let after = self.until_running(provider, &resource).await;
            let (Some(before), Some(after)) = (before, after) else {
                continue;
            };
            self.expect(before.provider_id == after.provider_id, || {
                format!(
                    "{} was replaced by an update: {before:?}, {after:?}",
                    resource.id
                )
            });
            self.check_shown(&resource, &after);
        }
    }

    /// Resources in use stay. The others are deleted, and a repeated deletion succeeds.
    pub(super) async fn deletion(&mut self, provider: &dyn ProviderAdapter) {
        let resources = self.sample.resources.clone();
        for resource in &resources {
            if !self.sample.in_use.contains(&resource.id) {
                continue;
            }
            let key = self.key();
            let deleted = self.ask(provider, Verb::Delete, resource, key).await;
            self.expect(class(&deleted) == Some(ErrorClass::Busy), || {
                format!(
                    "{} is in use, but its deletion answers {deleted:?}",
                    resource.id
                )
            });
            self.until_running(provider, resource).await;
        }
        for resource in resources.iter().rev() {
            self.until_gone(provider, resource).await;
            let key = self.key();
            let again = self.ask(provider, Verb::Delete, resource, key).await;
            self.expect(again == Ok(Reply::Done), || {
                format!(
                    "{} is gone, but a second deletion answers {again:?}",
                    resource.id
                )
            });
        }
    }
}
