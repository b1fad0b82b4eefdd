//! Reads lists of any length in compressed pages. A read times out only if a page's bytes stop arriving.

use super::error::with_timeout;
use flate2::read::GzDecoder;
use futures_util::{AsyncRead, AsyncReadExt as _};
use http::header::{ACCEPT_ENCODING, HeaderValue};
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use kube::api::ListParams;
use kube::core::Request;
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::io::Read as _;
use std::time::Duration;

/// The number of objects per page, the same as kubectl requests.
pub(crate) const PAGE_OBJECTS: u32 = 500;
/// The idle timeout while the API server sends a page.
pub(crate) const PAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The size limit of a page. No page exceeds it, because etcd stores no object larger than 1.5 MiB.
const PAGE_BYTES: u64 = 1 << 30;
/// The gzip magic number, which cannot start a JSON document.
const GZIP: [u8; 2] = [0x1f, 0x8b];
/// `kubectl apply` keeps a copy of the whole object in this annotation.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The pages of one list. Together they show the objects as they were when the first page was read.
pub(crate) struct Pages<'a> {
    client: &'a Client,
    path: &'a str,
    /// `None` after the last page.
    next: Option<ListParams>,
}

#[derive(Deserialize)]
struct Page<T> {
    #[serde(default)]
    metadata: PageMetadata,
    items: Vec<T>,
}

#[derive(Default, Deserialize)]
pub(crate) struct PageMetadata {
    #[serde(default, rename = "continue")]
    pub(crate) next: String,
}

impl<'a> Pages<'a> {
    /// The objects of a collection, such as `/api/v1/pods`, that the selectors of `params` match.
    pub(crate) fn new(client: &'a Client, path: &'a str, params: ListParams) -> Self {
        let next = Some(params.limit(PAGE_OBJECTS));
        Self { client, path, next }
    }

    pub(crate) fn has_more(&self) -> bool {
        self.next.is_some()
    }

    /// The objects of the next page. Fails if nothing arrives for `timeout`.
    pub(crate) async fn objects<T: DeserializeOwned>(
        &mut self,
        timeout: Duration,
    ) -> Result<Vec<T>, ApiError> {
        let json = self.fetch(timeout).await?;
        self.parse_page(&json)
    }

    /// The next page as JSON.
    pub(super) async fn json(&mut self) -> Result<Vec<u8>, ApiError> {
        let json = self.fetch(PAGE_TIMEOUT).await?;
        self.parse_page::<IgnoredAny>(&json)?;
        Ok(json)
    }

    /// Reads the objects of all pages. `trim` is applied to each object as soon as its page has arrived.
    pub(crate) async fn all<T: DeserializeOwned>(
        mut self,
        trim: fn(&mut T),
    ) -> Result<Vec<T>, ApiError> {
        let mut all = Vec::new();
        while self.has_more() {
            let mut page = self.objects(PAGE_TIMEOUT).await?;
            page.iter_mut().for_each(trim);
            all.append(&mut page);
        }
        Ok(all)
    }

    /// All nodes, without the lists of their images.
    pub(crate) async fn nodes(client: &Client) -> Result<Vec<Node>, ApiError> {
        let pages = Pages::new(client, "/api/v1/nodes", ListParams::default());
        pages.all(trim_node).await
    }

    /// The pods of all namespaces that `params` selects, without the fields that only the kubelet needs.
    pub(crate) async fn pods(client: &Client, params: ListParams) -> Result<Vec<Pod>, ApiError> {
        Pages::new(client, "/api/v1/pods", params)
            .all(trim_pod)
            .await
    }

