//! A thread that forwards packets in both directions, in batches.
//!
//! A worker knows neither keys nor peers, and makes no decision about a packet.

use super::AgentState;
use super::interface::{self, TunQueue};
use super::sockets::{SocketSet, TunnelSocket};
use crate::datagrams::{DatagramBatch, PeerEndpoint};
use crate::offload::{HEADER_BYTES, Offload};
use crate::packets::{FRAME_PIECES, PacketBatch};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use quinn_udp::RecvMeta;
use std::io::{self, IoSlice, IoSliceMut, PipeReader, Read};
use std::os::fd::AsFd;
use std::sync::Arc;

/// The size limit of a packet, and of a *train*: a run of datagrams that the kernel delivers in one buffer.
const MAX_PACKET_BYTES: usize = 65_536;
const TRAINS_PER_CALL: usize = 8;
/// The maximum number of packets that are read from the interface before the sockets are polled again.
const READS_PER_BATCH: usize = 64;
/// Once this many encrypted bytes are pending, they are sent without waiting for more packets.
const SEND_THRESHOLD_BYTES: usize = 60_000;

pub(super) struct PacketWorker<'a> {
    index: usize,
    queue: TunQueue,
    wake: PipeReader,
    shared: &'a AgentState,
    sockets: Arc<SocketSet>,
    packet: Vec<u8>,
    trains: Vec<u8>,
    to_network: DatagramBatch,
    to_host: PacketBatch,
}

/// The inputs that can be read.
#[derive(Default)]
struct ReadySources {
    wake: bool,
    tun: bool,
    v4: bool,
    v6: bool,
}

impl<'a> PacketWorker<'a> {
    pub(super) fn new(
        index: usize,
        queue: TunQueue,
        wake: PipeReader,
        shared: &'a AgentState,
    ) -> Self {
        let to_host = PacketBatch::new(queue.offload);
        Self {
            index,
            queue,
            wake,
            shared,
            sockets: shared.sockets(),
            packet: vec![0; HEADER_BYTES + MAX_PACKET_BYTES],
            trains: vec![0; TRAINS_PER_CALL * MAX_PACKET_BYTES],
            to_network: DatagramBatch::default(),
            to_host,
        }
    }

    /// Forwards packets until the other end of `wake` is closed.
    ///
    /// # Errors
    /// If the interface was removed.
    pub(super) fn run(mut self) -> io::Result<()> {
        loop {
            let ready = self.wait()?;
            if ready.wake {
                let mut wake_bytes = [0; 64];
                if self.wake.read(&mut wake_bytes)? == 0 {
                    return Ok(());
                }
                self.sockets = self.shared.sockets();
            }
            if ready.v4 || ready.v6 {
                let sockets = self.sockets.clone();
                let pair = sockets.for_worker(self.index);
                let readable = [
                    ready.v4.then_some(&pair.v4),
                    pair.v6.as_ref().filter(|_| ready.v6),
                ];
                for udp in readable.into_iter().flatten() {
                    self.inbound(udp)?;
                }
            }
            if ready.tun {
                self.outbound()?;
            }
        }
    }

    fn wait(&self) -> io::Result<ReadySources> {
        let pair = self.sockets.for_worker(self.index);
        let input = PollFlags::POLLIN;
        let v6 = pair.v6.as_ref().unwrap_or(&pair.v4);
        let mut fds = [
            PollFd::new(self.wake.as_fd(), input),
            PollFd::new(self.queue.tun.as_fd(), input),
            PollFd::new(pair.v4.as_fd(), input),
            PollFd::new(v6.as_fd(), input),
        ];
        match poll(&mut fds, PollTimeout::NONE) {
            Ok(_) => {}
            Err(nix::errno::Errno::EINTR) => return Ok(ReadySources::default()),
            Err(errno) => return Err(errno.into()),
        }
        let is_ready = |at: usize| fds[at].any().unwrap_or(true);
        Ok(ReadySources {
            wake: is_ready(0),
            tun: is_ready(1),
            v4: is_ready(2),
            v6: pair.v6.is_some() && is_ready(3),
        })
    }

    /// Encrypts and sends the packets from the host.
    fn outbound(&mut self) -> io::Result<()> {
        let now = self.shared.now();
        for _ in 0..READS_PER_BATCH {
            let len = match self.queue.tun.recv(&mut self.packet) {
                Ok(len) => len,
                Err(error) if interface::is_transient(&error) => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            let (offload, packet) = if self.queue.offload {
                let (header, packet) = self.packet[..len].split_at_mut(HEADER_BYTES.min(len));
                match Offload::read(header) {
                    Ok(offload) => (offload, packet),
                    // An invalid packet from the kernel is dropped.
                    Err(_) => continue,
                }
            } else {
                (Offload::None, &mut self.packet[..len])
            };
            let device = self.shared.device();
            let _dropped = device.outbound(packet, offload, &now, &mut self.to_network);
            drop(device);
            if self.to_network.pending_bytes() >= SEND_THRESHOLD_BYTES {
                self.send();
            }
        }
        self.send();
        Ok(())
    }

    /// Decrypts the datagrams from the network, and passes the packets to the host.
    fn inbound(&mut self, udp: &TunnelSocket) -> io::Result<()> {
        let mut metadata = [RecvMeta::default(); TRAINS_PER_CALL];
        let mut slices = self
            .trains
            .chunks_mut(MAX_PACKET_BYTES)
            .map(IoSliceMut::new);
        let mut buffers: [_; TRAINS_PER_CALL] =
            std::array::from_fn(|_| slices.next().expect("a buffer for each train"));
        let count = match udp.receive(&mut buffers, &mut metadata) {
            Ok(count) => count,
            // Errors of earlier sends are reported here, for example a closed port.
            Err(_) => return Ok(()),
        };
        let now = self.shared.now();
        for (metadata, bytes) in metadata[..count]
            .iter()
            .zip(self.trains.chunks(MAX_PACKET_BYTES))
        {
            let from = PeerEndpoint {
                remote: metadata.addr,
                local: metadata.dst_ip,
            };
            if metadata.len > 0 {
                let trains = (&bytes[..metadata.len], metadata.stride.max(1));
                let device = self.shared.device();
                device.inbound(trains, from, &now, &mut self.to_network, &mut self.to_host);
            }
        }
        self.send();
        self.write_to_host()
    }

    fn send(&mut self) {
        for stale in self
            .sockets
            .for_worker(self.index)
            .send(&mut self.to_network)
        {
            self.shared.device().forget_local(stale);
        }
    }

    fn write_to_host(&mut self) -> io::Result<()> {
        for frame in 0..self.to_host.frames() {
            let (header, pieces) = self.to_host.frame(frame);
            let mut slices = [IoSlice::new(&[]); FRAME_PIECES + 1];
            let mut used = 0;
            if self.queue.offload {
                slices[0] = IoSlice::new(&header);
                used = 1;
            }
            for piece in pieces {
                slices[used] = IoSlice::new(piece);
                used += 1;
            }
            match self.queue.tun.send_vectored(&slices[..used]) {
                Ok(_) => {}
                Err(error) if interface::is_transient(&error) => {}
                Err(error) => return Err(error),
            }
        }
        self.to_host.clear();
        Ok(())
    }
}
