//! Queries over UDP: one socket, one task, and many datagrams with each system call.

use super::counters::ResponseCounts;
use super::state::{DnsServerState, QueryContext};
use crate::authority::answer_packet;
use crate::limit::Allowance;
use crate::message::{PAYLOAD_MAX, ResponseCache};
use crate::net::{DatagramSocket, OutgoingDatagrams, ReceivedDatagrams};
use std::io;
use std::sync::{Arc, PoisonError};

/// The approximate number of queries to handle before yielding to other tasks.
const YIELD_AFTER: usize = 128;

/// The maximum number of queries to handle during shutdown. No socket buffer holds more.
const DRAIN_MAX: usize = 100_000;

/// Runs until the server stops, and then responds to the pending queries.
pub(super) async fn serve_queries(socket: impl DatagramSocket, shared: Arc<DnsServerState>) {
    let mut worker = UdpWorker {
        shared: Arc::clone(&shared),
        // A longer query is truncated, and therefore malformed.
        queries: ReceivedDatagrams::new(usize::from(PAYLOAD_MAX)),
        allowances: Vec::new(),
        responses: OutgoingDatagrams::default(),
        cache: ResponseCache::default(),
    };
    let stopped = shared.stopped();
    tokio::pin!(stopped);
    loop {
        tokio::select! {
            biased;
            () = &mut stopped => {
                worker.drain(&socket, DRAIN_MAX);
                return;
            }
            // Only the runtime can fail here, not the network.
            ready = socket.readable() => if ready.is_err() { return },
        }
        if worker.drain(&socket, YIELD_AFTER) {
            tokio::task::yield_now().await;
        }
    }
}

struct UdpWorker {
    shared: Arc<DnsServerState>,
    queries: ReceivedDatagrams,
    /// The rate limiter's decision for each query.
    allowances: Vec<Allowance>,
    responses: OutgoingDatagrams,
    cache: ResponseCache,
}

impl UdpWorker {
    /// Responds to about `limit` pending queries. Returns whether more may be pending.
    fn drain(&mut self, socket: &impl DatagramSocket, limit: usize) -> bool {
        let context = self.shared.query_context();
        let mut handled = 0;
        while handled < limit {
            match socket.try_receive(&mut self.queries) {
                Ok(received) => {
                    handled += received;
                    self.respond_to_batch(&context);
                    socket.try_send(&self.responses);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return false,
                // For example, an ICMP error for an earlier response. The next packet is not affected.
                Err(_) => handled += 1,
            }
        }
        true
    }

    /// Builds the responses to the last batch of queries.
    fn respond_to_batch(&mut self, context: &QueryContext) {
        let (queries, allowances) = (&self.queries, &mut self.allowances);
        // No response can be sent to port 0.
        let queries = || queries.iter().filter(|(_, from)| from.port() != 0);
        allowances.clear();
        match &context.limiter {
            None => allowances.extend(queries().map(|_| Allowance::Answer)),
            Some(limiter) => {
                // Other tasks wait for this lock, so release it before building the responses.
                let mut limiter = limiter.lock().unwrap_or_else(PoisonError::into_inner);
                let now = self.shared.now();
                allowances.extend(queries().map(|(_, from)| limiter.allowance(now, from.ip())));
            }
        }
        let mut counts = ResponseCounts::default();
        self.responses.clear();
        for ((query, from), &allowance) in queries().zip(&*allowances) {
            let cache = &mut self.cache;
            let response = self.responses.add(from, |out| {
                answer_packet(&context.view, cache, allowance, query, from, out);
            });
            counts.add(response);
        }
        // Count before sending, so that a client never sees a response that is not counted yet.
        self.shared.counters.record_udp(&counts);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config;
    use crate::net::{KernelNetwork, NetworkStack as _};
    use std::time::Duration;
    use tokio::net::UdpSocket;

    #[tokio::test]
    async fn burst_is_answered_and_counted() {
        let records = ["www A 192.0.2.1".to_owned()];
        let file = config::from_lines("e.test", &[], &records).unwrap();
        let zones = config::build(&file).unwrap();
        let shared = Arc::new(DnsServerState::new(7, Arc::new(|_| {})));
        shared.load(file, zones);
        let any = "127.0.0.1:0".parse().unwrap();
        let (listener, sockets) = KernelNetwork.bind(any, 1).await.unwrap();
        let mut tasks = tokio::task::JoinSet::new();
        for socket in sockets {
            tasks.spawn(serve_queries(socket, Arc::clone(&shared)));
        }
        let client = UdpSocket::bind(any).await.unwrap();
        client
            .connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        // Header and question: `www.e.test`, type A, class IN.
        let mut query = *b"\0\0\0\0\0\x01\0\0\0\0\0\0\x03www\x01e\x04test\0\0\x01\0\x01";
        for number in 0..100 {
            query[0] = number;
            client.send(&query).await.unwrap();
        }
        for number in 0..100 {
            let mut answer = [0; 512];
            let received = client.recv(&mut answer);
            let received = tokio::time::timeout(Duration::from_secs(60), received).await;
            assert_eq!(received.unwrap().unwrap(), query.len() + 16);
            assert_eq!(
                (answer[0], answer[7]),
                (number, 1),
                "ID and number of answers"
            );
        }
        assert_eq!(shared.counters.queries(), 100);
        shared.stop();
        tasks.join_all().await;
    }
}
