//! Gets a Secret from a cluster. A process reads each Secret once, so that the service does not
//! depend on that cluster afterward.

use super::values::{SecretValues, problem};
use quorate_adapter_contract::PreflightProblem;
use quorate_cluster::{ClusterListing, KubeconfigSearch, ListingError};
use quorate_manifest::yaml;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long to wait before retrying an unreachable cluster. Otherwise each Secret would wait for a timeout.
const RETRY_DELAY: Duration = Duration::from_secs(60);

static RESPONSES: Mutex<Responses> = Mutex::new(Responses::NONE);

/// The cached responses of the cluster.
pub(super) struct Responses {
    secrets: BTreeMap<String, SecretValues>,
    /// When the cluster was last unreachable, and the error.
    failure: Option<(Instant, ListingError)>,
}

pub(super) fn read(
    context: &str,
    namespace: &str,
    name: &str,
) -> Result<SecretValues, PreflightProblem> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-.".contains(c);
    if !namespace.chars().chain(name.chars()).all(is_allowed) {
        let fix = "use the namespace and the name that `kubectl get secrets -A` shows";
        return Err(problem("does not have a valid name", fix));
    }
    let mut responses = RESPONSES.lock().unwrap_or_else(PoisonError::into_inner);
    let found = responses.get(&KubeconfigSearch::new(None), context, namespace, name);
    found.map_err(|error| {
        problem(
            format!("cannot be read from the context {context}: {error}"),
            format!(
                "check that `kubectl --context {context} -n {namespace} get secret {name}` \
                 succeeds, or unset QUORATE_SECRETS_CONTEXT to read files"
            ),
        )
    })
}

impl Responses {
    pub(super) const NONE: Self = Self {
        secrets: BTreeMap::new(),
        failure: None,
    };

    pub(super) fn get(
        &mut self,
        search: &KubeconfigSearch,
        context: &str,
        namespace: &str,
        name: &str,
    ) -> Result<SecretValues, ListingError> {
        let path = format!("/api/v1/namespaces/{namespace}/secrets/{name}");
        if let Some(cached) = self.secrets.get(&path) {
            return Ok(cached.clone());
        }
        if let Some((time, error)) = &self.failure
            && time.elapsed() < RETRY_DELAY
        {
            return Err(error.clone());
        }
        // The caller may be in a runtime already, and runtimes cannot be nested.
        let response =
            std::thread::scope(|scope| scope.spawn(|| request(search, context, &path)).join());
        let response = response.expect("the request does not panic");
        if let Err(error @ ListingError::Failed(_)) = &response {
            self.failure = Some((Instant::now(), error.clone()));
        }
        Ok(self.secrets.entry(path).or_insert(response?).clone())
    }
}

fn request(
    search: &KubeconfigSearch,
    context: &str,
    path: &str,
) -> Result<SecretValues, ListingError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(|error| ListingError::Failed(error.to_string()))?;
    let text = runtime.block_on(async {
        let mut cluster = ClusterListing::open(search, Some(context)).await?;
        cluster.document(path).await
    })?;
    let documents = yaml::parse(text.as_bytes()).documents;
    let secret = documents.first().filter(|it| it.get("metadata").is_some());
    let values = secret.map(SecretValues::from_yaml);
    values.ok_or_else(|| ListingError::Failed("the response is not a Secret".to_owned()))
}
