//! Queries over UDP: one socket, one task, and many datagrams with each system call.

use super::counters::AnswerCounts;
use super::state::{DnsServerState, QueryContext};
use crate::authority::answer_packet;
use crate::limit::Allowance;
use crate::message::{AnswerTable, PAYLOAD_MAX};
use crate::net::{DatagramSocket, OutgoingDatagrams, ReceivedDatagrams};
use std::io;
use std::sync::{Arc, PoisonError};

/// About how many queries are answered before other tasks run.
const TURN: usize = 128;

/// Queries that are answered after the stop: more than any buffer holds.
const DRAIN_MAX: usize = 100_000;

/// Runs until the server stops, and then answers the queries that have arrived.
pub(super) async fn answer(socket: impl DatagramSocket, shared: Arc<DnsServerState>) {
    let mut worker = UdpWorker {
        shared: Arc::clone(&shared),
        // A longer query is cut off, and malformed.
        queries: ReceivedDatagrams::new(usize::from(PAYLOAD_MAX)),
        allowances: Vec::new(),
        answers: OutgoingDatagrams::default(),
        known: AnswerTable::default(),
    };
    let ended = shared.stopped();
    tokio::pin!(ended);
    loop {
        tokio::select! {
            biased;
            () = &mut ended => {
                worker.drain(&socket, DRAIN_MAX);
                return;
            }
            // Only the runtime can fail here, not the network.
            ready = socket.readable() => if ready.is_err() { return },
        }
        if worker.drain(&socket, TURN) {
            tokio::task::yield_now().await;
        }
    }
}

struct UdpWorker {
    shared: Arc<DnsServerState>,
    queries: ReceivedDatagrams,
    /// What the rate limit says about each query.
    allowances: Vec<Allowance>,
    answers: OutgoingDatagrams,
    known: AnswerTable,
}

impl UdpWorker {
    /// Answers about as many waiting queries as `most`. Returns whether more may be waiting.
    fn drain(&mut self, socket: &impl DatagramSocket, most: usize) -> bool {
        let serving = self.shared.serving();
        let mut taken = 0;
        while taken < most {
            match socket.try_receive(&mut self.queries) {
                Ok(received) => {
                    taken += received;
                    self.answer_all(&serving);
                    socket.try_send(&self.answers);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return false,
                // For example, an ICMP error for an earlier answer: the next packet is independent.
                Err(_) => taken += 1,
            }
        }
        true
    }

    /// Answers the queries that were received last.
    fn answer_all(&mut self, serving: &QueryContext) {
        let (queries, allowances) = (&self.queries, &mut self.allowances);
        // No answer can be sent to port 0.
        let queries = || queries.iter().filter(|(_, from)| from.port() != 0);
        allowances.clear();
        match &serving.limiter {
            None => allowances.extend(queries().map(|_| Allowance::Answer)),
            Some(limiter) => {
                // Other tasks wait for it, so it is not kept while answers are made.
                let mut limiter = limiter.lock().unwrap_or_else(PoisonError::into_inner);
                let now = self.shared.now();
                allowances.extend(queries().map(|(_, from)| limiter.allowance(now, from.ip())));
            }
        }
        let mut counts = AnswerCounts::default();
        self.answers.clear();
        for ((query, from), &allowance) in queries().zip(&*allowances) {
            let known = &mut self.known;
            let answer = self.answers.add(from, |to| {
                answer_packet(&serving.view, known, allowance, query, from, to);
            });
            counts.add(answer);
        }
        // Before the answers are sent: a client that has one finds it counted.
        self.shared.counters.udp(&counts);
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
            tasks.spawn(answer(socket, Arc::clone(&shared)));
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
