//! A minimal HTTP client: one request per connection.

use quorate_fake_clouds::FakeCloud;
use serde_json::Value;
use std::io;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

#[derive(Debug)]
pub(crate) struct VendorReply {
    pub(crate) status: u16,
    /// Header names are in lower case.
    pub(crate) headers: Vec<(String, String)>,
    /// `Null` if the response has no body.
    pub(crate) body: Value,
}

impl VendorReply {
    /// The value of a header; empty if it is missing.
    pub(crate) fn header(&self, name: &str) -> &str {
        let found = self.headers.iter().find(|(n, _)| n == name);
        found.map_or("", |(_, value)| value.as_str())
    }
}

/// Sends a request that must get a response.
pub(crate) async fn request(
    cloud: &FakeCloud,
    method: &str,
    path: &str,
    body: &Value,
) -> VendorReply {
    let reply = send_request(cloud, method, path, body).await;
    reply.expect("an answer")
}

pub(crate) async fn get(cloud: &FakeCloud, path: &str) -> VendorReply {
    request(cloud, "GET", path, &Value::Null).await
}

/// Sends a request with a token. A connection that closes without a response is an error.
pub(crate) async fn send_request(
    cloud: &FakeCloud,
    method: &str,
    path: &str,
    body: &Value,
) -> io::Result<VendorReply> {
    let body = match body {
        Value::Null => String::new(),
        body => body.to_string(),
    };
    let mut stream = TcpStream::connect(cloud.address()).await?;
    let head = format!(
        "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
         Authorization: Bearer token\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all((head + &body).as_bytes()).await?;
    let mut bytes = Vec::new();
    stream.read_to_end(&mut bytes).await?;
    let text = String::from_utf8(bytes).map_err(io::Error::other)?;
    let (head, body) = text
        .split_once("\r\n\r\n")
        .ok_or(io::ErrorKind::UnexpectedEof)?;
    let mut lines = head.lines();
    let status = lines
        .next()
        .and_then(|line| line.split(' ').nth(1)?.parse().ok());
    let headers = lines.filter_map(|line| line.split_once(": "));
    Ok(VendorReply {
        status: status.ok_or(io::ErrorKind::InvalidData)?,
        headers: headers
            .map(|(n, v)| (n.to_lowercase(), v.to_owned()))
            .collect(),
        body: serde_json::from_str(body).unwrap_or_default(),
    })
}
