//! Converts a vendor's JSON to a [`CloudObject`], and a `CloudObject` to the resource that the engine observes.

use super::firewall_rule::add_observed_rules;
use super::{CloudAdapter, CloudObject, VendorApi};
use quorate_adapter_contract::labels::{HOST_KEY, OwnershipLabels};
use quorate_adapter_contract::observed::running;
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::drift::RULES;
use quorate_model::resource::{FirewallRules, Kind};
use quorate_vendor_http::http::{FieldError, Named, typed};
use serde_json::Value;

impl CloudObject {
    pub(crate) fn parse<V: VendorApi>(body: Value) -> Result<Self, FieldError> {
        let Named { name } = typed(&body)?;
        let id = match &body["id"] {
            Value::Number(id) => id.to_string(),
            Value::String(id) => id.clone(),
            _ => name.clone(),
        };
        let label_map = V::labels_of(&body);
        Ok(Self {
            id,
            name,
            ownership: OwnershipLabels::from_map(&label_map),
            all_labels: label_map,
            body,
        })
    }
}

impl<V: VendorApi> CloudAdapter<V> {
    /// Converts one of our objects to the resource that the engine observes.
    pub(super) fn to_resource(
        &self,
        kind: Kind,
        object: &CloudObject,
    ) -> Result<ProviderResource, FieldError> {
        let labels = object
            .ownership
            .as_ref()
            .expect("it was found by its labels");
        let host_key = object.all_labels.get(HOST_KEY);
        let mut observed = ProviderResource {
            host_key: host_key.and_then(|label| crate::host_key::public_key_from_label(label)),
            ..running(labels, kind, object.id.clone())
        };
        match kind {
            Kind::Machine => {
                let view = V::machine(object)?;
                observed.state = view.state;
                observed.powered_off = view.powered_off && view.state == MachineState::Stopped;
                (observed.address, observed.private) = (view.public, view.private);
                let fields = [
                    ("region", view.region),
                    ("machine_type", view.machine_type),
                    ("image", view.image),
                ];
                let fields = fields.into_iter();
                observed.fields = fields
                    .filter_map(|(name, value)| Some((name.to_owned(), value?)))
                    .collect();
            }
            Kind::Firewall => {
                let mut rules = FirewallRules::default();
                add_observed_rules(&mut rules, None, &V::rules(object)?);
                observed.fields.insert(RULES.to_owned(), rules.to_text());
            }
            _ => {
                let cidr = V::machine_cidr(object)?;
                observed.fields.insert("cidr".to_owned(), cidr);
            }
        }
        if let Some(keys) = self.outdated_tags(kind, object) {
            let field = ProviderResource::OUTDATED_TAGS.to_owned();
            observed.fields.insert(field, keys);
        }
        Ok(observed)
    }
}
