//! What API servers call inside the cluster: admission webhooks and aggregated APIs.

use crate::error::ReadError;
use crate::metadata::{Metadata, Name, Object};
use crate::stream::RawObject;
use quorate_placement::LabelSelector;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// An admission webhook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Webhook {
    /// Its name.
    pub name: String,
    /// The Service that answers; none for a URL.
    pub service: Option<Name>,
    /// While it does not answer, the requests that it is asked about are refused.
    pub fails_closed: bool,
    /// It is asked when a pod is created, bound or deleted.
    pub admits_pods: bool,
    /// It is asked when a node is changed, as by a taint.
    pub admits_nodes: bool,
    /// The namespaces that it is asked about.
    pub namespace_selector: LabelSelector,
    /// The objects that it is asked about.
    pub object_selector: LabelSelector,
    /// It has `matchConditions`, which may exempt any request.
    pub has_conditions: bool,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Configuration {
    metadata: Metadata,
    webhooks: Vec<RawWebhook>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct RawWebhook {
    name: String,
    client_config: Backend,
    failure_policy: String,
    rules: Vec<Rule>,
    namespace_selector: LabelSelector,
    object_selector: LabelSelector,
    match_conditions: Vec<IgnoredAny>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Backend {
    service: Option<Name>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    api_groups: Vec<String>,
    operations: Vec<String>,
    resources: Vec<String>,
    scope: String,
}

impl Rule {
    /// For a resource of the core group, which may have a subresource: `pods/binding`.
    fn matches(&self, operation: &str, resource: &str) -> bool {
        let fits = |pattern: &str, wanted: &str| pattern == "*" || pattern == wanted;
        let has = |list: &[String], wanted| list.iter().any(|pattern| fits(pattern, wanted));
        let (main, sub) = resource.split_once('/').unwrap_or((resource, ""));
        let has_resource = self.resources.iter().any(|pattern| {
            let pattern = pattern.split_once('/').unwrap_or((pattern, ""));
            fits(pattern.0, main) && fits(pattern.1, sub)
        });
        let other_scope = if main == "nodes" {
            "Namespaced"
        } else {
            "Cluster"
        };
        has(&self.api_groups, "")
            && has(&self.operations, operation)
            && has_resource
            && self.scope != other_scope
    }
}

impl Webhook {
    /// The name of a configuration, and its webhooks.
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Vec<Self>), ReadError> {
        let configuration: Configuration = raw.parse()?;
        let webhooks = configuration.webhooks.into_iter().map(|raw| {
            let asks =
                |operation, resource| raw.rules.iter().any(|it| it.matches(operation, resource));
            Self {
                fails_closed: raw.failure_policy != "Ignore",
                admits_pods: asks("CREATE", "pods")
                    || asks("CREATE", "pods/binding")
                    || asks("DELETE", "pods"),
                admits_nodes: asks("UPDATE", "nodes") || asks("UPDATE", "nodes/status"),
                has_conditions: !raw.match_conditions.is_empty(),
                name: raw.name,
                service: raw.client_config.service,
                namespace_selector: raw.namespace_selector,
                object_selector: raw.object_selector,
            }
        });
        Ok((configuration.metadata.name, webhooks.collect()))
    }
}

/// An APIService.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiService {
    /// The Service that answers; none if the API server does.
    pub service: Option<Name>,
}

impl ApiService {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Self), ReadError> {
        let object: Object<Backend> = raw.parse()?;
        let service = object.spec.service;
        Ok((object.metadata.name, Self { service }))
    }
}
