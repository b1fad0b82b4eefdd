//! Cleans up after a rejected machine creation. Azure can create the interface and the public address before it finds
//! that it cannot create the machine.

use super::arm::ListedResource;
use super::{AzureAdapter, arm, tags};
use quorate_adapter_contract::labels;
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{typed, unless_missing};
use reqwest::Method;
use serde_json::Value;

/// The types of a machine's parts, in the order of deletion: an interface uses its public address.
const PARTS: [&str; 2] = [
    "Microsoft.Network/networkInterfaces",
    "Microsoft.Network/publicIPAddresses",
];

/// Deletes the parts of the machine that `body` was meant to create at this path.
pub(super) async fn delete(cloud: &AzureAdapter, path: &str, body: &Value) -> Result<(), ApiError> {
    let desired = tags::read(body);
    let contents_path = format!("{}/resources", arm::group_of(path));
    let mut found: Vec<Value> = arm::list(cloud.api(), &contents_path, &[]).await?;
    found.retain(|object| {
        let found = tags::read(object);
        // Also compare the call's idempotency key, which a later machine with the same name does not share.
        let is_equal =
            |label: &str| found.contains_key(label) && found.get(label) == desired.get(label);
        [labels::UID, labels::ID, labels::KEY]
            .into_iter()
            .all(is_equal)
    });
    let found = found
        .iter()
        .map(typed)
        .collect::<Result<Vec<ListedResource>, _>>()?;
    for kind in PARTS {
        for part in found
            .iter()
            .filter(|part| part.kind.eq_ignore_ascii_case(kind))
        {
            let deletion = arm::change(cloud.api(), Method::DELETE, &part.id, &Value::Null, &[]);
            unless_missing(deletion.await)?;
        }
    }
    Ok(())
}
