//! Runs a program in a container, as `kubectl exec` does.

use super::api_error;
use k8s_openapi::api::core::v1::Pod;
use kube::api::AttachParams;
use kube::{Api, Client};
use quorate_model::call::{ApiError, ErrorClass};
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The size limit of each output stream. Ceph prints about 3 kB for each placement group.
const MAX_BYTES: u64 = 256 << 20;

/// A container of a running pod.
#[derive(Debug, Clone)]
pub(crate) struct ExecTarget {
    pub(crate) namespace: String,
    pub(crate) pod: String,
    pub(crate) name: String,
}

/// Runs a program without a shell, and returns its standard output. The caller must set a timeout.
///
/// # Errors
/// `Invalid` if the program fails, with the last line of its standard error. API errors keep their class.
pub(crate) async fn exec(
    client: &Client,
    container: &ExecTarget,
    command: Vec<String>,
) -> Result<Vec<u8>, ApiError> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), &container.namespace);
    let params = AttachParams::default().container(&container.name);
    let started = pods.exec(&container.pod, command, &params).await;
    let mut process = started.map_err(|error| api_error(&error, false))?;
    let status = process.take_status().expect("it is taken once");
    let (stdout, stderr) = (process.stdout(), process.stderr());
    // If the connection breaks, the streams stay open, and only the missing status shows it.
    let status = async { status.await.ok_or(std::io::ErrorKind::UnexpectedEof.into()) };
    let result = tokio::try_join!(read_all(stdout), read_all(stderr), status);
    let (stdout, stderr, status) = result.map_err(|_| {
        let message = format!("the connection to the pod {} was lost", container.pod);
        ApiError::new(ErrorClass::Retryable, message)
    })?;
    if status.status.as_deref() == Some("Success") {
        return Ok(stdout);
    }
    let stderr = String::from_utf8_lossy(&stderr);
    let last = stderr.lines().map(str::trim).rfind(|line| !line.is_empty());
    let why = last.or(status.message.as_deref()).unwrap_or_default();
    Err(ApiError::new(ErrorClass::Invalid, why))
}

async fn read_all(stream: Option<impl AsyncRead + Unpin>) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(stream) = stream {
        stream.take(MAX_BYTES).read_to_end(&mut bytes).await?;
    }
    Ok(bytes)
}
