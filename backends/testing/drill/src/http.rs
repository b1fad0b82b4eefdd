//! HTTP requests over a new connection each, with the credentials of the cluster's administrator.
//!
//! This is HTTP/1.0 by hand, so that every stage of a request has its own time-out and its own error.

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

/// Longer answers of an API server are refused.
const ANSWER_MAX: u64 = 64 << 20;

impl AdminCredentials {
    /// Sends one request to an API server. Returns the status and the body of the answer.
    ///
    /// # Errors
    /// The stage that failed. The caller limits its time.
    pub async fn send(
        &self,
        to: &[SocketAddr],
        connect_within: Duration,
        ask: &KubeApiRequest<'_>,
    ) -> Result<(u16, Vec<u8>), RequestError> {
        let stream = connect(to, connect_within).await?;
        let connector = TlsConnector::from(Arc::clone(&self.tls));
        let stream = connector.connect(self.name.clone(), stream).await;
        exchange(stream.map_err(|_| RequestError::Reset)?, &ask.text()).await
    }
}

/// A request to an API server.
#[derive(Debug, Clone, Default)]
pub struct KubeApiRequest<'a> {
    /// `GET`, `PATCH`, `POST` or `DELETE`.
    pub method: &'a str,
    /// With the query.
    pub path: &'a str,
    /// With its media type, if there is one.
    pub body: Option<(&'a str, String)>,
}

impl KubeApiRequest<'_> {
    /// Its method and its path, for messages.
    pub(crate) fn title(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    fn text(&self) -> String {
        let (method, path) = (self.method, self.path);
        let mut text = format!(
            "{method} {path} HTTP/1.0\r\nHost: kubernetes\r\nAccept: application/json\r\n\
             User-Agent: quorate-drill\r\n"
        );
        match &self.body {
            Some((kind, body)) => {
                let length = body.len();
                text.push_str(&format!(
                    "Content-Type: {kind}\r\nContent-Length: {length}\r\n\r\n{body}"
                ));
            }
            None => text.push_str("\r\n"),
        }
        text
    }
}

/// Connects to the first address that accepts, in order, as clients do.
///
/// # Errors
/// Why the last address failed.
pub async fn connect(to: &[SocketAddr], within: Duration) -> Result<TcpStream, RequestError> {
    let mut last = RequestError::Dns;
    for address in to {
        last = match tokio::time::timeout(within, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
                RequestError::Refused
            }
            Ok(Err(_)) | Err(_) => RequestError::ConnectTimeout,
        };
    }
    Err(last)
}

/// Sends a request and reads its answer to the end.
///
/// # Errors
/// `Reset` if the connection broke, or if the answer is not HTTP.
pub async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    request: &str,
) -> Result<(u16, Vec<u8>), RequestError> {
    let sent = stream.write_all(request.as_bytes()).await;
    sent.map_err(|_| RequestError::Reset)?;
    stream.flush().await.map_err(|_| RequestError::Reset)?;
    let mut answer = Vec::new();
    let read = (&mut stream)
        .take(ANSWER_MAX)
        .read_to_end(&mut answer)
        .await;
    // Some servers close without a TLS alert: the answer is complete if its length is right.
    if let Err(error) = read
        && error.kind() != io::ErrorKind::UnexpectedEof
    {
        return Err(RequestError::Reset);
    }
    parse(&answer).ok_or(RequestError::Reset)
}

fn parse(answer: &[u8]) -> Option<(u16, Vec<u8>)> {
    let end = answer.windows(4).position(|four| four == b"\r\n\r\n")?;
    let head = std::str::from_utf8(&answer[..end]).ok()?;
    let mut lines = head.split("\r\n");
    let status = lines.next()?.strip_prefix("HTTP/1.")?;
    let status = status.split(' ').nth(1)?.parse().ok()?;
    let body = &answer[end + 4..];
    let fields: BTreeMap<String, &str> = lines
        .filter_map(|line| line.split_once(':'))
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim()))
        .collect();
    let length = fields.get("content-length");
    let length = length.map_or(Some(body.len()), |text| text.parse().ok())?;
    Some((status, body.get(..length)?.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[test]
    fn parse_refuses_a_truncated_answer() {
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
        let within = Duration::from_secs(60);
        assert!(connect(&[bad, good], within).await.is_ok());
        assert_eq!(
            connect(&[bad], within).await.unwrap_err(),
            RequestError::Refused
        );
        assert_eq!(connect(&[], within).await.unwrap_err(), RequestError::Dns);
    }
}
