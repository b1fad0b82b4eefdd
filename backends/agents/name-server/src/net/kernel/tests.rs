//! Batches of datagrams over loopback.

use super::*;
use crate::net::datagrams::BATCH;
use std::net::UdpSocket as Client;
use std::time::Duration;

/// How long a datagram may take on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

const SLOT_SIZE: usize = 4;

/// Sends more datagrams than a batch holds, and returns what the server's socket has received.
async fn exchange(server: &KernelUdpSocket, client: &Client) -> Vec<(Vec<u8>, SocketAddr)> {
    let count = BATCH as u8 + 8;
    for number in 0..count {
        // The first datagram is too long and gets truncated.
        let length = if number == 0 { 2 * SLOT_SIZE } else { 2 };
        client.send(&vec![number; length]).unwrap();
    }
    let mut received = ReceivedDatagrams::new(SLOT_SIZE);
    let mut all = Vec::new();
    while all.len() < usize::from(count) {
        let ready = tokio::time::timeout(TIMEOUT, server.readable()).await;
        ready.expect("datagrams arrive").unwrap();
        match server.try_receive(&mut received) {
            Ok(number) => assert!((1..=BATCH).contains(&number), "{number}"),
            Err(error) => {
                assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
                continue;
            }
        }
        let datagrams = received.iter();
        all.extend(datagrams.map(|(bytes, from)| (bytes.to_vec(), from)));
    }
    all
}

#[test]
fn unbatched_socket_truncates_datagrams_and_continues_after_a_failed_send() {
    let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
    let socket = UdpSocket::bind(any).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let address = socket.local_addr().unwrap();
    let mut outgoing = OutgoingDatagrams::default();
    for (receiver, text) in [(address, "too long"), (any, "lost"), (address, "ok")] {
        outgoing.add(receiver, |bytes| bytes.extend(text.bytes()));
    }
    unbatched::send(&socket, &outgoing);
    let mut received = ReceivedDatagrams::new(SLOT_SIZE);
    for text in ["too ", "ok"] {
        unbatched::receive(&socket, false, &mut received).unwrap();
        assert_eq!(
            Vec::from_iter(received.iter()),
            [(text.as_bytes(), address)]
        );
    }
}

#[tokio::test]
async fn batches_keep_datagrams_and_addresses_together() {
    for host in ["127.0.0.1", "::1"] {
        let any = SocketAddr::new(host.parse().unwrap(), 0);
        let Ok(client) = Client::bind(any) else {
            assert!(any.is_ipv6(), "every machine has IPv4 on loopback");
            continue;
        };
        client.set_read_timeout(Some(TIMEOUT)).unwrap();
        let from = client.local_addr().unwrap();
        let (listener, sockets) = KernelNetwork.bind(any, 1).await.unwrap();
        client.connect(listener.local_addr().unwrap()).unwrap();
        let received = exchange(&sockets[0], &client).await;
        let mut answers = OutgoingDatagrams::default();
        for (number, (bytes, sender)) in received.iter().enumerate() {
            let length = if number == 0 { SLOT_SIZE } else { 2 };
            assert_eq!((bytes, *sender), (&vec![number as u8; length], from));
            // Nothing can be sent to port 0. The other datagrams must still be sent.
            if number % 10 == 3 {
                answers.add(any, |to| to.push(0));
            }
            answers.add(from, |to| to.extend(bytes));
        }
        sockets[0].try_send(&answers);
        for (expected, _) in &received {
            let mut answer = [0; 2 * SLOT_SIZE];
            let length = client.recv(&mut answer).unwrap();
            assert_eq!(&answer[..length], expected);
        }
    }
}
