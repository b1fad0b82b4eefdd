//! Admission webhooks and aggregated APIs: the in-cluster services that API servers call.

use crate::error::ReadError;
use crate::kind::Kind;
use crate::metadata::{Metadata, Name, Object};
use crate::stream::RawObject;
use quorate_manifest::time::Span;
use quorate_placement::LabelSelector;
use quorate_rules::{WebhookRule, WebhookScope};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// An admission webhook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Webhook {
    /// The line on which its configuration starts in the input.
    pub line: usize,
    /// Its name.
    pub name: String,
    /// The Service that backs the webhook, or `None` if it is called by URL.
    pub service: Option<Name>,
    /// The requests that the webhook intercepts.
    pub scope: WebhookScope,
    /// Whether the webhook can modify objects.
    pub is_mutating: bool,
    /// Whether its rules match the renewal of a Lease.
    pub admits_leases: bool,
    /// How long the API server waits for its response.
    pub timeout: Span,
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
    timeout_seconds: Option<u32>,
    rules: Vec<WebhookRule>,
    namespace_selector: LabelSelector,
    object_selector: LabelSelector,
    match_conditions: Vec<IgnoredAny>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Backend {
    service: Option<Name>,
}

/// Whether a rule matches Lease updates. `WebhookRule::matches` only handles the API group, version and scope of pods.
/// Leases have the same version and scope, so only their group is checked separately.
fn admits_leases(rule: &WebhookRule) -> bool {
    let for_core_group = WebhookRule {
        api_groups: vec![String::new()],
        ..rule.clone()
    };
    let mut groups = rule.api_groups.iter();
    groups.any(|it| it == "*" || it == "coordination.k8s.io")
        && for_core_group.matches("UPDATE", "leases")
}

impl Webhook {
    /// Returns the name of a webhook configuration, and its webhooks.
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Vec<Self>), ReadError> {
        let configuration: Configuration = raw.parse()?;
        let webhooks = configuration.webhooks.into_iter().map(|webhook| Self {
            line: raw.line,
            name: webhook.name,
            service: webhook.client_config.service,
            is_mutating: raw.kind == Kind::MutatingWebhookConfiguration.name(),
            admits_leases: webhook.rules.iter().any(admits_leases),
            timeout: Span::from_secs(webhook.timeout_seconds.unwrap_or(10).into()),
            scope: WebhookScope {
                fails_closed: webhook.failure_policy != "Ignore",
                has_conditions: !webhook.match_conditions.is_empty(),
                namespace_selector: webhook.namespace_selector,
                object_selector: webhook.object_selector,
                ..WebhookScope::of_rules(&webhook.rules)
            },
        });
        Ok((configuration.metadata.name, webhooks.collect()))
    }
}

/// An APIService.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiService {
    /// The Service that backs the API, or `None` if the API server serves it.
    pub service: Option<Name>,
}

impl ApiService {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Self), ReadError> {
        let object: Object<Backend> = raw.parse()?;
        let service = object.spec.service;
        Ok((object.metadata.name, Self { service }))
    }
}
