//! A queue for any number of events, ordered by time and then by insertion order.
//!
//! A simulation never schedules events in its past, so this is a radix heap (Ahuja, Mehlhorn,
//! Orlin, Tarjan 1990) instead of a general heap. Digits have six bits, in the layout of a
//! hierarchical timing wheel (Varghese and Lauck 1987), at a resolution of one nanosecond. No event
//! is below the floor. An event is in the bucket of the highest digit in which its time differs
//! from the floor, and of the value of that digit. The earliest events are in the lowest bucket.
//! When that bucket has many events, the floor rises to its earliest time and its events move to
//! lower levels; each event moves at most once for each digit of its delay.
//!
//! The insertion order needs no sequence number: events with the same time always share a bucket, a bucket is a list in
//! insertion order, and its events move from the front into empty buckets.

/// The bits per digit, chosen so that one 64-bit word shows which buckets of a level have events.
const DIGIT_BITS: u32 = 6;
const DIGITS: usize = 1 << DIGIT_BITS;
/// Enough digits for 64 bits.
const LEVELS: usize = 64_usize.div_ceil(DIGIT_BITS as usize);
/// A bucket with more events than this moves to lower levels instead of being searched.
const SPREAD_ABOVE: u32 = 4;
/// No slot: the end of a list.
const NONE: u32 = u32::MAX;

/// A slot with an event, or a free one.
#[derive(Clone)]
struct QueueSlot<E> {
    at: u64,
    next: u32,
    event: Option<E>,
}

/// A list of slots in insertion order, and the earliest time in it.
#[derive(Clone, Copy)]
struct QueueBucket {
    earliest: u64,
    head: u32,
    tail: u32,
    len: u32,
}

const EMPTY: QueueBucket = QueueBucket {
    earliest: u64::MAX,
    head: NONE,
    tail: NONE,
    len: 0,
};

/// Adding and removing an event take constant time. Memory use depends on the peak number of waiting events.
#[derive(Clone)]
pub(super) struct TimingWheel<E> {
    waiting: usize,
    /// The time of the next event, or `u64::MAX` if there is none.
    earliest: u64,
    /// A lower bound for the times of all waiting events. It is never later than the clock.
    floor: u64,
    /// One bit for each level that has events.
    levels: u16,
    /// One bit for each bucket of a level that has events.
    digits: [u64; LEVELS],
    buckets: Box<[QueueBucket]>,
    slots: Vec<QueueSlot<E>>,
    /// The list of free slots. The last freed slot comes first, because it is still in the cache.
    free: u32,
}

impl<E> Default for TimingWheel<E> {
    fn default() -> Self {
        Self {
            waiting: 0,
            earliest: u64::MAX,
            floor: 0,
            levels: 0,
            digits: [0; LEVELS],
            buckets: vec![EMPTY; LEVELS * DIGITS].into_boxed_slice(),
            slots: Vec::new(),
            free: NONE,
        }
    }
}

impl<E> TimingWheel<E> {
    pub(super) fn len(&self) -> usize {
        self.waiting
    }

