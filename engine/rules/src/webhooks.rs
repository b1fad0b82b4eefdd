//! Which requests an admission webhook blocks while it is down, and when controllers retry them.

use quorate_manifest::time::Span;
use quorate_placement::{LabelSelector, Labels};
use serde::Deserialize;

/// The limits of the backoff in client-go's default rate limiter for controllers.
const FIRST_RETRY: Span = Span::from_ms(5);
const MAX_RETRY: Span = Span::from_secs(1_000);

/// An entry of a webhook's `rules`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WebhookRule {
    /// The API groups. The core group is the empty string.
    pub api_groups: Vec<String>,
    /// The API versions.
    pub api_versions: Vec<String>,
    /// Operations such as `CREATE`.
    pub operations: Vec<String>,
    /// Resources such as `pods`, `pods/*` or `*`.
    pub resources: Vec<String>,
    /// `Cluster`, `Namespaced` or `*`.
    pub scope: String,
}

impl WebhookRule {
    /// Whether the rule matches an operation on `pods`, `nodes`, or a subresource such as `pods/binding`.
    #[must_use]
    pub fn matches(&self, operation: &str, resource: &str) -> bool {
        let matches_pattern = |pattern: &str, value: &str| pattern == "*" || pattern == value;
        let list_matches =
            |list: &[String], value| list.iter().any(|pattern| matches_pattern(pattern, value));
        let (main, sub) = resource.split_once('/').unwrap_or((resource, ""));
        let has_resource = self.resources.iter().any(|pattern| {
            let pattern = pattern.split_once('/').unwrap_or((pattern, ""));
            matches_pattern(pattern.0, main) && matches_pattern(pattern.1, sub)
        });
        let other_scope = match main {
            "nodes" => "Namespaced",
            _ => "Cluster",
        };
        list_matches(&self.api_groups, "")
            && (self.api_versions.is_empty() || list_matches(&self.api_versions, "v1"))
            && list_matches(&self.operations, operation)
            && has_resource
            && self.scope != other_scope
    }
}

/// Which of the requests needed to replace a lost pod a webhook intercepts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WebhookScope {
    /// Whether these requests are refused while the webhook does not respond.
    pub fails_closed: bool,
    /// Whether the webhook is called when a pod is created, bound or deleted.
    pub admits_pods: bool,
    /// Whether the webhook is called when a node is updated, for example with a taint.
    pub admits_nodes: bool,
    /// Whether the webhook has `matchConditions`, which can exempt any request.
    pub has_conditions: bool,
    /// The namespaces that the webhook is called for.
    pub namespace_selector: LabelSelector,
    /// The objects that the webhook is called for.
    pub object_selector: LabelSelector,
}

impl WebhookScope {
    /// The scope of a webhook that has only these rules, and fails open.
    #[must_use]
    pub fn of_rules(rules: &[WebhookRule]) -> Self {
        let admits = |operation, resource| rules.iter().any(|it| it.matches(operation, resource));
        Self {
            admits_pods: admits("CREATE", "pods")
                || admits("CREATE", "pods/binding")
                || admits("DELETE", "pods"),
            admits_nodes: admits("UPDATE", "nodes") || admits("UPDATE", "nodes/status"),
            ..Self::default()
        }
    }

    /// Whether a pod cannot be replaced while the webhook is down, or `None` if that is unknown.
    pub fn blocks_pod(
        &self,
        labels: &Labels,
        selects_namespace: impl FnOnce(&LabelSelector) -> Option<bool>,
    ) -> Option<bool> {
        self.unless_exempt(
            self.admits_pods
                && self.rejects_while_down(labels)
                && selects_namespace(&self.namespace_selector)?,
        )
    }

    /// Whether a node cannot be tainted while the webhook is down, or `None` if that is unknown.
    #[must_use]
    pub fn blocks_node(&self, labels: &Labels) -> Option<bool> {
        self.unless_exempt(self.admits_nodes && self.rejects_while_down(labels))
    }

    fn rejects_while_down(&self, labels: &Labels) -> bool {
        self.fails_closed && self.object_selector.matches(labels)
    }

    /// Returns `matches`, or `None` (unknown) if it is true but `matchConditions` could exempt the request.
    fn unless_exempt(&self, matches: bool) -> Option<bool> {
        (!(matches && self.has_conditions)).then_some(matches)
    }
}

/// How long a controller waits after a refused request, given the number of earlier failures.
#[must_use]
pub fn retry_delay(failures: u32) -> Span {
    FIRST_RETRY.times(1 << failures.min(32)).min(MAX_RETRY)
}

/// The time from a controller's first attempt to its first success, if requests are refused for `refused_for`.
#[must_use]
pub fn next_retry(refused_for: Span) -> Span {
    let (mut waited, mut failures) = (0, 0);
    while waited < refused_for.0 && retry_delay(failures) < MAX_RETRY {
        waited += retry_delay(failures).0;
        failures += 1;
    }
    let remaining = refused_for.0.saturating_sub(waited);
    Span(waited) + MAX_RETRY.times(remaining.div_ceil(MAX_RETRY.0))
}
