//! A health check over plain HTTP.

use std::io;
use std::net::SocketAddrV4;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The result of a check, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Health {
    Serves,
    /// The port is closed, or the status is not 200.
    Refuses,
    Unreachable,
}

pub(crate) async fn check_health(address: SocketAddrV4, path: &str, limit: Duration) -> Health {
    let request = async {
        let (mut stream, mut status_line) = (TcpStream::connect(address).await?, [0; 12]);
        stream
            .write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())
            .await?;
        stream
            .read_exact(&mut status_line)
            .await
            .map(|_| status_line)
    };
    match timeout(limit, request).await {
        Ok(Ok(status_line)) if status_line.ends_with(b" 200") => Health::Serves,
        Ok(Ok(_)) => Health::Refuses,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Health::Refuses,
        Ok(Err(_)) | Err(_) => Health::Unreachable,
    }
}
