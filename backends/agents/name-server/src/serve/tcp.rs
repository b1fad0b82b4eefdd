//! Queries over TCP: any number on one connection, answered in order (RFC 7766).

use super::state::DnsServerState;
use crate::message::{Transport, respond};
use crate::net::StreamListener;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// The maximum number of concurrent connections. Further connections wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 512;

/// How long a connection may be idle, or may block the sending of a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs until the server stops, and then completes open requests.
pub(super) async fn serve_queries<L>(listener: L, shared: Arc<DnsServerState>)
where
    L: StreamListener<Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static>,
{
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut connections = JoinSet::new();
    loop {
        let accepted = async {
            let permit = Arc::clone(&permits).acquire_owned().await;
            let permit = permit.expect("the semaphore is never closed");
            (listener.accept().await, permit)
        };
        tokio::select! {
            biased;
            () = shared.stopped() => break,
            (accepted, permit) = accepted => match accepted {
                Ok((stream, from)) => {
                    let shared = Arc::clone(&shared);
                    connections.spawn(async move {
                        let _permit = permit;
                        // A connection that breaks or is idle is closed.
                        let _ = serve_connection(stream, from, &shared).await;
                    });
                }
                // For example, no file descriptor is free. Wait for other connections to close.
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
        while connections.try_join_next().is_some() {}
    }
    while connections.join_next().await.is_some() {}
}

async fn serve_connection<L>(
    mut stream: L,
    from: SocketAddr,
    shared: &DnsServerState,
) -> io::Result<()>
where
    L: AsyncRead + AsyncWrite + Unpin,
{
    loop {
        let mut length = [0; 2];
        tokio::select! {
            biased;
            () = shared.stopped() => return Ok(()),
            read = timeout(IDLE_TIMEOUT, stream.read_exact(&mut length)) => { read??; }
        }
        let mut packet = vec![0; usize::from(u16::from_be_bytes(length))];
        timeout(IDLE_TIMEOUT, stream.read_exact(&mut packet)).await??;
        let context = shared.query_context();
        let response = respond(&context.view, &packet, Transport::Tcp, from);
        shared.counters.record_tcp(response.as_deref());
        let Some(response) = response else {
            // A client that does not speak DNS is disconnected.
            return Err(io::Error::other(format!(
                "{from} sent an invalid DNS message"
            )));
        };
        let length = u16::try_from(response.len()).expect("an answer fits into a message");
        let mut frame = Vec::with_capacity(response.len() + 2);
        frame.extend(length.to_be_bytes());
        frame.extend(response);
        timeout(IDLE_TIMEOUT, stream.write_all(&frame)).await??;
    }
}
