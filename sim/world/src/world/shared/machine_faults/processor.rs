//! A slow processor: everything that a machine computes takes longer.
//!
//! Left out: load balancers, which forward a connection within some 50 us; the shell on machines,
//! so installations take their usual time; and the sharing of a processor, except among the
//! messages of etcd, which wait in line.

use super::MachineFault;
use crate::ids::EndpointId;
use crate::world::shared::SharedState;
use quorate_manifest::time::{Span, Time};

/// The processor time of a message between members of etcd, at either end. Measured with etcd
/// 3.4.23 and 20 to 60 writes a second: a follower needs 0.8 to 0.95 ms for a write, which is four
/// messages.
const MESSAGE: Span = Span::from_us(200);

/// The longest line: rafthttp's `ConnReadTimeout`, after which a stream breaks and is dialled
/// again.
const LONGEST_LINE: Span = Span::from_secs(5);

#[derive(Debug, Clone, Default)]
pub(super) struct SlowProcessor {
    /// Until then it handles messages of etcd that have come already.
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
        self.extra_work(endpoint, MESSAGE) > Span::ZERO
    }

    /// The time that a slow processor adds to this work.
    #[inline(always)]
    pub(crate) fn extra_work(&self, endpoint: EndpointId, work: Span) -> Span {
        if self.machine_faults.is_empty() {
            Span::ZERO
        } else {
            self.slowed_work(endpoint, work)
        }
    }

    #[inline(never)]
    fn slowed_work(&self, endpoint: EndpointId, work: Span) -> Span {
        let machine = self.machine_faults.0.get(&endpoint);
        let factor = machine.and_then(|machine| machine.factor(factor));
        factor.map_or(Span::ZERO, |factor| work.times(factor - 1))
    }

    /// The time that a slow processor adds to a message of the machine's etcd member.
    #[cold]
    pub(crate) fn extra_message_work(&mut self, endpoint: EndpointId) -> Span {
        let now = self.now();
        let Some(machine) = self.machine_faults.0.get_mut(&endpoint) else {
            return Span::ZERO;
        };
        let Some(factor) = machine.factor(factor) else {
            return Span::ZERO;
        };
        let begin = machine.processor.busy_until.max(now);
        let end = begin + MESSAGE.times(factor);
        machine.processor.busy_until = end.min(now + LONGEST_LINE);
        machine.processor.busy_until.since(now)
    }
}
