//! A slow CPU: all computation on a machine takes longer.
//!
//! Not modelled: load balancers, which forward a connection in about 50 us; the shell on machines, so installations
//! take their normal time; and contention for the CPU, except among etcd's messages, which are queued.

use super::MachineFault;
use crate::ids::EndpointId;
use crate::world::shared::SharedState;
use quorate_manifest::time::{Span, Time};

/// The CPU time of a message between etcd members, at either end. Measured with etcd 3.4.23 at 20 to 60 writes per
/// second: a follower needs 0.8 to 0.95 ms for a write, which is four messages.
const MESSAGE_WORK: Span = Span::from_us(200);

/// The longest queueing delay: rafthttp's `ConnReadTimeout`, after which a stream is closed and redialled.
const MAX_QUEUE_DELAY: Span = Span::from_secs(5);

#[derive(Debug, Clone, Default)]
pub(super) struct SlowProcessor {
    /// When the CPU finishes the etcd messages that have already arrived.
    busy_until: Time,
}

fn factor(fault: MachineFault) -> Option<u32> {
    match fault {
        MachineFault::SlowProcessor(factor) => Some(factor),
        _ => None,
    }
}

impl SharedState {
    pub(crate) fn has_slow_cpu(&self, endpoint: EndpointId) -> bool {
        self.slow_cpu_delay(endpoint, MESSAGE_WORK) > Span::ZERO
    }

    /// The time that a slow processor adds to this work.
    #[inline(always)]
    pub(crate) fn slow_cpu_delay(&self, endpoint: EndpointId, work: Span) -> Span {
        if self.machine_faults.is_empty() {
            Span::ZERO
        } else {
            self.slowdown(endpoint, work)
        }
    }

    #[inline(never)]
    fn slowdown(&self, endpoint: EndpointId, work: Span) -> Span {
        let machine = self.machine_faults.0.get(&endpoint);
        let factor = machine.and_then(|machine| machine.factor(factor));
        factor.map_or(Span::ZERO, |factor| work.times(factor - 1))
    }

    /// The time that a slow processor adds to a message of the machine's etcd member.
    #[cold]
    pub(crate) fn slow_cpu_message_delay(&mut self, endpoint: EndpointId) -> Span {
        let now = self.now();
        let Some(machine) = self.machine_faults.0.get_mut(&endpoint) else {
            return Span::ZERO;
        };
        let Some(factor) = machine.factor(factor) else {
            return Span::ZERO;
        };
        let start = machine.processor.busy_until.max(now);
        let end = start + MESSAGE_WORK.times(factor);
        machine.processor.busy_until = end.min(now + MAX_QUEUE_DELAY);
        machine.processor.busy_until.since(now)
    }
}
