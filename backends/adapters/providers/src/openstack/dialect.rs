//! The error and pagination formats of OpenStack's services, which differ between services.

use quorate_model::call::ErrorClass;
use quorate_vendor_http::http::{
    ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use reqwest::Url;
use serde_json::Value;

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "OpenStack",
    token_fix: "set a clouds.yaml in the provider's `credentials`, or select a cloud of your \
         clouds.yaml with OS_CLOUD, or source the openrc file of your project; Quorate uses only \
         the first of these that is set, and the user needs the role `member` in the project",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page,
    reset: RateLimitReset::BucketFull,
};

const NO_DISK_FIX: &str = "choose a machine type that has a disk of its own";

/// Parses an error response, whose only field is an object with the message. The code is that object's `type` in
/// Neutron, its `title` in Keystone, and the field's name in Nova.
pub(super) fn refusal(body: &Value) -> Option<ApiRefusal> {
    let mut fields = body.as_object()?.iter();
    let (name, refusal) = fields.find(|(_, refusal)| refusal["message"].is_string())?;
    let code = refusal["type"].as_str().or(refusal["title"].as_str());
    Some(ApiRefusal {
        code: code.unwrap_or(name).to_owned(),
        message: refusal["message"].as_str()?.to_owned(),
    })
}

/// Classifies an error. Nova gives the cause only in the message.
pub(super) fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let message = refusal.message.to_lowercase();
    let mentions = |words: &str| message.contains(words);
    let class = match refusal.code.as_str() {
        "OverQuota" => ErrorClass::Quota,
        _ if mentions("quota exceeded") => ErrorClass::Quota,
        "overLimit" => return Some(RefusalMeaning::Throttled),
        "IpAddressGenerationFailure" | "ExternalIpAddressExhausted" => ErrorClass::Capacity,
        _ if mentions("no valid host") => ErrorClass::Capacity,
        _ if mentions("zero disk") => {
            return Some(RefusalMeaning::Fix(ErrorClass::Invalid, NO_DISK_FIX));
        }
        // The key pair was deleted with its network between its creation and its use.
        _ if mentions("invalid key_name") => ErrorClass::Busy,
        "conflictingRequest" if mentions("already exists") => ErrorClass::Exists,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

/// Nova and Neutron link to the next page in a field such as `servers_links`, Glance in `next`.
pub(super) fn next_page(body: &Value) -> Option<QueryPairs> {
    let fields = body.as_object()?.iter();
    let links = fields.filter(|(name, _)| name.ends_with("_links"));
    let links = links.filter_map(|(_, links)| links.as_array()).flatten();
    let mut next = links.filter(|link| link["rel"] == "next");
    let link = next.find_map(|link| link["href"].as_str());
    let (_, query) = link.or(body["next"].as_str())?.split_once('?')?;
    let url = Url::parse(&format!("http://page/?{query}")).ok()?;
    Some(url.query_pairs().into_owned().collect())
}
