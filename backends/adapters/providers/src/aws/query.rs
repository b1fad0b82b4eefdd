//! Requests to EC2's Query API in each region: forms, paginated responses, tags and filters.
//!
//! Does not know any kind of object.

use super::dialect::{DIALECT, JSON_DIALECT};
use super::limits::limit;
use crate::cloud::{ApiChange, LabelMap};
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::aws::{AwsKeySource, AwsSignature};
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiDialect, ApiTimeouts, HttpRequest, typed_field, unless_missing,
};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The API version, which is also the version of the service description.
const VERSION: &str = "2016-11-15";

/// An upper bound on the pages of any list in one region.
const PAGES_MAX: usize = 1_000;

/// The parameters of an action, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Parameters(Vec<(String, String)>);

impl Parameters {
    pub(super) fn with(mut self, name: impl Into<String>, value: impl ToString) -> Self {
        self.0.push((name.into(), value.to_string()));
        self
    }

    /// Adds a filter that matches any of `values`.
    pub(super) fn filter(mut self, name: &str, values: &[&str]) -> Self {
        let number = |(key, _): &&(String, String)| key.ends_with(".Name");
        let number = self.0.iter().filter(number).count() + 1;
        self = self.with(format!("Filter.{number}.Name"), name);
        for (at, value) in values.iter().enumerate() {
            self = self.with(format!("Filter.{number}.Value.{}", at + 1), value);
        }
        self
    }

    /// Adds the tags for new objects of one resource type.
    pub(super) fn tagged(mut self, kind: &str, name: &str, label_map: &LabelMap) -> Self {
        let is_type = |(key, _): &&(String, String)| key.ends_with(".ResourceType");
        let number = self.0.iter().filter(is_type).count() + 1;
        let prefix = format!("TagSpecification.{number}");
        self = self.with(format!("{prefix}.ResourceType"), kind);
        self.tags(&format!("{prefix}."), &with_name(name, label_map))
    }

    /// Adds tags as parameters like `Tag.1.Key`, after `prefix`. Skips keys that start with `aws:`, which AWS sets
    /// itself and rejects in requests.
    pub(super) fn tags(mut self, prefix: &str, label_map: &LabelMap) -> Self {
        let labels = label_map.iter().filter(|(key, _)| !key.starts_with("aws:"));
        for (at, (key, value)) in labels.enumerate() {
            let tag = format!("{prefix}Tag.{}", at + 1);
            self = self.with(format!("{tag}.Key"), key);
            self = self.with(format!("{tag}.Value"), value);
        }
        self
    }

    /// Serializes the parameters for the body of a change.
    pub(super) fn to_json(&self) -> Value {
        json!(self.0)
    }

    pub(super) fn from_json(value: &Value) -> Self {
        let pairs = serde_json::from_value(value.clone());
        Self(pairs.expect("the adapter wrote them"))
    }
}

/// Returns the labels together with the `Name` tag.
pub(super) fn with_name(name: &str, label_map: &LabelMap) -> LabelMap {
    let mut all = label_map.clone();
    all.insert("Name".to_owned(), name.to_owned());
    all
}

#[derive(Deserialize)]
struct PublicParameter {
    #[serde(rename = "Value")]
    value: String,
}

/// The clients for all regions of one account.
pub(super) struct AwsClients {
    key: AwsKeySource,
    /// Overrides AWS's endpoints for all services and regions.
    endpoint: Option<String>,
    timeouts: ApiTimeouts,
    clients: Mutex<BTreeMap<(&'static str, String), Arc<ApiClient>>>,
}

impl AwsClients {
    pub(super) fn new(key: AwsKeySource, endpoint: Option<String>, timeouts: ApiTimeouts) -> Self {
        Self {
            key,
            endpoint,
            timeouts,
            clients: Mutex::new(BTreeMap::new()),
        }
    }

    /// Creates a client for one service in one region.
    pub(super) fn connect(
        &self,
        service: &'static str,
        region: &str,
        dialect: ApiDialect,
    ) -> Result<ApiClient, PreflightProblem> {
        let default_endpoint = || match service {
            "freetier" => format!("https://{service}.{region}.api.aws"),
            _ => format!("https://{service}.{region}.{}", domain(region)),
        };
        let endpoint = self.endpoint.clone().unwrap_or_else(default_endpoint);
        let signature = AwsSignature {
            key: self.key.clone(),
            region: region.to_owned(),
            service,
        };
        let client = ApiClient::authorized(&endpoint, Arc::new(signature), dialect, self.timeouts)?;
        Ok(client.with_rate_limit(limit))
    }

    fn client(&self, service: &'static str, region: &str) -> Result<Arc<ApiClient>, ApiError> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (service, region.to_owned());
        if let Some(client) = clients.get(&key) {
            return Ok(Arc::clone(client));
        }
        let dialect = match service {
            "ec2" | "sts" => DIALECT,
            _ => JSON_DIALECT,
        };
        let client = self.connect(service, region, dialect);
        let client = client.map_err(|it| ApiError::new(ErrorClass::Invalid, it.what))?;
        let client = Arc::new(client);
        clients.insert(key, Arc::clone(&client));
        Ok(client)
    }

    async fn send(
        &self,
        region: &str,
        action: &str,
        parameters: &Parameters,
        mutates: bool,
    ) -> Result<Value, ApiError> {
        let client = self.client("ec2", region)?;
        let form = parameters.clone().with("Action", action);
        let form = form.with("Version", VERSION);
        let request = HttpRequest {
            body: ApiBody::Form(&form.0),
            mutates,
            action: Some(action),
            ..HttpRequest::change(Method::POST, "/")
        };
        Ok(client.send(request).await?.body)
    }

