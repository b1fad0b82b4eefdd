//! Cloudflare's response format: every body has a `success` field, and lists are paginated.

use crate::wire::{VendorRequest, VendorResponse};
use serde_json::{Value, json};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CloudflareRefusal {
    status: u16,
    code: u32,
    message: String,
}

pub(super) type CloudflareResult<T> = Result<T, CloudflareRefusal>;

impl CloudflareRefusal {
    pub(super) fn new(status: u16, code: u32, message: impl Into<String>) -> Self {
        Self {
            status,
            code,
            message: message.into(),
        }
    }

    pub(super) fn no_route() -> Self {
        Self::new(
            404,
            7003,
            "Could not route to the address, perhaps your object identifier is invalid?",
        )
    }

    pub(super) fn into_response(self) -> VendorResponse {
        let errors = json!([{"code": self.code, "message": self.message}]);
        let body = json!({"success": false, "errors": errors, "messages": [], "result": null});
        VendorResponse::new(self.status, body)
    }
}

pub(super) fn success(result: &Value) -> VendorResponse {
    let body = json!({"success": true, "errors": [], "messages": [], "result": result});
    VendorResponse::new(200, body)
}

/// Returns the requested page of a list. `per_page` is the default page size.
pub(super) fn paginate(
    request: &VendorRequest,
    per_page: usize,
    items: Vec<Value>,
) -> CloudflareResult<VendorResponse> {
    let number = |name: &str, default: usize| {
        let given = request.parameter(name).map(str::parse);
        match given.unwrap_or(Ok(default)) {
            Ok(number @ 1..=50_000) => Ok(number),
            Ok(_) | Err(_) => Err(CloudflareRefusal::new(
                400,
                1004,
                format!("{name} is invalid"),
            )),
        }
    };
    let (page, per_page) = (number("page", 1)?, number("per_page", per_page)?);
    let total = items.len();
    let entries = items.into_iter().skip((page - 1) * per_page).take(per_page);
    let entries: Vec<Value> = entries.collect();
    let result_info = json!({
        "page": page,
        "per_page": per_page,
        "count": entries.len(),
        "total_count": total,
        "total_pages": total.div_ceil(per_page),
    });
    let mut response = success(&json!(entries));
    if let Some(body) = &mut response.body {
        body["result_info"] = result_info;
    }
    Ok(response)
}
