//! The requests under `/_quorate/`, which control the fake cloud itself.

use super::FakeCloudState;
use crate::FakeCloudObject;
use crate::faults::{self, VendorFaultId};
use crate::wire::VendorResponse;
use serde_json::json;

pub(super) fn control(
    shared: &FakeCloudState,
    method: &str,
    path: &str,
    body: &[u8],
) -> VendorResponse {
    let now = shared.clock.now();
    let mut model = shared.model();
    let fault_id = path.strip_prefix("faults/").map(str::parse::<u32>);
    match (method, path, fault_id) {
        ("GET", "faults", _) => {
            let all = model
                .faults
                .list()
                .map(|(id, fault, hits)| json!({"id": id, "fault": fault, "hits": hits}));
            VendorResponse::new(200, json!({"faults": all.collect::<Vec<_>>()}))
        }
        ("POST", "faults", _) => match faults::read(body) {
            Ok(parsed) => {
                let faults = &mut model.faults;
                let ids = parsed.into_iter().map(|fault| faults.inject(now, fault));
                VendorResponse::new(201, json!({"ids": ids.collect::<Vec<_>>()}))
            }
            Err(errors) => {
                let messages = errors.iter().map(|error| {
                    let at = error.span;
                    format!("{}:{}: {}", at.line, at.column, error.finding.message)
                });
                VendorResponse::new(422, json!({"mistakes": messages.collect::<Vec<_>>()}))
            }
        },
        ("DELETE", "faults", _) => {
            model.faults.clear();
            VendorResponse::no_content()
        }
        ("DELETE", _, Some(Ok(id))) if model.faults.remove(VendorFaultId(id)) => {
            VendorResponse::no_content()
        }
        ("GET", "requests", _) => {
            VendorResponse::new(200, json!({"requests": model.requests.len()}))
        }
        ("GET", "company", _) => VendorResponse::new(200, model.vendor.at(now).company_objects()),
        ("GET", "machines", _) => {
            let all = model.vendor.at(now).machines().into_iter().map(|it| {
                json!({
                    "name": it.name, "public": it.public,
                    "private": it.private.first().map(|it| it.address),
                    "systemDiskGib": it.system_disk_gib, "disksGib": it.disks_gib,
                })
            });
            VendorResponse::new(200, json!({"machines": all.collect::<Vec<_>>()}))
        }
        ("GET", "things", _) => {
            let all = model
                .vendor
                .at(now)
                .cloud_objects()
                .into_iter()
                .map(|object| {
                    let FakeCloudObject {
                        kind,
                        id,
                        name,
                        labels,
                        state,
                        ..
                    } = object;
                    json!({"kind": kind, "id": id, "name": name, "labels": labels, "state": state})
                });
            VendorResponse::new(200, json!({"things": all.collect::<Vec<_>>()}))
        }
        (_, _, _) => VendorResponse::new(404, json!({"mistakes": ["unknown path"]})),
    }
}
