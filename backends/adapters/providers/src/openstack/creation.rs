//! Creations that take several requests, and that a later attempt can continue.

use super::ownership::LabeledObject;
use crate::cloud::{ApiCollection, LabelMap};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::OwnershipLabels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{ApiClient, FieldError, typed, typed_field};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Finds what an earlier attempt began to create under this name. `label_map` has the labels of the finished object.
///
/// # Errors
/// `Exists`: the object is finished, or another owner has the name.
pub(super) async fn find_unfinished<T: DeserializeOwned>(
    api: &ApiClient,
    of: &ApiCollection,
    owner: &Owner,
    name: &str,
    label_map: &LabelMap,
) -> Result<Option<T>, ApiError> {
    let found: Vec<Value> = api.list(of.path, &[], of.many).await?;
    let wanted = OwnershipLabels::from_map(label_map);
    let mut unfinished = None;
    for body in &found {
        let object = LabeledObject::read(body);
        let ours = object.labels_from(owner);
        let named = object.name.as_deref() == Some(name);
        if ours.is_some() && object.is_dependent() {
            if named {
                unfinished = Some(body);
            }
            continue;
        }
        let same = ours.is_some_and(|ours| wanted.as_ref().is_some_and(|it| it.id == ours.id));
        if named || same {
            let detail = format!("OpenStack: the name {} is taken", json!(name));
            return Err(ApiError::new(ErrorClass::Exists, detail));
        }
    }
    Ok(unfinished.map(typed).transpose()?)
}

/// The outcome of a request that is not the last one of a creation. If it is unknown, a repeated
/// creation finds out.
pub(super) fn retry_if_unknown<T>(outcome: Result<T, ApiError>) -> Result<T, ApiError> {
    outcome.map_err(|error| match error.class {
        ErrorClass::Unknown => ApiError {
            class: ErrorClass::Retryable,
            ..error
        },
        _ => error,
    })
}

/// Creates an object with such a request, and reads it from the response.
pub(super) async fn create_dependent<T: DeserializeOwned>(
    api: &ApiClient,
    of: &ApiCollection,
    fields: Value,
) -> Result<T, ApiError> {
    let body = json!({ of.one: fields });
    let outcome = api.change(Method::POST, of.path, Some(&body)).await;
    retry_if_unknown(
        outcome
            .and_then(|response| typed_field(&response, of.one).map_err(FieldError::after_change)),
    )
}
