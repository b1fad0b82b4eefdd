//! Ownership labels of OpenStack's objects, and the parts of larger objects.
//!
//! A network needs a subnet and a router, a machine a port and a floating address, and all of them are
//! created one by one. What is not whole, or belongs to something else, has the labels of its
//! region's network without a fingerprint: it is continued by the next attempt, or goes with the
//! network.

use super::OpenStackAdapter;
use super::ports::Port;
use super::services::services;
use crate::Owner;
use crate::cloud::{ApiCollection, ApiObject, LabelMap};
use crate::http::{ApiClient, FieldError, typed_field, unless_missing};
use crate::labels::{self, OwnershipLabels};
use quorate_model::call::{ApiError, ErrorClass, IdempotencyKey};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// All parts, of every kind.
pub(super) const PARTS: ApiCollection = ApiCollection::new("/parts", "parts", "part");

/// What can be left without a network. All else is created after it, and deleted before it.
const WITHOUT_NETWORK: [&str; 3] = ["/security-groups", "/routers", "/networks"];

/// In the order in which they can be deleted.
const KINDS: [&str; 5] = [
    "/floatingips",
    "/ports",
    "/security-groups",
    "/routers",
    "/networks",
];

const KEY_PAIRS: &str = "/os-keypairs";

/// The labels of an object. Servers have metadata, whose names have no slash; key pairs have only a
/// name, without colons; all others have a description.
pub(super) fn labels_of(body: &Value) -> LabelMap {
    if let Some(metadata) = body["metadata"].as_object() {
        let pairs = metadata.iter().filter_map(|(name, value)| {
            let name = name.replacen(':', "/", 1);
            Some((name, value.as_str()?.to_owned()))
        });
        return pairs.collect();
    }
    let word = match body["public_key"].is_string() {
        true => body["name"].as_str().map(|name| name.replace(' ', ":")),
        false => {
            let text = body["description"].as_str().unwrap_or_default();
            text.split(' ').next().map(str::to_owned)
        }
    };
    word.and_then(|word| labels::decode_word(&word))
        .unwrap_or_default()
}

/// Labels as the metadata of a server.
pub(super) fn metadata(label_map: &LabelMap) -> Value {
    let pairs = label_map.iter();
    let pairs = pairs.map(|(name, value)| (name.replacen('/', ":", 1), json!(value)));
    Value::Object(pairs.collect())
}

fn part_word(owner: &Owner, region: &str, key: u64) -> String {
    let labels = labels::part_of_network(owner, region, IdempotencyKey(key));
    labels::encode_word(&labels.to_map())
}

/// The description of a part.
pub(super) fn part_description(owner: &Owner, region: &str) -> String {
    part_word(owner, region, 0)
}

/// The name of the key pair for a region; `key` tells public keys apart.
pub(super) fn key_pair_name(owner: &Owner, region: &str, key: u64) -> String {
    part_word(owner, region, key).replace(':', " ")
}

/// Whether quorate created the object and it is not whole, or belongs to something else.
pub(super) fn is_part(object: &Value) -> bool {
    let label_map = labels_of(object);
    let Some(fingerprint) = label_map.get(labels::FINGERPRINT) else {
        return false;
    };
    // Somebody may have deleted the subnet of a network.
    let no_subnet = object["subnets"].as_array().is_some_and(Vec::is_empty);
    no_subnet || fingerprint.bytes().all(|digit| digit == b'0')
}

/// Whether this cluster created the object.
pub(super) fn is_ours(cloud: &OpenStackAdapter, object: &Value) -> bool {
    let labels = OwnershipLabels::from_map(&labels_of(object));
    labels.is_some_and(|labels| labels.owner == *cloud.owner())
}

/// Whether a name is an id.
pub(super) fn is_uuid(name: &str) -> bool {
    let allowed = |byte: u8| byte == b'-' || byte.is_ascii_hexdigit();
    name.len() == 36 && name.bytes().all(allowed)
}

