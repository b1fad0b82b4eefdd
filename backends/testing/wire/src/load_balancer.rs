//! A load balancer for clients and health checks, which accepts connections and responds to requests. Without a
//! backend, it closes connections immediately, as HAProxy does for TCP.
//!
//! Backends are not hosts: the run sets a flag for whether any backend is up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use turmoil::net::{TcpListener, TcpStream};

pub(crate) const REQUEST: &[u8; 4] = b"ask\n";

pub(crate) const RESPONSE: &[u8; 4] = b"yes\n";

/// Whether a service has a backend that is up.
pub(crate) type HasBackend = Arc<AtomicBool>;

/// Serves every port as long as the host runs.
pub(crate) async fn run_load_balancer(ports: Vec<(u16, HasBackend)>) -> turmoil::Result {
    for (port, has_backend) in ports {
        let listener = TcpListener::bind(("0.0.0.0", port)).await?;
        tokio::spawn(async move {
            loop {
                let Ok((stream, _)) = listener.accept().await else {
                    continue;
                };
                if has_backend.load(Ordering::Relaxed) {
                    tokio::spawn(serve(stream));
                }
            }
        });
    }
    std::future::pending().await
}

async fn serve(mut stream: TcpStream) {
    let mut request = [0; REQUEST.len()];
    // A health check sends nothing and closes.
    if stream.read_exact(&mut request).await.is_ok() && &request == REQUEST {
        // The client may already have closed the connection.
        let _ = stream.write_all(RESPONSE).await;
    }
}