    async fn fetch(&self, timeout: Duration) -> Result<Vec<u8>, ApiError> {
        let params = self
            .next
            .as_ref()
            .expect("the caller has asked whether there is more");
        let request = Request::new(self.path).list(params);
        let mut request = request.map_err(|error| self.unexpected(error))?;
        let gzip = HeaderValue::from_static("gzip");
        request.headers_mut().insert(ACCEPT_ENCODING, gzip);
        let stream = with_timeout(timeout, false, self.client.request_stream(request)).await?;
        let body = read_body(stream, timeout).await?;
        // The API server compresses only large responses.
        if !body.starts_with(&GZIP) {
            return Ok(body);
        }
        let mut json = Vec::new();
        let read = GzDecoder::new(&*body)
            .take(PAGE_BYTES)
            .read_to_end(&mut json);
        read.map(|_| json).map_err(|error| self.unexpected(error))
    }

    /// Parses a page, and stores the continue token for the next one.
    fn parse_page<T: DeserializeOwned>(&mut self, json: &[u8]) -> Result<Vec<T>, ApiError> {
        let page: Page<T> = serde_json::from_slice(json).map_err(|error| self.unexpected(error))?;
        let next = page.metadata.next;
        let params = self.next.take().filter(|_| !next.is_empty());
        if params
            .as_ref()
            .is_some_and(|it| it.continue_token.as_ref() == Some(&next))
        {
            return Err(self.unexpected("the API server returned the same page twice"));
        }
        self.next = params.map(|params| params.continue_token(&next));
        Ok(page.items)
    }

    fn unexpected(&self, error: impl std::fmt::Display) -> ApiError {
        let message = format!("{} has an unexpected format: {error}", self.path);
        ApiError::new(ErrorClass::Invalid, message)
    }
}

/// Reads a response for as long as its bytes keep arriving, with pauses of at most `timeout`.
async fn read_body(stream: impl AsyncRead, timeout: Duration) -> Result<Vec<u8>, ApiError> {
    let mut stream = Box::pin(stream.take(PAGE_BYTES));
    let (mut body, mut chunk) = (Vec::new(), vec![0; 64 << 10]);
    loop {
        let read = async {
            stream
                .read(&mut chunk)
                .await
                .map_err(kube::Error::ReadEvents)
        };
        match with_timeout(timeout, false, read).await? {
            0 => return Ok(body),
            length => body.extend_from_slice(&chunk[..length]),
        }
    }
}

/// The pods of one node.
pub(crate) async fn pods_on(client: &Client, node: &str) -> Result<Vec<Pod>, ApiError> {
    let params = ListParams::default().fields(&format!("spec.nodeName={node}"));
    Pages::pods(client, params).await
}

fn trim_node(node: &mut Node) {
    node.metadata.managed_fields = None;
    if let Some(status) = &mut node.status {
        status.images = None;
    }
}

/// Drops the fields that make up most of a pod's size, because all pods are in memory at once. The mounts of
/// `hostPath` and `emptyDir` volumes stay, because they show whether an eviction loses data.
pub(super) fn trim_pod(pod: &mut Pod) {
    pod.metadata.managed_fields = None;
    if let Some(annotations) = &mut pod.metadata.annotations {
        annotations.remove(LAST_APPLIED);
    }
    let Some(spec) = &mut pod.spec else { return };
    if let Some(volumes) = &mut spec.volumes {
        volumes
            .retain(|it| it.projected.is_none() && it.secret.is_none() && it.config_map.is_none());
        volumes.shrink_to_fit();
    }
    let is_on_node = |name: &str| {
        let mut volumes = spec.volumes.iter().flatten();
        volumes.any(|it| it.name == name && (it.host_path.is_some() || it.empty_dir.is_some()))
    };
    for containers in spec
        .init_containers
        .iter_mut()
        .chain([&mut spec.containers])
    {
        containers.shrink_to_fit();
        for container in containers {
            (container.env, container.command, container.args) = (None, None, None);
            if let Some(mounts) = &mut container.volume_mounts {
                mounts.retain(|it| is_on_node(&it.name));
                mounts.shrink_to_fit();
            }
        }
    }
    let statuses = pod
        .status
        .iter_mut()
        .flat_map(|it| &mut it.container_statuses);
    statuses.for_each(Vec::shrink_to_fit);
}

#[cfg(test)]
mod tests;
