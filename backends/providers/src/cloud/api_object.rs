//! An object as an API shows it, reduced to what all vendors have: an id, a name and labels.
//!
//! Fields that can be missing without harm may be missing, because APIs gain and lose fields. The
//! vendor's file reads the rest.

use super::firewall_rule::show_rules;
use super::{CloudAdapter, LabelMap, VendorApi, collection_of};
use crate::labels::{HOST_KEY, OwnershipLabels};
use quorate_engine::drift::RULES;
use quorate_engine::resource::{FirewallRules, Kind, ResourceSpec};
use quorate_engine::seam::{ApiError, ErrorClass, MachineState, ProviderResource};
use serde::Deserialize;
use serde_json::Value;

/// A field of an answer is missing or has another type. It names the field.
pub type FieldError = serde_path_to_error::Error<serde_json::Error>;

/// Reads an answer, or a part of it, into a type.
///
/// # Errors
/// A field that the type requires is missing, or has another type.
pub fn typed<'a, T: Deserialize<'a>>(answer: &'a Value) -> Result<T, FieldError> {
    serde_path_to_error::deserialize(answer)
}

/// An object of a cloud's API.
#[derive(Debug, Clone, PartialEq)]
pub struct ApiObject {
    /// The vendor's id; the name, if the object has no id.
    pub id: String,
    /// The name at the vendor.
    pub name: String,
    /// All its labels, also those of other programs.
    pub all_labels: LabelMap,
    /// Its ownership labels, if quorate created it.
    pub ownership: Option<OwnershipLabels>,
    /// The complete JSON object.
    pub body: Value,
}

impl ApiObject {
    /// `None` if the object has no name.
    pub(crate) fn parse<V: VendorApi>(body: Value) -> Option<Self> {
        let name = body["name"].as_str()?.to_owned();
        let id = match &body["id"] {
            Value::Number(id) => id.to_string(),
            Value::String(id) => id.clone(),
            _ => name.clone(),
        };
        let label_map = V::labels_of(&body);
        Some(Self {
            id,
            name,
            ownership: OwnershipLabels::from_map(&label_map),
            all_labels: label_map,
            body,
        })
    }

    /// Whether it was last brought to this spec.
    pub(super) fn is_of(&self, spec: &ResourceSpec) -> bool {
        let labels = self.ownership.as_ref();
        labels.is_some_and(|labels| labels.fingerprint == spec.fingerprint())
    }

    /// A string, by its JSON pointer.
    #[must_use]
    pub fn text(&self, pointer: &str) -> Option<&str> {
        self.body.pointer(pointer)?.as_str()
    }

    /// An array, by its JSON pointer; empty if there is none.
    #[must_use]
    pub fn list(&self, pointer: &str) -> &[Value] {
        let found = self.body.pointer(pointer).and_then(Value::as_array);
        found.map_or(&[], Vec::as_slice)
    }
}

impl<V: VendorApi> CloudAdapter<V> {
    /// One of our objects as the engine expects it.
    pub(super) fn to_resource(
        &self,
        kind: Kind,
        object: &ApiObject,
    ) -> Result<ProviderResource, ApiError> {
        let labels = object
            .ownership
            .as_ref()
            .expect("it was found by its labels");
        let unread = |why: &dyn std::fmt::Display| {
            let of = collection_of::<V>(kind);
            let why = format!("{} {}: {why}", of.one, object.id);
            self.unreadable_answer(ErrorClass::Invalid, "GET", &of, &why)
        };
        let host_key = object.all_labels.get(HOST_KEY);
        let mut observed = ProviderResource {
            id: labels.id.clone(),
            kind,
            provider_id: object.id.clone(),
            fingerprint: labels.fingerprint,
            state: MachineState::Running,
            address: None,
            private: None,
            host_key: host_key.and_then(|label| crate::host_key::public_key_from_label(label)),
            fields: LabelMap::new(),
        };
        match kind {
            Kind::Machine => {
                let shows = V::machine(object).map_err(|why| unread(&why))?;
                observed.state = shows.state;
                (observed.address, observed.private) = (shows.public, shows.private);
                // Another type that the manifest allows is no drift.
                let pool = self.pool_of(&labels.id);
                let further =
                    |name: &String| pool.is_some_and(|it| it.machine_types.contains(name));
                let fields = [
                    ("region", shows.region),
                    ("machine_type", shows.machine_type.filter(|it| !further(it))),
                    ("image", shows.image),
                ];
                let fields = fields.into_iter();
                observed.fields = fields
                    .filter_map(|(name, value)| Some((name.to_owned(), value?)))
                    .collect();
            }
            Kind::Firewall => {
                let mut rules = FirewallRules::default();
                show_rules(&mut rules, None, &V::rules(object));
                observed.fields.insert(RULES.to_owned(), rules.to_text());
            }
            _ => {
                let cidr =
                    V::machine_cidr(object).ok_or_else(|| unread(&"it has no address range"))?;
                observed.fields.insert("cidr".to_owned(), cidr);
            }
        }
        Ok(observed)
    }
}
