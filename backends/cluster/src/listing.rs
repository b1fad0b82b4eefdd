//! Lists objects of any cluster that a kubeconfig names. It sends nothing but GET.
//!
//! Does not know what the objects mean: the caller names the lists, and gets their pages as text.

use crate::api::PAGE_OBJECTS;
use kube::api::ListParams;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::core::Request;
use kube::{Client, Config};
use serde::Deserialize;
use std::path::Path;
use std::time::Duration;

/// An API server ends a request after a minute by itself.
const PAGE_TIMEOUT: Duration = Duration::from_secs(90);

/// Why a cluster cannot be listed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ListingError {
    /// The user of the kubeconfig may not read this list, or the server does not have it.
    #[error("{0}")]
    Denied(String),
    /// Anything else.
    #[error("{0}")]
    Failed(String),
}

/// A connection that only lists.
pub struct ClusterListing {
    client: Client,
    context: String,
}

#[derive(Deserialize)]
struct ListPage {
    metadata: PageMetadata,
}

#[derive(Deserialize)]
struct PageMetadata {
    #[serde(default, rename = "continue")]
    next: String,
}

impl ClusterListing {
    /// Uses a context of a kubeconfig, by default its current one. As kubectl does, it runs the
    /// program that the kubeconfig names for credentials.
    ///
    /// # Errors
    /// The file cannot be used.
    pub async fn open(file: &Path, context: Option<&str>) -> Result<Self, ListingError> {
        let _ = rustls::crypto::ring::default_provider().install_default();
        let kubeconfig = Kubeconfig::read_from(file).map_err(unusable)?;
        let context = context.map(str::to_owned);
        let options = KubeConfigOptions {
            context: context.or_else(|| kubeconfig.current_context.clone()),
            ..KubeConfigOptions::default()
        };
        let config = Config::from_custom_kubeconfig(kubeconfig, &options).await;
        let config = config.map_err(unusable)?;
        if config.proxy_url.is_some() {
            let why = "Quorate cannot list objects through a proxy: unset HTTPS_PROXY, https_proxy and \
                 `proxy-url`, or give it the output of kubectl";
            return Err(ListingError::Failed(why.to_owned()));
        }
        let client = Client::try_from(config).map_err(failed)?;
        let context = options.context.unwrap_or_default();
        Ok(Self { client, context })
    }

    /// The name of the context.
    #[must_use]
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Passes each page of a list, such as `/api/v1/pods`, to `take`.
    ///
    /// # Errors
    /// Those of the server, and of `take`. `Denied` only if no page was passed.
    pub async fn list<E: std::error::Error>(
        &self,
        path: &str,
        take: &mut dyn FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), ListingError> {
        let mut params = ListParams::default().limit(PAGE_OBJECTS);
        loop {
            let text = match self.page(path, &params).await {
                Err(ListingError::Denied(why)) if params.continue_token.is_some() => {
                    return Err(ListingError::Failed(why));
                }
                other => other?,
            };
            let page: ListPage = serde_json::from_str(&text)
                .map_err(|_| ListingError::Failed("the response is not a list".to_owned()))?;
            take(text.as_bytes()).map_err(|error| ListingError::Failed(error.to_string()))?;
            let next = page.metadata.next;
            if next.is_empty() {
                return Ok(());
            }
            if params.continue_token.as_ref() == Some(&next) {
                return Err(ListingError::Failed(
                    "the server returned the same page twice".to_owned(),
                ));
            }
            params.continue_token = Some(next);
        }
    }

    async fn page(&self, path: &str, params: &ListParams) -> Result<String, ListingError> {
        let request = Request::new(path).list(params);
        let request = request.map_err(|error| ListingError::Failed(error.to_string()))?;
        // Not the answer: pods may have passwords in their environment.
        tracing::debug!("GET {path}");
        match tokio::time::timeout(PAGE_TIMEOUT, self.client.request_text(request)).await {
            Ok(answer) => answer.map_err(failed),
            Err(_) => {
                let seconds = PAGE_TIMEOUT.as_secs();
                Err(ListingError::Failed(format!(
                    "no response within {seconds}s"
                )))
            }
        }
    }
}

fn unusable(error: KubeconfigError) -> ListingError {
    ListingError::Failed(match error {
        // The parser would quote lines, and these may have keys.
        KubeconfigError::Parse(_) => "it is not a kubeconfig".to_owned(),
        KubeconfigError::ReadConfig(error, _) => format!("it cannot be read: {error}"),
        KubeconfigError::LoadContext(name) => format!("it has no context `{name}`"),
        other => other.to_string(),
    })
}

fn failed(error: kube::Error) -> ListingError {
    match error {
        kube::Error::Api(status) => {
            let why = format!("the server returned {}: {}", status.code, status.message);
            match status.code {
                403 | 404 => ListingError::Denied(why),
                _ => ListingError::Failed(why),
            }
        }
        // The error has what the program printed, which may be a token.
        kube::Error::Auth(_) => {
            let why = "it provides no credentials; run `kubectl get nodes` with it to see why";
            ListingError::Failed(why.to_owned())
        }
        other => {
            let causes = std::iter::successors(Some(&other as &dyn std::error::Error), |error| {
                error.source()
            });
            let first_cause = causes.last().map(ToString::to_string);
            ListingError::Failed(first_cause.unwrap_or_default())
        }
    }
}
