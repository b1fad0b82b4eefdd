//! A thread that forwards packets in both directions, in batches.
//!
//! It knows neither keys nor peers, and makes no decision about a packet.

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

/// The largest packet, and the largest train of datagrams that the kernel delivers at once.
const LARGEST_BYTES: usize = 65_536;
const TRAINS_PER_CALL: usize = 8;
/// The most packets that are read from the interface before the network is served.
const READS_PER_BATCH: usize = 64;
/// Once this many encrypted bytes are pending, they are sent without waiting for more packets.
const SEND_BYTES: usize = 60_000;

pub(super) struct PacketWorker<'a> {
    number: usize,
    queue: TunQueue,
    wake: PipeReader,
    shared: &'a AgentState,
    sockets: Arc<SocketSet>,
    packet: Vec<u8>,
    trains: Vec<u8>,
    net: DatagramBatch,
    host: PacketBatch,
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
        number: usize,
        queue: TunQueue,
        wake: PipeReader,
        shared: &'a AgentState,
    ) -> Self {
        let host = PacketBatch::new(queue.offload);
        Self {
            number,
            queue,
            wake,
            shared,
            sockets: shared.sockets(),
            packet: vec![0; HEADER_BYTES + LARGEST_BYTES],
            trains: vec![0; TRAINS_PER_CALL * LARGEST_BYTES],
            net: DatagramBatch::default(),
            host,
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
                let pair = sockets.for_worker(self.number);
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
        let pair = self.sockets.for_worker(self.number);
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
        let any = |at: usize| fds[at].any().unwrap_or(true);
        Ok(ReadySources {
            wake: any(0),
            tun: any(1),
            v4: any(2),
            v6: pair.v6.is_some() && any(3),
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
            let _dropped = device.outbound(packet, offload, &now, &mut self.net);
            drop(device);
            if self.net.pending_bytes() >= SEND_BYTES {
                self.send();
            }
        }
        self.send();
        Ok(())
    }

    /// Decrypts the datagrams from the network, and passes the packets to the host.
    fn inbound(&mut self, udp: &TunnelSocket) -> io::Result<()> {
        let mut metadata = [RecvMeta::default(); TRAINS_PER_CALL];
        let mut slices = self.trains.chunks_mut(LARGEST_BYTES).map(IoSliceMut::new);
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
            .zip(self.trains.chunks(LARGEST_BYTES))
        {
            let from = PeerEndpoint {
                remote: metadata.addr,
                local: metadata.dst_ip,
            };
            if metadata.len > 0 {
                let trains = (&bytes[..metadata.len], metadata.stride.max(1));
                let device = self.shared.device();
                device.inbound(trains, from, &now, &mut self.net, &mut self.host);
            }
        }
        self.send();
        self.write()
    }

    fn send(&mut self) {
        for moved in self.sockets.for_worker(self.number).send(&mut self.net) {
            self.shared.device().forget_local(moved);
        }
    }

    fn write(&mut self) -> io::Result<()> {
        for frame in 0..self.host.frames() {
            let (header, pieces) = self.host.frame(frame);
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
        self.host.clear();
        Ok(())
    }
}
