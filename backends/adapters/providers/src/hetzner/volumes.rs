//! Hetzner's volume format. [`crate::cloud::volumes`] decides when volumes are created and deleted.

use super::{HetznerAdapter, HetznerApi, VOLUMES};
use crate::cloud::volumes::{VolumeApi, VolumeView};
use crate::cloud::{ApiCollection, CloudObject};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{FieldError, typed_field};
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
struct Assignee {
    id: u64,
    #[serde(rename = "type")]
    kind: String,
}

#[derive(Deserialize)]
struct Protection {
    delete: bool,
}

/// Returns what a volume is attached to. `assignee` replaces `server`, which Hetzner will remove. Each is null
/// for a detached volume, so a response that has neither is an error.
fn attachment(volume: &Value) -> Result<Option<String>, FieldError> {
    if volume.get("assignee").is_none() && volume.get("server").is_some() {
        let server: Option<u64> = typed_field(volume, "server")?;
        return Ok(server.map(|id| id.to_string()));
    }
    let assignee: Option<Assignee> = typed_field(volume, "assignee")?;
    Ok(assignee.map(|Assignee { id, kind }| match kind.as_str() {
        "server" => id.to_string(),
        // Include the kind, because a server may have the same ID.
        _ => format!("{kind}-{id}"),
    }))
}

impl VolumeApi for HetznerApi {
    const VOLUMES: ApiCollection = VOLUMES;
    const REGION_FIELD: &'static str = "location";

    fn volume(object: &CloudObject) -> Result<VolumeView, FieldError> {
        let (body, with_name) = (&object.body, |error: FieldError| error.within(&object.name));
        let server = attachment(body).map_err(with_name)?;
        let status = typed_field::<&str>(body, "status").map_err(with_name);
        let protection = typed_field::<Protection>(body, "protection").map_err(with_name);
        Ok(VolumeView {
            // The size is in GiB, although Hetzner calls the unit GB.
            gib: body["size"].as_u64(),
            is_ready: status.map(|it| it == "available" && server.is_none()),
            is_protected: protection.map(|it| it.delete),
            server,
        })
    }

    fn volume_path(volume: &CloudObject) -> String {
        format!("{}/{}", VOLUMES.path, volume.id)
    }

    async fn read_in_same_region(
        cloud: &HetznerAdapter,
        _: &CloudObject,
        collection: &ApiCollection,
        id: &str,
    ) -> Result<Option<Value>, ApiError> {
        cloud
            .get_one(&format!("{}/{id}", collection.path), collection.singular)
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn attachment_prefers_the_assignee_and_needs_one_of_both_fields() {
        let assignee = |kind: &str| json!({"id": 7, "type": kind});
        for (volume, expected) in [
            (json!({"server": 7}), Some("7")),
            (json!({"server": null}), None),
            (json!({"assignee": assignee("server")}), Some("7")),
            (json!({"assignee": null}), None),
            (
                json!({"assignee": assignee("host"), "server": null}),
                Some("host-7"),
            ),
        ] {
            assert_eq!(attachment(&volume).unwrap().as_deref(), expected);
        }
        let error = attachment(&json!({"size": 10})).unwrap_err();
        assert_eq!(error.to_string(), "missing field `assignee`");
    }
}