    /// Sends an action that changes something.
    pub(super) async fn change(
        &self,
        region: &str,
        action: &str,
        parameters: &Parameters,
    ) -> Result<Value, ApiError> {
        self.send(region, action, parameters, true).await
    }

    /// Sends an action that changes nothing.
    pub(super) async fn read(
        &self,
        region: &str,
        action: &str,
        parameters: &Parameters,
    ) -> Result<Value, ApiError> {
        self.send(region, action, parameters, false).await
    }

    /// Sends an action as a dry run, to check whether the action is allowed.
    pub(super) async fn dry_run(
        &self,
        region: &str,
        action: &str,
        parameters: Parameters,
    ) -> Result<(), ApiError> {
        match self
            .read(region, action, &parameters.with("DryRun", true))
            .await
        {
            Err(error) if error.class == ErrorClass::Refused => Ok(()),
            Err(error) => Err(error),
            Ok(_) => {
                let detail = format!("the endpoint ignored DryRun, and has executed {action}");
                Err(ApiError::new(ErrorClass::Invalid, detail))
            }
        }
    }

    /// Reads all pages of a list. `field` names the response field that holds the items.
    pub(super) async fn describe<T: DeserializeOwned>(
        &self,
        region: &str,
        action: &str,
        field: &str,
        parameters: &Parameters,
    ) -> Result<Vec<T>, ApiError> {
        let (mut results, mut next_token) = (Vec::new(), None::<String>);
        for _ in 0..PAGES_MAX {
            let page = match &next_token {
                Some(token) => parameters.clone().with("NextToken", token),
                None => parameters.clone(),
            };
            let response = self.read(region, action, &page).await?;
            // An empty list is null.
            let items: Option<Vec<T>> =
                typed_field(&response, field).map_err(|error| error.within(action))?;
            results.extend(items.into_iter().flatten());
            next_token = response["nextToken"].as_str().map(str::to_owned);
            if next_token.is_none() {
                return Ok(results);
            }
        }
        let detail = format!("AWS: {action} returned too many pages");
        Err(ApiError::new(ErrorClass::Invalid, detail))
    }

    /// Returns the account ID. The request needs no permission.
    pub(super) async fn account(&self, region: &str) -> Result<String, ApiError> {
        let action = "GetCallerIdentity";
        let form = Parameters::default().with("Action", action);
        let form = form.with("Version", "2011-06-15");
        let request = HttpRequest {
            action: Some(action),
            ..HttpRequest::read_by_post("/", ApiBody::Form(&form.0))
        };
        let response = self.client("sts", region)?.send(request).await?.body;
        let identity = &response["GetCallerIdentityResult"];
        Ok(typed_field(identity, "Account").map_err(|error| error.within(action))?)
    }

    /// Sends a read-only action to a service that uses the JSON protocol.
    pub(super) async fn read_json(
        &self,
        service: &'static str,
        region: &str,
        target: &str,
        body: &Value,
    ) -> Result<Value, ApiError> {
        let content_type = match service {
            "freetier" => "application/x-amz-json-1.0",
            _ => "application/x-amz-json-1.1",
        };
        let request = HttpRequest {
            headers: &[("content-type", content_type), ("x-amz-target", target)],
            action: target.rsplit('.').next(),
            ..HttpRequest::read_by_post("/", ApiBody::Json(body))
        };
        Ok(self.client(service, region)?.send(request).await?.body)
    }

    /// Reads a public parameter of Systems Manager. Returns `None` if it does not exist.
    pub(super) async fn parameter(
        &self,
        region: &str,
        name: &str,
    ) -> Result<Option<String>, ApiError> {
        let body = json!({ "Name": name });
        let response = self.read_json("ssm", region, "AmazonSSM.GetParameter", &body);
        let response = unless_missing(response.await)?;
        let Some(response) = response else {
            return Ok(None);
        };
        let parameter: PublicParameter = typed_field(&response, "Parameter")?;
        Ok(Some(parameter.value))
    }
}

/// The domain of AWS's services for a region.
fn domain(region: &str) -> &'static str {
    match region.split('-').next() {
        Some("cn") => "amazonaws.com.cn",
        Some("eusc") => "amazonaws.eu",
        _ => "amazonaws.com",
    }
}

/// Returns a change that consists of a single action.
pub(super) fn change(action: &str, region: &str, parameters: &Parameters) -> ApiChange {
    let parameters = parameters.to_json();
    let body = json!({"region": region, "parameters": parameters});
    ApiChange::post(action.to_owned(), body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_and_tags_are_numbered() {
        let label_map =
            ["a", "aws:cloudformation:stack-id"].map(|key| (key.to_owned(), "b".to_owned()));
        let label_map = LabelMap::from(label_map);
        let parameters = Parameters::default()
            .filter("vpc-id", &["vpc-1"])
            .filter("state", &["available", "pending"])
            .tagged("instance", "x", &label_map)
            .tagged("volume", "x", &label_map);
        let value = |name: &str| {
            let mut all = parameters.0.iter();
            all.find(|(known, _)| known == name)
                .map(|(_, value)| value.as_str())
        };
        assert_eq!(value("Filter.2.Name"), Some("state"));
        assert_eq!(value("Filter.2.Value.2"), Some("pending"));
        assert_eq!(value("TagSpecification.2.ResourceType"), Some("volume"));
        assert_eq!(value("TagSpecification.2.Tag.1.Value"), Some("x"));
        assert_eq!(value("TagSpecification.1.Tag.2.Key"), Some("a"));
        assert_eq!(value("TagSpecification.1.Tag.3.Key"), None);
        assert_eq!(Parameters::from_json(&parameters.to_json()), parameters);
    }
}
