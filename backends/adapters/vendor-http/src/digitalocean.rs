//! Refusals and pages of DigitalOcean's API.

use crate::http::{
    AnswerFormat, ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning,
};
use quorate_model::call::ErrorClass;
use reqwest::Url;
use serde_json::Value;

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "DigitalOcean",
    token_fix: "create a token with full access in the control panel (API, Tokens), and set it in the \
         provider's `credentials` or, without that field, in DIGITALOCEAN_TOKEN",
    answers: AnswerFormat::Json,
    refusal,
    meaning,
    next_page,
    reset: RateLimitReset::OldestExpires,
};

const DEFAULT_VPC_FIX: &str = "it is the default VPC of its region, which cannot be deleted: make another one the default \
     (doctl vpcs update <id> --default), and run again";

/// Most refusals have a message; some parts of the API list causes instead.
pub(super) fn refusal(body: &Value) -> Option<ApiRefusal> {
    let code = body["id"].as_str().or_else(|| body["error"].as_str())?;
    let message = body["message"].as_str().map(str::to_owned);
    let causes = || {
        let causes = body["root_causes"].as_array()?.iter();
        let causes: Vec<_> = causes.filter_map(Value::as_str).collect();
        Some(causes.join("; "))
    };
    Some(ApiRefusal {
        code: code.to_owned(),
        message: message.or_else(causes).unwrap_or_default(),
    })
}

/// Codes say no more than the HTTP status, so the class comes from the message.
pub(super) fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let message = refusal.message.to_lowercase();
    let says = |words: &[&str]| words.iter().any(|word| message.contains(word));
    let class = if says(&["droplet limit"]) {
        ErrorClass::Quota
    } else if refusal.code == "forbidden" && says(&["default"]) {
        return Some(RefusalMeaning::Fix(ErrorClass::Invalid, DEFAULT_VPC_FIX));
    } else if says(&["pending event", "with members", "key identifiers"]) {
        // An ssh key was deleted with its network between its lookup and its use. The next attempt
        // creates it again.
        ErrorClass::Busy
    } else if says(&["already powered on"]) {
        // It has started since it was read. The next attempt finds it running.
        ErrorClass::Busy
    } else if says(&["already in use", "already exists", "duplicate name"]) {
        ErrorClass::Exists
    } else if says(&["size is not available", "region is not available"]) {
        ErrorClass::Capacity
    } else {
        return None;
    };
    Some(RefusalMeaning::Class(class))
}

/// Each page links to the next one.
pub(super) fn next_page(body: &Value) -> Option<QueryPairs> {
    let next = Url::parse(body.pointer("/links/pages/next")?.as_str()?).ok()?;
    let pairs = next.query_pairs();
    Some(
        pairs
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
    )
}
