//! Version discovery documents. They need no token, because clients request them before they have one.

use super::refusal::OpenStackService;
use crate::wire::VendorRequest;
use serde_json::{Value, json};

/// Returns the document at the root of a service or of its version, or `None` for other requests.
pub(super) fn document(request: &VendorRequest, service: OpenStackService) -> Option<Value> {
    let parts: Vec<&str> = request.path.trim_matches('/').split('/').collect();
    let (segment, id) = match service {
        OpenStackService::Identity => ("v3", "v3.14"),
        OpenStackService::Network => ("v2.0", "v2.0"),
        OpenStackService::Compute => ("v2.1", "v2.1"),
        OpenStackService::Image => ("v2", "v2.15"),
    };
    let is_known_version = parts.get(1).is_none_or(|version| *version == segment);
    if request.method != "GET" || parts.len() > 2 || !is_known_version {
        return None;
    }
    let host = request.headers.get("host");
    let host = host.map_or("localhost", String::as_str);
    let url = format!("http://{host}/{}/{segment}/", parts[0]);
    let links = json!([{"rel": "self", "href": url}]);
    let mut version = json!({"id": id, "status": "CURRENT", "links": links});
    match service {
        OpenStackService::Identity => version["status"] = json!("stable"),
        OpenStackService::Compute => {
            version["min_version"] = json!("2.1");
            version["version"] = json!("2.93");
        }
        OpenStackService::Network | OpenStackService::Image => {}
    }
    Some(match service {
        _ if parts.len() == 2 => json!({ "version": version }),
        OpenStackService::Identity => json!({"versions": {"values": [version]}}),
        _ => json!({"versions": [version]}),
    })
}
