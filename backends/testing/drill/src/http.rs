//! HTTP requests with the cluster administrator's credentials. Each request uses a new connection.
//!
//! HTTP/1.0 is implemented directly, so that every stage of a request has its own timeout and its own error.

mod credentials;

pub use credentials::{AdminCredentials, CredentialsError, KubeconfigError, TlsError, tls_config};

use quorate_world::traffic::RequestError;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// The maximum size of an API server's response, in bytes.
const RESPONSE_MAX: u64 = 64 << 20;

impl AdminCredentials {
    /// Sends one request to an API server. Returns the status and the body of the response.
    ///
    /// # Errors
    /// The error names the stage that failed. The caller enforces the total timeout.
    pub async fn send(
        &self,
        addresses: &[SocketAddr],
        connect_timeout: Duration,
        request: &KubeApiRequest<'_>,
    ) -> Result<(u16, Vec<u8>), RequestError> {
        let stream = connect(addresses, connect_timeout).await?;
        let connector = TlsConnector::from(Arc::clone(&self.tls));
        let stream = connector.connect(self.server_name.clone(), stream).await;
        exchange(stream.map_err(|_| RequestError::Reset)?, &request.to_http()).await
    }
}

/// A request to an API server.
#[derive(Debug, Clone, Default)]
pub struct KubeApiRequest<'a> {
    /// `GET`, `PATCH`, `POST` or `DELETE`.
    pub method: &'a str,
    /// The path, including the query.
    pub path: &'a str,
    /// The media type and the content of the body, if there is one.
    pub body: Option<(&'a str, String)>,
}

impl KubeApiRequest<'_> {
    /// Returns the method and the path, for messages.
    pub(crate) fn title(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    fn to_http(&self) -> String {
        let (method, path) = (self.method, self.path);
        let mut text = format!(
            "{method} {path} HTTP/1.0\r\nHost: kubernetes\r\nAccept: application/json\r\n\
             User-Agent: quorate-drill\r\n"
        );
        match &self.body {
            Some((media_type, body)) => {
                let length = body.len();
                text.push_str(&format!(
                    "Content-Type: {media_type}\r\nContent-Length: {length}\r\n\r\n{body}"
                ));
            }
            None => text.push_str("\r\n"),
        }
        text
    }
}

/// Connects to the first address that accepts a connection, trying them in order as clients do.
///
/// # Errors
/// All addresses failed. The error is that of the last one.
pub async fn connect(
    addresses: &[SocketAddr],
    timeout: Duration,
) -> Result<TcpStream, RequestError> {
    let mut last_error = RequestError::Dns;
    for address in addresses {
        last_error = match tokio::time::timeout(timeout, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                RequestError::Refused
            }
            Ok(Err(_)) | Err(_) => RequestError::ConnectTimeout,
        };
    }
    Err(last_error)
}

/// Sends a request and reads the whole response.
///
/// # Errors
/// `Reset` if the connection broke, or if the response is not HTTP.
pub async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &str,
) -> Result<(u16, Vec<u8>), RequestError> {
    let sent = stream.write_all(request.as_bytes()).await;
    sent.map_err(|_| RequestError::Reset)?;
    stream.flush().await.map_err(|_| RequestError::Reset)?;
    let mut response = Vec::new();
    let read = (&mut stream)
        .take(RESPONSE_MAX)
        .read_to_end(&mut response)
        .await;
    // Some servers close without a TLS alert. The response is still complete if it has the right length.
    if let Err(error) = read
        && error.kind() != io::ErrorKind::UnexpectedEof
    {
        return Err(RequestError::Reset);
    }
    parse(&response).ok_or(RequestError::Reset)
}

fn parse(response: &[u8]) -> Option<(u16, Vec<u8>)> {
    let end = response.windows(4).position(|four| four == b"\r\n\r\n")?;
    let head = std::str::from_utf8(&response[..end]).ok()?;
    let mut lines = head.split("\r\n");
    let status = lines.next()?.strip_prefix("HTTP/1.")?;
    let status = status.split(' ').nth(1)?.parse().ok()?;
    let body = &response[end + 4..];
    let headers: BTreeMap<String, &str> = lines
        .filter_map(|line| line.split_once(':'))
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim()))
        .collect();
    let length = headers.get("content-length");
    let length = length.map_or(Some(body.len()), |text| text.parse().ok())?;
    Some((status, body.get(..length)?.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[test]
    fn parse_refuses_a_truncated_response() {
        let whole = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}";
        assert_eq!(parse(whole), Some((200, b"{}".to_vec())));
        assert_eq!(parse(&whole[..whole.len() - 1]), None);
        assert_eq!(
            parse(b"HTTP/1.0 503 No\r\n\r\nx"),
            Some((503, b"x".to_vec()))
        );
        assert_eq!(parse(b"SSH-2.0-x\r\n\r\n"), None);
        assert_eq!(parse(b""), None);
    }

    #[tokio::test]
    async fn connect_tries_each_address_and_returns_the_last_cause() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let good = listener.local_addr().unwrap();
        let nobody = quorate_testing::Loopback::reserve();
        let bad = nobody.port(443);
        let timeout = Duration::from_secs(60);
        assert!(connect(&[bad, good], timeout).await.is_ok());
        assert_eq!(
            connect(&[bad], timeout).await.unwrap_err(),
            RequestError::Refused
        );
        assert_eq!(connect(&[], timeout).await.unwrap_err(), RequestError::Dns);
    }
}
