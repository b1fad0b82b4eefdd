//! What a refused creation of a machine may leave: Azure can make the interface and the address before it
//! finds that the machine is not possible.

use super::arm::Listed;
use super::{AzureAdapter, arm, tags};
use quorate_adapter_contract::labels;
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{typed, unless_missing};
use reqwest::Method;
use serde_json::Value;

/// An interface uses its address, so it goes first.
const PARTS: [&str; 2] = [
    "Microsoft.Network/networkInterfaces",
    "Microsoft.Network/publicIPAddresses",
];

/// Deletes the parts of the machine that `body` wanted at this path.
pub(super) async fn delete(cloud: &AzureAdapter, path: &str, body: &Value) -> Result<(), ApiError> {
    let wanted = tags::read(body);
    let inside = format!("{}/resources", arm::group_of(path));
    let mut found: Vec<Value> = arm::list(cloud.api(), &inside, &[]).await?;
    found.retain(|object| {
        let found = tags::read(object);
        // Also the key of the call, which a later machine of this name does not have.
        let same = |label: &str| found.contains_key(label) && found.get(label) == wanted.get(label);
        [labels::UID, labels::ID, labels::KEY].into_iter().all(same)
    });
    let found = found
        .iter()
        .map(typed)
        .collect::<Result<Vec<Listed>, _>>()?;
    for kind in PARTS {
        for part in found
            .iter()
            .filter(|part| part.kind.eq_ignore_ascii_case(kind))
        {
            let gone = arm::change(cloud.api(), Method::DELETE, &part.id, &Value::Null, &[]);
            unless_missing(gone.await)?;
        }
    }
    Ok(())
}
