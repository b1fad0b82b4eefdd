//! The TUN interface, with one queue per worker. This module does not inspect packets.

use super::{AgentError, AgentSettings};
use std::io;
use tun_rs::{DeviceBuilder, Layer, SyncDevice};

/// `EBADFD`: the error of reads and writes after the interface was removed.
const ERRNO_REMOVED: i32 = 77;
/// `EIO`: the error of writes while the interface is down.
const ERRNO_DOWN: i32 = 5;

/// One queue of the interface, non-blocking.
pub(super) struct TunQueue {
    pub(super) tun: SyncDevice,
    /// Whether each packet has an offload header, and may exceed the MTU.
    pub(super) offload: bool,
}

/// Rejects names that Linux rejects (`dev_valid_name`), and names with `%`, which Linux replaces.
pub(super) fn check_name(name: &str) -> Result<(), AgentError> {
    let is_forbidden = |c: char| "/:%".contains(c) || c.is_whitespace() || c.is_control();
    if name.is_empty()
        || name.len() > 15
        || name == "."
        || name == ".."
        || name.contains(is_forbidden)
    {
        return Err(AgentError::Name(name.to_owned()));
    }
    Ok(())
}

/// Creates the interface, down and without addresses, with a queue for each worker.
pub(super) fn open(settings: &AgentSettings, workers: usize) -> Result<Vec<TunQueue>, AgentError> {
    let name = &settings.interface;
    let build = |offload| {
        DeviceBuilder::new()
            .name(name)
            .layer(Layer::L3)
            .mtu(settings.mtu)
            .inherit_enable_state()
            .offload(offload)
            .multi_queue(workers > 1)
            .build_sync()
    };
    let queues = || -> io::Result<Vec<TunQueue>> {
        // Without offload, packets are forwarded one at a time.
        let first = build(true).or_else(|_| build(false))?;
        let mut queues = vec![first];
        for _ in 1..workers {
            queues.push(queues[0].try_clone()?);
        }
        let to_queue = |tun: SyncDevice| {
            tun.set_nonblocking(true)?;
            let offload = tun.tcp_gso();
            Ok(TunQueue { tun, offload })
        };
        queues.into_iter().map(to_queue).collect()
    };
    queues().map_err(|source| AgentError::Interface {
        name: name.clone(),
        source,
    })
}

pub(super) fn is_removed(error: &io::Error) -> bool {
    error.raw_os_error() == Some(ERRNO_REMOVED)
}

/// Whether only this packet failed, and the next one may succeed.
pub(super) fn is_transient(error: &io::Error) -> bool {
    let transient = [
        ERRNO_DOWN,
        nix::libc::EINVAL,
        nix::libc::ENOBUFS,
        nix::libc::ENOMEM,
    ];
    error.kind() == io::ErrorKind::WouldBlock
        || error
            .raw_os_error()
            .is_some_and(|errno| transient.contains(&errno))
}
