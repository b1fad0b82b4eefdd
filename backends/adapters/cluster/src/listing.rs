//! Lists the objects of any cluster that kubectl could connect to. Sends only GET requests.
//!
//! Does not know what the objects mean: the caller names the lists, and gets their pages as text.

mod credentials;
mod error;
mod kubeconfig;
mod proxy;

pub use error::ListingError;
pub use kubeconfig::KubeconfigSearch;

use crate::api::{PAGE_OBJECTS, PageMetadata};
use error::listing_error;
use hyper_util::client::proxy::matcher::Intercept;
use kube::api::ListParams;
use kube::core::Request;
use kube::{Client, Config};
use serde::Deserialize;
use std::time::Duration;

/// The timeout of one page. It is longer than the API server's own request timeout of one minute.
const PAGE_TIMEOUT: Duration = Duration::from_secs(90);

/// A read-only connection to a cluster.
pub struct ClusterListing {
    client: Client,
    context: String,
    config: Config,
    proxy: Option<Intercept>,
    /// Whether the server has accepted the current credentials. If so, a 401 response means that they have expired.
    was_accepted: bool,
}

#[derive(Deserialize)]
struct ListPage {
    metadata: PageMetadata,
}

impl ClusterListing {
    /// Uses a context of the kubeconfig, by default its current one, or the service account of this
    /// pod. As kubectl does, it runs the credential plugin that the kubeconfig names.
    ///
    /// # Errors
    /// There is no cluster, or there are no usable credentials.
    pub async fn open(
        search: &KubeconfigSearch,
        context: Option<&str>,
    ) -> Result<Self, ListingError> {
        let _ = rustls::crypto::ring::default_provider().install_default();
        let found = search.find(context)?;
        let proxy = proxy::choose(&found.config.cluster_url, found.proxy_url, &|name| {
            std::env::var(name).ok()
        })?;
        Ok(Self {
            client: log_in(&found.config, proxy.as_ref()).await?,
            context: found.context,
            config: found.config,
            proxy,
            was_accepted: false,
        })
    }

    /// The name of the context.
    #[must_use]
    pub fn context(&self) -> &str {
        &self.context
    }

    /// Passes each page of a list, such as `/api/v1/pods`, to `on_page`. A single object is one page.
    ///
    /// # Errors
    /// Any error of the server or of `on_page`. `Denied` and `NotFound` occur only before the first page.
    pub async fn list<E: std::error::Error>(
        &mut self,
        path: &str,
        on_page: &mut dyn FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), ListingError> {
        let mut params = ListParams::default().limit(PAGE_OBJECTS);
        loop {
            let text = match self.page(path, &params).await {
                Err(ListingError::Denied(why) | ListingError::NotFound(why))
                    if params.continue_token.is_some() =>
                {
                    return Err(ListingError::Failed(why));
                }
                other => other?,
            };
            let page: ListPage = serde_json::from_str(&text)
                .map_err(|_| ListingError::Failed("the response is not a list".to_owned()))?;
            on_page(text.as_bytes()).map_err(|error| ListingError::Failed(error.to_string()))?;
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

    /// Gets a document that is not a list of objects, such as the resources of an API group.
    ///
    /// # Errors
    /// Any error of the server.
    pub async fn document(&mut self, path: &str) -> Result<String, ListingError> {
        self.page(path, &ListParams::default()).await
    }

    async fn page(&mut self, path: &str, params: &ListParams) -> Result<String, ListingError> {
        let request = Request::new(path).list(params);
        let request = request.map_err(|error| ListingError::Failed(error.to_string()))?;
        // Never log the response: pods may have passwords in their environment.
        tracing::debug!("GET {path}");
        loop {
            let response = self.client.request_text(request.clone());
            let Ok(response) = tokio::time::timeout(PAGE_TIMEOUT, response).await else {
                let seconds = PAGE_TIMEOUT.as_secs();
                return Err(ListingError::Failed(format!(
                    "no response within {seconds}s"
                )));
            };
            match (response, &self.proxy) {
                (Err(kube::Error::Api(status)), _) if status.code == 401 && self.was_accepted => {
                    self.was_accepted = false;
                    self.client = log_in(&self.config, self.proxy.as_ref()).await?;
                }
                (Err(error @ kube::Error::Service(_)), Some(proxy)) => {
                    let why = format!(
                        "{} (through the proxy {})",
                        listing_error(error),
                        proxy.uri()
                    );
                    return Err(ListingError::Failed(why));
                }
                (response, _) => {
                    self.was_accepted = true;
                    return response.map_err(listing_error);
                }
            }
        }
    }
}

async fn log_in(config: &Config, proxy: Option<&Intercept>) -> Result<Client, ListingError> {
    let mut config = config.clone();
    credentials::resolve(&mut config.auth_info).await?;
    proxy::client(config, proxy)
}
