//! Creations that take several requests, and that a later attempt can resume.

use super::ownership::LabeledObject;
use crate::cloud::{ApiCollection, LabelMap};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{ApiClient, FieldError, typed, typed_field};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Finds the unfinished object that an earlier attempt left under `name`. `label_map` has the finished object's labels.
///
/// # Errors
/// `Exists`: the object is finished, or another owner has the name.
pub(super) async fn find_unfinished<T: DeserializeOwned>(
    api: &ApiClient,
    collection: &ApiCollection,
    owner: &Owner,
    name: &str,
    label_map: &LabelMap,
) -> Result<Option<T>, ApiError> {
    let found: Vec<Value> = api.list(collection.path, &[], collection.plural).await?;
    let desired = OwnershipLabels::from_map(label_map);
    let mut unfinished = None;
    for body in &found {
        let object = LabeledObject::read(body);
        let ownership = object.labels_from(owner);
        let has_name = object.name.as_deref() == Some(name);
        if ownership.is_some() && object.is_dependent() {
            if has_name {
                unfinished = Some(body);
            }
            continue;
        }
        let has_id = ownership
            .is_some_and(|ownership| desired.as_ref().is_some_and(|it| it.id == ownership.id));
        if has_name || has_id {
            let detail = format!("OpenStack: the name {} is taken", json!(name));
            return Err(ApiError::new(ErrorClass::Exists, detail));
        }
    }
    Ok(unfinished.map(typed).transpose()?)
}

/// Makes an unknown outcome retryable. Use it for every request of a creation except the last, because the next attempt
/// finds out what happened.
pub(super) fn retry_if_unknown<T>(outcome: Result<T, ApiError>) -> Result<T, ApiError> {
    outcome.map_err(|error| match error.class {
        ErrorClass::Unknown => ApiError {
            class: ErrorClass::Retryable,
            ..error
        },
        _ => error,
    })
}

/// Creates an object as an intermediate step of a creation, and parses it from the response.
pub(super) async fn create_dependent<T: DeserializeOwned>(
    api: &ApiClient,
    collection: &ApiCollection,
    fields: Value,
) -> Result<T, ApiError> {
    let body = json!({ collection.singular: fields });
    let outcome = api.change(Method::POST, collection.path, Some(&body)).await;
    retry_if_unknown(outcome.and_then(|response| {
        typed_field(&response, collection.singular).map_err(FieldError::after_change)
    }))
}
