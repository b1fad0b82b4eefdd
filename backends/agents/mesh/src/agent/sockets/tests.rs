//! Datagrams between sockets of these tests, on the loopback interface.

use super::*;
use quinn_udp::RecvMeta;
use std::io::IoSliceMut;
use std::time::{Duration, Instant};

/// Receives `len` bytes at any worker. Returns the last worker that received any, and the bytes.
fn receive_bytes(set: &SocketSet, len: usize) -> (usize, Vec<u8>) {
    let start = Instant::now();
    let mut received = Vec::new();
    let mut at = set.workers();
    while received.len() < len {
        assert!(
            start.elapsed() < Duration::from_secs(60),
            "{} bytes",
            received.len()
        );
        for worker in 0..set.workers() {
            let mut buffer = vec![0; 65_536];
            let mut metadata = [RecvMeta::default()];
            let mut buffers = [IoSliceMut::new(&mut buffer)];
            if set
                .for_worker(worker)
                .v4
                .receive(&mut buffers, &mut metadata)
                .is_ok()
            {
                received.extend(&buffer[..metadata[0].len]);
                at = worker;
            }
        }
    }
    (at, received)
}

/// Binds a free port for this many workers.
fn bind(workers: usize) -> SocketSet {
    SocketSet::bind(0, 0, workers).unwrap()
}

fn train(to: PeerEndpoint) -> DatagramBatch {
    let mut out = DatagramBatch::default();
    for n in 0..40 {
        out.push(to, &[n; 1000]);
    }
    out
}

fn loopback(port: u16) -> PeerEndpoint {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port)).into()
}

#[test]
fn datagrams_of_one_sender_reach_one_worker() {
    let (set, sender) = (bind(4), bind(1));
    let workers = [(); 3].map(|()| {
        let mut out = train(loopback(set.port()));
        assert!(sender.for_worker(0).send(&mut out).is_empty());
        assert_eq!(out.pending_bytes(), 0);
        let (worker, received) = receive_bytes(&set, 40_000);
        assert!(
            received
                .chunks(1000)
                .enumerate()
                .all(|(n, bytes)| bytes == [n as u8; 1000])
        );
        worker
    });
    assert!(
        workers.iter().all(|worker| *worker == workers[0]),
        "{workers:?}"
    );
}

/// Runs in a network namespace whose loopback has an MTU of 1,280 bytes.
#[test]
#[ignore = "the next test starts it in a namespace"]
fn datagrams_above_the_mtu_in_a_namespace() {
    let (set, sender) = (bind(1), bind(1));
    let mut out = DatagramBatch::default();
    for n in 0..40 {
        out.push(loopback(set.port()), &[n; 1452]);
    }
    assert!(sender.for_worker(0).send(&mut out).is_empty());
    assert_eq!(receive_bytes(&set, 40 * 1452).1.len(), 40 * 1452);
    sender.for_worker(0).v4.reset_state().unwrap();
    out.push(loopback(set.port()), &[7; 1452]);
    assert!(sender.for_worker(0).send(&mut out).is_empty());
    assert_eq!(receive_bytes(&set, 1452).1, [7; 1452]);

    let six = |set: &SocketSet| SocketAddr::from((Ipv6Addr::LOCALHOST, set.port()));
    let v6 = sender.for_worker(0).v6.as_ref().expect("IPv6");
    v6.send(six(&set).into(), &[6; 4356], 1452).unwrap();
    let mut received = 0;
    while received < 4356 {
        let (mut buffer, mut metadata) = (vec![0; 65_536], [RecvMeta::default()]);
        let buffers = &mut [IoSliceMut::new(&mut buffer)];
        let socket = set.for_worker(0).v6.as_ref().expect("IPv6");
        let got = socket.receive(buffers, &mut metadata);
        received += got.map_or(0, |_| metadata[0].len);
    }
}

#[test]
#[ignore = "needs root and unshare"]
fn datagrams_above_the_mtu_arrive_in_fragments() {
    let script = "ip link set lo mtu 1280 up && exec timeout 100 \"$0\" --exact --ignored \
                  --nocapture agent::sockets::tests::datagrams_above_the_mtu_in_a_namespace";
    let mut command = std::process::Command::new("unshare");
    let program = std::env::current_exe().unwrap();
    let command = command.args(["--net", "sh", "-c", script]).arg(program);
    let Ok(output) = command.output() else {
        return quorate_testing::skip("needs unshare (package util-linux)");
    };
    let stderr = String::from_utf8_lossy(&output.stderr);
    if stderr.contains("unshare failed") {
        return quorate_testing::skip("needs root, to make a namespace");
    }
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stdout}{stderr}");
    assert!(stdout.contains("1 passed"), "{stdout}");
}

#[test]
fn bind_refuses_a_port_in_use() {
    let set = bind(2);
    let refused = SocketSet::bind(set.port(), 0, 2).map(|_| ());
    assert_eq!(refused.unwrap_err().kind(), io::ErrorKind::AddrInUse);
}

#[test]
fn send_falls_back_when_the_local_address_is_gone() {
    let (set, sender) = (bind(1), bind(1));
    let segments = sender.for_worker(0).v4.state().max_gso_segments();
    // No interface has this address, which is from a documentation range (RFC 5737).
    let gone = PeerEndpoint {
        local: Some([192, 0, 2, 1].into()),
        ..loopback(set.port())
    };
    assert_eq!(sender.for_worker(0).send(&mut train(gone)), [gone]);
    assert_eq!(receive_bytes(&set, 40_000).1.len(), 40_000);
    assert_eq!(sender.for_worker(0).v4.state().max_gso_segments(), segments);
}