    /// The number of allocated slots.
    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.slots.len()
    }

    /// The time of the next event, or `u64::MAX` if there is none.
    #[inline]
    pub(super) fn earliest(&self) -> u64 {
        self.earliest
    }

    /// Reserves a slot for an event at `at`, which must not be before `now`.
    #[inline]
    pub(super) fn reserve(&mut self, now: u64, at: u64) -> &mut Option<E> {
        if self.levels == 0 {
            self.floor = now;
        }
        let slot = self.occupy(at);
        self.append(slot, at);
        self.waiting += 1;
        self.earliest = self.earliest.min(at);
        &mut self.slots[slot as usize].event
    }

    /// Removes the next event.
    #[inline(never)]
    pub(super) fn pop(&mut self) -> Option<&E> {
        let (level, digit) = self.lowest()?;
        let slot = self.take(level, digit);
        self.earliest = self.lowest().map_or(u64::MAX, |(level, digit)| {
            self.buckets[level * DIGITS + digit].earliest
        });
        self.vacate(slot)
    }

    /// The bucket of the earliest event.
    #[inline]
    fn lowest(&self) -> Option<(usize, usize)> {
        if self.levels == 0 {
            return None;
        }
        let level = self.levels.trailing_zeros() as usize;
        Some((level, self.digits[level].trailing_zeros() as usize))
    }

    /// Removes the first of the earliest events of the lowest bucket, and returns its slot.
    #[inline]
    fn take(&mut self, level: usize, digit: usize) -> u32 {
        let bucket = self.buckets[level * DIGITS + digit];
        let slot = if bucket.len == 1 {
            self.clear(level, digit);
            bucket.head
        } else if level == 0 {
            // All events have the same time: the head is the first.
            self.unlink(level, digit, NONE, bucket.head)
        } else if bucket.len <= SPREAD_ABOVE {
            self.search(level, digit)
        } else {
            self.spread(level, digit)
        };
        self.waiting -= 1;
        slot
    }

    /// Unlinks the first of the earliest events of a bucket, and updates its earliest time.
    fn search(&mut self, level: usize, digit: usize) -> u32 {
        let bucket = self.buckets[level * DIGITS + digit];
        let (mut previous, mut slot) = (NONE, bucket.head);
        let (mut found, mut found_previous) = (NONE, NONE);
        let mut earliest = u64::MAX;
        while slot != NONE {
            let QueueSlot { at, next, .. } = self.slots[slot as usize];
            if at == bucket.earliest && found == NONE {
                (found, found_previous) = (slot, previous);
            } else {
                earliest = earliest.min(at);
            }
            (previous, slot) = (slot, next);
        }
        assert_ne!(found, NONE, "a bucket does not hold its earliest event");
        let slot = self.unlink(level, digit, found_previous, found);
        self.buckets[level * DIGITS + digit].earliest = earliest;
        slot
    }

    /// Raises the floor to the earliest event of the lowest bucket, removes that event, and moves
    /// the others to lower levels, which are all empty.
    fn spread(&mut self, level: usize, digit: usize) -> u32 {
        let bucket = self.buckets[level * DIGITS + digit];
        self.clear(level, digit);
        self.floor = bucket.earliest;
        let mut first = NONE;
        let mut slot = bucket.head;
        while slot != NONE {
            let QueueSlot { at, next, .. } = self.slots[slot as usize];
            if at == bucket.earliest && first == NONE {
                first = slot;
            } else {
                self.append(slot, at);
            }
            slot = next;
        }
        assert_ne!(first, NONE, "a bucket does not hold its earliest event");
        first
    }

    /// Appends a slot to its bucket.
    #[inline(always)]
    fn append(&mut self, slot: u32, at: u64) {
        let differing = (at ^ self.floor) | 1;
        let level = (differing.ilog2() / DIGIT_BITS) as usize;
        let digit = (at >> (level as u32 * DIGIT_BITS)) as usize % DIGITS;
        self.slots[slot as usize].next = NONE;
        let bucket = &mut self.buckets[level * DIGITS + digit];
        let tail = std::mem::replace(&mut bucket.tail, slot);
        bucket.earliest = bucket.earliest.min(at);
        bucket.len += 1;
        if tail == NONE {
            bucket.head = slot;
            self.digits[level] |= 1 << digit;
            self.levels |= 1 << level;
        } else {
            self.slots[tail as usize].next = slot;
        }
    }

    /// Unlinks `slot`, which follows `previous`, from a bucket that has other slots too.
    #[inline]
    fn unlink(&mut self, level: usize, digit: usize, previous: u32, slot: u32) -> u32 {
        let next = self.slots[slot as usize].next;
        let bucket = &mut self.buckets[level * DIGITS + digit];
        bucket.len -= 1;
        if next == NONE {
            bucket.tail = previous;
        }
        if previous == NONE {
            bucket.head = next;
        } else {
            self.slots[previous as usize].next = next;
        }
        slot
    }

    #[inline]
    fn clear(&mut self, level: usize, digit: usize) {
        self.buckets[level * DIGITS + digit] = EMPTY;
        self.digits[level] &= !(1 << digit);
        if self.digits[level] == 0 {
            self.levels &= !(1 << level);
        }
    }

    #[inline]
    fn occupy(&mut self, at: u64) -> u32 {
        let slot = self.free;
        if slot == NONE {
            return self.grow(at);
        }
        let entry = &mut self.slots[slot as usize];
        self.free = entry.next;
        entry.at = at;
        slot
    }

    #[cold]
    fn grow(&mut self, at: u64) -> u32 {
        let slot = u32::try_from(self.slots.len()).expect("fewer than 2^32 events wait");
        assert_ne!(slot, NONE, "fewer than 2^32 - 1 events wait");
        self.slots.push(QueueSlot {
            at,
            next: NONE,
            event: None,
        });
        slot
    }

    #[inline]
    fn vacate(&mut self, slot: u32) -> Option<&E> {
        let entry = &mut self.slots[slot as usize];
        entry.next = self.free;
        self.free = slot;
        entry.event.as_ref()
    }
}