/// What an earlier attempt began to create, from all objects of its kind.
///
/// # Errors
/// Exists, if it is whole or another owner has the name.
pub(super) fn begun(
    cloud: &OpenStackAdapter,
    found: Vec<Value>,
    body: &Value,
) -> Result<Option<Value>, ApiError> {
    let wanted = OwnershipLabels::from_map(&labels_of(body));
    let mut part = None;
    for object in found {
        let labels = OwnershipLabels::from_map(&labels_of(&object));
        let ours = labels.filter(|labels| labels.owner == *cloud.owner());
        let named = object["name"] == body["name"];
        if ours.is_some() && is_part(&object) {
            if named {
                part = Some(object);
            }
            continue;
        }
        let same = ours.is_some_and(|ours| wanted.as_ref().is_some_and(|it| it.id == ours.id));
        if named || same {
            let detail = format!("OpenStack: the name {} is taken", body["name"]);
            return Err(ApiError::new(ErrorClass::Exists, detail));
        }
    }
    Ok(part)
}

/// The outcome of a request that is not the last one of a creation. If it is unknown, a repeated
/// creation finds out.
pub(super) fn step<T>(outcome: Result<T, ApiError>) -> Result<T, ApiError> {
    outcome.map_err(|error| match error.class {
        ErrorClass::Unknown => ApiError {
            class: ErrorClass::Retryable,
            ..error
        },
        _ => error,
    })
}

/// The object in a `field` of the answer to such a request.
pub(super) fn made<T: DeserializeOwned>(
    outcome: Result<Value, ApiError>,
    field: &str,
) -> Result<T, ApiError> {
    step(outcome.and_then(|answer| typed_field(&answer, field).map_err(FieldError::after_change)))
}

/// All parts; unless `all`, only those that can be left without a network.
pub(super) async fn list_parts(
    cloud: &OpenStackAdapter,
    all: bool,
) -> Result<Vec<Value>, ApiError> {
    let services = services(cloud).await?;
    let mut parts = Vec::new();
    let kinds = KINDS
        .iter()
        .filter(|kind| all || WITHOUT_NETWORK.contains(kind));
    for path in kinds {
        let many = path.trim_start_matches('/').replace('-', "_");
        let found: Vec<Value> = services.network.list(path, &[], &many).await?;
        for mut part in found.into_iter().filter(is_part) {
            part["path"] = json!(path);
            if !part["name"].is_string() {
                part["name"] = typed_field(&part, "id")?;
            }
            parts.push(part);
        }
    }
    if all {
        let path = KEY_PAIRS;
        let found: Vec<Value> = services.compute.list(path, &[], "keypairs").await?;
        let found = found.iter().map(|pair| typed_field(pair, "keypair"));
        for mut part in found
            .collect::<Result<Vec<Value>, _>>()?
            .into_iter()
            .filter(is_part)
        {
            part["path"] = json!(path);
            parts.push(part);
        }
    }
    Ok(parts)
}

pub(super) async fn delete_part(
    cloud: &OpenStackAdapter,
    part: &ApiObject,
) -> Result<Value, ApiError> {
    let services = services(cloud).await?;
    let path = typed_field(&part.body, "path")?;
    let api = match path {
        KEY_PAIRS => {
            let path = format!("{path}/{}", part.name);
            return services.compute.change(Method::DELETE, &path, None).await;
        }
        _ => &services.network,
    };
    if path == "/routers" {
        let query = [("device_id", part.id.as_str())];
        let ports: Vec<Port> = api.list("/ports", &query, "ports").await?;
        let detach = format!("/routers/{}/remove_router_interface", part.id);
        for port in ports.iter().filter(|port| port.is_interface()) {
            let body = json!({"port_id": port.id});
            unless_missing(api.change(Method::PUT, &detach, Some(&body)).await)?;
        }
    }
    let path = format!("{path}/{}", part.id);
    api.change(Method::DELETE, &path, None).await
}

/// Deletes one object. A missing one is as good.
pub(super) async fn delete_if_there(api: &ApiClient, path: &str) -> Result<(), ApiError> {
    let deleted = unless_missing(api.change(Method::DELETE, path, None).await);
    deleted.map(drop)
}
